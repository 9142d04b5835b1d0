#include "cmd/narad/messages/queue_end.h"

namespace narad::cli {

client::Backlog QueueEnd::backlog_of(client::TopicInfo topic, std::optional<PartitionId> only) {
  for (client::PartitionStats& partition : topic.stats)
    partition.complete = partition.complete && partition.commits_wait.empty();
  return client::backlog_of(topic, only);
}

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
