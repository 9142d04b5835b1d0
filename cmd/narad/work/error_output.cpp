#include "cmd/narad/work/error_output.h"

#include <utility>

#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::cli::work {
namespace {

// Only the output of ended jobs and the log grow beyond the first limit.
constexpr std::size_t kJobOutputBytesMax = 256U << 10U, kQueuedOutputBytesMax = 4U << 20U;
// Quick jobs share a write, which saves a switch of threads for each.
constexpr Nanos kOutputGathering = std::chrono::milliseconds(5);

}  // namespace

void ErrorOutput::write(std::string_view text) {
  if (text.empty()) return;
  queued_ += text;
  is_at_line_start_ = text.ends_with('\n');
  if (!std::exchange(is_writing_, true)) tasks_.spawn("write standard error", drain());
}

void ErrorOutput::log(std::string_view line) {
  write(cat(is_at_line_start_ ? "" : "\n", "narad: ", printable(line, false), "\n"));
}

Task<void> ErrorOutput::wait_for_room() {
  while (queued_.size() >= kJobOutputBytesMax) co_await drained_.wait();
}

Result<void> ErrorOutput::check_flowing() const {
  if (queued_.size() < kQueuedOutputBytesMax) return ok();
  return Error(Errc::busy, "standard error is blocked");
}

Task<void> ErrorOutput::drain() {
  while (!queued_.empty()) {
    auto job = [&terminal = terminal_, text = std::exchange(queued_, {})] {
      terminal.err(text);
      return true;
    };
    drained_.notify_all();
    (void)co_await blocking(env_, "write standard error", std::move(job));
    if (queued_.size() < kJobOutputBytesMax / 8) co_await sleep_for(env_, kOutputGathering);
  }
  is_writing_ = false;
  drained_.notify_all();
}

Task<bool> ErrorOutput::close(Nanos timeout) {
  const Deadline deadline = Deadline::after(env_, timeout);
  if (!co_await drained_.wait_until(deadline, [this] { return !is_writing_; })) co_return false;
  co_await tasks_.stop();
  co_return true;
}

}  // namespace narad::cli::work
