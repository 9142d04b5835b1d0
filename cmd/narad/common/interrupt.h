#pragma once
// Lets a command finish its current step when it is interrupted.

namespace narad::cli {

// After this call, the first SIGINT or SIGTERM only sets the flag that interrupt_requested()
// returns. A second one ends the process immediately with `status`.
void defer_interrupts(int status);
// The same, with fsck's status for an interruption.
void defer_interrupts();
bool interrupt_requested();

}  // namespace narad::cli
