#pragma once
// What the owners and followers of one node share: the node's parts, the calls to other replicas,
// and the epochs in which this process has written. The Service owns it. Runs on the node's loop.
#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/metastore/replica_commands.h"
#include "internal/cluster/metastore/selection.h"
#include "internal/cluster/peer/peers.h"
#include "internal/replication/replicas/collection.h"
#include "internal/replication/replicas/divergence.h"
#include "internal/replication/replicas/hang_watch.h"
#include "internal/replication/replicas/in_sync.h"
#include "internal/replication/replicas/messages.h"
#include "internal/storage/partitions/clock_watch.h"
#include "internal/storage/partitions/confirmed_leases.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/storage/transfer/throttle.h"
#include "pkg/async/event.h"

namespace narad::peer {
struct Procedure;
}
namespace narad::datadir {
class DiskReserve;
}

namespace narad::replication {

// Returns how long planned work waits for each thing that would otherwise be repeated. The limit
// keeps a freeze within its call, and a stop within systemd's timeout.
constexpr Nanos planned_patience(Nanos silence) {
  return std::min<Nanos>(silence, std::chrono::seconds(5));
}

struct Options {
  // How long a follower may take to answer before the owner proposes to drop it. The owner's other
  // limits are multiples of this.
  Nanos silence = std::chrono::milliseconds(1500);
  // Of catching up, in each direction, unless the cluster has a move throttle. 0: no limit.
  std::uint64_t bytes_per_second = 0;
  // How long the preferred replica must be in sync before it gets its partition back. 0: never.
  Nanos return_after = std::chrono::minutes(1);
  storage::ClockWatch* clock = nullptr;  // required; must outlive the service
  // Has the sweep delete or quarantine a copy that is in the way of a new replica.
  std::function<void(const TopicPartition&)> sweep_old_copy = [](const TopicPartition&) {};
  // Whether a disk of this node is stalled. Its followers then refuse all calls, so that the owners
  // drop them without waiting.
  std::function<bool()> disk_stalled = [] { return false; };
  datadir::DiskReserve* reserve = nullptr;  // may be null; must outlive the service
  // Called before the first write of a replica's log, to have finished work freed. Fails if the
  // log does not fit. May be empty.
  std::function<Task<Result<void>>(TopicPartition)> make_room = {};
  // Receives the duration and the size of each write of a follower. May be empty.
  std::function<void(const TopicPartition&, Nanos, std::uint64_t bytes)> timed = {};
  // Whether the last process of this node stopped in good order, or that is not known yet.
  std::function<bool()> follows_orderly_stop = [] { return false; };
};

// Totals since the process started.
struct Stats {
  std::uint64_t epochs_begun = 0;
  std::uint64_t hand_overs =
      0;  // planned, to a replica that was further ahead, or after a disk failed
  std::uint64_t followers_dropped = 0;
  std::uint64_t followers_admitted = 0;
  std::uint64_t bytes_sent = 0;           // of logs, to all followers
  std::uint64_t catch_up_bytes_sent = 0;  // the part that went to followers out of sync
  std::uint64_t logs_cut = 0;
  std::uint64_t logs_replaced = 0;
  std::uint64_t losses = 0;  // times that committed records were given up
};

// An assignment, with the view that keeps it alive. Do not hold one during a long wait: each
// partition would then keep another version of all the metadata in memory.
struct Row {
  metastore::ViewPtr view;
  const Assignment* assignment = nullptr;
  std::uint32_t min_in_sync = 1;

  explicit operator bool() const { return assignment != nullptr; }
  const Assignment& operator*() const { return *assignment; }
  const Assignment* operator->() const { return assignment; }
};

// What a follower has last reported about its volume.
struct SpaceReport {
  ReplicaSpace space;
  Nanos at{0};  // monotonic
};
// After this time, other owners may have filled that volume.
inline constexpr Nanos kSpaceReportLasts = std::chrono::seconds(1);

// How far the orderly stop of this node has got.
enum class Stop : std::uint8_t {
  none,
  handing_over,  // it grants no lease
  leaving,       // it follows only where the in-sync set cannot spare it
  departed,      // it follows nowhere
};

class Context {
 public:
  // The references must outlive the context.
  Context(Env& env, Options options, metastore::Proposer& metastore,
          storage::Partitions& partitions, peer::Caller& caller);

  // Returns an empty row unless the applied state has that partition, with replicas.
  Row row(const TopicPartition& id, Incarnation incarnation) const;

  // Calls `visit` for each replicated partition that this node owns.
  using VisitOwned = std::function<void(const std::string& topic, PartitionId, const Assignment&)>;
  void for_each_owned(const metastore::State& state, const VisitOwned& visit) const;
  // The same for those that are moving, have a replica that is out of sync, or prefer another
  // owner. It does not read the others.
  void for_each_unsettled(const metastore::State& state, const VisitOwned& visit) const;

  // Completes the barrier that must precede this process's first act as an owner or follower.
  Task<void> pass_first_barrier();
  bool started() const { return first_barrier_.has_value(); }
  // Whether all nodes may have stopped with this one, and the others may still be about to start.
  bool awaits_restarts() const;

  // ---- epochs
  // Whether the owner may append the marker of this epoch: no process has ever written in it.
  bool is_unwritten(const TopicPartition& id, RaftIndex epoch) const;
  // Whether this process has written in that epoch.
  bool has_written(const TopicPartition& id, RaftIndex epoch) const {
    const auto found = written_.find(id);
    return found != written_.end() && found->second.epoch == epoch;
  }
  // Call before the first write in an epoch. REQUIRES: is_unwritten().
  void begin_writing(const TopicPartition& id, RaftIndex epoch);
  // Records that the partition was closed in good order, so that its epoch can continue.
  void suspend_writing(const TopicPartition& id, const ReplicaState& log) {
    written_[id].suspended_at = log;
  }
  // Returns true, once, if the epoch was suspended with the log as it is now. That includes the
  // high watermark: with a lower one, the owner would admit a follower that lacks committed
  // records.
  bool resume_writing(const TopicPartition& id, RaftIndex epoch, const ReplicaState& log);

