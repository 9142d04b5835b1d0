#pragma once
// The contents of a partition copy, downloaded segments, an ingress WAL, a mirror or a metastore
// directory as lines, for `narad fsck dump`. Blocking and read-only.
#include <cstdint>
#include <functional>
#include <string>

#include "internal/offline/salvage/record.h"
#include "pkg/env/fs.h"

namespace narad::salvage {

struct DumpOptions {
  bool json = false;
  bool markers = true;           // the description and the small files
  bool frames = true;            // only a partition's frames differ from its records
  bool records = true;           // also Raft entries
  Range numbers{0, UINT64_MAX};  // the wanted offsets, sequences or Raft indexes
  // Receives whole lines with their newlines, and returns false to end the dump.
  std::function<bool(const std::string&)> emit{};
};

struct DumpOutcome {
  bool damaged = false;
  bool unreadable = false;
};

// Fails, before any line is emitted, if `directory` is none of these or cannot be listed.
Result<DumpOutcome> dump(FileSystem& fs, const std::string& directory, const DumpOptions& options);

// The part of dump() for a metastore directory. Password hashes are redacted.
Result<DumpOutcome> dump_raft(FileSystem& fs, const std::string& directory,
                              const DumpOptions& options);

}  // namespace narad::salvage
