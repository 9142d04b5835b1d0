#pragma once
// Replica: one simulated Raft replica, made of a core, a disk, and a queue of Readies waiting to be
// written. The disk stores Readies atomically and in order; a crash keeps some of the queued ones
// and loses the rest. The applied state is stored more lazily than the log, but is never older than
// the snapshot.
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/raft/core.h"
#include "pkg/raft/invariants.h"
#include "pkg/raft/sim_test/oracle.h"
#include "pkg/raft/sim_test/rng.h"

namespace narad::raft::simtest {

struct Counters {
  std::map<std::string, std::uint64_t> all;
  void hit(const std::string& mark, std::uint64_t n = 1) { all[mark] += n; }
};

// Returns a snapshot: the index, the state, and padding that makes it several chunks long.
std::string snapshot_text(Index index, std::uint64_t state);

class Replica {
 public:
  using Finding = std::optional<std::string>;
  using Sender = std::function<void(Message)>;

  Replica(Options options, StartState first, Oracle& oracle, Counters& counters);

  bool up() const { return core_ != nullptr; }
  Core& core() { return *core_; }
  const Core& core() const { return *core_; }
  const Options& options() const { return options_; }
  bool stopped() const { return up() && core_->fault().has_value(); }

  Finding boot();
  void crash(Rng& rng);
  // A wiped disk is modelled as a new Replica with a new id.

  // Takes the core's pending work, and sends the messages that need not wait for the disk.
  Finding collect(const Sender& send);
  bool has_writes() const { return !writes_.empty(); }
  // The disk finishes the oldest write.
  Finding store_one(const Sender& send);
  void snapshot(std::uint64_t keep_entries);
  // One in this many received snapshots is corrupted on this disk.
  std::uint64_t damage_one_in = 0;
  Rng disk_rng{1};

  // By read context: the highest index committed anywhere when the read was requested.
  std::map<std::uint64_t, Index> reads_asked;
  std::map<ProposalId, std::uint64_t> proposed;  // digest of what was proposed
  Index state_index() const { return applied_; }

 private:
  struct Disk {
    StartState state;  // state.applied: durable in the applied state
    std::uint64_t applied_state = 0;
    std::map<Index, std::string> snapshots;
    std::string staged;
  };
  Finding write(const Ready& r);
  Finding apply(const std::vector<Entry>& entries);
  Finding install(const SnapshotMeta& meta);
  Finding answers(const Ready& r);
  void post(Message m, const Sender& send) const;

  Options options_;
  Oracle& oracle_;
  Counters& counters_;
  Disk disk_;
  std::unique_ptr<Core> core_;
  InvariantChecker checker_;
  std::deque<Ready> writes_;
  Index applied_;
  std::uint64_t state_ = 0;
};

}  // namespace narad::raft::simtest
