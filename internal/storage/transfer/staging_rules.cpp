#include "internal/storage/transfer/staging_rules.h"

#include <algorithm>

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/seglog/format.h"

namespace narad::transfer {
namespace {

constexpr std::size_t kFileNameBytesMax = 255;
constexpr std::size_t kSuffixRoom = 24;  // ".quarantine." and a number
constexpr std::size_t kTopicBytesKept = 180;
constexpr std::int64_t kHourMs = 3'600'000;

const ListedSegment* find(const std::vector<ListedSegment>& segments, Offset base) {
  const auto at =
      std::lower_bound(segments.begin(), segments.end(), base,
                       [](const ListedSegment& s, Offset wanted) { return s.base < wanted; });
  return at != segments.end() && at->base == base ? &*at : nullptr;
}

std::string segments_went_back(const std::vector<ListedSegment>& before,
                               const std::vector<ListedSegment>& now) {
  if (before.empty()) return {};
  if (now.empty()) return "it lists no segment any more";
  if (now.front().base < before.front().base) {
    return cat("segment ", now.front().base,
               " was not there before, and is older than all that were");
  }
  for (const ListedSegment& s : before) {
    if (s.base < now.front().base) continue;  // retention
    const ListedSegment* same = find(now, s.base);
    if (same == nullptr) return cat("segment ", s.base, " has vanished from among the others");
    if (s.sealed && (!same->sealed || same->bytes != s.bytes)) {
      return cat("sealed segment ", s.base, " has ", same->bytes, " bytes and had ", s.bytes);
    }
  }
  for (const ListedSegment& s : now) {
    if (s.base > before.back().base) break;  // new ones
    if (find(before, s.base) == nullptr) {
      return cat("segment ", s.base, " has appeared among older ones");
    }
  }
  return {};
}

}  // namespace

std::string staging_name(const TopicPartition& partition) {
  const std::string number = cat("-", partition.partition);
  if (partition.topic.size() + number.size() + kSuffixRoom <= kFileNameBytesMax) {
    return partition.topic + number;
  }
  return cat(partition.topic.substr(0, kTopicBytesKept), "~",
             to_hex16(xxh3(as_bytes(partition.topic), 0)), number);
}

std::string went_back(const TakenListing* before, Offset highest_hwm, const Listing& now) {
  if (now.hwm < highest_hwm) {
    return cat("its high watermark is ", now.hwm, " and was ", highest_hwm);
  }
  if (before == nullptr) return {};
  const Listing& was = before->listing;
  if (was.log != LogId(0) && now.log != was.log) {
    return cat("it is log ", to_hex16(now.log.value()), " and was log ", to_hex16(was.log.value()));
  }
  return segments_went_back(was.segments, now.segments);
}

std::optional<UnixMillis> copied_mtime(const ListedSegment& segment,
                                       std::optional<UnixMillis> listed_at, UnixMillis arrived_at,
                                       UnixMillis now) {
  if (!segment.mtime || !listed_at) return std::nullopt;
  const std::int64_t age = listed_at->value() - segment.mtime->value();
  const UnixMillis mtime(arrived_at.value() - age);
  if (mtime.value() > now.value() + kHourMs) return std::nullopt;
  return mtime;
}

std::string lacks(const Listing& now, const std::vector<StagedSegment>& staged) {
  if (now.segments.empty()) return staged.empty() ? "" : "it lists no segment any more";
  for (const StagedSegment& s : staged) {
    if (s.base < now.segments.front().base) continue;
    const ListedSegment* at = find(now.segments, s.base);
    if (at == nullptr) {
      return cat("segment ", s.base, " was copied from it, and is not there any more");
    }
    if (at->bytes < s.bytes) {
      return cat("segment ", s.base, " has ", at->bytes, " bytes, and ", s.bytes,
                 " were copied from it");
    }
  }
  return {};
}

std::uint64_t block_bytes(std::uint64_t segment_bytes, std::size_t block) {
  const std::uint64_t begin = block * seglog::kBlockBytes;
  return begin >= segment_bytes ? 0 : std::min(seglog::kBlockBytes, segment_bytes - begin);
}

std::vector<BlockInDoubt> in_doubt(const StagedSegment& staged, const SegmentDigests& now) {
  std::vector<BlockInDoubt> out;
  for (std::size_t b = 0; b < staged.blocks.size() && b < now.blocks.size(); ++b) {
    if (!now.blocks[b]) continue;  // the owner has no valid digest for it
    const std::uint64_t size = block_bytes(now.segment_bytes, b);
    const bool same = size == block_bytes(staged.bytes, b) && staged.blocks[b] == now.blocks[b];
    if (!same) out.push_back({staged.base, b * seglog::kBlockBytes, size, *now.blocks[b]});
  }
  return out;
}

std::vector<BlockInDoubt> damaged_there(const StagedSegment& here, const SegmentDigests& now) {
  std::vector<BlockInDoubt> out;
  for (std::size_t b = 0; b < here.blocks.size() && b < now.blocks.size(); ++b) {
    if (now.blocks[b]) continue;
    out.push_back({here.base, b * seglog::kBlockBytes, block_bytes(now.segment_bytes, b)});
  }
  return out;
}

}  // namespace narad::transfer
