#pragma once
// Finding the damage that SQLite by itself takes for data. Layouts: sqlite.org/fileformat2.html.
//
// A database page has no checksum, so a flipped bit is another value, or a row less. Here the last
// bytes of each page, which SQLite leaves alone if its header says so, hold XXH3 of the rest,
// seeded with where the page lies. A database of before that is read unchecked; its next copy has
// them.
//
// A write-ahead log ends for SQLite at the first frame that does not verify, however many commits
// lie behind it. Here such an end is told from a torn write.
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "pkg/base/bytes.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"

namespace narad::sqlite {

inline constexpr std::size_t kPageBytes = 4096;
inline constexpr std::size_t kPageChecksumBytes = 8;

// Whether a database file that begins so leaves room for checksums.
bool has_page_checksums(ByteView beginning);
// `offset`: of the page in its file, in bytes. REQUIRES: a page is longer than its checksum.
void put_page_checksum(std::span<std::byte> page, std::uint64_t offset);
bool page_verifies(ByteView page, std::uint64_t offset);
// For a first page that says there are no checksums: whether only damage makes it say so.
bool lost_checksum_mark(ByteView first_page);

inline constexpr std::size_t kLogHeaderBytes = 32;
inline constexpr std::size_t kFrameHeaderBytes = 24;
inline constexpr std::size_t kFrameBytes = kFrameHeaderBytes + kPageBytes;
inline constexpr std::size_t kLogSumBytes = 8;
inline constexpr std::size_t kFrameSumAt = kFrameHeaderBytes - kLogSumBytes;

// Puts the checksum into the page of a write-ahead log frame, and corrects the frame's running
// checksum for it. `sum_before`: the running checksum as stored in the preceding frame or header.
void put_frame_checksums(std::span<std::byte, kFrameBytes> frame,
                         std::span<const std::byte, kLogSumBytes> sum_before);

// Of a write-ahead log whose every commit was synced before the next began: the byte at which the
// header or frame begins that does not verify although a later commit proves that it was durable.
// The last commit has no such witness, nor has the very end of the one before it.
std::optional<std::uint64_t> find_log_damage(ByteView log);
// The same for the log beside the database at `path`, if there is one: data_loss, or what the disk
// said. Blocking.
Result<void> check_synced_log(FileSystem& fs, const std::string& path);

}  // namespace narad::sqlite
