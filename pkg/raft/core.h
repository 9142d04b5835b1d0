#pragma once
// Core is one replica of a Raft group, as a pure state machine. It has no clock, disk, network or
// thread, and throws no exceptions. The same start state and inputs give the same outputs.
//
// The owner (internal/cluster/raftnode) runs this loop on one executor:
//
//   input (tick, step, propose, ...)          any number, in any order
//   Ready r = core.take_ready()               when has_ready()
//   send r.messages_now
//   store r (one transaction; sync if r.must_sync), in order of r.id
//   core.persisted(r.id); send r.messages
//   apply r.committed; core.applied(last)
//
// Inputs may arrive while a Ready is being stored, and further Readies may be taken.
//
// Guarantees (Raft paper, figure 3): there is at most one leader per term; two logs that agree at
// an index agree before it; committed entries are never lost; all replicas deliver the same entry
// at each index. They hold if messages are lost, duplicated, delayed or reordered, and if a crash
// loses everything that was not reported to persisted().
//
// A replica stops if it is told to drop a committed entry, or finds that it has lost an entry that
// it acknowledged. fault() then returns the reason, all inputs are refused, and nothing is changed.
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "pkg/base/result.h"
#include "pkg/raft/log.h"
#include "pkg/raft/membership.h"
#include "pkg/raft/progress.h"
#include "pkg/raft/reads.h"
#include "pkg/raft/types.h"

namespace narad::raft {

struct Options {
  ReplicaId self;
  std::string node;        // this node's id
  std::uint64_t seed = 0;  // for election timeouts; replicas need different seeds

  int heartbeat_ticks = 1;
  // The election timeout. A follower waits between one and two timeouts before campaigning. A
  // leader steps down if it has not heard from a majority for one timeout, which is also the limit
  // for a leadership transfer.
  int election_ticks = 10;

  std::uint64_t entry_bytes_max = 4u << 20;     // larger proposals are refused
  std::uint64_t append_bytes_max = 512u << 10;  // entries in one append (one entry may be larger)
  std::uint64_t inflight_bytes_max = 4u << 20;  // sent to one follower and not acknowledged
  std::size_t inflight_messages_max = 256;
  std::uint64_t uncommitted_bytes_max = 64u << 20;  // proposals waiting for a majority
  std::uint64_t apply_bytes_max = 4u << 20;         // delivered and not yet reported applied
  std::uint64_t chunk_bytes = 256u << 10;           // of a snapshot

  bool promote_learners = true;          // the leader promotes automatically (next_promotion)
  std::uint64_t caught_up_entries = 16;  // how far a promotable learner may lag the commit index
  std::size_t voters_max = 5;
};

// The state recovered from storage. At a group's first start it is a snapshot at index 0 with the
// same configuration on every replica. For a joining replica everything is empty.
struct StartState {
  HardState hard_state;
  SnapshotMeta snapshot;  // the latest; its configuration is in force at its index
  Index log_base;         // entries at and below are not stored; not above snapshot.index
  Term log_base_term;
  std::vector<Entry> entries;
  Index applied;  // durable in the applied state; not below snapshot.index
};

class Core {
 public:
  // Errors: invalid_argument for unusable options, data_loss for an inconsistent start state.
  static Result<std::unique_ptr<Core>> create(Options options, StartState start);

  // ---- inputs -------------------------------------------------------------------------------
  void tick();
  // Reports that a replica's process seems to have ended. If that is this follower's leader, the
  // voters campaign in turn, without waiting for the election timeout. A wrong report is harmless,
  // because the replicas that still hear the leader ignore the campaign.
  void replica_exited(ReplicaId replica);
  // Errors: invalid_argument (malformed), conflict (meant for another replica): the message is
  // dropped and nothing changes; or fault().
  Result<> step(Message m);
  // After an error the proposal is certainly not applied: not_leader, too_large, unavailable (a
  // leadership transfer is in progress), busy (too much is uncommitted). After success, unless this
  // replica crashes, the returned id appears in Ready::committed or Ready::unknown.
  Result<ProposalId> propose(Payload payload);
  // Errors: those of propose() and of raft::apply(), and unavailable while another change is
  // uncommitted or no entry of this term is committed yet.
  Result<ProposalId> propose_change(const ConfigurationChange& change);
  // Starts a transfer. Errors: not_leader, not_found, unavailable (another one is in progress).
  Result<> transfer_leadership(ReplicaId target);
  // The result appears in Ready::reads under `context`, which the caller chooses. A follower asks
  // its leader and the messages may be lost, so the caller needs a deadline. Errors: unavailable
  // (no leader is known), busy.
  Result<> read_index(std::uint64_t context);
  void persisted(std::uint64_t ready_id);
  void applied(Index index);
  void snapshot_done(bool installed);

