#pragma once
// Reads and writes plan files: Narad's own, Kafka's reassignment JSON, and Kafka's list of topics
// to move. A PlanFile holds names as they were written; resolve.h relates them to a cluster. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/names.h"
#include "pkg/base/result.h"

namespace narad::plans {

// A node and one of its disks.
struct FilePlace {
  std::string node;  // a member id or a Kafka broker id
  std::string disk;  // a disk id or a path; empty for any disk
  friend bool operator==(const FilePlace&, const FilePlace&) = default;
};

struct FileEntry {
  TopicPartition partition;
  // The first place is the owner's. Further ones are for the other replicas of a replicated topic,
  // or else for the topic's replica children. Never empty.
  std::vector<FilePlace> to;
  // Where the partition was when the file was made, in the same order; empty if it does not say.
  std::vector<FilePlace> from;
  bool lists_replicas = false;  // the entry is in Kafka's form, so it states a number of copies
  bool pin = true;              // whether the partition is pinned once it is in place
  bool was_pinned = false;      // whether it was pinned at `from`
  std::uint32_t line = 0;
};

// The state of the cluster that a plan was generated from.
struct ComputedFrom {
  std::string cluster_id;  // empty: not recorded
  RaftIndex index{0};
  std::string time;  // RFC 3339
  friend bool operator==(const ComputedFrom&, const ComputedFrom&) = default;
};

struct PlanFile {
  std::vector<FileEntry> entries;  // no partition occurs twice
  ComputedFrom computed_from;
  std::vector<std::string> notices;  // what the reader chose or ignored
};

struct TopicsFile {
  std::vector<std::string> topics;  // not empty, and without repeats
  std::vector<std::string> notices;
};

// Both return too_large above the limits in file_text.h, and invalid_argument with the line, the
// column and the entry for anything else. Text from the file is escaped in errors and notices.
Result<PlanFile> read_plan_file(std::string bytes);
// Reads {"version": 1, "topics": [{"topic": "orders"}]}.
Result<TopicsFile> read_topics_file(std::string bytes);

// Returns the file's text, with one entry per line. An entry is written in Kafka's form if
// `lists_replicas` is set, and then a node that is a number is written as a number.
std::string write_plan_file(const PlanFile& file);

// Returns a hash of what the file asks for, which does not depend on its encoding, its comments or
// the order of its entries. Never 0.
std::uint64_t digest_of(const PlanFile& file);

// Returns the plan that puts every partition back at its `from`, with the pin that it had there.
// Returns nothing if an entry has no `from`.
std::optional<PlanFile> reversed(const PlanFile& file);

// Returns "entry 2 (orders/7, line 5)". Entries are counted from 1.
std::string describe_entry(const PlanFile& file, std::size_t index);
// Returns text from a file in quotes, escaped and shortened, for use in a message.
std::string quoted_name(std::string_view text);

}  // namespace narad::plans
