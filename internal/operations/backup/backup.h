#pragma once
// Takes a backup of a running cluster through its HTTP API. docs/internals/backup.md explains why
// its steps lose no message.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/operations/backup/backup_file.h"
#include "internal/operations/backup/server.h"

namespace narad::backup {

inline constexpr int kRoundsMax = 10;

// Whether a backup with users has their password hashes and access keys.
enum class Secrets : std::uint8_t { if_root, required, left_out };

struct BackupOptions {
  std::vector<std::string> patterns;  // empty: all topics, and the users
  Secrets secrets = Secrets::if_root;
  bool partial = false;                // finish the file even if something is missing
  std::uint64_t bytes_per_second = 0;  // 0: no limit
};

struct BackupReport {
  Catalog catalog;
  int rounds = 0;
  Names notes;
  bool has_secrets = false;
  bool is_finished = false;  // the output has its last line
};

// Unless it is partial, a backup that lacks something stops early, and its output never gets its
// last line. Errors: those of the output and of the first requests, not_found for a pattern without
// a match, and cancelled.
Task<Result<BackupReport>> take_backup(Context& context, BackupOptions options,
                                       FileWriter::Output output);

}  // namespace narad::backup
