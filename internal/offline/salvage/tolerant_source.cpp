#include "internal/offline/salvage/tolerant_source.h"

#include <algorithm>

namespace narad::salvage {
namespace {

constexpr std::size_t kWindowBytes = 256u << 10;
constexpr std::uint64_t kBlockBytes = 4096;

}  // namespace

TolerantSource::TolerantSource(std::unique_ptr<File> file, std::uint64_t end)
    : file_(std::move(file)), end_(end), source_(*file_, kWindowBytes, end) {}

Result<std::unique_ptr<TolerantSource>> TolerantSource::open(FileSystem& fs,
                                                             const std::string& path,
                                                             std::uint64_t end) {
  NARAD_TRY(auto file, fs.open(path, OpenMode::read));
  return std::make_unique<TolerantSource>(std::move(file), end);
}

Result<ByteView> TolerantSource::at(std::uint64_t at, std::size_t want, bool sequential) {
  if (at >= end_) return ByteView{};
  const bool buffered =
      at >= blocks_at_ && std::min(at + want, end_) <= blocks_at_ + blocks_.size();
  if (!buffered) {
    if (auto view = source_.at(at, want, sequential)) return view;
    read_blocks(at, std::max(want, kWindowBytes));
  }
  return ByteView(blocks_).subspan(static_cast<std::size_t>(at - blocks_at_));
}

void TolerantSource::read_blocks(std::uint64_t at, std::size_t want) {
  const std::uint64_t end = std::min(at + want, end_);
  blocks_at_ = at;
  blocks_.assign(static_cast<std::size_t>(end - at), std::byte{0});
  for (std::uint64_t from = at; from < end;) {
    const std::uint64_t to = std::min(end, (from / kBlockBytes + 1) * kBlockBytes);
    const auto block = std::span(blocks_).subspan(static_cast<std::size_t>(from - at),
                                                  static_cast<std::size_t>(to - from));
    if (auto read = read_exact(*file_, block, from); !read) {
      std::ranges::fill(block, std::byte{0});
      error_ = read.error().text();
      if (failed_.empty() || failed_.back().to != from) failed_.push_back({from, from});
      failed_.back().to = to;
    }
    from = to;
  }
}

void TolerantSource::explain(Gap& gap) const {
  const auto overlaps = [&](Range r) { return r.from < gap.bytes.to && gap.bytes.from < r.to; };
  if (std::ranges::none_of(failed_, overlaps)) return;
  if (gap.kind != Gap::Kind::damaged) gap.open_ended = true;
  gap.kind = Gap::Kind::unreadable;
  gap.detail = error_;
}

}  // namespace narad::salvage
