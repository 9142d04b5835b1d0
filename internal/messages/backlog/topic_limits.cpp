#include "internal/messages/backlog/topic_limits.h"

#include <optional>
#include <set>
#include <utility>

#include "pkg/async/event.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::backlog {
namespace {

// Counted from the query, so that an owner that hangs delays few requests.
constexpr Nanos kFiguresWait = std::chrono::milliseconds(250);

std::string_view advice_for_size(const Topic& topic) {
  if (!topic.freed_after_ms())
    return ", which includes the acked messages that it keeps; set keep_acked_ms to free them";
  return topic.ordering.deduplicates()
             ? "; send again when its oldest messages are settled and have left the deduplication "
               "window"
             : "; send again when consumers have settled its oldest messages";
}

Error topic_full(const Topic& topic, messages::TopicLimit limit) {
  const std::string text =
      limit == messages::TopicLimit::messages
          ? cat("its backlog has reached max_backlog_messages (", topic.max_backlog_messages,
                "); send again when consumers have settled some messages")
          : cat("it has reached max_size_bytes (",
                format_bytes(static_cast<std::uint64_t>(topic.max_size_bytes)), ")",
                advice_for_size(topic));
  return Error(Errc::busy, cat("topic ", topic.name, " is full: ", text, ", or raise the limit"))
      .with_reason(reasons::kTopicFull);
}

}  // namespace

struct TopicLimits::Figures {
  Figures(Env& env, std::string name) : topic(std::move(name)), answered(env) {}
  void set(std::size_t partition, messages::TopicLoad load) {
    if (partition >= partitions.size()) partitions.resize(partition + 1);
    const messages::TopicLoad old = std::exchange(partitions[partition], load);
    total = {total.messages - old.messages + load.messages, total.bytes - old.bytes + load.bytes};
  }

  const std::string topic;
  std::vector<messages::TopicLoad> partitions;  // as last reported
  messages::TopicLoad total;
  std::set<std::string> asking;  // the owners with a call in flight
  Event answered;

  // These describe the last round of calls.
  std::optional<Nanos> asked_at;
  std::size_t unanswered = 0;
  bool outdated = false;  // the figures before it were too old to rely on
};

Task<Result<void>> TopicLimits::admit(metastore::TopicRowPtr topic, Nanos interval) {
  std::shared_ptr<Figures>& slot = topics_[topic->topic.incarnation];
  if (!slot) slot = std::make_shared<Figures>(env_, topic->topic.name);
  const std::shared_ptr<Figures> figures = slot;

  const Nanos age = figures->asked_at ? env_.clock.mono() - *figures->asked_at : Nanos::max();
  if (age >= interval && !tasks_.stopping()) {
    figures->outdated = age >= 2 * interval;
    ask_owners(topic, figures);
  }
  // A steady flow into a topic that has room never waits.
  if (figures->asked_at &&
      (figures->outdated || messages::limit_reached(topic->topic, figures->total))) {
    const Nanos left = *figures->asked_at + kFiguresWait - env_.clock.mono();
    (void)co_await figures->answered.wait_until(Deadline::after(env_, left),
                                                [&] { return figures->unanswered == 0; });
  }
  const auto limit = messages::limit_reached(topic->topic, figures->total);
  if (limit) co_return topic_full(topic->topic, *limit);
  co_return ok();
}

void TopicLimits::ask_owners(const metastore::TopicRowPtr& topic,
                             const std::shared_ptr<Figures>& figures) {
  const Nanos now = env_.clock.mono();
  figures->asked_at = now;
  figures->unanswered = 0;
  for (std::size_t p = 0; p < topic->assignments.size(); ++p) {
    const Assignment& row = topic->assignments[p];
    if (!row.used) {
      figures->set(p, {});
    } else if (figures->asking.insert(row.owner_node).second) {
      ++figures->unanswered;
      tasks_.spawn("topic limits", ask_owner(row.owner_node, topic, figures, now));
    }
  }
}

// A partition that its owner does not report keeps its last figures.
Task<void> TopicLimits::ask_owner(std::string owner, metastore::TopicRowPtr topic,
                                  std::shared_ptr<Figures> figures, Nanos asked_at) {
  wire::BacklogQuery query{figures->topic, figures->topic};
  const Result<wire::BacklogReport> report = co_await ask_(owner, std::move(query));
  if (report && !report.value().topics.empty() &&
      report.value().topics.front().incarnation == topic->topic.incarnation) {
    for (const wire::PartitionBacklog& reported : report.value().topics.front().partitions) {
      const std::size_t p = reported.partition.value();
      if (p < topic->assignments.size() && topic->assignments[p].owner_node == owner)
        figures->set(p, messages::load_of(reported));
    }
  }
  figures->asking.erase(owner);
  if (figures->asked_at == asked_at && --figures->unanswered == 0) figures->answered.notify_all();
}

void TopicLimits::forget_deleted(const metastore::State& state) {
  if (topics_.size() <= 2 * state.topics.size()) return;
  std::erase_if(topics_, [&](const auto& item) {
    const metastore::TopicRow* row = state.topics.find(item.second->topic);
    return row == nullptr || row->topic.incarnation != item.first;
  });
}

}  // namespace narad::backlog
