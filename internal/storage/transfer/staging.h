#pragma once
// Staging manages the directory in which the copy of a partition's log is built. A Copier
// (copier.h) owns it. Blocking: every call runs in a job, one at a time.
//
// Guarantees:
//  - A segment never gets more bytes than a listing named.
//  - After a crash, only the bytes that `staging.json` records as synced are trusted. The rest is
//    fetched again, and stays on the disk until the source has shown that it still has it.
//  - A file whose sync failed is never used again.
//  - A listing that is not of the staged log changes nothing.
//  - After end_finish(), the directory is durable and SegmentedLog::open() accepts it as it is.
//
// staging.cpp writes the copy, staging_check.cpp verifies it, staging_partial.cpp prepares an
// incomplete copy for use, and staging_finish.cpp completes it.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/listing.h"
#include "internal/storage/transfer/read_check.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/env/fs.h"
#include "pkg/seglog/digest.h"
#include "pkg/seglog/scan.h"

namespace narad::transfer {

// A range of a segment.
struct SegmentRange {
  Offset base{0};
  std::uint64_t from = 0;
  std::uint64_t bytes = 0;
  friend bool operator==(const SegmentRange&, const SegmentRange&) = default;
};

// Identifies a copy. `move_id` is 0 outside of any move.
struct StagingOwner {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex move_id{0};
  std::string source;
};

// Opens and syncs a file that is closed. The result is the only evidence of its durability.
Result<void> sync_file(FileSystem& fs, const std::string& path);

// The result of reading every frame of a staged copy that may be incomplete or damaged.
struct PartialCopy {
  CopyContents contents;
  std::optional<Offset> scanned;  // base of the last segment that was read
  std::optional<Offset> last;     // base of the last segment that has an intact frame
  std::uint64_t last_bytes = 0;   // of that segment, up to the end of its last intact frame
};

class Staging {
 public:
  // Resumes this owner's staging directory, or creates it. Returns `conflict` if it belongs to
  // another owner; dispose of it first.
  static Result<std::unique_ptr<Staging>> open(FileSystem& fs, std::string directory,
                                               StagingOwner owner);

  // Reads one segment that open() found, to compute its digests. Returns false if none is left.
  // REQUIRED before accept() and the calls that follow it.
  Result<bool> read_back_one();
  bool all_read_back() const;
  // Checks the size of each file. A segment that changed is dropped, to be fetched again.
  Result<void> rescan();

  bool reached_source() const { return record_.newest.has_value(); }
  Offset highest_hwm() const { return record_.highest_hwm; }
  // REQUIRES: reached_source().
  const TakenListing& newest() const { return *record_.newest; }

  // Whether the source has reopened its log since the newest listing.
  bool opened_anew(const Listing& now) const {
    return reached_source() && now.opening != newest().listing.opening;
  }
  // Returns the segments to compare with a reopened source before `now` is accepted, newest first.
  // They include unrecorded bytes. Empty if no comparison is needed. REQUIRES: all_read_back().
  std::vector<StagedSegment> segments_to_confirm(const Listing& now) const;

  // Whether a segment from `first` on has bytes that were synced, or fetched by this process.
  bool has_trusted_bytes_from(Offset first) const;

  // Persists the high watermark of a listing that is not accepted yet and may never be, so that no
  // copy that ends below it counts as complete. Ignores a listing that accept() would refuse.
  Result<void> record_hwm(const Listing& listing);
  // Undoes record_hwm() after the listing turned out to be of a different history.
  Result<void> revert_hwm();

  // When accept() writes the listing to staging.json.
  enum class Recorded : std::uint8_t {
    now,
    with_the_copy,  // by the next sync() or end_finish(), which saves a sync
  };
  // Makes `listing` the newest listing. Drops segments that retention deleted at the source,
  // truncates those that are longer than listed, and creates a file for each empty one. Returns
  // `conflict` with the reason, and changes nothing, if it is not of the staged log.
  Result<void> accept(Listing listing, UnixMillis arrived_at, Recorded recorded = Recorded::now);

  // Returns the listed bytes that are not staged, in order, as one range per segment.
  std::vector<SegmentRange> missing() const;
  std::uint64_t bytes() const;         // staged
  std::uint64_t listed_bytes() const;  // of the newest listing
  // REQUIRES: `range` begins where the file ends, and lies within what is listed.
  Result<void> append(SegmentRange range, const std::string& bytes);

