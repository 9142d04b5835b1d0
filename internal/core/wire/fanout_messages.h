#pragma once
// The JSON bodies in which a node asks the owner of a topic's partitions for their offsets or for
// the lag of their fan-out cursors. Pure. See internal/core/wire/routes.md for the routes.
//
// The decoders ignore unknown fields. Any other problem returns invalid_argument naming the field.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::wire {

struct FanoutQuery {
  std::string topic;
  Incarnation incarnation{0};
  RaftIndex applied{0};  // the caller's; the owner applies this entry before it reports ranges
  friend bool operator==(const FanoutQuery&, const FanoutQuery&) = default;
};

// The committed records of a partition during one period of ownership.
struct PartitionRange {
  PartitionId partition{0};
  RaftIndex owned_by_move{0};
  Offset oldest{0};
  Offset hwm{0};
  friend bool operator==(const PartitionRange&, const PartitionRange&) = default;
};

struct CursorLag {
  PartitionId partition{0};
  std::uint64_t epoch = 0;  // of the attachment, which identifies the child
  std::uint64_t lag = 0;    // the high watermark minus the cursor
  friend bool operator==(const CursorLag&, const CursorLag&) = default;
};

// Covers the partitions that the responding node owns. Each route fills one of the lists.
struct FanoutReport {
  std::vector<PartitionRange> ranges;
  std::vector<CursorLag> cursors;
  friend bool operator==(const FanoutReport&, const FanoutReport&) = default;
};

std::string encode(const FanoutQuery& m);
Result<FanoutQuery> decode_fanout_query(std::string_view body);
std::string encode(const FanoutReport& m);
Result<FanoutReport> decode_fanout_report(std::string_view body);

}  // namespace narad::wire
