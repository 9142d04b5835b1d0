#include "internal/operations/monitor/loop_watch.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

#include "internal/operations/monitor/gauge_values.h"

namespace narad::monitor {

Nanos LoopWatch::RecentMax::add(Nanos now, Nanos pause) {
  while (!pauses_.empty() && pauses_.back().length <= pause) pauses_.pop_back();
  pauses_.push_back({now, pause});
  while (now - pauses_.front().end > kWindow) pauses_.pop_front();
  return pauses_.front().length;
}

LoopWatch::LoopWatch(Env& env, metrics::Registry& registry,
                     const std::vector<LoopExecutor>& io_loops)
    : env_(env), registry_(registry) {
  for (const LoopExecutor& executor : io_loops) {
    io_loops_.push_back({executor, Nanos(0), std::make_shared<std::atomic<Nanos>>(Nanos(0))});
  }
}

Nanos LoopWatch::wait_of(const IoLoop& loop, Nanos now) {
  return std::min(loop.answered_at->load(), now) - loop.probed_at;
}

Nanos LoopWatch::probe_io_loops(Nanos now) {
  Nanos longest{0};
  for (IoLoop& loop : io_loops_) {
    const bool answered = loop.answered_at->load() != Nanos::max();
    longest = std::max(longest, wait_of(loop, now));
    if (!answered) continue;
    loop.probed_at = now;
    *loop.answered_at = Nanos::max();
    asio::post(loop.executor, [&clock = env_.clock, at = loop.answered_at] { *at = clock.mono(); });
  }
  return longest;
}

Task<void> LoopWatch::run() {
  const auto publish = [this](const char* loop, Nanos pause) {
    registry_.gauge("narad_event_loop_longest_pause_seconds", {loop}).set(seconds(pause));
  };
  for (Nanos due = env_.clock.mono();;) {
    const Nanos now = env_.clock.mono();
    publish("broker", broker_pauses_.add(now, std::max(now - due, Nanos(0))));
    if (!io_loops_.empty()) publish("io", io_pauses_.add(now, probe_io_loops(now)));
    due = now + kInterval;
    co_await sleep_for(env_, kInterval);
  }
}

Task<void> LoopWatch::feed_watchdog(Nanos interval, std::function<void()> feed) {
  for (bool was_stuck = false;;) {
    const Nanos now = env_.clock.mono();
    const auto stuck = std::ranges::find_if(
        io_loops_, [&](const IoLoop& loop) { return wait_of(loop, now) > interval; });
    const bool is_stuck = stuck != io_loops_.end();
    if (!is_stuck) {
      feed();
    } else if (!was_stuck) {
      // Operator: Its connections are not served, and systemd [restarts the
      // node](operate/install.md#the-service) unless it recovers. See
      // [NaradEventLoopStalled](alerts.md#naradeventloopstalled).
      NARAD_LOG_WARN(env_.log, "an I/O thread is stuck; the watchdog is not fed until it runs",
                     {"thread", cat("narad-io-", stuck - io_loops_.begin())});
    }
    was_stuck = is_stuck;
    // The watchdog's time is running out while a loop is stuck, so its recovery must be seen soon.
    co_await sleep_for(env_, is_stuck ? std::min(interval, kInterval) : interval);
  }
}

}  // namespace narad::monitor
