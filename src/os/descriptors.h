// Handling of inherited file descriptors, which are intended for COMMAND.
#pragma once

#include <span>

namespace redlock::os {

/// Opens a placeholder for each of 0, 1 and 2 that is closed, so that no internal descriptor gets
/// that number and receives log output. Placeholders are close-on-exec: COMMAND sees them closed.
void reserve_standard_descriptors();

/// Closes every descriptor above 2 that is not close-on-exec. These are exactly the inherited ones,
/// because all internal descriptors have the flag. Inherited pipes and file locks are then released
/// when COMMAND exits rather than when this process does.
void close_inherited_descriptors();

/// Closes every descriptor above 2 that is not in `kept`. Sorts `kept`; ignores negative entries.
void close_all_except(std::span<int> kept);

/// Changes to "/", so that this process keeps no mount busy.
void detach_cwd();

/// Redirects stdin, stdout and optionally stderr to /dev/null, so that this process keeps no pipe
/// open.
void detach_stdio(bool include_stderr);

}  // namespace redlock::os
