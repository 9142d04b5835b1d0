#pragma once
// What a backup knows of one topic, across its rounds, and which records it must therefore copy.
// Pure.
#include <cstdint>
#include <optional>
#include <vector>

#include "internal/core/model/queues/backup_state.h"

namespace narad::backup {

struct PartitionRounds {
  PartitionPositions positions;               // those of all rounds, united
  std::optional<RaftIndex> given_up_at = {};  // when the backup first saw the partition
  bool is_given_up = false;                   // an operator has given up records since then
  bool has_positions = true;                  // false if this round could not read them
  Offset end{0};                              // of this round
  Offset copied_to{0};                        // every needed record below it is in the section
  std::uint64_t section = 0;                  // 0 until it has a record

  // Returns the offsets that this round has yet to copy: unsettled, or owed to a child.
  OffsetBounds wanted() const;
};

class TopicRounds {
 public:
  // A round calls these two in this order. It leaves out the first for a topic that is new, in
  // which nothing then counts as settled. If the topic was created anew, they forget the old one.
  void take_positions(TopicBackupState state);
  // Returns false if the topic was replaced or its children have changed, so that it needs another
  // round.
  bool take_ends(const TopicBackupState& state);

  Incarnation id{0};
  bool paused = false;
  bool was_recreated = false;
  std::vector<PartitionRounds> partitions;

 private:
  void follow(const TopicBackupState& state);

  std::vector<ChildPosition> links_;
};

}  // namespace narad::backup
