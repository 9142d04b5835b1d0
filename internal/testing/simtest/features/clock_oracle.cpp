#include "internal/testing/simtest/features/clock_oracle.h"

#include <algorithm>
#include <utility>

namespace narad::simtest {

std::size_t ClockOracle::sending(std::string topic, Nanos now, Nanos delay) {
  messages_.push_back({std::move(topic), now, delay});
  return messages_.size() - 1;
}

std::string ClockOracle::describe(std::size_t message, Nanos now) const {
  const Tracked& m = messages_.at(message);
  return cat("at ", format_duration(now), ", message ", message, " of ", m.topic, ", sent at ",
             format_duration(m.sent_at), " with a delay of ", format_duration(m.delay), ", ");
}

void ClockOracle::delivered(std::size_t message, Nanos now) {
  Tracked& m = messages_.at(message);
  m.delivered = true;
  if (now + kEarlyMax < m.sent_at + m.delay && wrong_at_ < m.sent_at)
    fail(describe(message, now) + "came early");
}

void ClockOracle::postponed(std::size_t message, Nanos now, Nanos delay) {
  messages_.at(message).postponed_until = now + delay;
}

void ClockOracle::expired(std::size_t message, Nanos now, Nanos retention) {
  if (now + kEarlyMax < messages_.at(message).sent_at + retention)
    fail(describe(message, now) + "expired early");
}

void ClockOracle::check_due(const std::string& topic, Nanos now) {
  for (std::size_t i = 0; i < messages_.size(); ++i) {
    const Tracked& m = messages_[i];
    if (m.topic != topic || m.delivered || !m.committed_at) continue;
    if (now > std::max({*m.committed_at + m.delay, m.postponed_until, calm_since_}) + kLateMax)
      fail(describe(i, now) + "has not been delivered");
  }
}

}  // namespace narad::simtest
