#pragma once
// Owners is the one way in which the operations on a queue reach a partition's owner. It finds the
// owner, makes the call on this node or on that one, and repeats it as the caller's policy says.
// Owned by Service; runs on the node's loop.
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "internal/cluster/metastore/metastore.h"
#include "pkg/async/deadline.h"

namespace narad::queue_admin {

// When a call is made, and when it is made again.
struct AskPolicy {
  enum class Skip : std::uint8_t {
    never,
    without_records,  // the partition is unused, and is not being rebuilt from its objects
    unused,
    unused_if_down,
  };
  // A partition that is changing its owner is asked again for this long.
  Nanos retry_for{0};
  // A partition that is skipped yields the default value of the result.
  Skip skip = Skip::never;
  // For a call that is safe to repeat: until then, it also outlasts a broken connection or a quick
  // failover.
  std::optional<Deadline> outlast_silence = {};
  bool retries_any_error = false;
  bool cancels = false;  // a call that is still running after `retry_for` fails
};

class Owners {
 public:
  // Returns why other nodes may have taken over this one's partitions, or "".
  using WhyReplaced = std::function<std::string()>;
  // `metastore` must outlive this object.
  Owners(Env& env, std::string node_id, metastore::Proposer& metastore, bool has_peers,
         WhyReplaced why_replaced)
      : env_(env),
        node_id_(std::move(node_id)),
        metastore_(metastore),
        has_peers_(has_peers),
        why_replaced_(std::move(why_replaced)) {}

  // One attempt. `is_local` says whether this node is the owner in `row`, which outlives the task.
  template <class T>
  using Call = std::function<Task<Result<T>>(const Assignment& row, bool is_local)>;
  // `topic` must outlive the task. Errors: not_found, owner_down, unavailable (the call was
  // cancelled, or this node may have been replaced), and those of the last attempt.
  template <class T>
  Task<Result<T>> ask(const Topic& topic, PartitionId partition, AskPolicy policy, Call<T> call) {
    T value{};
    Call<void> attempt = [&](const Assignment& row, bool is_local) {
      return keep(call(row, is_local), value);
    };
    NARAD_CO_TRY(co_await repeat(topic, partition, policy, std::move(attempt)));
    co_return value;
  }

  // Returns the partition's current row. Errors: not_found.
  Result<Assignment> assignment(const Topic& topic, PartitionId partition) const;
  // Fails with owner_down unless `node` is this one, or alive and can be called.
  Result<void> check_reachable(const std::string& node) const;
  // Waits briefly for a change of owner. Returns false at once if the deadline has passed.
  Task<bool> pause_before_retry(Deadline until);

 private:
  template <class T>
  static Task<Result<void>> keep(Task<Result<T>> call, T& value) {
    NARAD_CO_TRY(value, co_await std::move(call));
    co_return ok();
  }
  Task<Result<void>> repeat(const Topic& topic, PartitionId partition, AskPolicy policy,
                            Call<void> attempt);

  Env& env_;
  const std::string node_id_;
  metastore::Proposer& metastore_;
  const bool has_peers_;
  const WhyReplaced why_replaced_;
};

}  // namespace narad::queue_admin
