// What whole nodes report about their certificates and about peers with another secret.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "internal/testing/nodetest/cluster_for_test.h"
#include "pkg/metrics/registry.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class CertificateReports : public ::testing::Test {
 protected:
  void SetUp() override {
    c.machine(1).boot([this](Env& env) {
      start = env.clock.wall_millis();
      NodeOptions options = Running::options();
      options.certificates = [this]() -> const monitor::CertificatesInUse& { return in_use; };
      Config config = cluster_config("n1", 0);
      return std::make_shared<Running>(env, std::move(config), std::move(options));
    });
    ASSERT_TRUE(c.sim.run_until([&] { return c.ready(1); }, 1min));
  }
  UnixMillis in(std::chrono::milliseconds time) const {
    return UnixMillis(start.value() + time.count());
  }
  auto logged(std::string_view text) {
    return std::ranges::count_if(c.machine(1).log().lines(), [&](const auto& line) {
      return line.text.find(text) != std::string::npos;
    });
  }
  metrics::Registry& registry() { return c.running(1).node.metrics(); }

  monitor::CertificatesInUse in_use;
  UnixMillis start{0};
  Cluster c{1};
};

TEST_F(CertificateReports, HttpsCertificateRunsOut_ShowsInGaugesLogAndReadinessUntilItIsRenewed) {
  constexpr const char* kGauge = "narad_http_tls_cert_not_after_seconds";
  in_use.http = {{"CN=web", in(10min)}, {"CN=issuing", in(1000h)}};
  c.sim.run_for(5min);
  EXPECT_NEAR(registry().gauge(kGauge, {"ca"}).value() - registry().gauge(kGauge, {"leaf"}).value(),
              1000 * 3600 - 600, 1);
  EXPECT_EQ(logged("certificate expires soon"), 1);
  EXPECT_TRUE(c.ready(1));

  c.sim.run_for(10min);
  EXPECT_EQ(logged("certificate has expired"), 1);
  EXPECT_TRUE(c.broker(1).readiness().ready);
  EXPECT_THAT(
      c.broker(1).readiness().waiting_for,
      ::testing::ElementsAre(::testing::StartsWith("https: the certificate CN=web expired")));

  in_use.http = {{"CN=web", in(1000h)}};
  c.sim.run_for(5min);
  EXPECT_TRUE(c.ready(1));
  EXPECT_EQ(registry().expose().find(cat(kGauge, "{kind=\"ca\"}")), std::string::npos);
  EXPECT_EQ(logged("a TLS certificate"), 2);
}

TEST_F(CertificateReports, SeveralCasRunOut_EachIsNamed) {
  in_use.cluster = {{"CN=n1", in(1000h)}, {"CN=old", in(-1h)}, {"CN=next", in(24h)}};
  c.sim.run_for(5min);
  EXPECT_EQ(logged("CN=old"), 1);
  EXPECT_EQ(logged("CN=next"), 1);
  EXPECT_THAT(c.broker(1).readiness().degraded, ::testing::ElementsAre("raft_tls_ca_expired"));
}

TEST(WrongSecret, MemberRestartedWithIt_SaysSoWithoutRevealingIt) {
  Cluster c(1);
  for (int i = 1; i <= 3; ++i) c.boot(i);
  ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 1min));
  c.machine(3).kill(sim::Machine::Kill::process_exit);
  Config config = cluster_config("n3", 3);
  config.cluster.secret = "mistyped";
  c.machine(3).boot([config](Env& env) { return std::make_shared<Running>(env, config); });
  // The node starts serving from its local metadata during this loop.
  for (int i = 0; i < 15; ++i) {
    c.sim.run_for(7s);
    const std::vector<std::string> reasons = c.broker(3).readiness().waiting_for;
    ASSERT_FALSE(reasons.empty());
    EXPECT_THAT(reasons.front(), ::testing::HasSubstr("do not have the same cluster secret"));
    EXPECT_THAT(reasons, ::testing::Each(::testing::Not(::testing::HasSubstr("mistyped"))));
  }
  c.machine(3).kill(sim::Machine::Kill::process_exit);
  c.boot(3);
  EXPECT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 1min));
}

}  // namespace
}  // namespace narad::node
