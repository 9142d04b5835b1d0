#pragma once
// Builds the layouts that the tests, the fuzz target and the benchmark of plan files use.
#include <algorithm>
#include <string>
#include <vector>

#include "internal/placement/plans/messages.h"

namespace narad::plans {

// Returns live members that each have the disks "a" at /mnt/a and "b" at /mnt/b, and no topics.
inline Layout layout_of(std::vector<std::string> members) {
  Layout layout;
  layout.cluster_id = "c1";
  layout.index = 7;
  layout.max_in_flight = 8;
  std::ranges::sort(members);
  for (const std::string& id : members) {
    layout.members.push_back(
        {id, "alive", {{.id = "a", .path = "/mnt/a"}, {.id = "b", .path = "/mnt/b"}}});
  }
  return layout;
}

// Adds a topic with one partition of 1,000 bytes for each of `owners`, as a replica child of
// `parent` if that is given. The reference is valid until the next call.
inline LayoutTopic& add_topic(Layout& layout, const std::string& name,
                              const std::vector<std::string>& owners,
                              const std::string& parent = {}) {
  LayoutTopic topic;
  topic.name = name;
  topic.parent = parent;
  topic.replica = !parent.empty();
  for (const std::string& owner : owners) {
    LayoutPartition& partition = topic.partitions.emplace_back();
    partition.owner = owner;
    partition.disk = "a";
    partition.used = true;
    partition.bytes = 1000;
  }
  if (topic.replica) {
    std::ranges::find(layout.topics, parent, &LayoutTopic::name)->replicas.push_back(name);
  }
  const auto at = std::ranges::lower_bound(layout.topics, name, {}, &LayoutTopic::name);
  return *layout.topics.insert(at, std::move(topic));
}

}  // namespace narad::plans
