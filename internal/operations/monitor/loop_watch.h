#pragma once
// LoopWatch measures how long the node's event loops go without running, and feeds a watchdog while
// all of them run. It runs on the broker's loop, and reaches each I/O loop by posting to it.
//
// It wakes ten times a second, so the process that serves a node owns it and simulated nodes have
// none. A pause is measured up to that interval too short.
#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "pkg/async/task.h"
#include "pkg/metrics/registry.h"

namespace narad::monitor {

class LoopWatch {
 public:
  static constexpr Nanos kInterval = std::chrono::milliseconds(100);
  // A pause stays in the gauge this long, however often it is scraped.
  static constexpr Nanos kWindow = std::chrono::minutes(2);

  // REQUIRES: declare_narad_metrics(registry) was called.
  LoopWatch(Env& env, metrics::Registry& registry, const std::vector<LoopExecutor>& io_loops);

  // Publishes narad_event_loop_longest_pause_seconds until it is cancelled.
  Task<void> run();
  // Calls `feed` once per `interval` until it is cancelled, except while an I/O loop has been stuck
  // for that long. REQUIRES: run() is running.
  Task<void> feed_watchdog(Nanos interval, std::function<void()> feed);

 private:
  // The longest pause that has ended within kWindow.
  class RecentMax {
   public:
    // Adds a pause that ends at `now`, and returns the longest one.
    Nanos add(Nanos now, Nanos pause);

   private:
    struct Pause {
      Nanos end;
      Nanos length;
    };
    std::deque<Pause> pauses_;  // each is later and shorter than the one before
  };
  // Each I/O loop has at most one unanswered probe.
  struct IoLoop {
    LoopExecutor executor;
    Nanos probed_at{0};
    std::shared_ptr<std::atomic<Nanos>> answered_at;  // Nanos::max() until the answer
  };

  // Returns how long the latest probe has waited, or did wait, for its loop.
  static Nanos wait_of(const IoLoop& loop, Nanos now);
  // Probes the loops that have answered, and returns the longest wait of the previous probes.
  Nanos probe_io_loops(Nanos now);

  Env& env_;
  metrics::Registry& registry_;
  std::vector<IoLoop> io_loops_;
  RecentMax broker_pauses_;
  RecentMax io_pauses_;
};

}  // namespace narad::monitor
