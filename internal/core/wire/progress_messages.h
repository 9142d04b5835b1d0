#pragma once
// The JSON body in which a node tells other members how much it has stored durably, and in which
// they return that to its next process. Pure. See internal/core/wire/routes.md for the routes.
//
// The decoder ignores unknown fields. Any other problem returns invalid_argument naming the field.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/names.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::wire {

// With the longest topic names, this many partitions still fit in kProgressBytesMax.
inline constexpr std::size_t kProgressPartitionsMax = 32'768;
inline constexpr std::size_t kProgressBytesMax = 16u << 20;

// The high watermark of one log during one period of ownership.
struct PartitionProgress {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex owned_by_move{0};
  LogId log{0};
  Offset hwm{0};
  friend bool operator==(const PartitionProgress&, const PartitionProgress&) = default;
};

// The positions in the logs that a node has only once.
struct NodeProgress {
  std::string disk;            // the id of the data directory
  std::uint64_t replica = 0;   // the id of the Raft replica
  RaftIndex raft_index{0};     // the Raft log holds at least this entry
  Sequence wal_end{0};         // after the last record of the ingress WAL; 0 if it is not open
  Sequence wal_dispatched{0};  // the records below it have reached their partitions
  friend bool operator==(const NodeProgress&, const NodeProgress&) = default;
};

struct Progress {
  // The applied Raft index at which the process began to report. It orders the processes of a node.
  // 0 in a response means that nothing is known about the node.
  RaftIndex generation{0};
  std::uint64_t serial = 0;  // orders the reports of one process
  NodeProgress node = {};
  std::vector<PartitionProgress> partitions = {};  // in a report, only those that have changed
  friend bool operator==(const Progress&, const Progress&) = default;
};

std::string encode(const Progress& m);
Result<Progress> decode_progress(std::string_view body);

}  // namespace narad::wire
