#pragma once
// The per-component checks and helpers that implement check.h.
#include <memory>
#include <optional>
#include <string>

#include "internal/offline/fsck/job.h"
#include "internal/offline/fsck/read_only_fs.h"

namespace narad::metastore {
struct State;
}
namespace narad::transfer {
struct StagingRecord;
}
namespace narad {
struct MoveMarker;
}

namespace narad::fsck {

inline constexpr std::uint64_t kSmallFileBytesMax = 64 * 1024;

// The state of one Job::run().
struct Worker {
  Monitor monitor;
  const IntactSegments* earlier = nullptr;  // if null, `intact` is not filled
  IntactSegments intact;
  bool progressed = false;  // it has found a segment intact that `earlier` lacks
  bool stopped = false;
  std::uint64_t bytes_left = 0;  // of the directory being checked

  void advance(std::uint64_t bytes, bool read);
};

struct Context {
  ReadOnlyFs& fs;
  Report& report;
  const CheckOptions& options;
  Worker& worker;
};

// ---- context.cpp

// Lists a directory. On failure, adds a finding and returns nullopt.
std::optional<std::vector<std::string>> names_in(Context& in, const std::string& directory);
bool has_name(const std::vector<std::string>& names, std::string_view name);
// The content of a small file. If the file exists but cannot be read, small_file() adds a finding.
struct SmallFile {
  std::optional<Bytes> bytes;
  bool missing = false;
};
SmallFile small_file(Context& in, const std::string& path, std::uint64_t limit);
// Parses the content of disk.id or topic.incarnation.
std::optional<std::uint64_t> parse_id_file(ByteView content);
// Adds a note about a temporary file that a crash left, or a name that Narad does not use.
void report_stray_name(Context& in, const std::string& directory, const std::string& name);
void report_newer_format(Context& in, const std::string& path, std::string what = {});
// Adds a finding if a read failed inside a library call that hides its errors.
void report_hidden_error(Context& in, const std::string& where);

// ---- one directory each

// Checks a partition's directory and completes `copy`, in which the caller has set the path, the
// kind and whatever the location shows. Returns false if the directory holds no log.
bool check_copy_files(Context& in, Copy& copy);
void check_wal_files(Context& in, const std::string& directory);
void check_mirror_files(Context& in, const std::string& directory);

// What a node's metastore says. The node may have acted on any entry of its log, and the entries
// above `committed` may or may not be committed.
struct MetastoreView {
  std::string node;                                   // from the Raft log
  std::shared_ptr<const metastore::State> committed;  // null if there is no usable state
  std::shared_ptr<const metastore::State> latest;     // with every entry of the log applied
};
MetastoreView check_metastore_files(Context& in, const std::string& directory);

// ---- the parts of check_copy_files()

// Returns the incarnation in the headers of the consumer state, if there is any.
std::optional<Incarnation> incarnation_of_consumer_state(Context& in, const std::string& directory);
// `hwm` is the high watermark: no record exists at or above it.
void check_consumer_state(Context& in, const std::string& directory,
                          std::optional<Incarnation> incarnation, Offset hwm);
void check_cursors(Context& in, const Copy& copy, const std::vector<std::string>& names,
                   Offset hwm);
// Each reads a file of a move, reports damage, and adds what the file says to `copy`.
std::optional<MoveMarker> read_move_marker(Context& in, Copy& copy);
std::optional<transfer::StagingRecord> read_staging_record(Context& in, Copy& copy);

}  // namespace narad::fsck
