#include "internal/placement/planner/related_topics.h"

#include <algorithm>
#include <utility>

namespace narad::placement {
namespace {

using metastore::State;
using metastore::TopicRow;

constexpr std::size_t kCopyCost = kChildrenMax + 1;

// Returns the topic with that name if it has as many partitions as `topic`, and otherwise null.
const TopicRow* with_same_count(const State& state, const TopicRow& topic,
                                const std::string& name) {
  const TopicRow* row = name.empty() ? nullptr : state.topics.find(name);
  return row != nullptr && row->assignments.size() == topic.assignments.size() ? row : nullptr;
}

std::vector<PartitionCopy> copies_in(const State& state, const std::vector<RelatedTopic>& related,
                                     PartitionId partition) {
  std::vector<PartitionCopy> copies;
  for (const RelatedTopic& topic : related) {
    const Assignment& a = topic.row->assignments[partition.value()];
    const metastore::Member* owner = topic.copy ? state.members.find(a.owner_node) : nullptr;
    if (owner == nullptr || std::ranges::count(owner->disks, a.owner_disk) == 0) continue;
    copies.push_back(
        {topic.row->topic.name, a.owner_node, owner->status == metastore::MemberStatus::alive});
  }
  return copies;
}

}  // namespace

std::size_t RelatedTopic::cost() const { return copy ? kCopyCost : 1; }

std::vector<RelatedTopic> related_topics(const State& state, const TopicRow& topic) {
  std::vector<RelatedTopic> related;
  for (const std::string& name : topic.topic.children) {
    const TopicRow* child = with_same_count(state, topic, name);
    if (child != nullptr) related.push_back({child, child->topic.replica});
  }
  const TopicRow* parent = with_same_count(state, topic, topic.topic.parent);
  if (parent == nullptr) return related;
  related.push_back({parent, topic.topic.replica});
  if (!topic.topic.replica) return related;
  for (const std::string& name : parent->topic.children) {
    const TopicRow* sibling = with_same_count(state, topic, name);
    if (sibling != nullptr && sibling != &topic && sibling->topic.replica) {
      related.push_back({sibling, true});
    }
  }
  return related;
}

void RelatedNodes::add(std::string_view node, const RelatedTopic& topic) {
  entries_.push_back({node, topic.cost()});
}

std::size_t RelatedNodes::cost_of(std::string_view node) const {
  std::size_t cost = 0;
  for (const Entry& entry : entries_) cost += entry.node == node ? entry.cost : 0;
  return cost;
}

const std::string& next_owner(const Assignment& assignment) {
  return assignment.target_node.empty() ? assignment.owner_node : assignment.target_node;
}

std::vector<PartitionCopy> copies_of(const State& state, const TopicPartition& partition) {
  return copies_in(state, related_topics(state, *state.topics.find(partition.topic)),
                   partition.partition);
}

ReplicatedPartitions replicated_partitions(const State& state, const std::string& node) {
  ReplicatedPartitions out;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    const std::vector<RelatedTopic> related = related_topics(state, *row);
    for (std::uint32_t p = 0; !related.empty() && p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (a.owner_node != node || !a.used) continue;
      std::vector<PartitionCopy> copies = copies_in(state, related, PartitionId(p));
      std::erase_if(copies, [&](const PartitionCopy& copy) { return copy.node == node; });
      if (copies.empty() || ++out.count > kReplicatedListedMax) continue;
      out.listed.push_back({{row->topic.name, PartitionId(p)}, std::move(copies)});
    }
  });
  return out;
}

std::uint64_t colocated_child_partitions(const State& state) {
  std::uint64_t count = 0;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    const TopicRow* parent = with_same_count(state, *row, row->topic.parent);
    for (std::size_t p = 0; parent != nullptr && p < row->assignments.size(); ++p) {
      const std::string& owner = row->assignments[p].owner_node;
      if (!owner.empty() && owner == parent->assignments[p].owner_node) ++count;
    }
  });
  return count;
}

}  // namespace narad::placement
