#include "pkg/seglog/fresh_copy.h"

#include <algorithm>
#include <cerrno>

#include "pkg/base/text.h"

namespace narad::seglog {
namespace {

constexpr std::size_t kChunk = 256u << 10;

Result<std::unique_ptr<File>> open_temporary(FileSystem& fs, const std::string& temporary) {
  // Proof: a temporary file left by an earlier attempt never got its final name, so nothing relies
  // on it. It is not reused, because its syncs may have failed.
  if (auto r = fs.remove(temporary); !r && r.error().code() != Errc::not_found) return r.error();
  return fs.open(temporary, OpenMode::create_new);
}

Result<void> publish(FileSystem& fs, const std::string& temporary, const std::string& path) {
  NARAD_TRY(fs.rename(temporary, path));
  return fs.sync_dir(parent_path(path));
}

}  // namespace

Result<BlockDigester> copy_fresh(FileSystem& fs, File& source, std::uint64_t begin,
                                 std::uint64_t end, const std::string& temporary,
                                 const std::string& path, UnixMillis mtime, LogId seed) {
  NARAD_TRY(auto file, open_temporary(fs, temporary));
  // A copy that cannot fit must not fill the disk, not even for a moment.
  NARAD_TRY(const DiskSpace space, fs.space(temporary));
  if (space.available < end - begin) {
    (void)fs.remove(temporary);  // Proof: made above, and empty.
    return Error::system(ENOSPC, cat("copy ", end - begin, " bytes of ", path));
  }
  BlockDigester written(seed);
  Bytes chunk(static_cast<std::size_t>(std::min<std::uint64_t>(kChunk, end - begin)));
  for (std::uint64_t at = begin; at < end;) {
    const auto n = static_cast<std::size_t>(std::min<std::uint64_t>(chunk.size(), end - at));
    const std::span<std::byte> part = std::span(chunk).first(n);
    NARAD_TRY(read_exact(source, part, at));
    if (auto r = write_all(*file, part, at - begin); !r) {
      // Free the space, which may have filled the disk. Proof: created above, and never renamed.
      (void)fs.remove(temporary).has_value();
      return r.error();
    }
    written.update(part);
    at += n;
  }
  NARAD_TRY(fs.set_mtime(temporary, mtime));
  NARAD_TRY(file->sync());
  BlockDigester read(seed);
  while (read.bytes() < end - begin) {
    const auto n =
        static_cast<std::size_t>(std::min<std::uint64_t>(chunk.size(), end - begin - read.bytes()));
    const std::span<std::byte> part = std::span(chunk).first(n);
    NARAD_TRY(read_exact(*file, part, read.bytes()));
    read.update(part);
  }
  if (read.digests() != written.digests()) {
    return Error(Errc::unavailable, cat(temporary,
                                        ": the data read back differs from the data written; the "
                                        "disk or the memory of this node is failing"));
  }
  NARAD_TRY(publish(fs, temporary, path));
  return written;
}

Result<void> create_fresh(FileSystem& fs, ByteView content, const std::string& temporary,
                          const std::string& path) {
  NARAD_TRY(auto file, open_temporary(fs, temporary));
  NARAD_TRY(write_all(*file, content, 0));
  NARAD_TRY(file->datasync());
  return publish(fs, temporary, path);
}

}  // namespace narad::seglog
