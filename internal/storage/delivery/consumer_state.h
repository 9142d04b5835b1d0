#pragma once
// The on-disk formats of a partition's consumer state. `consumer.offset` is a snapshot of the
// frontier and the acked-ahead set. `consumer.acks` is a journal of the acks since that snapshot,
// with one entry per tick. `consumer.deliveries` holds the DeliveryHistory. This file does no I/O;
// consumer_files.h and history_file.h read and write them.
//
// All files begin with the same 32 bytes, in this and every later version:
//    0 u32 magic   4 u32 version   8 u64 identity   16 u64 sequence   24 u64 checksum of 0..24
// `identity` is the topic's incarnation. It seeds every checksum except the header's, so state from
// a different incarnation of the topic is never used.
//   consumer.offset: header (sequence of the snapshot), u64 frontier, runs, u64 checksum of all
//                    before it.
//   consumer.acks:   header (sequence 0), then entries {u32 length of the runs, u32 zero,
//                    u64 checksum of the entry with this field zero, u64 sequence of the snapshot
//                    it follows (0: none), runs}. Zeros may fill the last block of 4 KiB.
//   consumer.deliveries: header (sequence: the Unix time of writing, in ms), varint number of
//                    counts, per count {varint distance from the offset after the one before (the
//                    first from 0), varint deliveries, varint ms left of its delay}, runs that
//                    consumers acked (from 0), u64 checksum of all before it. Version 2 holds
//                    more than a basic history (HistoryScope). Before the runs it has a varint
//                    number of rejections, each {varint distance as for counts, varint length,
//                    reason}. Version 3 holds a full history. Its deliveries are doubled, plus 1
//                    for a rescheduled record. In version 4, each count ends with a varint of the
//                    receives that were no deliveries. In version 5, the deliveries are doubled
//                    once more, plus 1 if the time is that since the delay ended.
//   runs:            varint count, then per run varint distance from the end of the one before (the
//                    first from the frontier, in entries from 0), varint offsets in it; ascending,
//                    not adjacent.
//
// A file that does not verify never causes records to be skipped: the records whose acks it held
// are delivered again. A file with an unknown version is refused and left unchanged.
#include <optional>
#include <string>
#include <vector>

#include "internal/storage/delivery/lease_types.h"
#include "pkg/base/bytes.h"

namespace narad::delivery {

inline constexpr std::uint32_t kSnapshotMagic = 0x5343'524e;  // "NRCS"
inline constexpr std::uint32_t kJournalMagic = 0x4a43'524e;   // "NRCJ"
inline constexpr std::uint32_t kHistoryMagic = 0x4443'524e;   // "NRCD"
inline constexpr std::uint32_t kConsumerStateVersion = 1;
inline constexpr std::uint32_t kShortWaitsHistoryVersion = 2;
inline constexpr std::uint32_t kFullHistoryVersion = 3;
inline constexpr std::uint32_t kReceivesHistoryVersion = 4;
inline constexpr std::uint32_t kAgesHistoryVersion = 5;
inline constexpr std::size_t kConsumerHeaderBytes = 32;
inline constexpr std::size_t kJournalEntryHeaderBytes = 24;
inline constexpr const char* kSnapshotFileName = "consumer.offset";
inline constexpr const char* kJournalFileName = "consumer.acks";
// Neither file grows beyond it; a larger one is not read, and counts as damaged.
inline constexpr std::uint64_t kConsumerFileBytesMax = 256 * 1024 * 1024;
inline constexpr const char* kHistoryFileName = "consumer.deliveries";
inline constexpr std::uint64_t kHistoryFileBytesMax = 14 * 1024 * 1024;

// Identifies a snapshot by the topic's incarnation and a sequence number.
struct SnapshotId {
  std::uint64_t identity = 0;
  std::uint64_t sequence = 0;
};

Bytes encode_snapshot(SnapshotId id, const ConsumerPositions& positions);
Bytes encode_journal_header(std::uint64_t identity);
// Encodes one entry of acks that follow snapshot `id.sequence`.
// REQUIRES: `runs` is not empty, and its runs are ascending and not adjacent.
Bytes encode_journal_entry(SnapshotId id, const std::vector<OffsetRun>& runs);

enum class Readability : std::uint8_t {
  intact,
  damaged,          // does not verify, or is a different kind of file
  unknown_version,  // a header that verifies, of a version this release does not know
};

struct DecodedSnapshot {
  Readability readability = Readability::damaged;
  std::string problem;        // describes the damage; empty if intact
  std::uint32_t version = 0;  // if the header verifies
  SnapshotId id;              // if the header verifies
  ConsumerPositions positions;
};
DecodedSnapshot decode_snapshot(ByteView file);

struct JournalEntry {
  std::uint64_t at = 0;  // byte offset in the file
  std::uint64_t sequence = 0;
  std::vector<OffsetRun> runs;
};
// Zeros up to the end of the last block of this size are padding, and no torn entry.
inline constexpr std::uint64_t kJournalBlockBytes = 4096;
struct DecodedJournal {
  Readability readability = Readability::damaged;  // of the header
  std::string problem;                             // of the header, or of the first bad entry
  std::uint32_t version = 0;
  std::uint64_t identity = 0;
  std::vector<JournalEntry> entries;  // up to the first that does not verify
  std::uint64_t end = 0;              // where the last good entry ends
};
DecodedJournal decode_journal(ByteView file);
// Returns the position of the first valid entry at or after byte `from` that has no flags other
// than `allowed`. Used to distinguish damage in the middle of the journal from a torn last entry.
std::optional<std::uint64_t> find_journal_entry(ByteView file, std::uint64_t from,
                                                std::uint64_t identity, std::uint32_t allowed = 0);

// Uses the lowest version that holds the history. Leaves out the highest counts if the file would
// be too large. REQUIRES: `history` is within the limits of lease_types.h.
Bytes encode_history(std::uint64_t identity, UnixMillis written_at, const DeliveryHistory& history);
struct DecodedHistory {
  Readability readability = Readability::damaged;
  std::string problem;         // describes the damage; empty if intact
  std::uint64_t identity = 0;  // if the header verifies
  UnixMillis written_at{0};
  DeliveryHistory history;
};
DecodedHistory decode_history(ByteView file);
// Removes the offsets at or above `hwm`. Returns true if there were any.
bool clamp_history(DeliveryHistory& history, Offset hwm);

}  // namespace narad::delivery
