#pragma once
// SegmentScanner iterates over one segment frame by frame and reports exactly which bytes and
// offsets are damaged. All code that reads segments (recovery, reads, indexes, digests, fsck) uses
// it. It does no I/O of its own: bytes come from a ByteSource.
//
// After damage it searches for the next frame whose header and payload verify with the log id and
// whose base offset is possible: not below the expected offset, and no further above it than the
// skipped bytes could account for.
#include <limits>
#include <memory>
#include <string>

#include "pkg/seglog/frame.h"

namespace narad::seglog {

// Random access to the bytes of a segment. A returned view is valid until the next call.
class ByteSource {
 public:
  virtual ~ByteSource() = default;
  // Returns at least `want` bytes starting at `at`, or the rest if fewer remain. `sequential` is a
  // hint that the following bytes will be read too.
  virtual Result<ByteView> at(std::uint64_t at, std::size_t want, bool sequential) = 0;
};

class MemorySource final : public ByteSource {
 public:
  explicit MemorySource(ByteView bytes) : bytes_(bytes) {}
  Result<ByteView> at(std::uint64_t at, std::size_t, bool) override {
    return at >= bytes_.size() ? ByteView{} : bytes_.subspan(static_cast<std::size_t>(at));
  }

 private:
  ByteView bytes_;
};

inline constexpr Offset kNoOffset{std::numeric_limits<std::uint64_t>::max()};

struct ScanOptions {
  LogId log{0};
  std::uint64_t at = 0;     // where to begin: a frame boundary
  Offset expected{0};       // the base offset of the frame there
  std::uint64_t bytes = 0;  // size of the segment; later bytes are ignored
  Offset end = kNoOffset;   // offset to stop at: the next segment's base, or the high watermark
  Offset verify_from{0};    // payloads of frames that end at or below it are not read or verified
  std::string name;         // file name, for error messages
};

struct ScanItem {
  enum class Kind : std::uint8_t {
    frame,
    damage,  // bytes that are not a valid frame; offsets [from, to) are lost
  };
  Kind kind = Kind::frame;
  std::uint64_t at = 0;
  std::uint64_t bytes = 0;  // 0 if offsets are missing and no bytes correspond to them
  Offset from{0};
  Offset to{0};
  // True for damage that reaches the end of the segment while ScanOptions::end is unknown. The
  // number of lost offsets is then unknown, and `to` is a lower bound.
  bool open_ended = false;
  // The number of zero bytes in which such damage ends, outside any frame. Recovery decides
  // whether they are padding.
  std::uint64_t zeros = 0;
  // Valid if `has_header`: for every frame, and for damage where only the payload fails to verify.
  FrameHeader header;
  bool has_header = false;
  bool verified = false;
  ByteView stored;  // the payload, if verified; valid until next()
};

class SegmentScanner {
 public:
  SegmentScanner(ByteSource& source, ScanOptions options);

  // Advances to the next item. Returns false at the end. Fails with the source's error, or with
  // unavailable if a newer release wrote the frame.
  Result<bool> next();
  const ScanItem& item() const { return item_; }

  // The byte position and base offset of the next item.
  std::uint64_t position() const { return at_; }
  Offset expected() const { return expected_; }

 private:
  Result<bool> frame_at(const FrameHeader& header);
  Result<bool> damage(std::uint64_t to_at, Offset to, bool open_ended,
                      const FrameHeader* header = nullptr);
  Result<bool> resynchronise();
  void note_header(std::uint64_t at, const FrameHeader& header);
  Result<bool> damage_to_end();
  Result<bool> finish();
  Error unsupported(std::uint64_t at) const;

  ByteSource& source_;
  ScanOptions options_;
  std::uint64_t at_;
  Offset expected_;
  ScanItem item_;
  std::uint64_t framed_end_ = 0;  // of the frames whose headers verify within damage
  bool done_ = false;
};

// Returns an upper bound on the number of records in `bytes` bytes of frames.
std::uint64_t records_max_in(std::uint64_t bytes);

// The usual number of bytes that a scan reads at a time.
inline constexpr std::size_t kScanWindow = 256u << 10;

}  // namespace narad::seglog
