#include "internal/messages/freeing/sizes.h"

#include <algorithm>
#include <numeric>

namespace narad::freeing {
namespace {

using delivery::OffsetRun;

// Returns the part of `run` that lies in `range`, which may be empty.
OffsetRun part_in(OffsetRun run, OffsetRun range) {
  return {std::clamp(run.begin, range.begin, range.end),
          std::clamp(run.end, range.begin, range.end)};
}

struct Fraction {
  std::uint64_t part = 0, whole = 0;

  std::uint64_t of(std::uint64_t amount) const {
    if (part == 0 || part >= whole) return part == 0 ? 0 : amount;
    return static_cast<std::uint64_t>(static_cast<double>(amount) * static_cast<double>(part) /
                                      static_cast<double>(whole));
  }
};

}  // namespace

std::uint64_t settled_records(const delivery::ConsumerPositions& acks, OffsetRun range) {
  range.begin = std::min(range.begin, range.end);
  const OffsetRun ahead{std::clamp(acks.frontier, range.begin, range.end), range.end};
  std::uint64_t settled = ahead.begin.minus(range.begin);
  for (auto run = std::ranges::upper_bound(acks.acked_ahead, ahead.begin, {}, &OffsetRun::end);
       run != acks.acked_ahead.end() && run->begin < ahead.end; ++run)
    settled += part_in(*run, ahead).count();
  return settled;
}

SegmentSizes::SegmentSizes(const seglog::SegmentInfo& segment, const Measures& measures) {
  Piece rest{{segment.base, segment.end}, segment.bytes};
  if (const auto measured = measures.find(segment.base); measured != measures.end()) {
    for (const Piece& piece : measured->second) {
      // The caller may know less of the segment than the measurement did.
      if (piece.records.end > segment.end || piece.bytes > rest.bytes) break;
      pieces_.push_back(piece);
      rest.records.begin = piece.records.end;
      rest.bytes -= piece.bytes;
    }
  }
  pieces_.push_back(rest);
}

std::uint64_t SegmentSizes::below(Offset end) const {
  std::uint64_t bytes = 0;
  for (const Piece& piece : pieces_) {
    const OffsetRun part = part_in({Offset(0), end}, piece.records);
    bytes += Fraction{part.count(), piece.records.count()}.of(piece.bytes);
  }
  return bytes;
}

std::uint64_t SegmentSizes::settled_below(Offset end,
                                          const delivery::ConsumerPositions& acks) const {
  std::uint64_t bytes = 0;
  for (const Piece& piece : pieces_) {
    const std::uint64_t settled = settled_records(acks, part_in({Offset(0), end}, piece.records));
    const std::uint64_t before = std::min(settled, piece.settled_records);
    // Those that were settled after the measurement have the mean size of the unsettled ones.
    bytes += Fraction{before, piece.settled_records}.of(piece.settled_bytes) +
             Fraction{settled - before, piece.records.count() - piece.settled_records}.of(
                 piece.bytes - piece.settled_bytes);
  }
  return std::min(bytes, below(end));
}

bool SegmentSizes::knows_position(Offset offset) const {
  return std::ranges::none_of(pieces_, [offset](const Piece& piece) {
    return piece.records.begin < offset && offset < piece.records.end;
  });
}

bool SegmentSizes::knows_settled(const delivery::ConsumerPositions& acks) const {
  return std::ranges::all_of(pieces_, [&](const Piece& piece) {
    const std::uint64_t settled = settled_records(acks, piece.records);
    return settled == piece.settled_records || settled == piece.records.count();
  });
}

PieceBuilder::PieceBuilder(const seglog::SegmentInfo& segment,
                           const delivery::ConsumerPositions& acks, std::vector<Offset> cuts)
    : acks_(acks) {
  std::erase_if(cuts, [&](Offset cut) { return cut >= segment.end; });
  const auto after = std::ranges::lower_bound(acks.acked_ahead, segment.end, {}, &OffsetRun::begin);
  cuts.push_back(acks.frontier);
  if (after != acks.acked_ahead.begin()) cuts.push_back(std::prev(after)->end);
  std::ranges::sort(cuts);
  Offset begin = segment.base;
  for (const Offset cut : cuts) {
    const Offset end = std::min(cut, segment.end);
    if (end <= begin) continue;
    pieces_.push_back({{begin, end}, 0, settled_records(acks, {begin, end})});
    begin = end;
  }
  if (pieces_.empty()) pieces_.push_back({{begin, begin}});
}

bool PieceBuilder::divides(OffsetRun frame) const {
  const std::uint64_t settled = settled_records(acks_, frame);
  return (settled > 0 && settled < frame.count()) ||
         std::ranges::any_of(pieces_, [frame](const Piece& piece) {
           return frame.begin < piece.records.end && piece.records.end < frame.end;
         });
}

void PieceBuilder::add(OffsetRun frame, std::uint64_t bytes, std::span<const std::uint64_t> sizes) {
  const std::uint64_t raw = std::accumulate(sizes.begin(), sizes.end(), std::uint64_t{0});
  for (Piece& piece : pieces_) {
    const OffsetRun part = part_in(frame, piece.records);
    if (sizes.size() != frame.count()) {
      piece.bytes += Fraction{part.count(), frame.count()}.of(bytes);
      piece.settled_bytes += Fraction{settled_records(acks_, part), frame.count()}.of(bytes);
      continue;
    }
    std::uint64_t all = 0, unsettled = 0;
    for (Offset at = part.begin; at < part.end; at = at.next()) {
      all += sizes[at.minus(frame.begin)];
      if (settled_records(acks_, {at, at.next()}) == 0) unsettled += sizes[at.minus(frame.begin)];
    }
    const std::uint64_t stored = Fraction{all, raw}.of(bytes);
    piece.bytes += stored;
    // A copy of the unsettled records may not compress as well as the frame did.
    unsettled = Fraction{unsettled, all}.of(std::max(all, stored));
    piece.settled_bytes += stored - std::min(stored, unsettled);
  }
}

}  // namespace narad::freeing
