#pragma once
// SegmentReader reads the segments of one copy of a partition, in ascending order and once each. In
// the same pass it verifies frames, checks commit times and computes the digest of a move's
// receipt. It also skips the segments that an earlier run found intact, and stops when the job is
// told to.
#include <functional>

#include "internal/core/model/operations/listing.h"
#include "internal/offline/fsck/parts.h"
#include "pkg/seglog/scan.h"

namespace narad::fsck {

// Small enough to stay in a core's cache between the read and the checksum.
inline constexpr std::size_t kScanWindowBytes = 128u << 10;

struct Segment {
  Offset base{0};
  std::string path;
  FileStat file;
  std::uint64_t bytes() const { return file.size; }
};

seglog::ScanOptions scan_options(const Segment& segment, LogId log);

class SegmentReader {
 public:
  // `segments` are all that will be read. `receipt` is that of the copy's marker, if it has one.
  SegmentReader(Context& in, const std::vector<Segment>& segments,
                std::optional<MoveReceipt> receipt);

  struct Outcome {
    bool whole = false;         // false: a read failed, which is reported, or the job has stopped
    bool resumed = false;       // an earlier run found it intact, and `take` was not called
    Offset end{0};              // of the last intact frame
    std::uint64_t records = 0;  // in intact frames
  };
  using Take = std::function<void(const seglog::ScanItem&)>;
  // Passes each item of the segment to `take`.
  Outcome read(const Segment& segment, seglog::ScanOptions options, const Take& take);

  // Sets the state of the receipt in copy.marker, if the copy has a marker. Reports a mismatch that
  // no other finding explains. REQUIRES: read() was called for every segment.
  void judge_receipt(Copy& copy);

 private:
  bool scan(const Segment& segment, seglog::ScanOptions options, const Take& take,
            std::uint64_t receipt_bytes, Outcome& outcome, IntactSegment& summary);
  void check_time(const Segment& segment, const seglog::ScanItem& item);

  Context& in_;
  const std::optional<MoveReceipt> receipt_;
  std::string unverifiable_;        // why the receipt cannot be checked; empty if it can
  std::uint64_t receipt_left_ = 0;  // bytes that it covers in the segments not yet read
  Bytes digests_;                   // of the blocks that it covers
  bool damage_in_receipt_ = false;
  bool flawed_ = false;  // the current segment has bytes that are not a frame
  UnixMillis last_commit_{0};
};

// Checks the segments of a staging directory and adds their offsets and records to `copy`.
void check_staged_segments(Context& in, Copy& copy, const std::vector<Segment>& segments,
                           const transfer::StagingRecord* record, SegmentReader& reader);

}  // namespace narad::fsck
