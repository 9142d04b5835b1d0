#pragma once
// The per-component checks and helpers that implement check.h.
#include <optional>
#include <string>

#include "internal/fsck/check.h"
#include "internal/fsck/read_only_fs.h"

namespace narad::fsck {

struct Context {
  ReadOnlyFs& fs;
  Report& report;
  const CheckOptions& options;
};

// Lists a directory. On failure, adds a finding and returns nullopt.
std::optional<std::vector<std::string>> names_in(Context& in, const std::string& directory);
// The content of a small file. If the file exists but cannot be read, small_file() adds a finding.
struct SmallFile {
  std::optional<Bytes> bytes;
  bool missing = false;
};
SmallFile small_file(Context& in, const std::string& path, std::uint64_t limit);
// Adds a note about a temporary file that a crash left, or a name that Narad does not use.
void report_stray_name(Context& in, const std::string& directory, const std::string& name);

void check_partition_files(Context& in, const std::string& directory,
                           std::optional<Incarnation> incarnation);
// `hwm` is the high watermark: no record exists at or above it.
void check_consumer_state(Context& in, const std::string& directory,
                          std::optional<Incarnation> incarnation, Offset hwm);
void check_wal_files(Context& in, const std::string& directory);
void check_metastore_files(Context& in, const std::string& directory);

}  // namespace narad::fsck
