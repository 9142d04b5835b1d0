#pragma once
// The offline checks behind `narad fsck`. They read stored data and add findings to a Report; they
// never change anything. They block, so call them outside any event loop. They start no threads;
// job.h lets a caller check several disks at once, show progress and stop early.
//
// A check never stops at the first finding, and never reports as clean what it could not read.
#include <optional>
#include <string>
#include <vector>

#include "internal/offline/fsck/report.h"
#include "pkg/env/fs.h"

namespace narad::fsck {

struct CheckOptions {
  // Verify the payloads of partition segments, not only their headers.
  bool payloads = false;
  // Continue even if a node has the directory open. Its writes may then look like damage.
  bool allow_live = false;
  // Take the lock of each data directory. A caller that already holds it passes false.
  bool lock = true;
  // The present time. Without it, retention is assumed to explain where each log begins.
  std::optional<UnixMillis> now = std::nullopt;
  // Report targets that hold no data as unchecked. A first start that was interrupted leaves such a
  // directory, but so does a backup that copied nothing.
  bool require_data = false;
};

// A directory to check. Each simulated node has a file system of its own.
struct Target {
  FileSystem* fs = nullptr;
  std::string path;
};

// Recognises each target by its content and checks it: a data directory, a further disk, a topic
// directory, a partition, a staging directory, a quarantined copy, a metastore or an ingress WAL.
// Then compares the metastores with the directories, and the copies with their owners' copies.
void check_targets(const std::vector<Target>& targets, Report& report,
                   const CheckOptions& options = {});
// Runs check_targets() on one directory.
void check_path(FileSystem& fs, const std::string& path, Report& report,
                const CheckOptions& options = {});

// Checks the ingress WAL in `ingress_dir`, reading all of it. Reports exactly what start-up would
// refuse or truncate, every damaged byte range, the records lost with it, and a remedy.
void check_wal(FileSystem& fs, const std::string& ingress_dir, Report& report,
               const CheckOptions& options = {});

}  // namespace narad::fsck
