// Checks retention at the disk: every removed segment is compared with the true elapsed time and
// with the settings of its node's clocks.
#include <algorithm>

#include "internal/testing/simtest/parts.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

// A clock may be five minutes off, and a lone node that starts believes one that is a quarter of an
// hour ahead. Two such starts, and what the rates of clocks add up to in a run:
constexpr Nanos kTolerated = 41min;
constexpr Nanos kStepPasses = 10s;       // a pass of retention that began before a step
constexpr std::int64_t kRateMax = 1350;  // of a clock, in thousandths
constexpr Nanos kLeeway = 100ms;

// The topic whose partition has that segment; empty if the path is none of a segment in its place.
std::string topic_of_segment(std::string_view path) {
  constexpr std::string_view kTopicsIn = "/topics/";
  const std::size_t at = path.find(kTopicsIn);
  if (at == path.npos || !path.ends_with(".log")) return {};
  path.remove_prefix(at + kTopicsIn.size());
  return std::string(path.substr(0, path.find('/')));
}

}  // namespace

void World::expires(const std::string& topic, Incarnation incarnation, Nanos after) {
  // A clock that runs fast lets it go earlier.
  oracle_.retention(topic, incarnation, after * 1000 / kRateMax);
  auto [at, fresh] = expires_after_.emplace(topic, after);
  if (!fresh) at->second = std::min(at->second, after);
}

// How far the wall clock of that machine is ahead of the time.
Nanos World::clock_error(std::size_t node) const {
  return machines_[node]->clock().wall() - sim_.now() - clocks_begin_;
}

void World::step_clock(std::size_t node, Nanos by) {
  machines_[node]->clock().step_wall(by);
  stepped_at_[node] = sim_.now();
  // What was written just before may go now, if nobody can tell that the clock is wrong.
  if (by > Nanos(0) && by < kTolerated) oracle_.clocks_unsure();
}

void World::watch_expiry(std::size_t node) {
  machines_[node]->disk().set_watch([this, node](sim::FsCall call, const std::string& path) {
    using enum sim::FsCall;
    if (call != pwrite && call != remove && call != set_mtime) return;
    const std::string topic = topic_of_segment(path);
    if (topic.empty() || !expires_after_.contains(topic)) return;
    if (call == pwrite) {
      auto& writes = written_[{node, path}];
      const std::uint64_t size = machines_[node]->disk().seen_size(path);
      writes.erase(writes.upper_bound(size), writes.end());
      writes[size] = {sim_.now(), clock_error(node)};
    } else if (call == set_mtime) {
      // The last write was a marker, or a copy of older bytes.
      auto& writes = written_[{node, path}];
      if (!writes.empty()) writes.erase(std::prev(writes.end()));
    } else {
      check_expiry(node, path, expires_after_.at(topic));
    }
  });
}

// Nothing but retention removes a segment in its place: all else takes the directory away first.
void World::check_expiry(std::size_t node, const std::string& path, Nanos after) {
  reach_.hit("segment expired");
  const Nanos error = clock_error(node);
  const std::string who = cat(host_of(static_cast<int>(node)), ": ", path, " expired");
  // A write that failed, or was cut off again, has left nothing that could go too early.
  auto& writes = written_[{node, path}];
  writes.erase(writes.lower_bound(machines_[node]->disk().seen_size(path)), writes.end());
  if (const auto at = writes.rbegin(); at != writes.rend()) {
    reach_.hit("age of an expired segment judged");
    const Nanos age = (sim_.now() - at->second.at) * kRateMax / 1000 + kLeeway;
    const Nanos put_forward = error - at->second.clock_error;
    if (age < after && (put_forward < 1s || put_forward > kTolerated)) {
      oracle_.violation(cat(who, " after ", format_duration(sim_.now() - at->second.at),
                            ", and its clock was put forward by ", format_duration(put_forward)));
    }
  }
  if (error < kTolerated || sim_.now() - stepped_at_[node] < kStepPasses) return;
  // Where most clocks are ahead, nobody can know it.
  const auto as_wrong = std::count_if(machines_.begin(), machines_.end(), [&](const auto& m) {
    return clock_error(static_cast<std::size_t>(m->id())) > error - kTolerated / 2;
  });
  if (machines_.size() > 1 && as_wrong > knobs_.nodes / 2) return;
  oracle_.violation(cat(who, " by a clock that is ahead by ", format_duration(error)));
}

}  // namespace narad::simtest
