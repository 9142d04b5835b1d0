#pragma once
// OwnerCore makes the decisions of the owner of a replicated partition: what each follower is sent,
// what its answer means, which records are committed, when commits wait, and which in-sync set is
// proposed. The parts of Owner (owner/) make the calls and the writes, and report their outcomes.
// Pure. See docs/internals/replication.md.
//
// After each event, call update() and carry out its result. Followers are named by their index,
// which is fixed for an epoch. Methods that take such an index require an epoch.
#include <optional>
#include <string>
#include <vector>

#include "internal/replication/replicas/in_sync.h"
#include "internal/replication/replicas/messages.h"
#include "pkg/base/text.h"

namespace narad::replication {

// The owner's own log at one moment.
struct OwnLog {
  seglog::Position end;  // of its synced records
  Offset committed{0};
  bool accepts_commits = false;
  // Only with a journal of leases: its last entry that is durable. It is 0
  // until the journal has been written in this epoch.
  std::optional<std::uint64_t> leases = {};
  // The same two, if the last write is being synced. Followers are sent it, but it commits nothing.
  std::optional<seglog::Position> syncing_end = {};
  std::optional<std::uint64_t> syncing_leases = {};
  bool has_captured = true;  // set_consumers() has been called, if there is any state

  seglog::Position sent_end() const { return syncing_end.value_or(end); }
  std::optional<std::uint64_t> sent_leases() const {
    return syncing_leases ? syncing_leases : leases;
  }
};

// The steps of a planned change of the owner, or of its disk.
enum class Handing : std::uint8_t {
  no,
  copying,   // the running copies to other topics are awaited
  settling,  // no new lease is granted
  flushing,  // commits are held too
};

class OwnerCore {
 public:
  // `silence` is Options::silence.
  OwnerCore(Nanos silence, Nanos now) : silence_(silence), waiting_since_(now) {}

  // ---- Epochs

  // Members of the in-sync set did not answer a comparison that began at `asked_at`. Returns
  // whether they may be dropped. One that has only just failed to answer may be starting, like this
  // node.
  bool may_drop_silent(Nanos asked_at, Nanos now);
  void on_compared() { silent_since_.reset(); }
  // REQUIRES: the marker of the row's epoch is durable on this node. No epoch is running.
  void begin_epoch(const Assignment& row, std::uint32_t min_in_sync);
  void end_epoch(Nanos now);
  // Returns the epoch in which this node is writing.
  std::optional<RaftIndex> epoch() const;
  // Whether that epoch goes on.
  bool leads(const Assignment& row) const;
  // Whether the next opening of the partition may go on in it. That opening would not know of an
  // admission that may yet apply.
  bool may_resume(const Assignment& row) const;
  // A change of the owner's disk is about to be proposed. It may apply until the row's version
  // changes, so nothing more is committed in this epoch. REQUIRES: an epoch, and Handing::flushing.
  void fence();
  // The owner's log has failed, which ends the epoch.
  void on_write_failed(const Error& why) { failure_ = why; }
  void forget_failure() { failure_.reset(); }
  const std::optional<Error>& failure() const { return failure_; }

  // ---- Commits

  struct Update {
    std::optional<Offset> commit = {};  // the new high watermark
    std::string refusal = {};           // if it is not empty, pass it to refuse()
    bool only_records = false;          // that refusal does not apply to leases and purges
    bool accept = false;                // let new commits in again, and call on_accepting()
    bool proposes = false;              // next_proposal() has one
    bool began_waiting = false;         // commits_overdue() has something to time
    std::uint64_t leases = 0;  // the entries of the journal of leases up to this one are committed
  };
  // Applies what has become known.
  Update update(const Assignment& row, std::uint32_t min_in_sync, const OwnLog& log, Nanos now);
  void refuse(std::string why, bool only_records = false);
  void on_accepting() { refuse({}); }
  // Returns why commits are refused, or an empty string.
  const std::string& refusal() const { return refusal_; }
  // Whether that is only for lack of space on followers. The high watermark is then current, and
  // leases and consumer state are committed as usual.
  bool refuses_only_records() const { return only_records_; }

  // ---- A tail that an in-sync follower has no space for

  // Call before on_call_failed(), if the follower has answered reasons::kCompleteButFull. Its log
  // then proves that the tail from an earlier epoch was never committed. Returns whether that is
  // news.
  bool on_complete_but_full(std::size_t i, const Assignment& row, const OwnLog& log, Nanos now);
  // Returns where it begins. It has not been committed.
  std::optional<seglog::Position> stuck_tail() const;
  // Whether it has lasted long enough to withdraw it, because it keeps committed records of its
  // segment from being freed, or the followers from reaching this epoch's marker.
  bool must_withdraw(Nanos now) const;

