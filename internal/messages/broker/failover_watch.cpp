#include "internal/messages/broker/failover_watch.h"

#include <algorithm>

namespace narad::broker {

bool FailoverWatch::is_replicated(const std::string& topic) const {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRow* row = view->topics.find(topic);
  return row != nullptr && row->topic.replicated();
}

// The new owner may learn of the change last, so each node also wakes the polls on other nodes.
Task<void> FailoverWatch::run() {
  const auto wake = [this](const metastore::TopicRow* before, const metastore::TopicRow* now) {
    if (before == nullptr || now == nullptr) return;
    // Otherwise the keys would gain tokens at the old rate until the next consume.
    if (before->topic.fair && before->topic.fair_rules() != now->topic.fair_rules()) {
      for (std::uint32_t p = 0; p < now->topic.partitions; ++p) {
        const auto open = partitions_.find_open({now->topic.name, PartitionId(p)});
        if (open && open->incarnation == now->topic.incarnation)
          open->delivery->set_fair_rules(now->topic.fair_rules());
      }
    }
    const bool resumed = before->topic.paused && !now->topic.paused;
    if (resumed || before->topic.fair_rules() != now->topic.fair_rules() ||
        (now->topic.replicated() &&
         !std::ranges::equal(before->assignments, now->assignments, {}, &Assignment::owner_node,
                             &Assignment::owner_node))) {
      partitions_.wake_topic(now->topic.name);
    }
  };
  for (metastore::ViewPtr seen = metastore_.view();;) {
    co_await metastore_.changed().wait();
    const metastore::ViewPtr view = metastore_.view();
    if (view->versions.assignments != seen->versions.assignments ||
        view->versions.topics != seen->versions.topics) {
      seen->topics.diff(view->topics, wake);
    }
    end_replaced_calls();
    seen = view;
  }
}

bool FailoverWatch::was_replaced(const Callee& callee) const {
  const metastore::ViewPtr view = metastore_.view();
  if (callee.partition) {
    const Assignment* now = view->assignment(callee.topic, *callee.partition);
    return now != nullptr && now->owner_node != callee.node;
  }
  const metastore::TopicRow* row = view->topics.find(callee.topic);
  return row != nullptr && std::ranges::find(row->assignments, callee.node,
                                             &Assignment::owner_node) == row->assignments.end();
}

FailoverWatch::WatchedPtr FailoverWatch::watch(Callee callee) {
  if (calls_.size() >= sweep_at_) {
    std::erase_if(calls_, [](const auto& call) { return call.expired(); });
    sweep_at_ = std::max<std::size_t>(64, 2 * calls_.size());
  }
  auto watched = std::make_shared<WatchedCall>(env_, std::move(callee));
  watched->ended = was_replaced(watched->callee);
  calls_.push_back(watched);
  return watched;
}

void FailoverWatch::end_replaced_calls() {
  for (const auto& call : calls_) {
    const WatchedPtr watched = call.lock();
    if (watched && was_replaced(watched->callee)) watched->end();
  }
}

Task<void> FailoverWatch::until_ended(WatchedPtr watched) {
  while (!watched->ended) co_await watched->changed.wait();
  if (watched->callee.grace > Nanos(0))
    (void)co_await watched->changed.wait_for(watched->callee.grace);
}

}  // namespace narad::broker
