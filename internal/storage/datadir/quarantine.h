#pragma once
// Lists the copies that this node has quarantined instead of deleting them: topic directories in
// <disk>/.quarantine, partition copies beside their normal path, and staged copies in
// <disk>/.moves. A quarantined copy is removed only at an operator's request, or when it is inside
// the directory of a topic that is deleted.
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/operations.h"
#include "internal/storage/datadir/data_dir.h"
#include "pkg/async/task.h"

namespace narad::datadir {

// Returns all quarantined copies, sorted by path. Skips missing disks. Blocking: call it from a
// job.
Result<std::vector<QuarantinedCopy>> find_quarantined(FileSystem& fs,
                                                      const std::vector<Disk>& disks);

// Returns the copies inside a topic's directory, which are removed if the topic is deleted.
Result<std::vector<QuarantinedCopy>> find_quarantined_in_topic(FileSystem& fs, const Disk& disk,
                                                               const std::string& topic);

// Runs find_quarantined() in a blocking job and returns as many copies as fit in one response.
Task<Result<QuarantinedCopies>> list_quarantined(Env& env, std::vector<Disk> disks);

// Removes a copy that find_quarantined() listed on `disk`. It is first renamed into .deleted/, so a
// crash leaves either the whole copy or nothing that is listed. If the path is a symbolic link,
// only the link is removed. Blocking. REQUIRES (proof): the copy's records are stored elsewhere, or
// an operator has accepted their loss.
Result<void> remove_quarantined(FileSystem& fs, const Disk& disk, const std::string& path);

// Returns true for a name that quarantine_partition() or a move gives to a quarantined copy, such
// as "00003.quarantine" or "orders-3.quarantine.2".
bool is_quarantine_name(std::string_view name);

}  // namespace narad::datadir
