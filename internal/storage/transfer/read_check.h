#pragma once
// Reads a staged segment back from its file and compares it with the digests of the bytes as they
// were received. This finds damage that was done at the destination. Damage that came from the
// source was received like that, matches, and moves with the partition.
//
// A check can be continued: after more bytes were appended, only those are read. Blocking.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pkg/env/fs.h"
#include "pkg/seglog/digest.h"

namespace narad::transfer {

struct ReadProgress {
  std::uint64_t bytes = 0;                    // from the start of the file; all of them matched
  std::optional<seglog::BlockDigester> tail;  // of those in the last, unfinished block
  UnixMillis mtime{0};                        // of the file when they were read
  std::string mismatch;                       // what did not match; the check ends there
};

struct ReadCheck {
  std::string path;
  LogId log{0};
  std::uint64_t bytes = 0;              // received
  std::vector<std::uint64_t> received;  // their digests, one for each block
  ReadProgress progress;

  bool finished() const { return progress.bytes == bytes || !progress.mismatch.empty(); }
  // Reads up to `bytes`. A file that is too short or gone is a mismatch; other read errors are
  // returned.
  Result<void> run(FileSystem& fs);
};

}  // namespace narad::transfer
