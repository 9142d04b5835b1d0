#pragma once
// Detects damage that SQLite would otherwise accept as valid data. The file formats are described
// at sqlite.org/fileformat2.html.
//
// SQLite's pages have no checksum, so a flipped bit can silently change a value or lose a row. We
// store an XXH3 hash of each page, seeded with its offset, in the reserved bytes at the page's end.
// A database that was created without reserved bytes is read unchecked, and its next copy has
// checksums.
//
// SQLite treats the first invalid frame as the end of a write-ahead log, even if commits follow it.
// find_log_damage() distinguishes such damage from a torn write.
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

// Whether a database file that begins with these bytes reserves space for checksums.
bool has_page_checksums(ByteView beginning);
// `offset`: of the page in its file, in bytes. REQUIRES: a page is longer than its checksum.
void put_page_checksum(std::span<std::byte> page, std::uint64_t offset);
bool page_verifies(ByteView page, std::uint64_t offset);
// For a first page whose header says that there are no checksums: whether damage caused that.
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

// Returns the offset of an invalid header or frame that a later commit proves to have been durable.
// The log must be one in which every commit was synced before the next began. Damage cannot be
// proved in the last commit, or at the very end of the one before it.
std::optional<std::uint64_t> find_log_damage(ByteView log);
// Runs find_log_damage() on the log of the database at `path`, if it has one. Returns data_loss for
// damage, or the disk's error. Blocking.
Result<void> check_synced_log(FileSystem& fs, const std::string& path);

}  // namespace narad::sqlite
