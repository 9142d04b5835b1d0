#pragma once
// Runs the comparison of compare.h on copies that are on a disk. Blocking and read-only. Only the
// logs are compared: a detached record never shows that a copy holds something.
#include <functional>
#include <memory>
#include <optional>

#include "internal/core/model/operations/record_verdict.h"
#include "internal/offline/salvage/compare.h"
#include "internal/offline/salvage/copy.h"

namespace narad::salvage {

Extent extent_of(const Copy& copy);

// Computes the fingerprints of a copy's log. Consecutive pages are read in one pass. It may be kept
// between blocking jobs and used by one job at a time. `fs` must outlive it.
class FingerprintReader {
 public:
  FingerprintReader(FileSystem& fs, Copy copy);

  // Returns a page that begins at `from` and covers at least that offset. It has at most
  // kPageRecordsMax records, and ends early after about 16 MiB of them.
  FingerprintPage page(Offset from);
  // Returns whether the copy holds the record, and reads a page if necessary.
  bool holds(const Record& record);

 private:
  FileSystem& fs_;
  const Copy copy_;
  std::unique_ptr<Reader> reader_;
  Offset reader_at_{0};
  FingerprintPage cached_;  // for holds()
};

// Returns what the copy's log says about its history.
LogHistory log_history_of(const Copy& copy);

// Judges the records of a copy by the files of its owner. Each file system must outlive it.
class OwnerFiles {
 public:
  OwnerFiles(FileSystem& copy_fs, const Copy& copy, FileSystem& owner_fs, const Copy& owner);

  // `only_in_store`: the owner has uploaded the offset, and removed it from its disk.
  RecordVerdict verdict_on(const Record& record, bool only_in_store = false);
  // The same for an offset of the copy's log that lies below the owner's first.
  RecordVerdict verdict_below_first(Offset offset) const;
  // Returns the next offset at which that may differ.
  Offset end_of_verdict(Offset offset) const;

 private:
  RecordVerdict verdict_at(const Record& record, bool only_in_store);

  const Kinship kinship_;
  const KeptRange kept_;
  const Offset lost_from_;  // from here to its first offset, the owner's segments have vanished
  FingerprintReader reader_;
};

// Passes each range to `visit` in ascending order. `stop`, if set, is asked before each page.
// Returns false if it ended the comparison early.
bool compare_copies(FileSystem& fs, const Copy& a, const Copy& b,
                    const std::function<void(const ComparedRange&)>& visit,
                    const std::function<bool()>& stop = {});

}  // namespace narad::salvage
