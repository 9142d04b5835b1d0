#include "internal/operations/findings/alert_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/core/metrics/narad_metrics.h"

namespace narad::findings {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

class WatchedAlerts : public ::testing::Test {
 protected:
  WatchedAlerts() {
    metrics::declare_narad_metrics(registry);
    registry.gauge("narad_clock_trusted").set(1);
  }
  const std::vector<std::string>& after(AlertWatch::Time span) {
    watch.look(registry, now += span, UnixMillis(1'000'000));
    return watch.firing();
  }

  metrics::Registry registry;
  AlertWatch watch;
  AlertWatch::Time now{0};
};

TEST(AlertChecks, EveryShippedAlert_HasOne) {
  constexpr std::string_view kMark = "- alert: ";
  const std::string_view rules = alert_rules();
  int alerts = 0;
  for (std::size_t at = rules.find(kMark); at != rules.npos; at = rules.find(kMark, at), ++alerts) {
    at += kMark.size();
    const std::string_view name = rules.substr(at, rules.find('\n', at) - at);
    EXPECT_THAT(kChecks, ::testing::Contains(check_of_alert(name))) << name;
  }
  EXPECT_GT(alerts, 40);
  EXPECT_EQ(check_of_alert("NaradPlanted"), "");
}

TEST_F(WatchedAlerts, Gauge_CountsOnceItHasLastedAndEndsAtOnce) {
  EXPECT_THAT(after(1h), ElementsAre());
  registry.gauge("narad_dead_letter_blocked_messages", {"jobs"}).set(2);
  EXPECT_THAT(after(2s), ElementsAre());
  EXPECT_THAT(after(6s), ElementsAre("NaradDeadLettersBlocked: jobs"));
  registry.gauge("narad_dead_letter_blocked_messages", {"jobs"}).set(0);
  EXPECT_THAT(after(2s), ElementsAre());
}

TEST_F(WatchedAlerts, Event_CountsForTenMinutesButALossUntilTheRestart) {
  registry.counter("narad_dead_letter_messages_total", {"jobs"}).add();
  registry.counter("narad_data_loss_events_total", {"restore"}).add();
  EXPECT_THAT(after(2s), ElementsAre("NaradDataLost: restore", "NaradNewDeadLetters: jobs"));
  EXPECT_EQ(after(9min).size(), 2u);
  EXPECT_THAT(after(2min), ElementsAre("NaradDataLost: restore"));
}

TEST_F(WatchedAlerts, SharesAndStalls_CountOnlyWhileTheyLast) {
  registry.gauge("narad_moves_inflight").set(1);
  const auto run = [&](double failures, double sync_seconds) {
    for (int minute = 0; minute < 45; ++minute) {
      registry.counter("narad_http_requests_total", {"GET /v1/topics", "GET", "200"}).add(100);
      registry.counter("narad_http_requests_total", {"GET /v1/topics", "GET", "503"}).add(failures);
      registry.counter("narad_http_requests_total", {"GET /readyz", "GET", "503"}).add(100);
      registry.histogram("narad_raft_append_duration_seconds").observe(sync_seconds);
      registry.counter("narad_moves_bytes_total").add(sync_seconds < 1 ? 1 : 0);
      after(1min);
    }
    return watch.firing();
  };
  EXPECT_THAT(run(4, 0.1), ElementsAre());
  EXPECT_THAT(run(10, 2),
              ElementsAre("NaradServerErrors", "NaradDiskSlow: metastore", "NaradMoveStalled"));
  EXPECT_THAT(run(0, 0.1), ElementsAre());
}

TEST_F(WatchedAlerts, RejectedProduce_CountsOnlyIfTheTopicWasFull) {
  registry.counter("narad_produce_rejections_total", {"jobs", "topic_full"}).add();
  registry.counter("narad_produce_rejections_total", {"logs", "schema"}).add();
  EXPECT_THAT(after(2s), ElementsAre("NaradTopicFull: jobs"));
  EXPECT_THAT(after(11min), ElementsAre());
}

TEST_F(WatchedAlerts, LagOfADelayChild_IsNoProblem) {
  for (const char* child : {"copy", "later"})
    registry.gauge("narad_fanout_lag_messages", {"orders", child, "0"}).set(20'000);
  registry.gauge("narad_fanout_due_lag_seconds", {"orders", "later", "0"}).set(0);
  after(2s);
  EXPECT_THAT(after(2min), ElementsAre("NaradFanoutBehind: copy"));
}

}  // namespace
}  // namespace narad::findings
