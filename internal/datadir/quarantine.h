#pragma once
// What this node keeps aside instead of deleting it (QUA-7, QUA-8): topic directories in
// <disk>/.quarantine, partition copies beside their path, and staged copies in <disk>/.moves.
// Nothing here is ever removed by the broker, but what is in the directory of a topic that somebody
// deletes (G19).
#include <string>
#include <string_view>
#include <vector>

#include "internal/datadir/data_dir.h"
#include "internal/wire/operation_messages.h"
#include "pkg/async/task.h"

namespace narad::datadir {

// In the order of their paths. Disks that are missing are passed over. Blocks: call from a job.
Result<std::vector<QuarantinedCopy>> find_quarantined(FileSystem& fs,
                                                      const std::vector<Disk>& disks);

// Of these, the copies that lie in the directory of a topic, and go with it when it is deleted.
Result<std::vector<QuarantinedCopy>> find_quarantined_in_topic(FileSystem& fs, const Disk& disk,
                                                               const std::string& topic);

// The same as the first in a job, as much of it as one answer takes.
Task<Result<wire::QuarantinedCopies>> list_quarantined(Env& env, std::vector<Disk> disks);

// "00003.quarantine", "orders-3.quarantine.2": a name that quarantine_partition() or a move gives.
bool is_quarantine_name(std::string_view name);

}  // namespace narad::datadir
