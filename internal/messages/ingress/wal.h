#pragma once
// The file operations of the ingress WAL: recovery, appending to the newest segment, storing the
// checkpoint, reading, compacting and deleting. Every call blocks, so Ingress (ingress.cpp) makes
// them from blocking jobs, one at a time per object.
//
// What a crash can leave, and how recovery handles it:
//   - A segment gets its name only after its header and the previous segment are durable. So damage
//     in any segment but the last affects acknowledged records.
//   - In the last segment, frames after the last sync may be intact, torn or absent. Recovery keeps
//     the intact prefix and truncates the rest, unless the `synced` field of a later frame proves
//     that the damaged frame had been durable.
//   - After a failed sync, the page cache may hold frames of the last segment that will never reach
//     the disk. So after an unclean stop, recovery first copies the frames that it keeps to a new
//     file. Earlier segments were synced successfully, because a failed sync ends the process.
//   - A compacted segment is complete and durable before it takes the name of the first segment
//     that it replaces. The others are removed afterwards. Any that a crash leaves behind are
//     "superseded", and recovery removes them.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "internal/core/model/disks/disk_space.h"
#include "internal/core/model/messages/backlog.h"
#include "internal/messages/ingress/wal_format.h"
#include "pkg/env/fs.h"

namespace narad::ingress {

struct WalOptions {
  std::string directory;
  std::uint64_t segment_bytes_max = 16u << 20;  // roll before a write that would pass it
  std::uint64_t preallocate_bytes = 512u << 10;
  std::uint32_t min_free_percent = kKeptFreePercent;  // segments must leave that much free
};

// A larger file cannot be a segment.
inline constexpr std::uint64_t kSegmentFileBytesMax = std::uint64_t{1} << 30;
std::string segment_path(const std::string& directory, Sequence first);
// Returns an all-zero header if the stored one does not verify.
Result<SegmentHeader> read_header(File& segment);

// ---- recovery -------------------------------------------------------------------------------

// The contents of a WAL directory, determined without modifying it.
struct Inspection {
  struct Cut {
    std::string path;
    std::uint64_t at = 0;     // first byte to truncate
    std::uint64_t bytes = 0;  // up to the last byte that is not zero
    Sequence first_lost{0};   // never acknowledged
  };
  std::vector<OriginId> origins;       // of all segments that were read
  std::vector<SegmentInfo> segments;   // with records at or above the checkpoint, oldest first
  std::vector<Sequence> dispatched;    // names of segments wholly below the checkpoint
  std::vector<Sequence> superseded;    // names of segments that a compacted one replaces
  std::optional<Sequence> empty;       // name of a last segment without any record
  std::vector<std::string> leftovers;  // names of temporary files
  Bytes last;                          // intact bytes of the last of `segments`
  std::optional<Cut> cut;
  std::vector<std::string> remarks;  // anomalies to log; they affect no acknowledged record
  Checkpoint checkpoint;
  std::uint64_t checkpoint_slot = 0;  // sequence of the slot it was read from
  bool clean = false;                 // the last stop was clean
  Sequence next{1};                   // the sequence that the next record gets
};
// Inspects `directory`; an absent one is an empty WAL. Fails with data_loss if acknowledged records
// are damaged or missing, and with invalid_argument for the format of a later release. Both
// messages name the location and what to run. Any other error means that the disk could not be
// read.
Result<Inspection> inspect_wal(FileSystem& fs, const std::string& directory);

// Returns the segments that an earlier compacted segment replaces. `names` lists all segments in
// ascending order.
Result<std::vector<Sequence>> find_superseded(FileSystem& fs, const std::string& directory,
                                              const std::vector<Sequence>& names);

// Applies `inspection`: makes every kept record durable, and stores a checkpoint without the clean
// mark. After an error it may be repeated with a new inspection.
Result<void> recover_wal(FileSystem& fs, const WalOptions& options, const Inspection& inspection);

// ---- the newest segment ---------------------------------------------------------------------

class WalWriter {
 public:
  // Creates a segment. REQUIRES: every record below `first` is durable or dispatched.
  static Result<std::unique_ptr<WalWriter>> create(FileSystem& fs, WalOptions options,
                                                   OriginId origin, Sequence first);

