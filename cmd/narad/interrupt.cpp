#include "cmd/narad/interrupt.h"

#include <signal.h>
#include <unistd.h>

#include <atomic>

#include "internal/fsck/report.h"

namespace narad::cli {
namespace {

std::atomic<bool> interrupt_flag{false};

}  // namespace

void defer_interrupts() {
  struct sigaction action{};
  action.sa_flags = SA_RESTART;
  action.sa_handler = [](int) {
    if (interrupt_flag.exchange(true)) ::_exit(narad::fsck::kInterrupted);
  };
  for (int number : {SIGINT, SIGTERM}) ::sigaction(number, &action, nullptr);
}

bool interrupt_requested() { return interrupt_flag.load(std::memory_order_relaxed); }

}  // namespace narad::cli
