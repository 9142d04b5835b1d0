#pragma once
// Finds and quarantines old logs: the directories that hold a partition's records from before its
// latest reset (Assignment::log). Such a directory may be on any node, including the current owner,
// and may appear at any time, when a node or a disk returns. It is never served or deleted.
#include <string>

#include "internal/storage/partitions/partitions.h"

namespace narad::storage {

// Returns whether the partition directory holds another log than `latest` (Assignment::log). A
// directory without a readable log id counts as one only until the new log must exist, because
// afterwards it may be the new log, damaged. Blocking.
Result<bool> holds_old_log(FileSystem& fs, const std::string& directory, LogId latest,
                           bool must_exist);

// Quarantines the partition's directory on `disk`, logs that, and returns its new path. Blocking.
// REQUIRES: holds_old_log(); the partition is closed; `row` comes from a state that has caught up
// since the process started, because to an older state the new log would look like an old one.
Result<std::string> quarantine_old_log(FileSystem& fs, LogSink& log, const datadir::Disk& disk,
                                       const TopicPartition& id, const Assignment& row);

// Closes and quarantines every old log on this node's disks, and logs each failure. Returns false,
// without doing anything, if the metastore has not caught up.
Task<bool> quarantine_old_logs(Env& env, const datadir::DataDir& data, Partitions& partitions,
                               metastore::Proposer& metastore);

}  // namespace narad::storage
