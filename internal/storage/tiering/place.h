#pragma once
// A Place is one partition as one view of the metadata shows it, together with this node's copy.
#include <optional>
#include <string>

#include "internal/cluster/metastore/state.h"
#include "internal/storage/tiering/format/remote_segment.h"

namespace narad::datadir {
struct Disk;
}
namespace narad::storage {
class Partitions;
}

namespace narad::tiering {

struct Place {
  TopicPartition id;
  metastore::TopicRowPtr topic_row;
  std::uint64_t store_id = 0;
  std::string directory = {};  // of this node's copy; empty if it has none, or cannot use the disk
  bool owned = false;          // by this node

  const Topic& topic() const { return topic_row->topic; }
  const Assignment& row() const { return topic_row->assignments[id.partition.value()]; }
  const RemoteLog& remote() const { return row().remote; }
  std::string prefix() const {
    return partition_prefix(store_id, row().incarnation, id.partition, remote());
  }
  // Whether the partition was reset from the store, and its owner has yet to look for objects that
  // the metadata lacks.
  bool awaits_search() const { return remote().active() && remote().version < row().reset_id; }
  // Whether the other place has the same log of the same partition.
  bool same_log(const Place& other) const {
    return row().incarnation == other.row().incarnation && row().reset_id == other.row().reset_id;
  }
};

// Returns the disk of this node's copy, or null if it has none or cannot use the disk.
const datadir::Disk* usable_disk(const Assignment& row, const storage::Partitions& partitions);
// Returns nullopt if the view has no such partition.
std::optional<Place> place_of(const metastore::State& view, const storage::Partitions& partitions,
                              const TopicPartition& id);

}  // namespace narad::tiering
