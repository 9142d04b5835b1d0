#include "internal/storage/tiering/place.h"

#include "internal/storage/partitions/partitions.h"

namespace narad::tiering {

const datadir::Disk* usable_disk(const Assignment& row, const storage::Partitions& partitions) {
  const std::string* id = row.disk_on(partitions.data().identity().node_id);
  const datadir::Disk* disk = id != nullptr ? partitions.data().disk(*id) : nullptr;
  return disk != nullptr && partitions.why_unusable(*disk).empty() ? disk : nullptr;
}

std::optional<Place> place_of(const metastore::State& view, const storage::Partitions& partitions,
                              const TopicPartition& id) {
  Place place{id, view.topics.get(id.topic), view.store_id};
  if (!place.topic_row || id.partition.value() >= place.topic_row->assignments.size())
    return std::nullopt;
  if (const datadir::Disk* disk = usable_disk(place.row(), partitions))
    place.directory = datadir::partition_path(*disk, id);
  place.owned = place.row().owner_node == partitions.data().identity().node_id;
  return place;
}

}  // namespace narad::tiering
