#include "internal/cluster/links/link.h"

#include <algorithm>
#include <utility>

namespace narad::links {
namespace {

// In units of the patience.
constexpr int kIdleInterval = 10;
constexpr int kUnreachableAfter = 3;
constexpr int kCallGapMax = 2;
constexpr int kEagerSearch = 20;
constexpr int kSlowSearchInterval = 4;
constexpr int kDetourKept = 60;

constexpr unsigned kLargeProbeEvery = 10;
// A node that starts or wakes up may answer on a detour first, but not twice.
constexpr int kProbesThatProve = 2;

}  // namespace

bool Link::on_use() { return !std::exchange(used_, true); }

bool Link::on_called(Time now) {
  const bool after_gap = !called_at_ || now - *called_at_ > kCallGapMax * patience_;
  if (after_gap) called_since_ = now;
  called_at_ = now;
  return after_gap && doubted_since_;
}

void Link::on_probe_sent(const Route& route, Time now) {
  if (route == route_ && !doubted_since_) doubted_since_ = now;
}

void Link::on_probe_ended(const Route& route, bool worked, Time sent_at, Time now) {
  if (!worked || (route.direct() && now - sent_at > patience_)) working_.erase(route);
  if (worked) {
    Streak& streak = working_.try_emplace(route, Streak{0, now, now}).first->second;
    // The direct route is probed all the time, so a gap is an outage that no probe has reported.
    if (route.direct() && now - streak.last > kUnreachableAfter * patience_) streak = {0, now};
    ++streak.probes;
    streak.last = now;
  }
  if (route != route_) return;
  failed_ = !worked;
  if (!worked) {
    doubted_since_ = doubted_since_.value_or(now);
    return;
  }
  doubted_since_.reset();
  std::erase_if(working_, [](const auto& item) { return !item.first.direct(); });
}

void Link::on_pause(Time now) {
  if (doubted_since_) doubted_since_ = now;
}

// This node offers no connections while it takes a detour. The other end then gets no new ones, but
// keeps its route, because its probes still work on an old connection.
void Link::on_other_end_reversed() { direct_for_ = Time(0); }

bool Link::on_stop_of(const std::string& node) {
  if (route_.via != node) return false;
  direct_for_ = Time(0);
  return !broken();
}

bool Link::searches(Time now) const {
  return doubted_since_ && (failed_ || now - *doubted_since_ >= patience_);
}

bool Link::unreachable(Time now) const {
  return doubted_since_ && now - *doubted_since_ >= kUnreachableAfter * patience_ &&
         std::ranges::none_of(working_,
                              [&](const auto& item) { return item.second.last > *doubted_since_; });
}

bool Link::half_alive(Time now) const {
  return unreachable(now) && called_at_ && now - *called_at_ <= kCallGapMax * patience_ &&
         *called_at_ - called_since_ >= kUnreachableAfter * patience_;
}

bool Link::broken() const { return !route_.direct() && !working_.contains(Route()); }

bool Link::probes_are_large() const {
  return doubted_since_ || !route_.direct() || looks_ % kLargeProbeEvery == 0;
}

// A probe is also late when a packet was lost by chance. Other calls are then still answered, and
// the route gets more time.
bool Link::is_due_to_leave(Time now) const {
  if (!doubted_since_ || !searches(now)) return false;
  return failed_ || !answered_at_ || now - *answered_at_ >= patience_ ||
         now - *doubted_since_ >= kUnreachableAfter * patience_;
}

Link::Change Link::look(Time now) {
  looked_at_ = now;
  ++looks_;
  used_ = false;
  if (doubted_since_ && is_due_to_leave(now)) {
    const auto better = std::ranges::find_if(working_, [&](const auto& item) {
      return item.first != route_ && item.second.probes >= kProbesThatProve &&
             item.second.last > *doubted_since_;
    });
    if (better == working_.end()) return Change::none;
    // After an outage of all routes, a detour has often merely been the first to connect.
    const bool after_outage =
        better->second.first - *doubted_since_ > 2 * kUnreachableAfter * patience_;
    direct_for_ = after_outage ? Time(0) : kDetourKept * patience_;
    working_.erase(std::exchange(route_, better->first));
    doubted_since_.reset();
    failed_ = false;
    return Change::detour;
  }
  const auto direct = working_.find(Route());
  if (route_.direct() || direct == working_.end() || direct->second.probes < kProbesThatProve ||
      direct->second.last - direct->second.first < direct_for_) {
    return Change::none;
  }
  route_ = {};
  doubted_since_.reset();
  failed_ = false;
  return Change::restored;
}

Time Link::next_look() const {
  if (!doubted_since_) {
    return looked_at_ + (used_ || !route_.direct() ? 1 : kIdleInterval) * patience_;
  }
  if (!searches(looked_at_)) return *doubted_since_ + (failed_ ? patience_ / 4 : patience_);
  // A node that has been away for long is probed slowly, until it shows signs of life.
  const Time news = std::max(*doubted_since_, called_since_);
  const bool eager = looked_at_ - news < kEagerSearch * patience_ || !working_.empty();
  return looked_at_ + (eager ? patience_ / 4 : kSlowSearchInterval * patience_);
}

}  // namespace narad::links