  // Whether the segment has blocks that were not compared with the source's digests. A block that
  // can still grow counts only with `all`.
  bool wants_digests(Offset base, bool all) const;
  std::vector<Offset> undigested(bool all) const;
  // Compares the segment with the source's digests. Returns the blocks that must be fetched again.
  std::vector<SegmentRange> compare(Offset base, const SegmentDigests& digests);
  // Takes the second fetch of a block that differed. If that differs too, the source's disk is
  // corrupt there, and the version in which more frames verify is kept. Returns `conflict`, and
  // changes nothing, if the bytes show a different history from the staged one.
  Result<void> replace(SegmentRange block, const std::string& bytes);
  std::uint64_t damaged_blocks() const;

  // Records the outcome of a background sync of the file at path(). If it failed, drops the file
  // and returns the error. `whole`: the segment was sealed and fully written when the sync began,
  // and has not changed since. It then counts as durable, which staging.json records periodically
  // and at sync(). A successful sync without `whole` counts for nothing.
  Result<void> after_sync(Offset base, bool whole, Result<void> outcome);
  // Whether the segment is sealed and fully written.
  bool whole(Offset base) const;
  std::string path(Offset base) const;
  // Syncs every modified file and records that in staging.json. As in after_sync(), a file whose
  // sync fails is dropped, to be fetched again.
  Result<void> sync();

  // ---- Reading the copy back (read_check.h). A mismatch stays until the segment is fetched anew.

  // begin_check() returns the remaining check of one segment, which may run concurrently with other
  // jobs; end_check() takes its outcome. REQUIRES: the segment does not change in between.
  ReadCheck begin_check(Offset base) const;
  void end_check(Offset base, ReadCheck check);
  // Marks segments whose files were modified since their check as unchecked.
  Result<void> recheck_modified();
  // Checks the unchecked bytes of one segment; false if none was left. REQUIRES: all_read_back().
  Result<bool> check_one();
  // Describes the first mismatch found; empty if there is none.
  std::string mismatch() const;

  // Scans the intact frame headers of the last segment in advance, so that verify(), for which
  // traffic may be waiting, can start from there.
  Result<void> walk_ahead();

  // Truncates frames at or past the high watermark from the last segment. No uncommitted frame may
  // become part of a copy, even if the listing has included it.
  Result<void> cut_uncommitted_frames();
  // verify() checks that the copy matches the newest listing. `problem` is empty if it does; a
  // mismatch() is a problem. It changes nothing, and reads only the headers of the last segment.
  // With `digests`, a block that was never compared with the source is a problem too.
  struct Verdict {
    std::string problem;
    Offset end{0};         // of the last intact frame, or the highest base
    bool damaged = false;  // the problem is that a file differs from what was received
  };
  Result<Verdict> verify(bool digests) const;
  // Returns the end offset that verify() would find, regardless of the listing.
  Result<Offset> end() const;

  // ---- Using an incomplete copy. REQUIRES: reached_source().

  // Reads the next segment and adds it to `copy`. Returns false once `copy` is complete. Changes
  // nothing.
  Result<bool> survey_one(PartialCopy& copy) const;
  // Removes everything after the last intact frame. Earlier gaps and damage stay, and readers skip
  // them. REQUIRES: `copy.last` is set. REQUIRES (proof): an operator has accepted the loss of the
  // offsets that `copy` lists as missing.
  Result<void> cut_after(const PartialCopy& copy);

  // ---- Turning the copy into a durable log

  // A file that the caller stores beside the log, such as consumer state.
  struct SideFile {
    std::string name;
    Bytes content;
  };
  using IsSideFile = bool (*)(std::string_view name);
  struct FinishPlan {
    LogId fresh_log{0};  // random id for the empty log, if the source has none
    UnixMillis now{0};
    // Set after cut_after(): the log ends here, not at the listed high watermark.
    std::optional<Offset> partial_end = {};
    std::vector<SideFile> side_files = {};  // written and renamed in this order
  };
  // begin_finish() sets the segments' modification times, writes the hwm file and the side files,
  // and returns the files on which to call sync_file(), which may be done concurrently. REQUIRES:
  // verify() found no problem, or the plan has a `partial_end`.
  Result<std::vector<std::string>> begin_finish(const FinishPlan& plan);
  // end_finish() takes the results in the same order. If all succeeded, it renames the files into
  // place, removes those that `is_side_file` accepts and that only an earlier finish wrote, and
  // syncs the directory. The copy then counts as fully synced after a restart. No other method may
  // be called between the two.
  Result<void> end_finish(const std::vector<Result<void>>& synced, IsSideFile is_side_file);
  // Returns a digest of all staged bytes. REQUIRES: all_read_back().
  std::uint64_t digest() const;

