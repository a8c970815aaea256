// Keeps redlock-run and its forked children from dumping core, which would reveal the passwords.
//
// A process normally clears its dumpable attribute (see prctl(2)) at startup. RLIMIT_CORE = 0 would
// not suffice if core_pattern is a pipe, and COMMAND would inherit it.
//
// PID 1 is the exception, because the attribute also controls access to /proc/PID, and programs in
// a container log to /proc/1/fd/1 and read /proc/1/environ. It stays dumpable, and catches the
// signals of a crash instead. A stack overflow or a fatal seccomp filter bypasses that handler.
#pragma once

namespace redlock::os {

/// Call this once at startup. It covers this process and the children of fork(), but not those of
/// _Fork(). A program that a child executes can dump core, and has the inherited dispositions.
void prevent_core_dumps();

/// Clears the dumpable attribute, even as PID 1, for a process that expects a fatal signal.
/// Async-signal-safe.
void clear_dumpable();

}  // namespace redlock::os
