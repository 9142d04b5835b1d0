#pragma once
// KeyScan collects what a fair topic must know about consecutive records, without their payloads.
// It can be filled in a blocking job. Pure.
#include <cstdint>
#include <string_view>
#include <vector>

#include "internal/core/model/messages/message.h"
#include "internal/core/model/queues/fairness.h"

namespace narad {

// The queue to which a record belongs. A key is a 64-bit hash, so a collision makes two keys share
// their turns and limits.
struct Tenant {
  static constexpr std::uint64_t kNoKey = 0, kUnread = 1;
  std::uint64_t key = kNoKey;
  std::uint8_t priority = kDefaultPriority;
  friend bool operator==(const Tenant&, const Tenant&) = default;
};
Tenant tenant_of(std::string_view key, std::string_view attributes);

// Whether the key has the form of those that releases up to 0.15.0 generated for messages without
// one. Such messages are still stored, and each would otherwise be a tenant of a fair topic.
bool looks_generated(std::string_view key);

struct KeyScan {
  struct Run {
    Tenant tenant;
    Offset end{0};  // it begins where the one before ends
  };

  explicit KeyScan(Offset begin) : from(begin) {}
  Offset end() const { return runs.empty() ? from : runs.back().end; }
  // Records between end() and `offset` count as unread. REQUIRES: offset >= end().
  void add(Offset offset, UnixMillis commit_time, std::string_view key,
           std::string_view attributes);
  // Does nothing unless `offset` is above end().
  void extend_to(Offset offset, Tenant tenant = {Tenant::kUnread});

  Offset from;
  std::vector<Run> runs;
  std::vector<StoredRecord> delayed;  // those that have a due time, without key and payload
};

}  // namespace narad
