#pragma once
// TolerantSource is a ByteSource that continues after read errors, such as bad sectors. It reads a
// failed stretch again in 4 KiB blocks, and returns zeros for the blocks that fail again. Checksums
// reject the frames that those blocks belong to. Blocking.
#include <memory>
#include <string>
#include <vector>

#include "internal/offline/salvage/record.h"
#include "pkg/seglog/file_source.h"

namespace narad::salvage {

class TolerantSource final : public seglog::ByteSource {
 public:
  // No byte at or past `end` is read.
  TolerantSource(std::unique_ptr<File> file, std::uint64_t end);
  static Result<std::unique_ptr<TolerantSource>> open(FileSystem& fs, const std::string& path,
                                                      std::uint64_t end);

  // Never fails.
  Result<ByteView> at(std::uint64_t at, std::size_t want, bool sequential) override;
  // Returns whether any block could not be read.
  bool failed() const { return !failed_.empty(); }
  // Marks the gap as unreadable if a block inside its bytes could not be read.
  void explain(Gap& gap) const;

 private:
  void read_blocks(std::uint64_t at, std::size_t want);

  std::unique_ptr<File> file_;
  std::uint64_t end_;
  seglog::FileSource source_;
  Bytes blocks_;  // the stretch that read_blocks() read last
  std::uint64_t blocks_at_ = 0;
  std::vector<Range> failed_;
  std::string error_;  // of the last failed block
};

}  // namespace narad::salvage
