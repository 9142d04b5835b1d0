#pragma once
// OffsetHistory remembers the values of a rising offset in the metadata, so that work can be
// limited to the value that it had at an earlier entry. Pure.
#include <utility>
#include <vector>

#include "pkg/base/ids.h"

namespace narad::tiering {

class OffsetHistory {
 public:
  // Notes that the offset has been `now` since the entry `since` at the latest. Returns the highest
  // value that it is known to have had at the entry `then`, which never falls.
  Offset at(RaftIndex then, Offset now, RaftIndex since) {
    constexpr std::size_t kValuesMax = 64;
    if (now > (later_.empty() ? reached_ : later_.back().second)) {
      if (later_.size() == kValuesMax) later_.pop_back();
      later_.emplace_back(since, now);
    }
    std::erase_if(later_, [&](const auto& value) {
      if (value.first <= then) reached_ = value.second;
      return value.first <= then;
    });
    return reached_;
  }

 private:
  Offset reached_{0};
  std::vector<std::pair<RaftIndex, Offset>> later_;  // ascending
};

}  // namespace narad::tiering
