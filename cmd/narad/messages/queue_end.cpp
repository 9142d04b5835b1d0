#include "cmd/narad/messages/queue_end.h"

namespace narad::cli {

QueueEnd::Verdict QueueEnd::observe(const std::optional<client::Backlog>& backlog,
                                    std::chrono::nanoseconds now) {
  // An exhausted message is never delivered from this topic again.
  if (backlog && backlog->messages > backlog->exhausted) {
    reset();
    return Verdict::waiting;
  }
  if (!backlog || !backlog->complete()) {
    empty_since_.reset();
    if (!unknown_since_) unknown_since_ = now;
    return now - *unknown_since_ >= kUnknownMax ? Verdict::unknown : Verdict::waiting;
  }
  unknown_since_.reset();
  if (!empty_since_) empty_since_ = now;
  return now - *empty_since_ >= kQuiet ? Verdict::reached : Verdict::confirming;
}

}  // namespace narad::cli
