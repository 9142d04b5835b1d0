#include "internal/storage/transfer/read_check.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::transfer {
namespace {

constexpr std::uint64_t kCheckReadBytes = 256u << 10;

}  // namespace

Result<void> ReadCheck::run(FileSystem& fs) {
  if (finished()) return ok();
  const auto stat = fs.stat(path);
  if (!stat && stat.error().code() != Errc::not_found) return stat.error();
  if (!stat || stat.value().size < bytes) {
    progress.mismatch = cat(path, " has ", stat ? stat.value().size : 0, " bytes, but ", bytes,
                            " were written to it");
    return ok();
  }
  NARAD_TRY(auto file, fs.open(path, OpenMode::read));
  ReadProgress next = progress;
  next.mtime = stat.value().mtime;
  Bytes chunk(static_cast<std::size_t>(std::min(kCheckReadBytes, bytes - next.bytes)));
  while (next.bytes < bytes) {
    const std::uint64_t block = next.bytes / seglog::kBlockBytes;
    const std::uint64_t block_end = std::min((block + 1) * seglog::kBlockBytes, bytes);
    const auto part = std::span(chunk).first(std::min(chunk.size(), block_end - next.bytes));
    NARAD_TRY(read_exact(*file, part, next.bytes));
    if (!next.tail) next.tail.emplace(log);
    next.tail->update(part);
    next.bytes += part.size();
    if (next.bytes < block_end) continue;
    if (next.tail->digests().front() != received.at(block)) {
      progress.mismatch = cat("bytes ", block * seglog::kBlockBytes, " to ", block_end - 1, " of ",
                              path, " differ from what was written there");
      return ok();
    }
    if (next.tail->bytes() == seglog::kBlockBytes) next.tail.reset();
  }
  progress = std::move(next);
  return ok();
}

}  // namespace narad::transfer
