#pragma once
// The rules that decide whether a stale copy (a partition's directory on a node that does not own
// it) is deleted or quarantined. Pure. See docs/internals/moves.md, "The sweep".
//
// A copy with records that retention keeps is deleted only if the owner, queried after this node
// lost the partition, shows that it has all of them: its last move took its records from this node,
// none of them is missing there, and the copy does not extend past the end of that move. Otherwise
// the copy is quarantined. A former replica needs no move to the owner, whose log must only reach
// as far and have the same bytes. The same holds if the owner got its records from another node.
// What the owner has freed cannot be compared, so judge() must call it finished.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/operations/listing.h"
#include "internal/core/model/topics/remote_log.h"
#include "pkg/seglog/marker.h"

namespace narad::moves {

struct LocalSegment {
  Offset base{0};
  std::uint64_t bytes = 0;
  bool sealed = false;
  UnixMillis mtime{0};
  UnixMillis last_commit{0};  // of its records; 0: unknown
  friend bool operator==(const LocalSegment&, const LocalSegment&) = default;
};

// A partition directory, read without changing it (local_copy.h).
struct LocalCopy {
  std::optional<LogId> log;            // empty if no file names the log
  std::vector<LocalSegment> segments;  // ascending base, the last one is not sealed
  Offset end{0};                       // the offset at which recovery would continue
  // Set if the log has a marker, and so belongs to a replica: where the records end that it knew to
  // be committed.
  std::optional<seglog::Position> committed = {};
  std::string copied_from;  // the source of the move that installed it, if one did
  std::vector<EpochStart> epochs = {};
  bool may_lack_epochs = false;  // in its last segment
  bool has_cut_files = false;
  bool empty_directory = false;  // apart from the temporary files of a replica that was never begun
};

struct UploadedSegment {
  Offset base{0};
  Offset end{0};
  friend bool operator==(const UploadedSegment&, const UploadedSegment&) = default;
};

struct SweepTerms {
  std::string self;
  std::string owner;
  UnixMillis now{0};
  std::int64_t retention_ms = 0;  // of the topic; 0: for ever
  bool replicated = false;
  // An operator has promoted a replica, so .cut files may hold committed records. After a failover,
  // they hold only records that were sent again.
  bool cuts_matter = false;
  bool clock_trusted = false;  // if not, nothing counts as expired
  RemoteLog remote = {};       // at least as new as the owner's listing
  Kinship kinship = {};        // of the copy and the owner
};

enum class SweepVerdict : std::uint8_t {
  reclaim,     // delete: the owner has every record that retention keeps
  quarantine,  // keep for an operator
  defer,       // cannot be decided now; retry in the next sweep
};
struct Classification {
  SweepVerdict verdict = SweepVerdict::defer;
  std::string why;
  friend bool operator==(const Classification&, const Classification&) = default;
};

// `owner` is the current owner's listing. REQUIRES: it is of the same incarnation.
Classification classify_stale_copy(const LocalCopy& copy, const Listing& owner,
                                   const SweepTerms& terms);

// Classifies the copy of a partition that the metastore shows as never used. No record of it was
// ever acknowledged, so the owner is not queried. A copy without records is reclaimed, and any
// other is quarantined.
Classification classify_unused_copy(const LocalCopy& copy);

// Returns the part of a former replica that it knew to be committed and the owner retains, if
// nothing else of it needs to be at the owner. Of the rest, the owner has what was committed, and
// the others were sent again.
std::optional<LocalCopy> committed_part(const LocalCopy& copy, const Listing& owner,
                                        const SweepTerms& terms);

// Whether it holds a record that retention keeps.
bool holds_wanted_records(const LocalCopy& copy, const SweepTerms& terms);
// Whether the owner's retention may have removed segments of the copy, which this node cannot tell
// while its clock is not trusted.
bool needs_clock(const LocalCopy& copy, const Listing& owner, const SweepTerms& terms);

// Returns the segments with unexpired records that the owner has removed after uploading them. The
// copy may be reclaimed only if the object store has each of them.
std::vector<UploadedSegment> only_in_store(const LocalCopy& copy, const Listing& owner,
                                           const SweepTerms& terms);

}  // namespace narad::moves
