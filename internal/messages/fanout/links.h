#pragma once
// Decides from the metadata which cursors a node should run, when a cursor may copy, and which
// cursor files belong to no link. A link joins a parent topic to one child, and has one cursor for
// each partition of the parent. Pure.
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/topics/ownership.h"

namespace narad::fanout {

// A used partition during one period of ownership. A move, also between two disks of one node, and
// a reset each end the period.
struct OwnedPartition {
  TopicPartition id;
  Ownership ownership;
  LogId log{0};  // Assignment::log
  friend bool operator==(const OwnedPartition&, const OwnedPartition&) = default;
};

// Returns the used partitions of the topic that `node` owns.
std::vector<OwnedPartition> owned_partitions(const metastore::TopicRow& topic,
                                             const std::string& node);
bool is_current(const metastore::State& state, const OwnedPartition& partition);

// Everything about a cursor that cannot change while it runs.
struct CursorSpec {
  OwnedPartition parent;
  std::string child;
  Incarnation child_incarnation{0};
  std::uint64_t epoch = 0;  // of the attachment
  std::int64_t delay_ms = 0;
  bool replica = false;
  bool deduplicated = false;  // the child has a window
  friend bool operator==(const CursorSpec&, const CursorSpec&) = default;
};

// Returns the cursors that `node` should run. An unused partition has nothing to copy, and no
// directory for a cursor file, so it has none.
std::vector<CursorSpec> cursors_to_run(const metastore::State& state, const std::string& node);

// Whether the ownership and the attachment both still hold. Once false, it stays false.
bool is_current(const metastore::State& state, const CursorSpec& cursor);

// Returns `unavailable` if the cursor should not send a batch now, because the next owner of the
// partition would send it again: during a freeze, and while a node that may have been replaced by a
// force-promote has no leader. REQUIRES: is_current().
Result<void> may_copy(const metastore::State& state, const CursorSpec& cursor, bool caught_up);

// Whether `name`, in a partition directory of `parent`, is a cursor file (or its temporary file) of
// a topic that is not a child of `parent`.
bool is_unlinked_file(const Topic& parent, std::string_view name);

}  // namespace narad::fanout
