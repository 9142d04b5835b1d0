#pragma once
// IdIndex tells a search which offsets it need not read. For each range of about a thousand
// records, it knows the earliest and the latest time in their ids of version 7. That relies on no
// clock and no order, so a range that it rules out certainly lacks the id. It is kept only in
// memory, and is filled by commits and by the reads of searches. Pure.
#include <cstdint>
#include <map>
#include <vector>

#include "internal/core/model/messages/message_id.h"
#include "internal/storage/delivery/lease_types.h"

namespace narad::delivery {

// A range grows up to these sizes, which are also those of a search's reads.
inline constexpr std::uint32_t kIdRangeRecords = 1024;
inline constexpr std::uint64_t kIdRangeBytes = 1 << 20;

// Describes the ids of some records. It may cover more records than it is given for.
struct IdSummary {
  UnixMillis earliest{INT64_MAX};
  UnixMillis latest{INT64_MIN};
  bool has_untimed = false;  // an id of another version
  std::uint64_t bytes = 0;   // of the records

  void add(const MessageId& id, std::uint64_t record_bytes);
};

class IdIndex {
 public:
  // The ids of one search.
  class Wanted {
   public:
    explicit Wanted(const std::vector<MessageId>& ids);
    bool may_be_in(const IdSummary& summary) const;

   private:
    std::vector<UnixMillis> times_;  // ascending
    bool has_untimed_ = false;
  };

  // Does nothing if any of the records is known already.
  void add(OffsetRun records, const IdSummary& summary);
  void forget_below(Offset end);
  // Returns the first offsets from `at` on that may have a wanted id. They are one known range, or
  // are all unknown. The run ends at the highest possible offset if no known range follows.
  OffsetRun next_to_read(Offset at, const Wanted& wanted) const;
  std::size_t ranges() const { return ranges_.size(); }

 private:
  struct Range {
    Offset begin{0};
    IdSummary summary;
  };
  std::map<Offset, Range> ranges_;  // by their ends
};

}  // namespace narad::delivery