  // ---- The in-sync set. These two require leads(row).

  // Notices the followers that the leader has dropped. Returns true if calls have become due.
  bool on_row(const Assignment& row);
  // Returns the in-sync set to propose. From now on, commits wait for the members that it admits.
  std::optional<std::vector<PartitionReplica>> next_proposal(const Assignment& row,
                                                             Offset committed);

  // ---- Calls to followers

  std::size_t followers() const { return epoch_ ? epoch_->links.size() : 0; }
  const FollowerProgress& follower(std::size_t i) const { return current().in_sync.followers()[i]; }
  // Returns the end of the follower's log, if it has answered and that log is of use.
  std::optional<seglog::Position> end_of(std::size_t i) const { return current().links[i].end; }

  enum class News : std::uint8_t {
    none,
    storage,    // only the question whether it has stored the consumer state, or has space, by now
    watermark,  // only a new high watermark, which may wait for bytes to travel with
    urgent,
  };
  News news_for(std::size_t i, const OwnLog& log) const;
  // Makes a call to every follower due, even without news, and compares the consumer state again.
  void call_all();
  // Starts a call. Returns whether it carries bytes of the log, which then begin at send_from().
  bool begin_call(std::size_t i, const OwnLog& log, Nanos now);
  // Whether such bytes are throttled, because no commit waits for the follower.
  bool catches_up(std::size_t i, const Assignment& row) const;
  // Whether the next call may make the follower give up records whose freeing it has missed.
  bool may_free_unseen(std::size_t i, const Assignment& row, const seglog::LogView& view) const;
  seglog::Position send_from(std::size_t i, const seglog::LogView& view) const;
  // Fills in the epoch, and what every call says about the owner's log.
  void describe_log(AppendCall& call, const seglog::LogView& view, const OwnLog& log) const;
  // Whether a call with this chunk is to carry the entries after FollowerProgress::leases. The
  // journal of leases must not be ahead of the follower's log.
  bool sends_leases(std::size_t i, const std::optional<seglog::Chunk>& chunk,
                    const OwnLog& log) const;
  // Fills in the rest of a call, whose `to`, `chunk`, `throttled` and `leases` are set. `view` is
  // that of send_from(). The consumer state is added only if the call stays within
  // `content_bytes_max`.
  void complete_call(std::size_t i, AppendCall& call, const seglog::LogView& view,
                     const OwnLog& log, std::size_t content_bytes_max, Nanos now);
  // Takes the answer to that call. `row` is null if the ownership has ended. After an error, call
  // on_call_failed(). The error is data_loss if the owner's own log is at fault.
  Result<void> on_answer(std::size_t i, const ReplicaState& state, const Assignment* row,
                         const OwnLog& log);
  void on_call_failed(std::size_t i);

  // ---- The consumer state

  // Takes a copy of it. Returns true if the copy is new.
  bool set_consumers(std::string copy);
  const std::string& consumers() const { return consumers_; }
  std::uint64_t consumers_version() const { return consumers_version_; }
  // Makes the followers store at least that version at once.
  void demand_storage(std::uint64_t version) { demanded_ = std::max(demanded_, version); }
  // Whether every other member of the in-sync set has stored it. REQUIRES: an epoch.
  bool consumers_stored(const Assignment& row, std::uint64_t version) const;
  // No follower is sent a copy before it has offered its own, nor while an offer is being merged.
  void set_merging(bool merging) { merging_ = merging; }
  bool has_offered(std::size_t i) const { return current().links[i].has_offered; }
  // Whether the offers of these members of the in-sync set have been merged.
  enum class Members : std::uint8_t { working, all };
  bool consumers_gathered(const Assignment& row, Members members) const;

  // ---- Delays. Time before `awake_since` does not count, because the process hung.

  // Another replica is still receiving a call. Time on a slow link is no silence.
  void on_progress(Nanos now);
  void on_call_progress(std::size_t i, Nanos now);
  // Marks the followers whose calls are overdue as failing or slow. Returns true if there were any.
  bool fail_overdue_calls(Nanos now, Nanos awake_since);
  bool commits_overdue(Nanos now, Nanos awake_since) const;
  // Whether one of those two, or must_withdraw(), can become true without another event.
  bool has_delays() const;

