#pragma once
// Owner runs one open, replicated partition on the node that owns it. It holds the parts in owner/,
// starts and stops them, and passes each request and event to the part whose job that is. The
// decisions are made in owner_core.h and divergence.h. It stores nothing but the markers. Runs on
// the node's loop. See docs/internals/replication.md.
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "internal/core/wire/move_messages.h"
#include "internal/replication/replicas/context.h"
#include "internal/replication/replicas/owner/closing.h"
#include "internal/replication/replicas/owner/collector.h"
#include "internal/replication/replicas/owner/commits.h"
#include "internal/replication/replicas/owner/consumer_feed.h"
#include "internal/replication/replicas/owner/consumer_merger.h"
#include "internal/replication/replicas/owner/delay_watch.h"
#include "internal/replication/replicas/owner/epochs.h"
#include "internal/replication/replicas/owner/follower_space.h"
#include "internal/replication/replicas/owner/lease_sharing.h"
#include "internal/replication/replicas/owner/log_reader.h"
#include "internal/replication/replicas/owner/mover.h"
#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner/resignation.h"
#include "internal/replication/replicas/owner/senders.h"
#include "internal/replication/replicas/owner/succession.h"
#include "internal/replication/replicas/owner_core.h"
#include "internal/storage/partitions/follower_room.h"

namespace narad::replication {

class Owner final : public storage::ReplicaRole,
                    private WriteObserver,
                    private delivery::LeaseObserver {
 public:
  // `reopen` has the partition closed, which ends this object. It must not wait for that.
  Owner(Context& context, const std::shared_ptr<storage::OpenPartition>& opened,
        std::function<void()> reopen);

  Task<Result<void>> wait_until_shared() override { return commits_.wait_until_shared(); }
  Task<Result<void>> share_consumers(Nanos timeout) override { return feed_.share(timeout); }
  void describe(storage::Standing& standing) const override;
  Task<void> await_serving() override { return collector_.await_serving(); }
  bool is_collecting() const override { return collector_.is_collecting(); }
  Task<void> await_collection(Deadline deadline) override {
    return collector_.await_collection(deadline);
  }
  std::string why_waiting() const override { return core_.refusal(); }
  void call_followers() override;
  void seek_room(const Error& why) override { resignation_.seek_room(why); }
  storage::FollowerRoom* follower_room() override { return &space_; }
  bool busy() const override;
  Task<void> stop() override;

  // Call after each new view.
  void view_changed();
  // Whether only the return of a silent member, or a promotion, lets the owner begin its epoch.
  bool awaits_silent_member() const { return epochs_.awaits_silent_member(); }
  // Whether the owner has collected enough of the members' consumer state to serve.
  bool has_collected() const { return !collector_.withholds(); }

  // Begins to give the partition to the first of the successors that responds. If that fails, this
  // node goes on serving it. With `leave`, this node also leaves the in-sync set if it can.
  void begin_hand_over(std::vector<PartitionReplica> successors, bool leave) {
    succession_.begin_hand_over(std::move(successors), leave);
  }
  // Returns once no hand-over is running.
  Task<void> hand_over_ended() { return succession_.hand_over_ended(); }
  // Writes no more records, and sends the followers all that they lack. Returns once they have it,
  // or the deadline has passed.
  Task<void> flush(Deadline deadline) { return closing_.flush(deadline); }
  // Call when Context::departing has changed.
  void departures_changed();
  // Whether commits still depend on a follower that is departing.
  bool awaits_departure() const { return commits_.awaits_departure(); }

  // Fills in how far the partition's move has got with its copies.
  void report_move(wire::MoveReport& report) const { mover_.report(report); }

 private:
  void batch_queued() override { wakeups_.activity.notify_all(); }
  Task<void> turn_to_write() override { return commits_.turn_to_write(); }
  void syncing(seglog::Chunk frames) override { commits_.syncing(std::move(frames)); }
  void written(seglog::Chunk frames) override { commits_.written(std::move(frames)); }
  void wrote_nothing() override { commits_.wrote_nothing(); }
  void write_failed(const Error& why) override;
  void leases_writing() override;
  void leases_written() override;
  void leases_failed(const Error& why) override { commits_.fail_epoch(why); }

  OwnedPartition owned_;
  OwnerCore core_;
  Wakeups wakeups_;
  OwnerTasks tasks_;
  RaftIndex seen_version_{0};  // of the row

  // Each part is given only parts above it.
  Commits commits_{owned_, core_, wakeups_};
  LogReader reader_{owned_, commits_};
  FollowerSpace space_{owned_, core_};
  LeaseSharing lease_sharing_{owned_, core_, wakeups_, tasks_, *this, commits_};
  Collector collector_{owned_, core_, wakeups_, tasks_, lease_sharing_};
  ConsumerFeed feed_{owned_, core_, wakeups_, commits_};
  ConsumerMerger merger_{owned_, core_, wakeups_, tasks_, commits_, collector_, feed_};
  Succession succession_{owned_, core_, wakeups_, tasks_, commits_, collector_, feed_};
  Resignation resignation_{owned_, tasks_, space_, succession_};
  Mover mover_{owned_, core_, wakeups_, tasks_, reader_, succession_};
  Senders senders_{owned_,  core_,  wakeups_,       tasks_,  commits_,
                   reader_, space_, lease_sharing_, merger_, mover_};
  Epochs epochs_{owned_, core_,          wakeups_,   tasks_,      commits_,
                 space_, lease_sharing_, collector_, succession_, senders_};
  Closing closing_{owned_, core_, wakeups_, tasks_, commits_, collector_, feed_, mover_};
  DelayWatch watch_{owned_, core_, wakeups_, commits_, resignation_, closing_};
};

}  // namespace narad::replication
