#pragma once
// Creates, attaches and detaches fan-out children through a Proposer. A new link records where
// copying begins, so these functions first ask the owners of the parent for their offsets.
#include <functional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/topics.h"

namespace narad::metastore {

// Which of the parent's records a new child gets.
enum class CopyFrom : std::uint8_t {
  latest,    // those that are committed after the attach
  earliest,  // also those that the parent still retains
};

struct LinkSpec {
  std::string parent;
  // The incarnation of the parent that the caller checked; 0 for whichever has the name.
  Incarnation parent_incarnation{0};
  std::int64_t delay_ms = 0;
  CopyFrom from = CopyFrom::latest;
};

struct ChildSpec {
  TopicSpec topic;  // `partitions` may be 0, for the parent's count
  LinkSpec link;
  bool replica = false;
  std::vector<std::string> nodes = {};  // CreateChild::nodes
};

// The committed records of a partition: from `oldest` up to, but not including, `watermark`.
struct OffsetRange {
  Offset oldest{0};
  Offset watermark{0};
};

// Asks the owners in `topic` for the range of each partition, in partition order. An unused
// partition has the empty range at 0. Fails if any owner does not answer.
using RangeReader = std::function<Task<Result<std::vector<OffsetRange>>>(TopicRowPtr topic)>;

// Creates a topic as a child and returns it. On a refusal nothing is created. Errors:
// invalid_argument, not_found, exists and conflict (fanout_rules.h), unavailable if an owner of the
// parent did not report its offsets, and those of Proposer::propose.
Task<Result<Topic>> create_child(Env& env, Proposer& proposer, RangeReader read_ranges,
                                 ChildSpec spec);

// Makes an existing topic a child, and returns the parent. Errors: as for create_child().
Task<Result<Topic>> attach_child(Env& env, Proposer& proposer, RangeReader read_ranges,
                                 std::string child, Incarnation incarnation, LinkSpec link);

// Makes the child's link begin again at the parent's high watermarks, so that the child never gets
// the records that it has not got yet. Errors: as for create_child().
Task<Result<Topic>> skip_uncopied(Env& env, Proposer& proposer, RangeReader read_ranges,
                                  const Topic& child);

// Ends the link that this node's view shows between the two topics. Errors: not_found (also if they
// are not linked), and those of Proposer::propose.
Task<Result<void>> detach_child(Proposer& proposer, std::string parent, std::string child);

}  // namespace narad::metastore