  // ---- Hand-overs

  Handing handing() const { return handing_; }
  void set_handing(Handing step) { handing_ = step; }
  // Returns the first of `successors` that is a working follower.
  std::optional<std::size_t> first_responsive(
      const std::vector<PartitionReplica>& successors) const;
  // Whether the follower has the whole log, knows that it is committed, and has the last copy of
  // the consumer state.
  bool has_everything(std::size_t i, const OwnLog& log) const;
  // The same for all working members of the in-sync set.
  bool members_have_everything(const Assignment& row, const OwnLog& log) const;
  // Whether a working follower lacks something that it could be sent.
  bool owes_followers(const OwnLog& log) const;
  // Whether that is so while commits are accepted, or a hand-over is running.
  bool busy(const OwnLog& log) const;

  void check_invariants() const;

 private:
  // What the answer to a call is compared with.
  struct Sent {
    bool new_log = false;  // the call carried the start of the log
    bool has_consumers = false;
    bool asks_consumers = false;
    std::uint64_t consumers_digest = 0;
    std::uint64_t consumers_version = 0;
    Offset committed{0};
    seglog::Position own_end = {};  // where the owner's log ended when the call was prepared
    bool all_leases = false;        // the call carried the whole journal of leases
    bool has_chunk = false;
    Nanos at{0};
    Offset settled_below{0};
  };
  // The calls to one follower.
  struct Link {
    std::optional<seglog::Position> end = {};  // of its log; nullopt until it has answered
    bool needs_new_log = false;
    bool call_due = false;                // even without news
    Offset committed{0};                  // as last sent
    std::uint64_t consumers = 0;          // the version of the copy that it has taken
    std::uint64_t consumers_digest = 0;   // of that copy
    std::uint64_t stored = 0;             // the version that it has made durable
    bool has_offered = false;             // its own consumer state
    std::optional<Nanos> called_at = {};  // while a call that is not throttled is in flight
    Nanos progress_at{0};                 // when a call was last known to be on its way
    Nanos rests_until{0};                 // a full follower is sent no bytes of the log before it
    Sent sent = {};

    bool starts_anew(const seglog::LogView& view) const {
      return needs_new_log || (end && end->segment < view.oldest());
    }
  };
  struct Epoch {
    RaftIndex number;
    InSync in_sync;
    std::vector<Link> links = {};                     // in the order of InSync::followers()
    std::vector<PartitionReplica> seen_in_sync = {};  // as of the last on_row()
    bool fenced = false;
    std::uint64_t leases = 1;  // an entry of the journal of leases that includes all committed ones
  };

  struct StuckTail {
    seglog::Position from;
    Nanos since{0};
    bool inherited = false;  // from an earlier epoch
  };

  bool awaits_withdrawal() const {
    return stuck_ &&
           (stuck_->inherited || (only_records_ && stuck_->from.offset > stuck_->from.segment));
  }
  // Returns the end of a full in-sync follower that has only the committed records.
  std::optional<seglog::Position> end_of_full_member(const Assignment& row, Offset committed) const;
  Epoch& current();
  const Epoch& current() const;
  bool lacks_consumers(const Link& link) const {
    return link.consumers != consumers_version_ && link.has_offered && !merging_;
  }
  // Returns the version that the follower is to store at once.
  std::uint64_t demanded_of(std::size_t i) const {
    return std::max<std::uint64_t>(demanded_, follower(i).joining ? 1 : 0);
  }
  bool owes_storage(std::size_t i) const {
    const Link& link = current().links[i];
    return link.stored < std::min(demanded_of(i), link.consumers);
  }
  static void note_consumers(Link& link, const ReplicaState& state);
  bool writes_in(const Assignment& row) const { return epoch() == row.owner_epoch && !failure_; }

  const Nanos silence_;
  std::optional<Epoch> epoch_;
  std::optional<Error> failure_;
  std::string refusal_;
  bool only_records_ = false;
  std::optional<StuckTail> stuck_;
  std::optional<Nanos> waiting_since_;  // for the epoch to begin, or the high watermark to advance
  std::optional<Nanos> silent_since_;   // since when comparisons have found silent members
  Handing handing_ = Handing::no;
  std::string consumers_;
  std::uint64_t consumers_version_ = 0;
  std::uint64_t consumers_digest_ = 0;
  std::uint64_t demanded_ = 0;  // a version
  bool merging_ = false;
};

}  // namespace narad::replication
