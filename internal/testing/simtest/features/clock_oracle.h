#pragma once
// Checks the promises about one wrong clock against the true time: no message expires early, none
// is late once the clock is right, and old ones still expire. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/text.h"

namespace narad::simtest {

class ClockOracle {
 public:
  // A due message may take this long, counted from the end of the last fault.
  static constexpr Nanos kLateMax = std::chrono::seconds(20);
  // Clocks that differ by this much count as equal.
  static constexpr Nanos kEarlyMax = std::chrono::seconds(5);

  // Returns the number of a message that is about to be sent.
  std::size_t sending(std::string topic, Nanos now, Nanos delay);
  void committed(std::size_t message, Nanos now) { messages_.at(message).committed_at = now; }
  // A worker has the message, and acks it.
  void delivered(std::size_t message, Nanos now);
  // A worker has given it back with a delay.
  void postponed(std::size_t message, Nanos now, Nanos delay);
  // A copy of the message has been deleted.
  void expired(std::size_t message, Nanos now, Nanos retention);

  // A node is down, or a clock is wrong.
  void fault_lasts(Nanos now) { calm_since_ = now; }
  // Some node uses a wrong time, because it has no two other clocks to compare with. The messages
  // that wait now may come early.
  void time_is_wrong(Nanos now) { wrong_at_ = now; }
  // Checks that the topic's due messages were delivered.
  void check_due(const std::string& topic, Nanos now);

  void fail(std::string why) {
    if (violation_.empty()) violation_ = std::move(why);
  }
  const std::string& violation() const { return violation_; }  // the first one

 private:
  struct Tracked {
    std::string topic;
    Nanos sent_at{0}, delay{0};
    std::optional<Nanos> committed_at = {};
    Nanos postponed_until{0};
    bool delivered = false;
  };
  std::string describe(std::size_t message, Nanos now) const;

  std::vector<Tracked> messages_;
  Nanos calm_since_{0};
  std::optional<Nanos> wrong_at_;
  std::string violation_;
};

}  // namespace narad::simtest
