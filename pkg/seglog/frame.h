#pragma once
// Encoders and decoders for frames and records. They do no I/O. Every length is checked before it
// is used, and no byte is trusted until a checksum seeded with the right log id has verified it.
#include <optional>
#include <string_view>

#include "pkg/base/bytes.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"
#include "pkg/seglog/format.h"

namespace narad::seglog {

struct FrameHeader {
  Codec codec = Codec::none;
  std::uint16_t flags = 0;
  Offset base{0};
  std::uint32_t records = 0;
  std::uint32_t stored_bytes = 0;  // payload as stored in the file
  std::uint32_t raw_bytes = 0;     // payload before the codec
  UnixMillis commit_time{0};
  OriginId origin{0};
  Sequence last_sequence{0};
  std::uint64_t payload_checksum = 0;

  bool is_control() const { return (flags & kFlagControl) != 0; }
  bool is_rerouted() const { return (flags & kFlagRerouted) != 0; }
  bool is_sync_head() const { return (flags & kFlagSyncHead) != 0; }
  bool has_stand_ins() const { return (flags & kFlagStandIns) != 0; }
  Offset end() const { return base.plus(records); }
  std::uint64_t frame_bytes() const { return kHeaderBytes + stored_bytes; }
  friend bool operator==(const FrameHeader&, const FrameHeader&) = default;
};

// Writes the 64 header bytes to `out`. REQUIRES: out.size() >= kHeaderBytes.
void encode_header(const FrameHeader& header, LogId seed, std::span<std::byte> out);

enum class HeaderStatus : std::uint8_t {
  good,
  damaged,      // not a header of this log
  unsupported,  // the checksum matches, but a newer release wrote it: refuse, never modify
};
struct HeaderCheck {
  HeaderStatus status = HeaderStatus::damaged;
  FrameHeader header;  // meaningful if good
};
HeaderCheck decode_header(ByteView bytes, LogId seed);

// Returns whether `stored` is the payload that `header` describes.
bool payload_verifies(const FrameHeader& header, ByteView stored, LogId seed);

// One record. The views point into the caller's memory or into a frame's raw payload.
struct RecordView {
  std::string_view key;
  std::string_view payload;
  // Opaque to the log. The id is empty or has kRecordIdBytes. Without one there are no attributes.
  std::string_view id = {};
  std::string_view attributes = {};

  std::size_t bytes() const { return key.size() + payload.size() + attributes.size(); }
};
// Returns the bytes that the record adds to a raw payload, including its length prefix.
std::size_t record_bytes(const RecordView& record);

// How payloads are compressed: not at all, or zstd at a level (1 to 19).
struct Compression {
  Codec codec = Codec::none;
  int level = 1;
};

// Appends frames to a buffer. For each frame call begin(), add() at least once, and end(). Use
// raw_bytes() to decide when to start another frame.
class FrameWriter {
 public:
  FrameWriter(Bytes& out, LogId seed, Compression compression)
      : out_(out), seed_(seed), compression_(compression) {}

  void begin();
  void add(const RecordView& record);
  std::size_t raw_bytes() const { return out_.size() - start_ - kHeaderBytes; }
  std::uint32_t records() const { return records_; }
  // Completes the frame: fills in codec, lengths, record count and checksums of `header`, and
  // returns it. `table` is that of a frame of stand-ins, and is never compressed.
  // REQUIRES: table.size() + raw_bytes() <= kFrameBytesMax - kHeaderBytes.
  FrameHeader end(FrameHeader header, ByteView table = {});

 private:
  Bytes& out_;
  LogId seed_;
  Compression compression_;
  std::size_t start_ = 0;
  std::uint32_t records_ = 0;
};

// Returns the encoded records of a verified frame: a view of `stored` itself, or of `scratch` after
// decompression. Fails with data_loss if the payload does not decompress to exactly raw_bytes.
Result<ByteView> raw_payload(const FrameHeader& header, ByteView stored, Bytes& scratch);

// Walks the records of a raw payload, in order. Views point into `raw`.
class RecordReader {
 public:
  explicit RecordReader(ByteView raw) : in_(raw) {}
  // Returns the next record, or nullopt at the end of the payload. Fails with data_loss if the
  // bytes are malformed, and with unavailable if a newer release wrote the record.
  Result<std::optional<RecordView>> next();

 private:
  ByteReader in_;
};

}  // namespace narad::seglog
