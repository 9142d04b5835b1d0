#include "internal/core/model/topics/topic.h"

#include "pkg/base/assert.h"

#include <algorithm>

namespace narad {

std::string_view to_string(TopicRole role) {
  switch (role) {
    case TopicRole::standalone:
      return "standalone";
    case TopicRole::parent:
      return "parent";
    case TopicRole::child:
      return "child";
  }
  NARAD_ASSERT(false, "unknown topic role");
}

std::optional<std::int64_t> Topic::freed_after_ms() const {
  if (keep_acked == kKeepAckedNone) return 0;
  if (keep_acked == kKeepAckedAsRetention && retention_ms != 0 && !tiered()) return retention_ms;
  return keep_acked > 0 ? std::optional(keep_acked) : std::nullopt;
}

const PartitionReplica* Assignment::replica_on(std::string_view node) const {
  const auto found = std::ranges::find(replicas, node, &PartitionReplica::node);
  return found == replicas.end() ? nullptr : &*found;
}

bool Assignment::is_in_sync(const PartitionReplica& replica) const {
  return std::ranges::find(in_sync, replica) != in_sync.end();
}

const std::string* Assignment::disk_on(std::string_view node) const {
  if (!node.empty() && node == owner_node) return &owner_disk;
  const PartitionReplica* replica = replica_on(node);
  return replica == nullptr ? nullptr : &replica->disk;
}

FairRules Topic::fair_rules() const {
  // Release 0.14.0 let the replica of an ordered topic be created with these settings.
  if (ordering.ordered) return {};
  FairRules rules{is_fair(), static_cast<std::uint64_t>(max_in_flight_per_key)};
  if (max_rate_per_key != 0)
    rules.interval = std::chrono::nanoseconds(std::chrono::seconds(kRateUnit)) / max_rate_per_key;
  return rules;
}

}  // namespace narad
