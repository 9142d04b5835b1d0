#pragma once
// Reads and writes `consumer.leases` (lease_format.h). The calls block, so make them from jobs, one
// at a time for each directory.
#include <memory>
#include <optional>
#include <string>

#include "internal/storage/delivery/journal/lease_format.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"
#include "pkg/env/padding.h"

namespace narad::delivery {

// A missing file is intact and empty. Changes nothing. Errors: the file system's, and unavailable
// for a file with an unknown version.
Result<DecodedLeases> read_leases(FileSystem& fs, const std::string& directory,
                                  std::uint64_t identity);
// The same, but it durably removes the offsets at or above `hwm`, which other records will get.
Result<DecodedLeases> load_leases(FileSystem& fs, const std::string& directory,
                                  std::uint64_t identity, Offset hwm);

// Appends only to a file that it has written itself, because the page cache may hold bytes of
// another writer that are not on the disk.
class LeaseFile {
 public:
  // Without a budget, the file is not padded.
  LeaseFile(FileSystem& fs, std::string directory, std::uint64_t identity,
            std::shared_ptr<PaddingBudget> padding = nullptr)
      : fs_(fs),
        directory_(std::move(directory)),
        identity_(identity),
        padding_(fs, directory_, std::move(padding)) {}

  // Copies the file to kUnreadableLeasesFileName, unless it cannot be read at all.
  Result<void> keep_copy();
  // Durably stores the update. REQUIRES: it is a whole file, or follows written().
  Result<void> write(const LeaseUpdate& update);
  // The same for a follower, whose calls may be late or repeated. It ignores entries that do not
  // continue the file, and a whole file that is older than the stored one.
  Result<void> follow(const LeaseUpdate& update);
  // Returns the version that this object has made durable. It is empty at first, and after a
  // failure.
  LeaseVersion written() const { return written_; }
  bool is_padded() const { return padding_.end() > 0; }
  // Frees the zeros after the last entry. After a failure, the file still counts as padded.
  void remove_padding();

 private:
  FileSystem& fs_;
  const std::string directory_;
  const std::uint64_t identity_;
  Padding padding_;
  LeaseVersion written_;
  std::uint64_t bytes_ = 0;
  bool is_copied_ = false;
};

}  // namespace narad::delivery
