#pragma once
// Job is a check in three steps, for a caller that wants threads, progress or a time limit:
//
//   1. The constructor recognises the targets, takes their locks and lists the work.
//   2. run() reads one disk. Calls for different disks may run concurrently.
//   3. finish() compares metastores, directories and copies, and returns the report.
//
// Every call blocks. The locks are held until the job is destroyed.
#include <functional>
#include <memory>

#include "internal/offline/fsck/check.h"
#include "internal/offline/fsck/resume.h"

namespace narad::fsck {

struct RemotePlan;

// Both functions are optional, and are called on the thread of run().
struct Monitor {
  // Receives the number of bytes that were dealt with since the last call. The calls add up to
  // Job::bytes() unless the job stops early. `read` is false for bytes that were skipped.
  std::function<void(std::uint64_t bytes, bool read)> advance;
  // Is asked before a segment is read, but only after this call of run() has found a segment intact
  // that no earlier run has. So repeated runs finish, however short each one is.
  std::function<bool()> should_stop;
};

class Job {
 public:
  // With `earlier`, those segments are not read again, and intact() is available afterwards.
  Job(const std::vector<Target>& targets, const CheckOptions& options,
      std::optional<IntactSegments> earlier = std::nullopt);
  ~Job();

  // The number of file systems that hold the targets.
  std::size_t disks() const;
  // The size of the segments and databases to be read.
  std::uint64_t bytes() const;
  // The directories that were given or found.
  std::vector<std::string> roots() const;

  // REQUIRES: disk < disks(); called once for each.
  void run(std::size_t disk, const Monitor& monitor = {});

  // The following REQUIRE that every run() has returned.

  // Whether Monitor::should_stop ended a run().
  bool stopped() const;
  // The segments that this job and the earlier ones have found intact.
  IntactSegments intact() const;
  // After a stop, the comparisons are left out and the report says what was not checked. Call once.
  Report finish();
  // What the object store should hold, for check_store(). REQUIRES: finish() has returned.
  const RemotePlan& remote_plan() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::fsck
