#pragma once
// The bookkeeping of revocations, which take back leases that no client has seen. Revoker
// (revoker.h) makes the calls. Pure. See docs/internals/leases.md.
#include <deque>
#include <map>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/wire/broker_messages.h"
#include "pkg/base/text.h"

namespace narad::broker {

// How long a consume call may be on its way after its caller has given up.
inline constexpr Nanos kCallDelayMax = std::chrono::minutes(1);

// The calls that an owner must lease nothing for, because their revocations have overtaken them.
class RevokedCalls {
 public:
  void add(std::uint64_t call, Nanos now);
  bool contains(std::uint64_t call) const { return !calls_.empty() && calls_.contains(call); }

 private:
  std::unordered_set<std::uint64_t> calls_;
  std::deque<std::pair<Nanos, std::uint64_t>> by_age_;
};

// The recent revocations of one topic. The owner that confirms one may already have been replaced,
// or the call may reach its successor later. So a partition that changes is asked again.
class Revocations {
 public:
  // Beyond this many, the leases of the oldest run out instead.
  static constexpr std::size_t kPendingMax = 8192;

  // Adds a call to `callee` with an unknown outcome, which was made at the applied index `since`.
  void add_call(const metastore::TopicRow& row, const std::string& callee, std::uint64_t call,
                RaftIndex since, Nanos now);
  void add_handles(const metastore::TopicRow& row, const std::vector<ReceiptHandle>& handles,
                   Nanos now);

  // Returns the nodes that must be asked. Old revocations are forgotten only if `row` is current.
  // A stalled disk may keep `row` from showing a new owner, so an overdue revocation goes to all
  // replicas.
  std::set<std::string> nodes(const metastore::TopicRow& row, bool is_current, Nanos now);
  struct Batch {
    wire::RevokeCall call;
    RaftIndex changed_at{0};
    std::vector<std::uint64_t> numbers = {};  // of its revocations
    // The partitions that the node is not known to own. Its answer confirms nothing about them.
    std::set<PartitionId> guessed = {};
  };
  Batch batch_for(const metastore::TopicRow& row, const std::string& node) const;
  // `outcomes` are those of the batch's partitions.
  void on_answer(const std::string& node, const Batch& batch,
                 const std::vector<Result<void>>& outcomes);
  // Whether the node that has granted some of the leases has not answered yet.
  bool awaits(const std::string& node) const;
  bool awaits_owners() const;
  bool empty() const { return pending_.empty() && confirmed_.empty(); }

 private:
  struct Pending {
    std::string lessor;  // until it has answered
    Nanos added_at{0};
    std::uint64_t call = 0;
    std::vector<ReceiptHandle> handles = {};
    std::set<PartitionId> partitions = {};  // whose owners have not confirmed it
    bool overdue = false;
  };
  void add(Pending revocation);
  void reopen_changed(const metastore::TopicRow& row);

  std::map<std::uint64_t, Pending> pending_, confirmed_;  // by number
  std::uint64_t added_ = 0;
  RaftIndex changed_at_{0};  // the latest change of a partition that has been seen
};

}  // namespace narad::broker
