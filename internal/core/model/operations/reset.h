#pragma once
// The request and the report of a partition reset, which gives up a partition's lost records and
// serves the partition again with a new, empty log. Plain values.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/operations/operations.h"
#include "internal/core/model/topics/remote_log.h"

namespace narad {

struct ResetRequest {
  // The partition to reset. If it is not set, the request covers the used partitions of `owner`:
  // all of them if that member is dead, and otherwise those on disks that it does not have.
  std::optional<TopicPartition> partition = {};
  std::string owner = {};
  std::string to = {};  // the new owner; empty: the member with the fewest partitions
  bool dry_run = false;
  std::string user = {};        // who asked, for the move history; may be empty
  bool from_store = false;      // refuse `partition` if it has never been tiered
  bool gives_up_store = false;  // give up the records that are in the object store too
};

// A copy of a partition that its node does not serve.
struct UnservedCopy {
  std::string node;
  std::string state;  // "quarantined", "stale" or "staged"
  std::string path;
  std::uint64_t bytes = 0;
};

// What a reset of one partition gives up, and whether it was carried out.
struct PartitionReset {
  TopicPartition partition;
  std::string owner, owner_disk;  // before the reset
  // Why the records are considered lost: "owner_dead", "owner_not_member" or "data_missing", and
  // the same as a sentence. Both are empty if they are not considered lost.
  std::string cause, cause_text;
  std::string to, to_disk;  // the new owner; empty if the reset is refused
  // Why the reset is refused, as a code and as a sentence. Both are empty if it is allowed.
  std::string refusal, refusal_text;
  std::vector<UnservedCopy> copies;     // on the live nodes
  std::vector<std::string> unanswered;  // the live nodes that did not list all their copies
  RaftIndex id{0};          // of the reset in the move history; 0 if the partition was not reset
  LogId log{0};             // the new log's id; 0 if the partition was not reset
  RemoteLog remote = {};    // before the reset
  bool from_store = false;  // whether those records are kept

  bool allowed() const { return refusal.empty(); }
  bool done() const { return id != RaftIndex(0); }
};

}  // namespace narad
