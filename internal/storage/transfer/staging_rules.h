#pragma once
// Rules about a staged copy: whether a listing continues the staged log, which times the copy gets,
// and which blocks must be compared with the owner. Also declares the format of staging.json. Pure.
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/listing.h"

namespace narad::transfer {

// Returns the name of a partition's directory under `<disk>/.moves`, such as "orders-3". The
// partition number follows the last dash. If the name plus a quarantine suffix would be too long
// for a file system, the topic is shortened and followed by '~' and a hash; no topic name contains
// '~'.
std::string staging_name(const TopicPartition& partition);

// A listing and when it arrived, by this node's wall clock.
struct TakenListing {
  Listing listing;
  UnixMillis arrived_at{0};
  friend bool operator==(const TakenListing&, const TakenListing&) = default;
};

// How much of a staged segment is known to be on the disk.
struct SyncedSegment {
  Offset base{0};
  std::uint64_t bytes = 0;
  std::optional<std::uint64_t> digest = {};  // of those bytes as they were received, if known
  friend bool operator==(const SyncedSegment&, const SyncedSegment&) = default;
};

// The contents of `staging.json`: which move owns the directory, and which bytes are valid after a
// restart. If it has a listing, the source was reached.
struct StagingRecord {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex move_id{0};
  std::string source;
  Offset highest_hwm{0};  // the highest that the source ever reported
  std::vector<SyncedSegment> synced;
  std::optional<TakenListing> newest;
  friend bool operator==(const StagingRecord&, const StagingRecord&) = default;
};
inline constexpr const char* kStagingRecordName = "staging.json";
inline constexpr std::uint64_t kStagingRecordBytesMax = 128u << 20;
std::string encode_staging_record(const StagingRecord& record);
// Returns nothing if the file is invalid in any way.
std::optional<StagingRecord> decode_staging_record(std::string_view file);

// Detects a source that came back with less data, for example from an emptied or unmounted disk.
// Returns why `now` does not continue `before`, or an empty string if it does: the high watermark
// has not fallen, the log id is the same, segments disappear only from the front and appear only at
// the end, and sealed segments keep their size.
std::string went_back(const TakenListing* before, Offset highest_hwm, const Listing& now);

// Returns the modification time that makes a copied segment as old on this node's clock as the
// original is on the source's, so that retention is unaffected. Returns nothing, and the copy keeps
// its write time, if the listing lacks either time or the result is more
// than an hour in the future.
std::optional<UnixMillis> copied_mtime(const ListedSegment& segment,
                                       std::optional<UnixMillis> listed_at, UnixMillis arrived_at,
                                       UnixMillis now);

// ---- whether an owner still has the history that is staged (staging_history.h)

// Returns the size of a segment's digest block number `block`; 0 if the segment ends before it.
std::uint64_t block_bytes(std::uint64_t segment_bytes, std::size_t block);

// The block digests of a staged segment. An entry is empty if the block has no valid digest.
struct StagedSegment {
  Offset base{0};
  std::uint64_t bytes = 0;
  std::vector<std::optional<std::uint64_t>> blocks;
};

// Returns why the owner's listing cannot contain the staged segments, or an empty string if it can.
// Segments below the owner's first were deleted by retention and are ignored. REQUIRES: `now` names
// its opening.
std::string lacks(const Listing& now, const std::vector<StagedSegment>& staged);

// A block that must be fetched from the owner for comparison, because the staged block has a
// different digest or length.
struct BlockInDoubt {
  Offset base{0};
  std::uint64_t from = 0;
  std::uint64_t bytes = 0;               // at the owner
  std::uint64_t digest = 0;              // the owner's digest of those bytes
  std::uint64_t own_bytes = UINT64_MAX;  // how much of the local block counts
  friend bool operator==(const BlockInDoubt&, const BlockInDoubt&) = default;
};
std::vector<BlockInDoubt> in_doubt(const StagedSegment& staged, const SegmentDigests& now);

// The blocks of a local segment for which the owner has no digest, because they are damaged there.
std::vector<BlockInDoubt> damaged_there(const StagedSegment& here, const SegmentDigests& now);

}  // namespace narad::transfer
