#include "internal/operations/monitor/loop_watch.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>

#include "internal/core/metrics/narad_metrics.h"
#include "pkg/async/task_group.h"
#include "pkg/sim/solo.h"

namespace narad::monitor {
namespace {

using namespace std::chrono_literals;

// The two I/O loops run only when the test polls them.
class WatchedLoops : public testing::Test {
 protected:
  WatchedLoops() {
    metrics::declare_narad_metrics(registry);
    tasks.spawn("loop watch", watch.run());
    tasks.spawn("watchdog", watch.feed_watchdog(1s, [this] { ++feeds; }));
    run_for(3s);
  }
  ~WatchedLoops() override {
    solo.run([this](Env&) { return tasks.stop(); });
  }

  void run_for(Nanos time) {
    for (; time > 0ns; time -= 50ms) {
      solo.sim.run_for(50ms);
      for (asio::io_context* loop : {&first, &second}) {
        loop->restart();
        if (loop != stuck) loop->poll();
      }
    }
  }
  double longest_pause(const char* loop) {
    return registry.gauge("narad_event_loop_longest_pause_seconds", {loop}).value();
  }

  asio::io_context first, second;
  const asio::io_context* stuck = nullptr;
  sim::Solo solo;
  metrics::Registry registry;
  LoopWatch watch{solo.env(), registry, {first.get_executor(), second.get_executor()}};
  int feeds = 0;
  TaskGroup tasks{solo.env()};
};

TEST_F(WatchedLoops, PauseOfTheBroker_StaysForTwoMinutesWhoeverScrapes) {
  EXPECT_LT(longest_pause("broker"), 0.1);
  for (const Nanos pause : {5s, 2s}) {
    solo.machine.pause();
    run_for(pause);
    solo.machine.resume();
    run_for(55s);
    (void)registry.expose();
    EXPECT_NEAR(longest_pause("broker"), 5, 0.2);
  }
  EXPECT_LT(longest_pause("io"), 0.1);
  run_for(10s);
  EXPECT_NEAR(longest_pause("broker"), 2, 0.2);
  run_for(1min);
  EXPECT_LT(longest_pause("broker"), 0.1);
}

TEST_F(WatchedLoops, StuckIoLoop_ShowsBeforeAndAfterItRunsAgain) {
  stuck = &second;
  run_for(4s);
  EXPECT_NEAR(longest_pause("io"), 4, 0.3);
  stuck = nullptr;
  run_for(1min);
  EXPECT_NEAR(longest_pause("io"), 4, 0.3);
  EXPECT_LT(longest_pause("broker"), 0.1);
}

TEST_F(WatchedLoops, StuckIoLoop_StopsTheWatchdogUntilItRunsAgain) {
  EXPECT_GE(feeds, 3);
  stuck = &second;
  run_for(1500ms);
  feeds = 0;
  run_for(10s);
  EXPECT_EQ(feeds, 0);
  EXPECT_EQ(
      solo.machine.log().count("an I/O thread is stuck; the watchdog is not fed until it runs"),
      1u);
  stuck = nullptr;
  run_for(400ms);
  EXPECT_EQ(feeds, 1);
}

}  // namespace
}  // namespace narad::monitor
