#pragma once
// Reads the records of an ingress WAL, and continues after damage. It works on a WAL that a node
// refuses to start on. Blocking and read-only.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/messages/ingress/wal_format.h"
#include "internal/offline/salvage/record.h"
#include "pkg/env/fs.h"

namespace narad::salvage {

struct WalSegment {
  std::string path;
  Sequence first{0};   // 0 in a mirror
  OriginId origin{0};  // 0 if the header does not verify
};

struct Wal {
  std::string directory;
  bool mirror =
      false;  // a node's `mirror` directory, whose files are the segments (mirror_reader.h)
  // Ascending. Segments that a compacted one replaces are left out.
  std::vector<WalSegment> segments;
  // Nothing if it is missing or damaged. Every record then counts as not dispatched.
  std::optional<ingress::Checkpoint> checkpoint;
  // One sentence, beginning with a path, for each file that could not be used for this description.
  std::vector<std::string> remarks;
};

// Returns whether a directory with these entries is a WAL: it has a segment or a checkpoint.
bool is_wal(const std::vector<std::string>& names);

// Reads the checkpoint and the segment headers. Fails with not_found if the directory does not
// exist, with invalid_argument if it is not a WAL, and with the disk's error if it cannot be
// listed.
Result<Wal> describe_wal(FileSystem& fs, const std::string& directory);

struct WalReadOptions {
  Position from{};  // earlier records are skipped; use {0, sequence}
  // Skip the records and gaps below the checkpoint. Some of the remaining records may have been
  // dispatched too, because the checkpoint stores only the lowest sequence that has not.
  bool pending_only = false;
};

// Returns a reader of the records of all topics, in sequence order. Intact records after a torn
// write are returned as detached. For a mirror, see read_mirror(). `fs` must outlive the reader.
std::unique_ptr<Reader> read_wal(FileSystem& fs, Wal wal, WalReadOptions options = {});

// Returns the record in a frame, without its position.
Record record_of(const ingress::Frame& frame);

struct FoundFrame {
  std::uint64_t at = 0;
  ingress::Frame frame;
};
// Returns the next intact frame at or after byte `from` whose sequence is plausible: at least
// `expected`, and no further above it than the skipped bytes could hold or a compacted segment
// allows.
std::optional<FoundFrame> find_wal_frame(ByteView segment, std::uint64_t from,
                                         const ingress::SegmentHeader& header, Sequence expected);

}  // namespace narad::salvage
