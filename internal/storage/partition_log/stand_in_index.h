#pragma once
// StandInIndex knows where the committed stand-ins of one log are. An entry takes about 52 bytes,
// and stays until its segment is removed, whether its message is settled or not. Pure.
#include <absl/container/btree_map.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "pkg/seglog/recovery.h"
#include "pkg/seglog/stand_in.h"

namespace narad {

class StandInIndex {
 public:
  struct Entry {
    Offset first{0};  // the message's offset
    Offset own{0};    // the stand-in's
    UnixMillis commit_time{0};
    std::uint32_t too_late_s = 0;
    std::uint32_t bytes = 0;

    // Returns the time from which the message's retention counts.
    UnixMillis committed() const { return commit_time.plus(-std::int64_t{too_late_s} * 1000); }
  };

  // REQUIRES: the frame is committed, and follows those that were added before.
  void add(const seglog::StandInFrame& frame);
  // Call it when the log's first segment has that base.
  void remove_below(Offset base);
  // Forgets the messages below that offset, whose stand-ins remain stand-ins.
  void forget_messages_below(Offset end);

  // Returns the newest stand-in of the first message at or above `first` that has one, or null.
  const Entry* at_or_after(Offset first) const;
  const Entry* find(Offset first) const;
  const Entry* with_own_offset(Offset own) const;
  // Returns the end of the last stand-in, or 0.
  Offset end() const { return entries_.empty() ? Offset(0) : entries_.back().own.next(); }
  // Each message that has a stand-in, with the own offset of its newest one.
  const absl::btree_map<Offset, Offset>& newest() const { return newest_; }
  // Returns the own offsets from `from` on, ascending.
  std::vector<seglog::LostRange> own_offsets(Offset from) const;
  // Returns the offsets below `end` that have no stand-in, from the first that has one.
  std::vector<seglog::LostRange> gaps_below(Offset end) const;
  // Returns the lowest own offset of the newest stand-in of an unsettled message. REQUIRES: a
  // message that was settled in an earlier call still is.
  std::optional<Offset> first_needed(const std::function<bool(Offset)>& is_settled) const;

  std::size_t memory_bytes() const;

 private:
  std::deque<Entry>::const_iterator from_own(Offset own) const;

  std::deque<Entry> entries_;  // by own offset
  absl::btree_map<Offset, Offset> newest_;
  mutable Offset needless_below_{0};
};

}  // namespace narad