  enum class Health : std::uint8_t {
    good,
    torn,         // a failed write left bytes that are not truncated yet; repair() does that
    sync_failed,  // permanent: nothing written to this file may be acknowledged again
  };
  // Seals and appends the `count` frames (from encode_frame) that fill `frames`. A group is never
  // split between segments. On success it is durable, and its first sequence is returned. After
  // unknown_outcome, or if health() is sync_failed, the group may survive a crash. After any other
  // error none of it is in the file, and the next group reuses its sequences.
  Result<Sequence> append(std::span<std::byte> frames, std::uint64_t count);
  // Makes room for a group of that size, as append() otherwise does.
  Result<void> reserve(std::uint64_t bytes);
  // Returns the size of the largest group that needs no further disk space.
  std::uint64_t reserved_bytes() const;
  // Sets the origin of later groups. If it differs, the next append begins a segment.
  void use_origin(OriginId origin) { next_origin_ = origin; }
  // Truncates the remains of a failed append, and preallocates the space that the last append
  // needed.
  Result<void> repair();
  // Begins a new segment unless this one is empty.
  Result<void> roll();
  // Releases the preallocated space. Everything is durable when it returns success.
  Result<void> close();

  Health health() const { return health_; }
  // Returns the disk space available to segments at the last reservation, or nullopt before the
  // first.
  std::optional<std::uint64_t> free_bytes() const { return free_bytes_; }
  // Returns the segments sealed since the last call, including by an append that then failed.
  std::vector<SegmentInfo> take_sealed() { return std::exchange(sealed_, {}); }
  // The current segment; `bytes` includes preallocated space.
  SegmentInfo segment() const;

 private:
  WalWriter(FileSystem& fs, WalOptions options, OriginId origin);
  Result<void> begin(Sequence first, OriginId origin);
  Result<void> begin_next(OriginId origin);
  Result<void> preallocate(std::uint64_t end);
  Result<void> cut();
  Result<void> sync_failed(const Error& error, std::string_view what);

  FileSystem& fs_;
  WalOptions options_;
  OriginId origin_;  // of the current segment
  OriginId next_origin_;
  std::unique_ptr<File> file_;
  std::string path_;
  Sequence first_{0};            // of the current segment
  Sequence next_{0};             // everything below is durable
  std::uint64_t end_ = 0;        // of its durable frames
  std::uint64_t allocated_ = 0;  // size of the file
  std::uint64_t wanted_ = 1;     // bytes of the last append
  std::optional<std::uint64_t> free_bytes_;
  Health health_ = Health::good;
  std::vector<SegmentInfo> sealed_;
};

// ---- checkpoint, reading, compacting, deleting ----------------------------------------------

class CheckpointFile {
 public:
  // REQUIRES: recover_wal() has written the file; `slot` is the sequence of its newest slot.
  CheckpointFile(FileSystem& fs, const std::string& directory, std::uint64_t slot);
  // Durable when it returns success. After a failed sync the next store writes the file anew.
  Result<void> store(const Checkpoint& checkpoint);

 private:
  FileSystem& fs_;
  std::string path_;
  std::uint64_t slot_;
  std::unique_ptr<File> file_;
  bool broken_ = false;  // the next store must replace the file
};

// The position of a sequential reader.
struct ReadPosition {
  Sequence sequence{0};  // all below it lie before `at`
  Sequence segment{0};   // its segment
  std::uint64_t at = 0;
};
struct ReadResult {
  std::vector<DurableRecord> records;
  ReadPosition next;
};
// Reads one segment's records in [from, end): at least one if there is any, at most `records_max`,
// and about `bytes_max` bytes. A suitable `position`, from a read since the last compaction, avoids
// scanning up to `from`. Fails with data_loss if a frame does not verify. REQUIRES: segment.first
// <= from < end <= segment.end.
Result<ReadResult> read_records(FileSystem& fs, const std::string& directory,
                                const SegmentInfo& segment, Sequence from, Sequence end,
                                std::size_t records_max, std::uint64_t bytes_max,
                                const ReadPosition& position);

struct Compaction {
  std::size_t segments = 0;  // how many leading segments of the run were examined; at least one
  // The compacted segment, which has the name of the first of them. Empty if compacting was not
  // worthwhile and they are unchanged.
  std::optional<SegmentInfo> replacement;
  // The rename or its sync failed, so a crash may leave either the old file or the new one.
  bool in_doubt = false;
};
// Replaces the first segments of `run` (see next_run()) with one that holds their undispatched
// records. It removes no file: all but the first become superseded. On an error (data_loss if the
// first is damaged) no segment has changed. REQUIRES: no concurrent read of these segments.
Result<Compaction> compact_segments(FileSystem& fs, const WalOptions& options,
                                    const std::vector<SegmentInfo>& run, const Backlog& backlog);

// Removes segment files. A missing file is not an error.
// REQUIRES: for each, a durable checkpoint at or above its end, or a durable compacted segment that
// replaces it.
Result<void> remove_segments(FileSystem& fs, const std::string& directory,
                             const std::vector<Sequence>& names);

}  // namespace narad::ingress
