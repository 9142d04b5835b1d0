#include "pkg/seglog/rewrite.h"

#include <algorithm>
#include <cstddef>

#include "pkg/base/bytes.h"
#include "pkg/base/text.h"

namespace narad::seglog {
namespace {

constexpr std::uint64_t kRewriteWindow = 256u << 10;

}  // namespace

Result<void> rewrite_tail(FileSystem& fs, const std::string& path, ByteRange tail,
                          UnixMillis mtime) {
  NARAD_TRY(const auto file, fs.open(path, OpenMode::read_write));
  // The file may seem to have this size already, after a truncation whose sync failed.
  NARAD_TRY(file->truncate(tail.end));  // Proof: the caller's.
  Bytes written;
  Bytes read;
  for (std::uint64_t at = tail.begin; at < tail.end; at += written.size()) {
    written.resize(static_cast<std::size_t>(std::min(kRewriteWindow, tail.end - at)));
    read.resize(written.size());
    NARAD_TRY(read_exact(*file, written, at));
    NARAD_TRY(write_all(*file, written, at));
    NARAD_TRY(read_exact(*file, read, at));
    if (read != written) {
      return Error(Errc::unavailable, cat(path,
                                          ": the data read back differs from the data written; the "
                                          "disk or the memory of this node is failing"));
    }
  }
  NARAD_TRY(fs.set_mtime(path, mtime));
  NARAD_TRY(file->sync());
  return fs.sync_dir(parent_path(path));
}

}  // namespace narad::seglog
