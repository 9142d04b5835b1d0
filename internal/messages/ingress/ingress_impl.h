#pragma once
// The state of Ingress, which only ingress.cpp and ingress_upkeep.cpp include.

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "internal/messages/ingress/compaction.h"
#include "internal/messages/ingress/frame_buffer.h"
#include "internal/messages/ingress/ingress.h"
#include "internal/messages/ingress/mirror_gate.h"
#include "internal/messages/ingress/stop_record.h"
#include "internal/messages/ingress/wal.h"
#include "pkg/async/task_group.h"

namespace narad::ingress {

// An idle WAL stays below this, with its checkpoint file.
inline constexpr std::uint64_t kIdleBytesMax = (1u << 20) - (4u << 10);

// Everything that shares one write and one sync.
struct Group {
  FrameBuffer frames;
  std::vector<MessagePtr> messages;
  std::vector<Parking::Ticket> waiters;
  std::optional<Result<Sequence>> outcome;  // the sequence of the first message
  Sequence first{0};                        // the same, known once the write has begun
  std::shared_ptr<GroupCopies> copies;      // null if no message is mirrored
};
using GroupPtr = std::shared_ptr<Group>;

// The writer's state, copied to the loop after each job that used it.
struct WriterState {
  std::vector<SegmentInfo> sealed;
  SegmentInfo active;
  WalWriter::Health health;
  std::optional<std::uint64_t> free_bytes;
  std::uint64_t reserved_bytes = 0;
};

struct Opened {
  Inspection inspection;
  std::shared_ptr<WalWriter> writer;
  std::shared_ptr<CheckpointFile> checkpoint_file;
  StopRecord inherited;  // empty unless it is valid
};

OriginId random_origin(Env& env);
// Returns whether retrying cannot fix `error`. An error from the disk itself always has an errno.
bool is_refusal(const Error& error);

struct Ingress::Impl {
  Impl(Env& e, Options options)
      : env(e),
        o(std::move(options)),
        // Only sealed segments can be freed, so keep the active one a small part of the limit.
        wal{o.directory, std::min(o.segment_bytes_max, o.max_backlog_bytes / 16),
            o.preallocate_bytes, o.min_free_percent},
        open_group(std::make_shared<Group>()),
        sealed_files(e),
        work(e),
        maintenance(e),
        stopping(e),
        loop_ended(e),
        group_space(e),
        relieved(e),
        changed(e),
        tasks(e) {
    stats.reason = "not started";
  }

  // -- accepting
  std::optional<Error> refusal(std::uint64_t bytes) const;
  std::optional<Error> refusal_for_home(const Message& message) const;
  bool group_full(std::uint64_t bytes) const;
  Task<Result<void>> wait_for_mirrors(std::span<const MessagePtr> messages);
  Task<std::optional<Error>> admit(std::uint64_t bytes, std::size_t count);
  void stage(const MessagePtr& message, std::size_t bytes);
  Task<void> wait_for(Group& group);

  // -- writing
  Task<void> write_loop();
  Task<void> gather();
  Task<void> write_group();
  Task<void> probe();
  Task<void> shrink();
  bool absorb(WriterState state);
  void end_after_failed_sync();
  void group_durable(Group& group, Sequence first);
  void group_failed(Group& group, const Error& error);
  StopRecord stop_record() const;
  void remember(OriginId origin, Sequence sequence, MessagePtr message);
  void forget_front();

  // -- opening, the checkpoint
  Task<Result<void>> open_wal();
  void opened(Opened files);
  Task<void> open_loop();
  Task<void> maintain_loop();
  Task<void> store_checkpoint();
  bool deletable() const {
    return !superseded.empty() || (!sealed.empty() && sealed.front().end <= checkpoint);
  }
  // While a partition is stalled, the checkpoint is also stored just to record the durable end, so
  // that a later loss of those records is detected.
  bool wants_checkpoint() const {
    return stored != checkpoint || deletable() || (stalled_bytes != 0 && stored_end != durable_end);
  }
  bool can_shrink() const { return checkpoint == durable_end && active.bytes > kIdleBytesMax; }
  // Whether the active segment has dispatched records, and no earlier segment keeps it on the disk.
  bool ages() const { return state == State::open && checkpoint > active.first; }
  bool is_old() const { return ages() && env.clock.mono() >= seal_at; }
  bool wants_shrink() const { return is_old() || (state == State::open && can_shrink()); }
  std::uint64_t disk_bytes() const { return sealed_bytes + active.bytes; }

  // -- compacting, reading back
  bool wants_compaction() const;
  Task<void> compact();
  Task<Sequence> compact_run(std::vector<SegmentInfo> run);
  Task<Result<WalRange>> read_from_disk(Sequence from, std::size_t records_max,
                                        std::uint64_t bytes_max);

  void loop_started() { ++loops; }
  void loop_done() {
    --loops;
    loop_ended.notify_all();
  }

  Env& env;
  const Options o;
  const WalOptions wal;

  State state = State::opening;
  bool started = false;
  bool was_opened = false;
  bool closing = false;
  bool ended = false;  // a sync failed
  std::shared_ptr<WalWriter> writer;
  std::shared_ptr<CheckpointFile> checkpoint_file;

  OriginId writing_origin{0};  // of the next group
  StopRecord inherited;        // from the last process
  // Its origins, and the earlier ones of this process, each with the sequence at which it ends.
  std::map<OriginId, Sequence> ended_origins;
  std::optional<Sequence> unreadable;  // a read from here has failed

  GroupPtr open_group;               // staged, not yet being written
  std::size_t flying = 0;            // bytes being written
  std::uint64_t reserved_bytes = 0;  // see WalWriter
  Nanos last_write{0};               // how long the last write and its sync took
  FrameBuffer spare;
  MirrorGate gate{env, o.mirrors, [this] { return state == State::open; },
                  [this] { return open_group->frames.size(); }};

  std::deque<SegmentInfo> sealed;
  std::uint64_t sealed_bytes = 0;
  SegmentInfo active;
  std::uint64_t free_bytes = o.max_backlog_bytes;  // left on the disk at the last check
  std::vector<OriginId> origins;                   // of the segments that opening found
  Sequence checkpoint{1};
  Sequence stored{1};      // durable checkpoint
  Sequence stored_end{0};  // its Checkpoint::durable_end
  Sequence durable_end{1};
  std::size_t flying_records = 0;    // from `durable_end` on
  std::deque<DurableRecord> recent;  // the newest durable records, without a gap
  std::uint64_t recent_bytes = 0;
  ReadPosition read_position;
  bool shrink_due = false;
  Nanos seal_at{0};  // when the active segment becomes old
  std::uint64_t accepted_before = 0;
  bool checkpoint_failing = false;

  std::shared_ptr<const Backlog> backlog = std::make_shared<const Backlog>();  // shared with jobs
  std::uint64_t stalled_bytes = 0;                                             // of it
  std::vector<Sequence> superseded;  // names of segments that are yet to be removed
  Nanos compact_again{0};            // after an error
  bool compaction_failing = false;   // since the last pass without an error
  Mutex sealed_files;                // keeps reads from overlapping a compaction

  Event work;         // for the write loop
  Event maintenance;  // for the maintain loop
  Event stopping;
  Event loop_ended;
  Event group_space;
  Event relieved;  // a refusal may have ended
  Event changed;
  int loops = 0;
  Stats stats;
  TaskGroup tasks;  // last: its destructor asserts that no task is left
};

}  // namespace narad::ingress