  // ---- snapshots and compaction ---------------------------------------------------------------
  // Returns the metadata for a snapshot of the state at `index`; the owner adds size and checksum.
  // REQUIRES: index == applied_index().
  SnapshotMeta snapshot_at(Index index) const;
  struct LogBase {
    Index index;
    Term term;
  };
  // Drops the entries up to the snapshot's index, except the last `keep_entries` and those that
  // transfers in progress still need. Returns the position up to which storage may delete entries.
  // The snapshot must be durable. Returns invalid_argument if it is not newer than the latest one
  // or does not match the applied state.
  Result<LogBase> compact(SnapshotMeta snapshot, std::uint64_t keep_entries);
  // Older snapshots that are still being sent; their files must stay.
  std::vector<SnapshotMeta> snapshots_in_use() const;
  // Reports that the snapshot cannot be read, which stops it from being sent. If it is the latest,
  // the owner must create another (needs_snapshot()), which compact() accepts even at the same
  // index.
  void snapshot_lost(const SnapshotMeta& snapshot);
  bool needs_snapshot() const { return needs_snapshot_; }

  // ---- output ---------------------------------------------------------------------------------
  bool has_ready() const;
  Ready take_ready();

  // ---- observers ------------------------------------------------------------------------------
  const std::optional<Error>& fault() const { return fault_; }
  const Options& options() const { return options_; }
  ReplicaId self() const { return options_.self; }
  Role role() const { return role_; }
  Term term() const { return term_; }
  // Until it has, the replica does not even answer heartbeats.
  bool has_stored_term() const { return persisted_term_ == term_; }
  ReplicaId vote() const { return vote_; }
  ReplicaId leader() const { return leader_; }
  Index commit_index() const { return commit_; }
  Index applied_index() const { return applied_; }
  Index handed_index() const { return handed_; }
  const Log& log() const { return log_; }
  const Membership& membership() const { return members_; }
  const SnapshotMeta& snapshot() const { return *snapshot_; }
  bool installing() const { return incoming_ && incoming_->installing; }
  SoftState soft_state() const;
  // On the leader: the replication progress of the other replicas.
  const std::map<ReplicaId, Progress>& progress() const { return progress_; }
  std::optional<ReplicaId> transfer_target() const;
  // Whether this is a leader that has committed an entry of its own term, and so knows the true
  // commit index.
  bool leads_own_term() const;

 private:
  Core(Options options, const StartState& start, Membership members);
  static Result<> check_options(const Options& o);
  static Result<Membership> check_start(const StartState& s);

  // core.cpp
  void send(Message m);
  void stop(std::string why);
  Result<> refuse_if_stopped() const;
  std::uint64_t draw();
  void commit_to(Index index);
  bool is_voter() const { return members_.current().is_voter(self()); }
  void hand_out(Ready& r);
  void note_persisted_vote();
  void truncate_log(Index from);

  // core_check.cpp: validation of incoming messages
  Result<> check_message(const Message& m) const;

  // core_election.cpp
  void reset_election_timer();
  bool hears_leader() const;
  bool may_campaign() const;
  void campaign(bool transfer);
  void pre_campaign();
  void use_turn();
  void yield_turn(ReplicaId to);
  void ask_votes(MessageKind kind, Term term, bool force);
  void count_votes();
  void become_follower(Term term, ReplicaId leader);
  void become_leader();
  void on_vote_request(const Message& m);
  void on_vote_reply(const Message& m);
  void on_timeout_now(const Message& m);
  bool settle_term(const Message& m);
  void answer_old_term(const Message& m);