  // Records that the log has every committed record. That stays so while this node is in sync,
  // because each later commit needs this process.
  void note_complete(const TopicPartition& id, const ReplicaState& log) {
    complete_[id] = {log.log, log.last_epoch, log.end};
  }
  bool has_seen_complete(const TopicPartition& id) const { return complete_.contains(id); }
  // Whether the log still has all that it had then.
  bool is_complete(const TopicPartition& id, const ReplicaState& log) const;
  // Remembers for some seconds that the partition's log could not be written on this node.
  void note_write_failure(const TopicPartition& id) { failed_at_[id] = env.clock.mono(); }
  bool failed_recently(const TopicPartition& id) const;
  // Whether the node has failed to answer ask_in_sync() in the last seconds.
  bool was_silent_recently(const std::string& node) const;
  // Whether the in-sync set of the partition has enough members that work, without this node.
  // Until this process has seen the log complete, it may alone have the last leases and acks.
  bool can_spare_this_node(const Row& row, const TopicPartition& id) const;
  // Forgets partitions that no longer need to be remembered.
  void prune();

  // ---- calls. `on_progress` is that of peer::Call.
  Task<Result<ReplicaState>> call(std::string node, const peer::Procedure& procedure,
                                  std::string body, Nanos deadline,
                                  std::function<void()> on_progress = {});
  // Asks the other members of the in-sync set for their states, in the row's epoch.
  Task<std::vector<MemberAnswer>> ask_in_sync(TopicPartition id, Row row,
                                              std::function<void()> on_progress,
                                              std::optional<delivery::LeaseVersion> leases = {});
  Task<Result<void>> propose(metastore::ReplicaChange change);
  Task<Result<void>> propose_all(metastore::ChangeReplicas changes);
  // Makes `successor` the owner. If `leave` is set, this node leaves the in-sync set where
  // min_in_sync allows it.
  Task<Result<void>> hand_over(TopicPartition id, Row row, PartitionReplica successor, bool leave,
                               std::string why);
  void log_hand_over(const TopicPartition& id, const PartitionReplica& successor,
                     std::string_view why);
  // Returns the healthy member that is furthest ahead, if possible one with ample room. Fails if
  // there is none.
  Task<Result<PartitionReplica>> choose_successor(TopicPartition id, Row row);
  // Hands the partition over to that member. Calls `proposing` before the change can take effect.
  Task<Result<void>> resign(
      TopicPartition id, Row row, std::string why, std::function<void()> proposing = [] {});

  // ---- catching up
  // Returns the lock that lets one partition at a time send older bytes to the node.
  Mutex& catch_up_turn(const std::string& node) {
    return turns_.try_emplace(node, env).first->second;
  }
  // Applies the cluster's current throttle.
  void update_rate();

  Env& env;
  const Options options;
  const std::string node_id;
  metastore::Proposer& metastore;
  storage::Partitions& partitions;
  transfer::Throttle sending;
  transfer::Throttle receiving;
  HangWatch hangs;
  Event changed;  // notified when the first barrier has completed, and after each new view
  Stats stats;
  Stop stop = Stop::none;
  bool is_rejoining = true;  // see rejoin.h
  // The nodes that have announced their departure (departures.h).
  std::multiset<std::string> departing;
  // The closed partitions whose hand-over is being proposed. `changed` is notified of a removal.
  std::multiset<TopicPartition> given_away;
  // Their owners have compared logs with this node, but have not begun their epochs here.
  std::set<TopicPartition> awaiting_marker;
  // The collections that a closing has interrupted. The next opening under that ownership goes on
  // from there, because its marker would suggest that it has served.
  struct Interrupted {
    Incarnation incarnation;
    RaftIndex ownership;
    Collection collection;
  };
  std::map<TopicPartition, Interrupted> interrupted;
  // The partitions whose owner has withdrawn a tail. Their next epoch begins with a seal.
  std::set<TopicPartition> withdrawn;
  // The partitions that this process has lost without a hand-over, until a successor has sent its
  // consumer state. Their delivery counts may be from after the change of owner.
  std::set<TopicPartition> replaced;
  // The partitions whose damaged consumer state this process has replaced with what was left of it,
  // until another replica has supplied the rest. Their files no longer show the damage.
  std::set<TopicPartition> lacking_acks;
  // The last report from each disk of another node, about any partition.
  std::map<PartitionReplica, SpaceReport> space_reports;
  // Called by hand_over() before its proposal.
  std::function<void(const TopicPartition&, Incarnation)> handing_over = [](const TopicPartition&,
                                                                            Incarnation) {};

 private:
  struct Written {
    RaftIndex epoch{0};
    std::optional<ReplicaState> suspended_at = {};
  };

  struct Complete {
    LogId log{0};
    RaftIndex last_epoch{0};
    seglog::Position end;
  };

  peer::Caller& caller_;
  mutable metastore::Selection unsettled_;
  std::optional<RaftIndex> first_barrier_;
  Nanos started_at_{0};  // monotonic; the time of that barrier
  std::map<TopicPartition, Written> written_;
  std::map<TopicPartition, Complete> complete_;
  std::size_t prune_complete_at_ = 0;  // its size
  std::map<TopicPartition, Nanos> failed_at_;
  std::map<std::string, Nanos> silent_at_;  // by node
  std::map<std::string, Mutex> turns_;
};

}  // namespace narad::replication
