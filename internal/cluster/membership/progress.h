#pragma once
// The bookkeeping that detects a node whose disk has gone back in time. A restored disk looks like
// one after a power failure, so the evidence must be kept elsewhere: each node reports its durable
// progress to two other members, its witnesses, and its next process compares their memory with
// what it finds. Pure; internal/operations/rollback_watch/restore_watch.h does the I/O.
//
// Only durable positions are reported, and they are compared only within one log and one period of
// ownership. A crash, a move, a reset or a deleted topic therefore never counts as a loss.
//
// Each replica of a replicated partition reports what it knows to be committed, for as long as it
// is in sync. That is compared with the end of its log, because opening a log commits nothing.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/wire/progress_messages.h"

namespace narad::cluster {

inline constexpr std::size_t kWitnesses = 2;

// Returns the live members that follow `self` in the order of their ids, wrapping around.
std::vector<std::string> witnesses_of(const metastore::State& state, const std::string& self);

// Returns the id of the period in which the partition's progress is comparable. For a replicated
// partition it outlasts failovers, and ends only when an operator gives up records.
RaftIndex progress_period(const Assignment& row);

// Returns the partition's assignment if `node` still owns it, or is in sync, in the period that
// `progress` describes, and null otherwise.
const Assignment* same_ownership(const metastore::State& state, const std::string& node,
                                 const wire::PartitionProgress& progress);

// A node's own progress. Each change gets a serial number, so that a report can carry only what its
// receiver lacks.
class OwnProgress {
 public:
  void update(const wire::PartitionProgress& progress);
  // A new Raft index counts as a change only if `versions` changed too. Heartbeats also add
  // entries, and an idle node would otherwise never stop reporting.
  void update(const wire::NodeProgress& progress, const metastore::Versions& versions);
  // Drops the partitions that `self` no longer owns.
  void prune(const metastore::State& state, const std::string& self);

  std::uint64_t serial() const { return serial_; }
  // Returns the oldest `partitions_max` changes after `serial`. The report's own serial is the one
  // to continue from. Its generation is not set.
  wire::Progress changes_after(std::uint64_t serial, std::size_t partitions_max) const;

 private:
  struct Entry {
    wire::PartitionProgress progress;
    std::uint64_t serial = 0;
  };
  std::map<TopicPartition, Entry> partitions_;
  wire::NodeProgress node_;
  metastore::Versions versions_;
  std::uint64_t serial_ = 0;
};

// What a witness remembers of other members.
class WitnessedProgress {
 public:
  // Merges a report of `node`. A later generation replaces an earlier one. Also forgets former
  // members, and partitions that `node` no longer owns.
  void take(const std::string& node, wire::Progress report, const metastore::State& state);
  // Returns the progress of `node` in the partitions that it still owns.
  wire::Progress recall(const std::string& node, const metastore::State& state) const;
  // Returns an entry such that `node` has dispatched all that its WAL held when it had applied that
  // entry, or 0.
  RaftIndex dispatched_at(const std::string& node) const;

 private:
  struct Record {
    RaftIndex dispatched_at{0};
    std::optional<wire::NodeProgress> awaited;  // the oldest report whose WAL is not dispatched
    wire::Progress latest;                      // without partitions
    std::map<TopicPartition, wire::PartitionProgress> partitions;
    metastore::Versions pruned_at;
  };
  std::map<std::string, Record> nodes_;
};

// Whether `a` is more recent than `b`.
bool is_newer(const wire::Progress& a, const wire::Progress& b);

// What a node had stored according to a witness, and did not find when it started.
struct LostProgress {
  struct Records {
    TopicPartition partition;
    Offset from{0};
    Offset to{0};  // exclusive
  };
  std::vector<Records> partitions;
  std::uint64_t raft_entries = 0;
  std::uint64_t wal_records = 0;
  std::uint64_t wal_undispatched = 0;  // of those, the ones not known to have reached a partition

  bool any() const { return !partitions.empty() || raft_entries > 0 || wal_records > 0; }
};

// Compares the Raft log and the ingress WAL. A new replica or an unopened WAL is not compared.
LostProgress lost_by_node(const wire::NodeProgress& before, const wire::NodeProgress& found);
// Returns the offsets that `found` lacks, if both describe the same log and ownership.
std::optional<LostProgress::Records> lost_records(const wire::PartitionProgress& before,
                                                  const wire::PartitionProgress& found);
// Describes the loss in one line, naming the first few partitions.
std::string describe(const LostProgress& lost);

}  // namespace narad::cluster
