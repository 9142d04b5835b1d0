#pragma once
// Rules for where the fan-out cursor of a link (a parent topic and one attached child) starts, so
// that a move neither skips records nor sends a new child old ones. A reader of links applies them
// before following a link; the source of a move applies them to links whose cursor was never
// written. Pure.
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/operations/listing.h"
#include "internal/storage/fanout_cursors/cursor_file.h"

namespace narad::fanout {

// Returns the links of `parent`, in the order in which they were attached.
std::vector<ChildLink> links_of(const metastore::State& state, const std::string& parent);

// A link as one partition of the parent sees it.
struct PartitionLink {
  ChildLink id;
  std::optional<Offset> attach_offset = {};  // empty if the link has no offsets
  Offset copied_from{UINT64_MAX};            // Topic::copied_from(), if it has offsets
};
PartitionLink partition_link(const Topic& child, PartitionId partition);
// Returns the links of the partition's topic, in the order in which they were attached.
std::vector<PartitionLink> partition_links(const metastore::State& state,
                                           const TopicPartition& parent);

// Returns `links`, followed by the entries of `more` that are not among them.
std::vector<ChildLink> joined_links(std::vector<ChildLink> links,
                                    const std::vector<ChildLink>& more);

// The link state in a partition's files. The marker fields are empty if no move brought it here.
struct LinkRecords {
  std::vector<FanoutCursor> cursors;  // of files that verify
  std::vector<std::string> damaged;   // names of those that do not
  std::vector<ChildLink> installed;   // named by the marker
  bool marker_unreadable = false;     // a marker exists, but its links are unknown
};

// Returns the cursor of this attachment, or null. A cursor of an earlier attachment does not count.
const FanoutCursor* cursor_of(const LinkRecords& records, const ChildLink& link);

// Returns the offset from which one of these links may lack the records of a copy with these files.
// A link without a cursor may lack all records since it was attached.
Offset uncopied_from(const LinkRecords& records, const std::vector<PartitionLink>& links);
// Returns the links that the files suggest, for a reader without the metadata. The files may keep
// the cursor of a detached child, and lack that of an attached one.
std::vector<PartitionLink> presumed_links(const LinkRecords& records);

struct CursorStart {
  enum class From : std::uint8_t {
    cursor,  // resume; records sent after the cursor was stored are sent again
    attach,  // the cursor is new or lost; send everything since the attach
    // For a link without offsets:
    oldest,  // the cursor is lost; resend every retained record, to avoid a gap
    tail,    // a new attachment; send no earlier records
  };
  From from = From::tail;
  Offset next{0};
  friend bool operator==(const CursorStart&, const CursorStart&) = default;
};
// Returns where the link starts. `oldest` is the partition's oldest retained offset. The result
// never exceeds `hwm`, because a higher offset may still be given to another record. It may be
// below `oldest`, so that the reader can count the records that have expired.
CursorStart cursor_start(const LinkRecords& records, const PartitionLink& link, Offset oldest,
                         Offset hwm);

// Returns the cursor files for a listing: `shipped`, plus a cursor for each link without one,
// placed where it would start at the source now. This keeps the destination from mistaking a new
// link for one with a lost cursor, or the reverse. `hwm` is the listing's.
std::vector<Sidecar> with_anchors(std::vector<Sidecar> shipped, const LinkRecords& records,
                                  const std::vector<PartitionLink>& links, Incarnation parent,
                                  Offset oldest, Offset hwm);

}  // namespace narad::fanout
