#include "cmd/narad/common/interrupt.h"

#include <signal.h>
#include <unistd.h>

#include <atomic>

#include "internal/offline/fsck/report.h"

namespace narad::cli {
namespace {

std::atomic<bool> interrupt_flag{false};
std::atomic<int> exit_status{0};

}  // namespace

void defer_interrupts() { defer_interrupts(narad::fsck::kInterrupted); }

void defer_interrupts(int status) {
  exit_status = status;
  struct sigaction action{};
  action.sa_flags = SA_RESTART;
  action.sa_handler = [](int) {
    if (interrupt_flag.exchange(true)) ::_exit(exit_status);
  };
  for (int number : {SIGINT, SIGTERM}) ::sigaction(number, &action, nullptr);
}

bool interrupt_requested() { return interrupt_flag.load(std::memory_order_relaxed); }

}  // namespace narad::cli
