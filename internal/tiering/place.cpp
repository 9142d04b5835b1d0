#include "internal/tiering/place.h"

#include "internal/storage/partitions.h"

namespace narad::tiering {
namespace {

const datadir::Disk* usable_disk(const Assignment& row, const storage::Partitions& partitions) {
  const std::string* id = row.disk_on(partitions.data().identity().node_id);
  const datadir::Disk* disk = id != nullptr ? partitions.data().disk(*id) : nullptr;
  return disk != nullptr && partitions.why_unusable(*disk).empty() ? disk : nullptr;
}

}  // namespace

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

std::vector<TopicPartition> tiered_here(const metastore::State& view,
                                        const storage::Partitions& partitions) {
  std::vector<TopicPartition> found;
  if (view.store_id == 0) return found;
  view.topics.for_each([&](const metastore::TopicRowPtr& topic) {
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& row = topic->assignments[p];
      const bool tiered = row.remote.active() || (row.used && topic->topic.tiered());
      if (tiered && usable_disk(row, partitions) != nullptr)
        found.push_back({topic->topic.name, PartitionId(p)});
    }
  });
  return found;
}

}  // namespace narad::tiering
