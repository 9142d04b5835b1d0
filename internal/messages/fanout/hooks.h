#pragma once
// Hooks lets the simulation observe fan-out and plant bugs in it. All hooks are empty in
// production. They are called on the node's loop.
#include <functional>
#include <memory>
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/messages/dispatch/target.h"

namespace narad::fanout {

struct Hooks {
  // Wraps the metastore as fan-out sees it, for example to hide a delay or to raise an offset.
  std::function<std::unique_ptr<metastore::Proposer>(metastore::Proposer& inner)> metastore;
  // Wraps the target of the commits to children, for example to lose or to reorder batches.
  std::function<std::unique_ptr<dispatch::CommitTarget>(dispatch::CommitTarget& inner)> target;
  // Called when a cursor has stored a position past the records [from, to), which it could not
  // copy because they had expired or were unreadable.
  std::function<void(const TopicPartition& parent, const std::string& child, Offset from,
                     Offset to)>
      dropped;
};

}  // namespace narad::fanout
