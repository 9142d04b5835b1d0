#pragma once
// The offline checks behind `narad fsck`. They read a node's stored data and add findings to a
// Report; they never change anything. They block, so call them before any event loop starts.
//
// A check never stops at the first finding, and never reports as clean what it could not read.
#include <string>

#include "internal/fsck/report.h"
#include "internal/model/names.h"
#include "pkg/env/fs.h"

namespace narad::fsck {

struct CheckOptions {
  // Verify the payloads of partition segments, not only their headers.
  bool payloads = false;
  // Continue even if a node has the directory open. Its writes may then look like damage.
  bool allow_live = false;
};

// Checks a whole data directory: file names, identity files, every partition (check_partition), the
// ingress WAL (check_wal) and the metastore's databases.
void check_quick(FileSystem& fs, const std::string& data_dir, Report& report,
                 const CheckOptions& options = {});

// Checks the ingress WAL in `ingress_dir`, reading all of it. Reports exactly what start-up would
// refuse or truncate, every damaged byte range, the records lost with it, and a remedy.
void check_wal(FileSystem& fs, const std::string& ingress_dir, Report& report,
               const CheckOptions& options = {});

// Checks one partition directory: the segments against each other and the high watermark, and the
// consumer state against the high watermark. `incarnation` is the topic's, if known.
void check_partition(FileSystem& fs, const std::string& directory,
                     std::optional<Incarnation> incarnation, Report& report,
                     const CheckOptions& options = {});

// Runs one of the three checks above, chosen by the files in `path`.
void check_path(FileSystem& fs, const std::string& path, Report& report,
                const CheckOptions& options = {});

}  // namespace narad::fsck
