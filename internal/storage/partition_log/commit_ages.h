#pragma once
// CommitAges knows how old the records of an open log are at the least, by the steady clock. That
// corrects the commit times that a fast wall clock has given. While the wall clock does not step,
// it needs one entry. Pure.
#include <cstdint>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/text.h"

namespace narad {

class CommitAges {
 public:
  // Forgets all but that the records below `end` exist at `steady`.
  void reset(Offset end, Nanos steady);
  // The further records below `end` got `commit_time` at `steady`.
  void add(Offset end, UnixMillis commit_time, Nanos steady);
  // Whether add() was called for the record.
  bool has_seen(Offset offset) const { return offset >= begin_; }
  Nanos least_age(Offset offset, UnixMillis commit_time, Nanos steady) const;

 private:
  static constexpr std::size_t kRunsMax = 64;
  static constexpr std::int64_t kJitterMs = 250;
  // Consecutive commits. The times are milliseconds of the steady clock.
  struct Run {
    Offset end{0};
    std::int64_t lead_ms = 0;  // no commit time is less ahead of that clock, apart from kJitterMs
    std::int64_t last_ms = 0;
  };
  void join_shortest();

  Offset begin_{0};
  std::int64_t begin_ms_ = 0;
  std::vector<Run> runs_;
};

}  // namespace narad
