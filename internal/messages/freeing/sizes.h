#pragma once
// Divides the bytes of a segment among its records. Records differ in size, so that is an estimate
// unless the segment has been measured. No deletion relies on it. Pure.
#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "internal/storage/delivery/lease_types.h"
#include "pkg/seglog/view.h"

namespace narad::freeing {

// Consecutive records of one segment, as they were when it was measured.
struct Piece {
  delivery::OffsetRun records;
  std::uint64_t bytes = 0;
  std::uint64_t settled_records = 0, settled_bytes = 0;
};
// The pieces of segments, by their bases. They begin at the base, and may end before the segment.
using Measures = std::map<Offset, std::vector<Piece>>;

std::uint64_t settled_records(const delivery::ConsumerPositions& acks, delivery::OffsetRun range);

class SegmentSizes {
 public:
  SegmentSizes(const seglog::SegmentInfo& segment, const Measures& measures);

  std::uint64_t below(Offset end) const;
  std::uint64_t settled_below(Offset end, const delivery::ConsumerPositions& acks) const;

  bool is_measured() const { return pieces_.size() > 1; }
  // Whether a new measurement would leave below() or settled_below() as it is.
  bool knows_position(Offset offset) const;
  bool knows_settled(const delivery::ConsumerPositions& acks) const;

 private:
  std::vector<Piece> pieces_;  // the last is the part that has not been measured, and may be empty
};

// Builds the pieces of a segment from its frames, which must be added in order.
class PieceBuilder {
 public:
  // A piece ends at each of the `cuts`. `acks` must outlive this object.
  PieceBuilder(const seglog::SegmentInfo& segment, const delivery::ConsumerPositions& acks,
               std::vector<Offset> cuts);

  // Returns the offset after which the segment holds only unsettled records, and no cut.
  Offset end() const { return pieces_.back().records.end; }
  // Whether add() needs the sizes of the frame's records.
  bool divides(delivery::OffsetRun frame) const;
  // `sizes` has the uncompressed size of each record. If it is empty, they count as equal.
  void add(delivery::OffsetRun frame, std::uint64_t bytes, std::span<const std::uint64_t> sizes);
  const std::vector<Piece>& pieces() const { return pieces_; }

 private:
  const delivery::ConsumerPositions& acks_;
  std::vector<Piece> pieces_;
};

}  // namespace narad::freeing
