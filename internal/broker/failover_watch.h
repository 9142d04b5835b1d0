#pragma once
// FailoverWatch keeps requests from waiting for a node that has lost a replicated partition. It
// cancels calls to that node, and makes long polls look for the new owner. It does nothing for a
// topic with one copy, whose owner stays until it has answered. Runs on the node's event loop.
#include <optional>
#include <string>
#include <utility>

#include "internal/metastore/metastore.h"
#include "internal/storage/partitions.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::broker {

class FailoverWatch {
 public:
  // The references outlive this object.
  FailoverWatch(metastore::Proposer& metastore, storage::Partitions& partitions)
      : metastore_(metastore), partitions_(partitions) {}

  bool is_replicated(const std::string& topic) const;

  // Wakes the long polls of a replicated topic whenever one of its owners changes. Never returns.
  Task<void> wake_long_polls();

  // Returns the result of `call`, which goes to `owner`. Cancels it and fails with `code` once that
  // node no longer owns the partition or, if none is named, any partition of the topic. The node
  // may have acted on a cancelled call.
  template <class T>
  Task<Result<T>> while_owner(Task<Result<T>> call, const std::string& owner,
                              const std::string& topic, std::optional<PartitionId> partition,
                              Errc code) {
    if (!is_replicated(topic)) return call;
    return cancel_at_failover(std::move(call), Callee{owner, topic, partition}, code);
  }

 private:
  struct Callee {
    std::string node;
    std::string topic;
    std::optional<PartitionId> partition;
  };
  bool was_replaced(const Callee& callee) const;
  Task<void> until_replaced(Callee callee);

  template <class T>
  Task<Result<T>> cancel_at_failover(Task<Result<T>> call, Callee callee, Errc code) {
    Task<void> replaced = until_replaced(callee);
    auto result = co_await result_before(std::move(call), std::move(replaced));
    if (result) co_return std::move(*result);
    co_return Error(code, cat("another replica took over from node ", callee.node,
                              " before it answered: try again"));
  }

  metastore::Proposer& metastore_;
  storage::Partitions& partitions_;
};

}  // namespace narad::broker
