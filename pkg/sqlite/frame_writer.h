#pragma once
// Writes SQLite's write-ahead log so that each page in it already carries its checksum (damage.h).
//
// Any program that opens the database after a crash, even for a SELECT, copies the log into the
// database file. A stock SQLite knows nothing of page checksums, so they have to be right in the
// log. SQLite hands over a frame in pieces and has computed the log's running checksum by then;
// this class collects the frame, corrects both checksums, and writes it in one call.
//
// It relies on frames being appended in order and never overwritten within a transaction, which
// holds with `PRAGMA cache_spill=OFF`. Any other write is refused. Blocking.
#include <array>
#include <cstdint>
#include <optional>

#include "pkg/sqlite/damage.h"

namespace narad::sqlite {

class FrameWriter {
 public:
  Result<void> write(File& log, ByteView bytes, std::uint64_t offset);
  // Part of a frame has been collected and is not in the file yet.
  bool in_frame() const { return collected_ > 0; }

 private:
  Result<void> write_frame(File& log);

  std::array<std::byte, kFrameBytes> frame_{};
  std::uint64_t frame_at_ = 0;
  std::size_t collected_ = 0;
  // The running checksum of the last frame written, and the offset of the frame that follows it.
  std::array<std::byte, kLogSumBytes> sum_{};
  std::optional<std::uint64_t> sum_precedes_;
};

}  // namespace narad::sqlite
