#include "internal/broker/failover_watch.h"

#include <algorithm>

namespace narad::broker {

bool FailoverWatch::is_replicated(const std::string& topic) const {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRow* row = view->topics.find(topic);
  return row != nullptr && row->topic.replicated();
}

// The new owner may learn of the change last, so each node also wakes the polls on other nodes.
Task<void> FailoverWatch::wake_long_polls() {
  const auto wake = [this](const metastore::TopicRow* before, const metastore::TopicRow* now) {
    if (before == nullptr || now == nullptr || !now->topic.replicated()) return;
    if (!std::ranges::equal(before->assignments, now->assignments, {}, &Assignment::owner_node,
                            &Assignment::owner_node)) {
      partitions_.wake_topic(now->topic.name);
    }
  };
  for (metastore::ViewPtr seen = metastore_.view();;) {
    co_await metastore_.changed().wait();
    const metastore::ViewPtr view = metastore_.view();
    if (view->versions.assignments != seen->versions.assignments) {
      seen->topics.diff(view->topics, wake);
    }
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

Task<void> FailoverWatch::until_replaced(Callee callee) {
  while (!was_replaced(callee)) co_await metastore_.changed().wait();
}

}  // namespace narad::broker