  // Discards everything that was copied. REQUIRES (proof): the opening of the source's log from
  // which it was copied has just listed all of it again.
  Result<void> start_over();

  const std::string& directory() const { return directory_; }
  const StagingOwner& owner() const { return owner_; }

 private:
  struct Block {
    enum class State : std::uint8_t { open, differs, confirmed, unknown, damaged };
    State state = State::open;
    std::uint32_t bytes = 0;     // size of the block when it was compared
    std::uint64_t expected = 0;  // if it differs
  };
  struct Segment {
    std::uint64_t bytes = 0;   // in the file
    std::uint64_t synced = 0;  // of them, as recorded or to be recorded
    bool dirty = false;        // modified since the last sync
    bool read_back = true;     // `digests` covers all `bytes`
    bool was_cut = false;      // shorter than listed on purpose
    bool summed = false;       // its .sum file is written
    // The length of the prefix that walk_ahead() found to be frames with intact headers.
    std::uint64_t walked = 0;
    Offset walked_end{0};                // of the last frame among them
    std::vector<std::uint64_t> digests;  // of blocks, as they lie in the file
    std::optional<seglog::BlockDigester> tail;
    std::vector<Block> blocks;
    ReadProgress read;  // how far the file was compared with `digests` and `tail`
    // The digest of the first `synced` bytes as received, for staging.json.
    std::optional<std::uint64_t> synced_digest;
    // After a restart the file did not match that. Only the source's digests can clear it.
    bool changed_while_down = false;

    std::vector<std::uint64_t> all_digests() const;  // `digests`, and that of `tail`
    std::uint64_t whole_digest() const;
    bool confirmed() const;  // every block matches the source's digest
    bool compared() const;   // every block does, or was fetched a second time
  };

  Staging(FileSystem& fs, std::string directory, StagingOwner owner);
  Result<void> load();
  Result<void> load_segments(const std::vector<std::string>& names);
  Result<void> write_record();
  // Leaves only the bytes that staging.json has recorded.
  Result<void> drop_unrecorded();
  // Returns the size that a segment's file will have after that.
  std::uint64_t trusted_size(Offset base, std::uint64_t file_bytes) const;
  Result<void> drop(const std::vector<Offset>& bases);
  Result<void> cut(Offset base, std::uint64_t to);
  Result<void> read_digests(Offset base, Segment& segment);
  Result<std::unique_ptr<File>> new_file(Offset base);
  void add_digests(Segment& segment, ByteView bytes);
  Result<void> sync_segment(Offset base, Segment& segment);
  Result<void> sync_files();
  void count_synced(Segment& segment);
  Result<void> sync_sealed(Offset base, Segment& segment);
  Result<LogId> known_log() const;
  Result<void> write_sum(Offset base, Segment& segment);
  Result<std::uint64_t> damage_with(Offset base, SegmentRange block,
                                    const std::string& bytes) const;
  const ListedSegment* listed(Offset base) const;
  bool complete(Offset base, const Segment& segment) const;
  Result<seglog::ScanOptions> scan_of(Offset base, const Segment& segment) const;
  Result<Offset> walk_last(std::optional<Offset> cut_at, std::uint64_t* at) const;
  Result<void> set_ages(UnixMillis now);
  Result<void> write_small_files(const FinishPlan& plan, Offset hwm);
  Result<void> write_beside(const std::string& name, ByteView content);
  Result<void> remove_stale_files(const std::vector<std::string>& written, IsSideFile is_side_file);

  FileSystem& fs_;
  const std::string directory_;
  const StagingOwner owner_;
  StagingRecord record_;
  LogId log_{0};  // as listed
  std::map<Offset, Segment> segments_;
  // The files that open() found to differ in size from their records in staging.json. A value is
  // empty until the file has been read back.
  std::map<Offset, std::optional<StagedSegment>> unrecorded_files_;
  std::uint64_t unrecorded_ = 0;  // bytes synced since the record was written
  bool record_stale_ = false;     // staging.json lacks the newest listing or high watermark
  struct Finishing {
    std::vector<Offset> segments;    // to be synced
    std::vector<std::string> names;  // files written with the suffix `.tmp`
  };
  std::unique_ptr<Finishing> finishing_;
  // The staging.json that the last finish replaced, kept open so that its blocks are not freed
  // while traffic waits.
  std::unique_ptr<File> replaced_;
};

}  // namespace narad::transfer
