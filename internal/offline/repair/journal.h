#pragma once
// The format of a repair's journal, which lists the files that the repair changes. Pure.
//
//   u32 magic "NRRJ", u32 version = 1, u64 surroundings,
//   varint count, then the path of each disk,
//   varint count, then for each file: varint disk, path, state before, state after, i64 mtime,
//   u64 XXH3 of all earlier bytes
//
// A path is a varint length and its bytes. A state is u8 present, then if present u64 size and u64
// checksum. Integers are little-endian.
#include <optional>
#include <string>
#include <vector>

#include "internal/offline/repair/plan.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::repair {

struct FileDigest {
  std::uint64_t size = 0;
  std::uint64_t checksum = 0;
  friend bool operator==(const FileDigest&, const FileDigest&) = default;
};

struct JournalEntry {
  FileRef file;
  std::optional<FileDigest> before;  // nothing: the file does not exist
  std::optional<FileDigest> after;
  UnixMillis mtime{0};  // before the repair; retention depends on it
  friend bool operator==(const JournalEntry&, const JournalEntry&) = default;
};

struct Journal {
  // A checksum of the files beside the changed ones. It differs once a node has run.
  std::uint64_t surroundings = 0;
  std::vector<std::string> disks;  // as the operator gave them; only for messages
  std::vector<JournalEntry> entries;
  friend bool operator==(const Journal&, const Journal&) = default;
};

inline constexpr std::uint64_t kJournalBytesMax = 64u << 20;

Bytes encode_journal(const Journal& journal);
// Errors: data_loss, also if a path could lead out of its disk; unavailable for a newer version.
Result<Journal> decode_journal(ByteView bytes);
// Appends the checksum that ends a journal.
void seal_journal(Bytes& bytes);

}  // namespace narad::repair
