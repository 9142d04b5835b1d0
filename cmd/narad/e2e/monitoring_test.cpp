// The commands of docs/operate/monitoring.md, and the expiry times that the metrics report.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <ctime>

#include "cmd/narad/e2e/broker.h"
#include "cmd/narad/e2e/manual_page_for_test.h"

namespace narad::e2e {
namespace {

using ::testing::HasSubstr;

TEST(MonitoringPage, Backlog_IsInTheMetricsAndTheApi) {
  const Ran ran = run_on_manual_cluster("docs/operate/monitoring.md");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out,
              HasSubstr(R"(narad_consumer_lag_messages{topic="letters",partition="0"} 2)"));
  EXPECT_THAT(ran.out, HasSubstr(R"("partitions":3,"partitions_unavailable":0,"backlog":2,)"));
}

TEST(Backlog, AfterARestart_IsInTheMetricsAndTheApi) {
  const Ran ran = run_with_own_ports(R"sh(
start() {
  narad server start --dev --port 7942 --data-dir /tmp/narad-tour >/dev/null 2>&1 & broker=$!
  until api /readyz; do sleep 0.1; done
}
start
narad topic add orders --partitions 3
narad pub orders '{"order":1}' --count 2
until api /v1/backlog | grep -q '"backlog":2'; do sleep 0.1; done
kill "$broker" && wait "$broker"
NARAD_METRICS_PER_PARTITION=false start
until api /metrics | grep '^narad_consumer_lag_messages.* 2$'; do sleep 0.1; done
api /v1/backlog
)sh");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, HasSubstr(R"(narad_consumer_lag_messages{topic="orders"} 2)"));
  EXPECT_THAT(ran.out, HasSubstr(R"("partitions":3,"partitions_unavailable":0,"backlog":2,)"));
}

TEST(ProcessMetrics, RunningNode_ReportsItsMemoryDescriptorsAndStart) {
  TempDir directory;
  Broker broker(directory / "data");
  const auto before = static_cast<double>(std::time(nullptr));
  ASSERT_TRUE(broker.start()) << broker.why();
  std::string text;
  const auto value = [&](const std::string& name) {
    return std::stod(text.substr(text.find("\n" + name + " ") + name.size() + 2));
  };
  do {
    text = broker.client().get("/metrics").value().body;
  } while (value("process_open_fds") == 0 && static_cast<double>(std::time(nullptr)) < before + 60);
  EXPECT_GT(value("process_open_fds"), 3);
  EXPECT_GT(value("process_max_fds"), value("process_open_fds"));
  EXPECT_GT(value("process_resident_memory_bytes"), 1e6);
  EXPECT_GT(value("process_virtual_memory_bytes"), value("process_resident_memory_bytes"));
  EXPECT_GE(value("process_start_time_seconds"), before - 1);
  EXPECT_THAT(text, HasSubstr("\nnarad_event_loop_longest_pause_seconds{loop=\"broker\"} "));
}

}  // namespace
}  // namespace narad::e2e
