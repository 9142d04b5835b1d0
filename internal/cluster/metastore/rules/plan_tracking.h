#pragma once
// Keeps plans and assignments consistent while entries are applied. Private to apply().
#include <map>
#include <string>
#include <string_view>

#include "internal/cluster/metastore/plan_rows.h"

namespace narad::metastore {

enum class EntryEnd : std::uint8_t { done, replaced, dropped };

// The changes of one Raft entry to plans and assignments. It works on copies of the rows, so that
// each row is copied once however many of its partitions change.
class PlanEdit {
 public:
  PlanEdit(State& state, RaftIndex index, UnixMillis now)
      : state_(state), index_(index), now_(now) {}

  // Both return a row to change, which stays valid until commit(). They return null if the
  // partition does not exist, or the plan is not running.
  Assignment* assignment(const TopicPartition& partition);
  PlanRow* running(RaftIndex plan);

  // Ends the partition's open entry, if it has one. A move of the partition goes on, but no longer
  // under the plan's throttle. `why` is for a dropped entry.
  void end_entry(const TopicPartition& partition, EntryEnd end, std::string_view why = {});
  // Counts an entry as dropped that is not open, because its partition no longer exists.
  static void count_dropped(PlanRow& plan, const TopicPartition& partition, std::string_view why);
  // Ends the partition's move without a flip, unless it may have the last copy.
  void stop_move(const TopicPartition& partition, std::string_view why);

  // Divides each changed plan's throttle among its moves, ends the plans that have no entry left,
  // and stores the rows that have changed.
  void commit();

 private:
  void settle(PlanRow& plan);

  State& state_;
  const RaftIndex index_;
  const UnixMillis now_;
  std::map<std::string, TopicRow> topics_;
  std::map<RaftIndex, PlanRow> plans_;
};

// What a command about a move did to a partition.
enum class MoveEvent : std::uint8_t {
  placed,   // a move was started or the partition was reset; the reason says by whom
  flipped,  // its move was completed
  cleared,  // its move was stopped; the reason says why
};
// Updates the plan in which the partition has an open entry, if any. Call it after storing the
// changed assignment. It may change the assignment again.
void follow_move(State& state, RaftIndex index, UnixMillis now, const TopicPartition& partition,
                 MoveEvent event, std::string_view reason);

// Drops the open entries of a topic. Call it before the topic is erased.
void drop_plan_entries(State& state, RaftIndex index, const std::string& topic);

// Removes the plan and its parts from the state.
void erase_plan(State& state, RaftIndex plan);

// Pins the partitions that an operator has moved according to the history, which is the only record
// of pins in the first levels. See earlier_levels.h.
void store_pins_from_history(State& state, RaftIndex index);

// Ends the assignment's move without a flip. A source that is still frozen sees a higher freeze
// epoch and unfreezes.
void clear_move(Assignment& assignment);
// The same for a move that has not arrived. It also removes the replicas that the move has added.
void abandon_move(const State& state, RaftIndex index, const Topic& topic, Assignment& assignment);

}  // namespace narad::metastore