  // core_leader.cpp
  void tick_leader();
  void check_quorum();
  void watch_own_disk();
  void transfer_from_slow_disk();
  void append_own(EntryKind kind, Payload payload);
  bool send_append(ReplicaId to, Progress& p, bool even_empty);
  void send_all_appends(bool even_empty);
  void send_heartbeats();
  void advance_commit();
  void on_append_reply(const Message& m);
  void on_heartbeat_reply(const Message& m);
  void continue_transfer(ReplicaId target, const Progress& p);
  void start_reads();
  void answer_reads();
  void on_read_request(const Message& m);
  void on_read_reply(const Message& m);
  void answer_read(const Read& read, std::optional<Index> index);
  Result<> may_propose() const;

  // core_follower.cpp
  void on_append(const Message& m);
  bool contradicts_committed(const Message& m);
  void take_entries(const Message& m);
  void on_heartbeat(const Message& m);
  Message reply_to(const Message& m, MessageKind kind) const;

  // core_snapshot.cpp
  void start_snapshot(ReplicaId to, Progress& p);
  void send_chunk(ReplicaId to, const Progress& p);
  void on_chunk(const Message& m);
  void take_chunk(const Message& m);
  void on_snapshot_reply(const Message& m);

  // core_membership.cpp
  void adopt_configuration();
  void promote_if_ready();
  void expire_departures();
  void leave_if_removed();
  bool is_ready(ReplicaId learner) const;

  Options options_;
  std::uint64_t random_;
  std::optional<Error> fault_;

  // Durable through Ready.
  Term term_;
  ReplicaId vote_;
  Log log_;
  Index commit_;
  std::shared_ptr<const SnapshotMeta> snapshot_;
  bool needs_snapshot_ = false;
  Membership members_;

  Role role_ = Role::follower;
  ReplicaId leader_;
  int election_elapsed_ = 0;
  int election_timeout_ = 0;
  int heartbeat_elapsed_ = 0;
  std::map<ReplicaId, bool> votes_;
  // After replica_exited(): the ticks until this replica's turn to campaign; at most 0 during it.
  std::optional<int> turn_ticks_;

  // Leader only.
  std::map<ReplicaId, Progress> progress_;
  Index term_start_;  // the index of this term's no-op entry
  std::uint64_t uncommitted_bytes_ = 0;
  Reads reads_;
  struct Transfer {
    ReplicaId target;
    int elapsed = 0;
  };
  std::optional<Transfer> transfer_;
  // Detects a slow local disk by timing how long one entry at a time takes to become durable.
  struct Watched {
    Index index;
    int elapsed = 0;
    bool others_slow = false;
  };
  Watched watched_;
  Index last_at_tick_;                // where the log ended a tick ago
  std::deque<ProposalId> proposals_;  // this replica's, not yet delivered

  // A snapshot being received.
  struct Incoming {
    std::shared_ptr<const SnapshotMeta> meta;
    ReplicaId from;
    std::uint64_t next_offset = 0;
    std::uint64_t last_offset = 0;  // the chunk to acknowledge after installing
    bool installing = false;
  };
  std::optional<Incoming> incoming_;

  // Output.
  Ready ready_;   // output gathered since the last take_ready()
  Index handed_;  // the last entry delivered in Ready::committed
  Index applied_;
  std::uint64_t ready_id_ = 0;
  HardState emitted_;  // in the last Ready
  Term persisted_term_;
  ReplicaId persisted_vote_;
  Index emitted_last_;  // entries up to here were in some Ready (after any truncation)
  SoftState emitted_soft_;
  struct Flight {
    std::uint64_t id;
    Index last;
    Term term;
    ReplicaId vote;
  };
  std::deque<Flight> flights_;
  // The log was truncated after Readies with a lower id, so they do not show what is durable.
  std::uint64_t log_valid_from_ = 0;
};

}  // namespace narad::raft
