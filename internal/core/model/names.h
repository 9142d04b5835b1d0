#pragma once
// Topic and partition names, and the hash that maps a key to a partition. Pure.
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad {

// A topic name and a partition number. It does not say which incarnation of the topic is meant.
struct TopicPartition {
  std::string topic;
  PartitionId partition{0};
  friend auto operator<=>(const TopicPartition&, const TopicPartition&) = default;
};
std::string to_string(const TopicPartition& tp);  // "orders/3"

// Returns invalid_argument unless the name matches `^[A-Za-z0-9._-]{1,255}$` and is not "." or
// "..".
Result<void> validate_topic_name(std::string_view name);
// Returns the error for a topic that does not exist.
Error no_such_topic();

// Returns the 32-bit FNV-1a hash of the key, modulo `partitions`. REQUIRES: partitions > 0.
PartitionId partition_of_key(std::string_view key, std::uint32_t partitions);

// Returns a name such as "p00003".
std::string partition_directory_name(PartitionId partition);
// The inverse of partition_directory_name(). Returns nothing for any other name, including that of
// a quarantined copy.
std::optional<PartitionId> parse_partition_directory_name(std::string_view name);

// Whether an entry of `topics/` or of a topic's directory belongs to a volume that is mounted
// there, and not to a topic: `lost+found`, or a work directory such as `@moves`.
bool is_volume_entry(std::string_view name);

}  // namespace narad
