#pragma once
// Owner runs one open, replicated partition on the node that owns it. It begins each epoch, sends
// the log and the consumer state to the followers, advances the high watermark, and proposes
// changes of the in-sync set. The decisions are made in owner_core.h and divergence.h. It stores
// nothing but the markers. Runs on the node's loop. See docs/internals/replication.md.
//
// owner.cpp has the epochs and the proposals, owner_sending.cpp the calls to the followers,
// owner_consumers.cpp the consumer state, owner_collection.cpp the wait for that of the other
// replicas, owner_leases.cpp the journal of leases, owner_hand_over.cpp the planned change of
// owner, owner_space.cpp its answers to full disks, and owner_move.cpp its part in a move.
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "internal/core/wire/move_messages.h"
#include "internal/replication/replicas/chunk_window.h"
#include "internal/replication/replicas/collection.h"
#include "internal/replication/replicas/consumer_copy.h"
#include "internal/replication/replicas/context.h"
#include "internal/replication/replicas/disk_copy.h"
#include "internal/replication/replicas/move_progress.h"
#include "internal/replication/replicas/owner_core.h"
#include "internal/replication/replicas/rounds.h"
#include "internal/storage/delivery/journal/stored_leases.h"
#include "internal/storage/partitions/follower_room.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"

namespace narad::replication {

class Owner final : public storage::ReplicaRole,
                    public storage::FollowerRoom,
                    private WriteObserver,
                    private delivery::LeaseObserver {
 public:
  // `reopen` has the partition closed, which ends this object. It must not wait for that.
  Owner(Context& context, const std::shared_ptr<storage::OpenPartition>& opened,
        std::function<void()> reopen);

  Task<Result<void>> wait_until_shared() override;
  Task<Result<void>> share_consumers(Nanos timeout) override;
  void describe(storage::Standing& standing) const override;
  Task<void> await_serving() override;
  bool is_collecting() const override;
  Task<void> await_collection(Deadline deadline) override;
  std::string why_waiting() const override { return core_.refusal(); }
  // Whether only the return of a silent member, or a promotion, lets it begin its epoch.
  bool awaits_silent_member() const { return awaits_silent_member_ && current(); }
  // Whether it has collected enough of the members' consumer state to serve.
  bool has_collected() const { return !withholds_; }
  void call_followers() override;
  void seek_room(const Error& why) override;
  bool is_known_to_fit(const RoomDemand& demand) const override;
  Task<void> ask_for_room() override;
  std::optional<std::string> shortage(const RoomDemand& demand) const override;
  bool busy() const override;
  Task<void> stop() override;

  // Call after each new view.
  void view_changed();

  // Begins to give the partition to the first of the successors that responds. If that fails, this
  // node goes on serving it. With `leave`, this node also leaves the in-sync set if it can.
  void begin_hand_over(std::vector<PartitionReplica> successors, bool leave);
  // Returns once no hand-over is running.
  Task<void> hand_over_ended();
  // Writes no more records, and sends the followers all that they lack. Returns once they have it,
  // or the deadline has passed.
  Task<void> flush(Deadline deadline);
  // Call when Context::departing has changed.
  void departures_changed();
  // Whether commits still depend on a follower that is departing.
  bool awaits_departure() const;

  // Fills in how far the partition's move has got with its copies.
  void report_move(wire::MoveReport& report) const;

 private:
  void batch_queued() override;
  Task<void> turn_to_write() override { return Rounds::join(rounds_); }
  void syncing(seglog::Chunk frames) override;
  void written(seglog::Chunk frames) override;
  void wrote_nothing() override;
  void write_failed(const Error& why) override;
  void leases_writing() override;
  void leases_written() override;
  void leases_failed(const Error& why) override { fail_epoch(why); }

  // Returns an empty row once this ownership has ended.
  Row current() const;
  OwnLog own_log() const;
  ReplicaState own_state() const { return state_of(*log_->view(), log_->known_committed()); }

  Task<void> run();
  // Returns true if this node now writes in the row's epoch, and false if it should look again.
  Task<Result<bool>> begin_epoch(Row row);
  Task<Result<bool>> compare_logs(Row row);
  Task<void> lead();
  Task<void> change_in_sync(Row row, std::vector<PartitionReplica> members);
  Task<void> recover_from(Error failure);
  // Applies what has become known: commits records, and lets new ones in or not.
  void update();
  void end_round_if_committed();
  void fail_epoch(const Error& why);
  void refuse(std::string why, bool only_records = false);
  // These apply to the log, and to the journal of leases.
  void hold_commits();
  void refuse_commits(const Error& why);
  // Returns the code with which commits are refused. `not_owner` makes their senders look again.
  Errc refusal_code() const { return current() ? Errc::unavailable : Errc::not_owner; }
  // Notices calls, writes and commits that take too long.
  Task<void> watch();
  bool check_delays(Nanos awake_since);
  Task<void> resign_while_hung();

  // Keeps the epoch after a write has found no space, and looks for a successor.
  void go_on_without_space(const Error& why);
  void note_space(const PartitionReplica& follower, const ReplicaState& state);
  // Returns whether the follower has responded in time.
  Task<bool> ask_for_space(ReplicaRef ref, PartitionReplica follower);
  // Returns null if the follower has not reported yet.
  const SpaceReport* space_of(const PartitionReplica& follower) const;
  // Returns an in-sync follower whose report fails the test, unless the commit needs none of those.
  template <class Test>
  const PartitionReplica* needed_follower_that_fails(const Row& row, Test test) const;
  // Returns AppendCall::keep_free for that chunk.
  std::uint64_t kept_free_by(const PartitionReplica& follower, const seglog::Chunk& chunk) const;
  bool is_failing(const PartitionReplica& member) const;
  Task<void> resign_if_others_have_room(std::string why);
  Task<void> resign_while_full(std::string why);
  Task<void> close_to_withdraw();
  // Returns where the uncommitted records begin that a closing owner must not leave behind.
  std::optional<seglog::Position> tail_to_withdraw() const;
  // Removes those from the log, which is closed afterwards. REQUIRES: stopped_.
  Task<void> withdraw(seglog::Position from);

  Task<void> hand_over(std::vector<PartitionReplica> successors, bool leave);
  Task<void> await_current_view();
  Task<void> stay_sealed_until_known();
  void note_outcome_known();
  using Haste = storage::CopyGate::Haste;
  // Lets copies end and consumers settle their leases, and then holds commits, until
  // resume_serving().
  Task<void> suspend_serving(Haste haste);
  void resume_serving();
  Task<void> await_hand_over();
  Task<Result<void>> give_to_longer_log(Row row, PartitionReplica successor);
  // Whether no write is running in the row's epoch, and the last acks have been captured.
  bool is_quiet(const Assignment& row) const;

  void follow_move();
  // Returns the disk to which the move takes this replica, or an empty string.
  std::string wanted_disk() const;
  Task<void> change_disks();
  Task<Result<void>> change_disk(std::string disk);
  Task<Result<void>> copy_log(DiskCopy& copy, bool throttled);
  Task<Result<void>> switch_to(DiskCopy& copy);
  // Waits while the move that adds this follower is paused, or ahead of its own rate limit.
  Task<void> pace_move(std::size_t follower);

  // Whether the follower is in sync, and its node has announced its departure.
  bool is_departing(std::size_t follower) const;
  // Whether it is, and no written record waits for it.
  bool may_depart(std::size_t follower) const;

  Task<void> send_to(std::size_t follower);
  Task<void> wait_for_news(std::size_t follower);
  // `fast` says whether the follower's last call was, and is updated.
  Task<Result<void>> send_once(std::size_t follower, bool& fast);
  // Return whether another copy of the log must keep the originals of freed records.
  Task<Result<bool>> lacks_stand_ins();
  Task<Result<bool>> lacks_stand_ins_for(PartitionReplica follower);
  // Reads the chunk of a call, and waits for the rate limits. `moves`: a move adds the follower.
  Task<Result<void>> add_chunk(const PartitionReplica& replica, AppendCall& call,
                               seglog::Position from, bool moves);
  // Sends the call's chunk and the following ones through the window, and leaves the last in
  // `call`.
  Task<Result<void>> send_ahead(const PartitionReplica& replica, ChunkWindow& window,
                                AppendCall& call, bool moves);
  Task<Result<seglog::Chunk>> read_older(seglog::Position from, std::uint64_t bytes_max);
  std::optional<seglog::Chunk> recent_from(seglog::Position from) const;
  Task<void> capture_consumers();
  // Returns true once the core has a copy with all changes so far.
  Task<bool> capture_now(Deadline deadline);
  // Takes the consumer state that a follower has offered.
  void take_offer(const PartitionReplica& from, std::string_view bytes);
  Task<void> merge_offers();
  Task<void> merge(ConsumerCopy offer);

  Knowledge knowledge_at_open() const;
  void begin_collection();
  void note_answers(const std::vector<MemberAnswer>& others);
  Collection collection_now(const Row& row, Nanos began) const;
  Task<void> collect();
  // Whether some member fails, and the collection needs it too much to drop it.
  bool keeps_failing_member(const Row& row) const;
  void begin_serving();
  std::optional<Error> why_consumers_wait() const;
  std::string remedy_for_silence() const;
  bool may_begin_journal() const;
  // Lets the journal write in the current epoch, with or without its marker.
  void begin_journal();
  Task<void> store_changes();
  // Call before this owner leaves. It may have served while it was still collecting.
  void keep_granted_leases();

  void add_leases(std::size_t follower, AppendCall& call);
  void take_lease_offer(const PartitionReplica& from, const HeldLeases& held);
  delivery::LeaseVersion confirmed_leases() const;
  // Returns whether the journal is damaged, or has less than this process has confirmed.
  bool doubt_leases();
  // Returns what is known about the journal of an ordered partition, given the members' answers.
  Completeness completeness_of_leases(const std::vector<MemberAnswer>& others) const;

  Context& context_;
  const TopicPartition id_;
  const Incarnation incarnation_;
  const RaftIndex ownership_;  // Assignment::owned_by_move
  const Offset end_at_open_;
  bool has_led_before_ = false;  // this process, in this epoch, before the partition was closed
  const std::shared_ptr<Partition> log_;
  const std::shared_ptr<delivery::Delivery> delivery_;
  delivery::StoredLeases& stored_leases_;
  delivery::LeaseJournal& leases_;
  const std::function<void()> reopen_;

  OwnerCore core_;
  const std::shared_ptr<Rounds> rounds_ = std::make_shared<Rounds>(context_.env);
  RaftIndex seen_version_{0};
  bool has_led_ = false;  // since the partition was opened, so its log is complete
  bool resigning_ = false;
  // The resignations and hand-overs that it has proposed, and whose outcome it has yet to learn.
  int open_proposals_ = 0;
  bool seeking_space_ = false;  // it is looking for a successor with room
  std::map<PartitionReplica, SpaceReport> space_reports_;  // about this partition
  bool withdrawing_ = false;
  bool changing_disks_ = false;
  std::unique_ptr<MoveProgress> move_;  // null until the partition first moves
  bool is_flushed_ = false;
  bool stopped_ = false;
  std::deque<seglog::Chunk>
      recent_;  // the writes that are not committed yet; the last may be unsynced

  std::optional<seglog::Position> committed_end_;  // all that follows was written by this object

  ConsumerCapture capture_;
  bool has_captured_ = false;        // or has tried to
  int awaiting_capture_ = 0;         // calls of capture_now()
  std::deque<ConsumerCopy> offers_;  // that wait to be merged
  bool lacks_acks_;                  // its own consumer state was damaged

  Collection collection_;                 // what collection_now() cannot read elsewhere
  std::vector<PartitionReplica> silent_;  // when the members were last asked for their logs
  Nanos answers_noted_at_{0};
  Nanos led_since_{0};
  bool withholds_ = false;  // leases and settlements, until it has collected
  bool is_stuck_ = false;   // requests need not wait for that
  bool awaits_silent_member_ = false;

  Event decide_;       // wakes run()
  Event news_;         // wakes the senders
  Event activity_;     // wakes watch()
  Event progress_;     // wakes whoever waits for the log, the followers or a capture
  Event capture_due_;  // wakes capture_consumers()
  std::unique_ptr<TaskGroup> senders_;  // of the current epoch
  TaskGroup tasks_;
};

}  // namespace narad::replication
