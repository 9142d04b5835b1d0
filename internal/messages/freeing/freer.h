#pragma once
// Freer deletes the settled messages of the partitions that this node owns, once they are old
// enough or somebody needs their space. It visits an open partition when that has changed, and a
// closed one when its next segment comes of age. It stores nothing but the logs' marks. Owned by
// the node; runs on its loop. See docs/internals/freeing.md.
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "internal/cluster/metastore/selection.h"
#include "internal/core/wire/freeing_messages.h"
#include "internal/messages/freeing/survey.h"
#include "internal/messages/freeing/uses.h"
#include "pkg/async/task_group.h"

namespace narad::freeing {

class Freer {
 public:
  Freer(Env& env, Uses uses);

  Task<void> run();  // until it is cancelled
  Task<void> stop() { return tasks_.stop(); }

  // Frees what it may below each offset, whatever its age. Returns when that has been tried, or
  // after a few seconds. Ignores the partitions that this node does not own. `follower` is the
  // node that asks, unless it is this one.
  Task<void> free_now(std::vector<wire::FreeRequest> requests, std::string follower = {});

  // Return the findings of the last visit to an owned partition (Plan).
  HeldSpace held(const TopicPartition& id) const;
  std::uint64_t kept_bytes(const TopicPartition& id) const;
  const Measures& measures(const TopicPartition& id) const;
  const SteadyAges& ages(const TopicPartition& id) const;

 private:
  static constexpr Offset kNoFollower{UINT64_MAX};
  static constexpr Offset kUnknownEnd{UINT64_MAX};

  // What a visit depends on, apart from the time and the settings.
  struct Progress {
    std::uint64_t opening = 0;
    delivery::StateChanges changes;
    std::uint64_t changes_made = 0;
    Offset oldest{0}, end{0};
    bool knows_stragglers = false;
    friend bool operator==(const Progress&, const Progress&) = default;
  };
  // What holds only while this node owns the partition without a break.
  struct Ownership {
    RaftIndex by_move{0};
    // No stand-in or carried copy lies beyond this offset. At first, and after a carry, it is
    // unknown until the open partition shows where its log ends.
    Offset copies_end = kUnknownEnd;
    SteadyAges ages = {};
    Measures measures = {};
  };
  struct Entry {
    // Adds what a survey has found, and drops what it shows to be out of date.
    void update(const Survey& found, const Assignment& row, Nanos boot_time);

    Incarnation incarnation{0};
    RaftIndex topic_changed_at{0};
    bool selected = false;  // otherwise it is visited only on request
    bool busy = false;
    Nanos due{0};  // by the monotonic clock
    Progress seen = {};
    Offset wanted{0};              // Terms::wanted, for the next visit
    Offset lagging = kNoFollower;  // the oldest offset of a follower that has asked for space
    std::map<std::string, Shortage> shortages = {};  // of those followers, by node
    std::uint64_t carried_bytes = 0;
    Offset floor{0};  // at the last visit, and since when
    Nanos floor_since{0};
    Ownership ownership = {};
    // The unsettled records below `examined` are those that no child gets. That holds for one
    // version of the assignment and one LogFacts::copied_from.
    Offset examined{0};
    std::pair<RaftIndex, Offset> examined_with = {};
    // The segments below it have been checked for records that were skipped without a mark.
    Offset checked_below{0};
    // The marks that visits have found. They stay here when an operator removes their files.
    std::set<Offset> marks = {};
    std::map<Offset, Nanos> measure_after = {};  // for each segment that has been measured
    HeldSpace held = {};
    std::uint64_t kept_bytes = 0;
    Nanos visited_at{0};
    Nanos warned_at = Nanos::min();
  };
  using EntryPtr = std::shared_ptr<Entry>;
  struct Visit;

  void follow_metadata();
  void start_due_visits();
  void start_visit(const TopicPartition& id, const EntryPtr& entry);
  Task<void> work();
  Task<void> visit(TopicPartition id, EntryPtr entry);
  // Surveys the partition, and does what the plan says. Returns whether more may be left to do.
  // `turn` gets `copying_` if the step needs it.
  Task<Result<bool>> take_step(const TopicPartition& id, Entry& entry, Offset wanted,
                               std::optional<Mutex::Guard>& turn);
  Task<Result<bool>> carry_out(Visit& visit, Entry& entry);
  Task<Result<Visit>> make_plan(const TopicPartition& id, Entry& entry, Offset wanted);
  Terms terms_for(const Topic& topic, const Entry& entry, Offset wanted) const;
  // Returns whether the floor has changed lately, and notes when it does.
  bool follow_floor(Offset floor, Entry& entry) const;
  // Returns room_on_followers(), and has the partition visited again when that may have changed.
  std::uint64_t follow_shortages(const Topic& topic, const Assignment& row, Entry& entry) const;
  Task<void> add_objects(TopicPartition id, LogFacts& log);
  // Measures some of the segments, and updates `found`. Returns whether it has.
  Task<bool> measure(std::vector<seglog::SegmentInfo> segments, Survey& found, Entry& entry);
  void schedule_next_visit(const Visit& visit, const Terms& terms, Entry& entry) const;
  Task<Result<void>> replace_lost_offsets(const Visit& visit);
  // Lowers the plan's `free_below` to the end of the segments that are known to hold no unreadable
  // record. Returns whether it has.
  Task<Result<bool>> check_inherited(Visit& visit, Entry& entry);
  Task<Result<void>> free_segments(const Visit& visit, Entry& entry);
  Task<Result<void>> seal(const Visit& visit);
  Task<Result<void>> write_stand_ins(const Visit& visit, Entry& entry);
  const Entry* find_recent(const TopicPartition& id) const;

  Env& env_;
  const Uses uses_;
  metastore::Selection selected_;
  std::pair<RaftIndex, RaftIndex> versions_;  // of the topics and assignments in `entries_`
  std::map<TopicPartition, EntryPtr> entries_;
  Nanos earliest_{0};                                        // no entry is due before it
  std::deque<std::pair<TopicPartition, EntryPtr>> waiting_;  // all of them are busy
  std::size_t workers_ = 0;
  Nanos measured_until_{0};  // when the measurements so far are within the node's rate
  Event visit_ended_;
  Mutex checking_;  // one segment at a time, so that commits find free threads
  // While space is short, one partition at a time copies, and frees what that has gained.
  Mutex copying_;
  TaskGroup tasks_;
};

}  // namespace narad::freeing
