#pragma once
// Followers answers the calls of owners for all partitions that this node follows. It confirms only
// what it has synced, and only to the owner of the current epoch. Runs on the node's loop. See
// docs/internals/replication.md.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "internal/replication/replicas/consumer_copy.h"
#include "internal/replication/replicas/context.h"
#include "internal/replication/replicas/replica_files.h"
#include "internal/storage/delivery/journal/lease_file.h"
#include "pkg/async/task_group.h"

namespace narad::replication {

// Keeps the latest consumer state of one followed partition. It is written a second later, and at
// the latest when the partition closes or this node becomes its owner.
class FollowerRole final : public storage::ReplicaRole {
 public:
  FollowerRole(Env& env, const storage::OpenPartition& opened, storage::Partitions& partitions);

  void keep(std::string consumers);
  // Writes the copy that is waiting, if there is one.
  Task<Result<void>> store();
  // Returns what offer_consumers() does, for the log as it is.
  Task<Result<ConsumerOffer>> offer();
  // Calls forget_consumers_from().
  Task<Result<bool>> forget_from(Offset from);
  // Offers the journal of leases if it is later than `known`, and says whether it is suspect.
  Task<Result<HeldLeases>> offer_leases(delivery::LeaseVersion known);
  // Handles the journal of leases in a call. It stores the bytes only if `log_is_level`.
  Task<Result<HeldLeases>> take_leases(AppendCall& call, bool log_is_level);
  // Whether to check the segments below the owner's `oldest` now. Those that stay would otherwise
  // be checked in every call.
  bool checks_expiry_below(Offset oldest);
  // Whether the write of that many bytes should measure the volume. Few do while much is free.
  bool is_measurement_due(std::uint64_t bytes);
  void note_space(ReplicaSpace space);
  // Returns the measurement that the owner has not got yet.
  std::optional<ReplicaSpace> take_space() { return std::exchange(space_, std::nullopt); }
  HeldConsumers held() const { return {digest_, consumers_.empty() && !storing_.locked()}; }
  Task<Result<void>> wait_until_shared() override { co_return ok(); }
  bool busy() const override { return false; }
  Task<void> stop() override;

  // The epoch whose owner supplied this log from its beginning, or 0. Such a log needs no marker to
  // prove that it is a prefix of that owner's.
  RaftIndex copied_in{0};

 private:
  Task<void> store_later();
  Task<void> trim_leases_later();

  Env& env_;
  storage::ConfirmedLeases& confirmed_;
  const std::shared_ptr<PaddingBudget> padding_;
  const RaftIndex reset_;  // Assignment::reset_id
  const Incarnation incarnation_;
  const std::shared_ptr<Partition> log_;
  std::shared_ptr<ConsumerCopyWriter> writer_;  // shared with its job; null until it is needed
  std::string consumers_;                       // empty if nothing is waiting
  std::uint64_t digest_ = 0;  // of the last copy; 0 if there was none, or it could not be stored
  Offset owners_oldest_{0};
  Nanos expiry_check_due_{0};
  std::optional<ReplicaSpace> space_;
  Nanos measurement_due_{0};
  std::uint64_t bytes_until_measurement_ = 0;
  bool scheduled_ = false;
  bool stopped_ = false;
  Mutex storing_;
  std::shared_ptr<delivery::LeaseFile> leases_;  // shared with its job; null until it is needed
  std::optional<Nanos> trim_due_;                // set while trim_leases_later() runs
  Mutex storing_leases_;
  TaskGroup tasks_;
};

class Followers {
 public:
  explicit Followers(Context& context) : context_(context) {}

  // `caller` is the authenticated node. Both calls must run to their end. Errors: conflict (the
  // epoch is over, or this is not the replica), unavailable, and the disk's.
  Task<Result<ReplicaState>> state(std::string caller, ReplicaRef ref);
  Task<Result<ReplicaState>> append(std::string caller, AppendCall call);

 private:
  // Waits for the metadata of the caller's epoch, and returns the lock that orders the calls for
  // the partition.
  Task<Result<std::shared_ptr<Mutex>>> admit(const std::string& caller, const ReplicaRef& ref);
  // Fails unless the caller is the owner in the current epoch. What follows a successful check must
  // reach the log without a co_await in between.
  Result<Row> check(const std::string& caller, const ReplicaRef& ref) const;
  // Returns nullopt if the disk works and has no usable log.
  Task<Result<std::optional<storage::Pin>>> open(const ReplicaRef& ref);
  ReplicaState state_now(const storage::OpenPartition& replica) const;

  // Makes the log a prefix of the caller's. Returns nullopt if that needs a new log, and the call
  // does not carry its beginning.
  Task<Result<std::optional<storage::Pin>>> match(const std::string& caller,
                                                  const AppendCall& call);
  Task<Result<void>> cut(const std::string& caller, const ReplicaRef& ref, seglog::Position at);
  Task<Result<void>> replace(const std::string& caller, const AppendCall& call, OldFiles old);
  // Appends the chunk, in space from `lender` unless that is null. It must leave `keep_free` bytes.
  // After an error, `is_only_full` says whether the log is still usable, and only lacks space.
  Task<Result<void>> write_chunk(const storage::Pin& pin,
                                 std::shared_ptr<const seglog::Chunk> chunk,
                                 std::uint64_t keep_free, datadir::DiskReserve* lender,
                                 bool& is_only_full);
  // Appends the call's chunk, which continues the log. On a full disk, it succeeds without the
  // chunk if the log has the epoch's marker and every committed record.
  Task<Result<void>> take_records(const std::string& caller, AppendCall& call,
                                  const storage::Pin& pin);
  Task<Result<HeldLeases>> take_leases(const std::string& caller, AppendCall& call,
                                       const storage::Pin& pin);
  // Stores the records and the leases of a call. Returns what it holds of the leases, if the call
  // mentions them.
  Task<Result<std::optional<HeldLeases>>> take_records_and_leases(const std::string& caller,
                                                                  AppendCall& call,
                                                                  const storage::Pin& pin);
  // Handles the consumer state of a call whose records have been appended.
  Task<Result<void>> take_consumers(AppendCall& call, const storage::Pin& pin, ReplicaState& state);
  Task<Result<ReplicaState>> apply(const std::string& caller, AppendCall& call, storage::Pin pin);
  Task<Result<ReplicaState>> match_and_apply(const std::string& caller, AppendCall& call);
  // Call with the error of a call from the owner. If disk errors last while the replica is out of
  // sync, it removes the consumer files that cannot be read, so that the owner's copy can replace
  // them.
  Task<void> recover_from(const std::string& caller, const ReplicaRef& ref, Error error);

  Context& context_;
  struct Failing {
    Nanos since;  // the first disk error, or the last one while the replica was in sync
    Nanos last;
  };
  std::map<TopicPartition, Failing> failing_;  // until an append succeeds
  std::map<TopicPartition, std::shared_ptr<Mutex>> locks_;
  std::size_t forget_at_ = 1024;
};

}  // namespace narad::replication
