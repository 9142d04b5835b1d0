#pragma once
// FailoverWatch keeps requests from waiting for a node that has lost a replicated partition. It
// cancels calls to that node, and makes long polls look for the new owner. It does nothing for a
// topic with one copy, whose owner stays until it has answered. Runs on the node's event loop.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/async/event.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::broker {

class FailoverWatch {
 public:
  // The references outlive this object.
  FailoverWatch(Env& env, metastore::Proposer& metastore, storage::Partitions& partitions)
      : env_(env), metastore_(metastore), partitions_(partitions) {}

  bool is_replicated(const std::string& topic) const;

  // Cancels calls and wakes long polls whenever an owner of their topic changes. Also wakes them
  // when their topic is resumed. Never returns.
  Task<void> run();

  // Returns the result of `call`, which goes to `owner`. Cancels it and fails with `code` once that
  // node no longer owns the partition or, if none is named, any partition of the topic. The node
  // may have acted on a cancelled call. `grace` lets a response arrive that is slower than the news
  // of a hand-over.
  template <class T>
  Task<Result<T>> while_owner(Task<Result<T>> call, const std::string& owner,
                              const std::string& topic, std::optional<PartitionId> partition,
                              Errc code, Nanos grace = Nanos(0)) {
    if (!is_replicated(topic)) return call;
    return cancel_at_failover(std::move(call), watch({owner, topic, partition, grace}), code);
  }

 private:
  struct Callee {
    std::string node;
    std::string topic;
    std::optional<PartitionId> partition;
    Nanos grace{0};
  };
  struct WatchedCall {
    WatchedCall(Env& env, Callee to) : callee(std::move(to)), changed(env) {}
    void end() {
      ended = true;
      changed.notify_all();
    }
    Callee callee;
    bool ended = false;  // it was answered, or its callee was replaced
    Event changed;
  };
  using WatchedPtr = std::shared_ptr<WatchedCall>;

  bool was_replaced(const Callee& callee) const;
  WatchedPtr watch(Callee callee);
  void end_replaced_calls();
  static Task<void> until_ended(WatchedPtr watched);

  // Ends the watch before result_before() cancels it, because a cancellation costs an exception.
  template <class T>
  static Task<T> answer_of(Task<T> call, WatchedPtr watched) {
    T answer = co_await std::move(call);
    watched->callee.grace = Nanos(0);
    watched->end();
    co_return answer;
  }

  template <class T>
  static Task<Result<T>> cancel_at_failover(Task<Result<T>> call, WatchedPtr watched, Errc code) {
    auto result = co_await result_before(answer_of(std::move(call), watched), until_ended(watched));
    if (result) co_return std::move(*result);
    co_return Error(code, cat("another replica took over from node ", watched->callee.node,
                              " before it answered: try again"));
  }

  Env& env_;
  metastore::Proposer& metastore_;
  storage::Partitions& partitions_;
  std::vector<std::weak_ptr<WatchedCall>> calls_;
  std::size_t sweep_at_ = 0;  // the size of calls_ at which those that have ended are removed
};

}  // namespace narad::broker
