#include <gtest/gtest.h>

#include "internal/node/node.h"
#include "internal/placement/moves/destination/staging_directories.h"
#include "pkg/sim/solo.h"

namespace narad::node {
namespace {

void put(FileSystem& fs, const std::string& path, std::size_t bytes) {
  ASSERT_TRUE(make_directories(fs, parent_path(path)));
  ASSERT_TRUE(replace_file(fs, path, as_bytes(std::string(bytes, 'x'))));
}

Task<void> one_life(Env& env, double* copies, double* bytes) {
  Config config;
  config.http.addr = ":7942";
  config.storage.data_dir = "/data";
  NodeOptions options;
  options.serve_http = false;
  Node node(env, config, std::move(options));
  auto started = co_await node.start();
  EXPECT_TRUE(started) << started.error().text();
  if (!started) co_return;
  co_await sleep_for(env, std::chrono::seconds(1));
  *copies = node.metrics().gauge("narad_quarantined_copies").value();
  *bytes = node.metrics().gauge("narad_quarantined_bytes").value();
  co_await node.stop();
}

TEST(Quarantine, QUA_8_OBS_6_TheStartNamesEachCopyAndTheMetricsCountThem) {
  sim::Solo solo;
  double copies = -1, bytes = -1;
  const auto live = [&] { solo.run([&](Env& env) { return one_life(env, &copies, &bytes); }); };
  live();
  EXPECT_EQ(solo.machine.log().count(LogLevel::error), 0u);
  EXPECT_EQ(copies, 0);
  put(solo.machine.disk(), "/data/.quarantine/orders@00000000000000aa/p00000/hwm", 12);
  put(solo.machine.disk(), "/data/.quarantine/orders@00000000000000ab/p00000/hwm", 30);
  live();
  EXPECT_EQ(solo.machine.log().count(LogLevel::error), 2u);
  EXPECT_EQ(copies, 2);
  EXPECT_EQ(bytes, 42);
}

}  // namespace
}  // namespace narad::node
