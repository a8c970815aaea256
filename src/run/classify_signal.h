// Finds out who has sent a signal to the runner, and whether COMMAND has received it too.
#pragma once

#include "core/received_signals.h"
#include "guard/controller.h"
#include "os/signals.h"
#include "os/terminal.h"

namespace redlock::run {

/// `guard` is nullptr before COMMAND is started. Call it at once, because it inspects processes.
core::SignalArrived classify_signal(const os::Signal& signal, guard::Controller* guard,
                                    const os::Terminal& terminal);

}  // namespace redlock::run
