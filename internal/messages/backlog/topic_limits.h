#pragma once
// TopicLimits decides whether a topic is full. A produce does not involve the partitions' owners,
// so this asks them for their figures, but only while messages are offered to a topic with a limit.
// Nothing is stored. Owned by BacklogQueries; runs on the node's loop.
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "internal/core/wire/backlog_messages.h"
#include "internal/messages/interface/backlogs.h"
#include "pkg/async/task_group.h"

namespace narad::backlog {

class TopicLimits {
 public:
  // Returns a node's report within a few seconds.
  using Ask = std::function<Task<Result<wire::BacklogReport>>(std::string, wire::BacklogQuery)>;

  TopicLimits(Env& env, Ask ask) : env_(env), ask_(std::move(ask)), tasks_(env) {}

  // See messages::Backlogs::admit().
  Task<Result<void>> admit(metastore::TopicRowPtr topic, Nanos interval);
  // Drops the figures of deleted topics, once they are many.
  void forget_deleted(const metastore::State& state);
  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Figures;

  void ask_owners(const metastore::TopicRowPtr& topic, const std::shared_ptr<Figures>& figures);
  Task<void> ask_owner(std::string owner, metastore::TopicRowPtr topic,
                       std::shared_ptr<Figures> figures, Nanos asked_at);

  Env& env_;
  const Ask ask_;
  std::map<Incarnation, std::shared_ptr<Figures>> topics_;
  TaskGroup tasks_;
};

}  // namespace narad::backlog
