#pragma once
// `narad fsck --repair` and `--undo` on the disks of one stopped node. Every call blocks.
//
// Both lock every disk, show what they will do, and change nothing until that is confirmed. After a
// crash at any point, the node is as before, is repaired, or refuses to start until one of the two
// is run again.
#include <string>
#include <vector>

#include "pkg/env/fs.h"
#include "pkg/env/random.h"

namespace narad::repair {

// The person or test that runs the command.
class Operator {
 public:
  virtual ~Operator() = default;
  // Shows a plan or a result. The text may contain names from the disk, which are not escaped.
  virtual void show(const std::string& text) = 0;
  // Receives each problem that the plan leaves as it is, with the step to take instead.
  virtual void cannot_repair(const std::string& problem, const std::string& advice) = 0;
  // Asks whether to carry out the plan that was shown. An error ends the command.
  virtual Result<void> confirm(const std::string& question) = 0;
  // Records a confirmed change in the audit log, whether or not it succeeded.
  virtual void record(const std::string& action, const std::string& target,
                      const Result<void>& outcome) = 0;
};

struct Request {
  std::vector<std::string> disks;  // from order_disks()
  std::string holder;              // shown to a process that finds a disk locked
  UnixMillis now{0};
};

// Returns the paths with the data directory first. Fails with invalid_argument unless exactly one
// is a data directory and the others are disks or empty.
Result<std::vector<std::string>> order_disks(FileSystem& fs, std::vector<std::string> paths);

// Returns whether anything was repaired. An interrupted repair is undone first, and planned again.
// Errors: unavailable if a disk is in use or too full; that of Operator::confirm(); the disk's.
Result<bool> repair(FileSystem& fs, Random& random, const Request& request, Operator& user);

// Undoes the latest repair. Errors: as for repair() and prepare_undo() (transaction.h).
Result<void> undo(FileSystem& fs, const Request& request, Operator& user);

}  // namespace narad::repair
