#include "cmd/narad/serve/node_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/core/config/shared_settings.h"

namespace narad::cli {
namespace {

TEST(NodeSettings, ChangesThatAReloadDoesNotApply_AreNamed) {
  Config running;
  running.http.tls_cert_file = "old.pem";
  Config fresh = running;
  fresh.log.level = "debug";
  fresh.http.tls_cert_file = "new.pem";
  EXPECT_THAT(changes_that_need_a_restart(running, fresh), ::testing::IsEmpty());
  fresh.sqs.addr = ":1";
  fresh.security.cluster_tls_cert_file = "first.pem";
  fresh.cluster.secret = "s";
  EXPECT_THAT(
      changes_that_need_a_restart(running, fresh),
      ::testing::ElementsAre("sqs.addr", "security.cluster_tls_cert_file", "the cluster secret"));
}

TEST(NodeSettings, SharedOnes_IncludeWhatDecidesAccess) {
  Config config;
  config.http.tls_cert_file = "n1.pem";
  EXPECT_THAT(shared_settings(config),
              ::testing::IsSupersetOf(
                  {"http.metrics_unauthenticated=false", "http.metrics_addr=disabled",
                   "http.tls_cert_file=enabled", "http.max_produce_in_flight_per_identity=0",
                   "security.cluster_tls_cert_file=disabled",
                   "security.allow_insecure_cluster=false", "audit.file=disabled"}));
}

TEST(NodeSettings, SharedOnes_KeepTheFormsOfThePreviousRelease) {
  EXPECT_THAT(shared_settings(Config()),
              ::testing::IsSupersetOf(
                  {"sqs.addr=disabled", "sqs.public_url=", "security.enabled=true",
                   "security.access_key_secret_file=none", "http.max_consume_wait=10s",
                   "tiering.store=", "tiering.endpoint=", "moves.max_bytes_per_second=0"}));
}

TEST(NodeSettings, SharedOnes_DifferWithASecretButNotWithAnAddress) {
  Config one;
  one.sqs.addr = ":1";
  one.security.access_key_secret = "master";
  Config other = one;
  other.sqs.addr = other.http.addr = ":2";
  EXPECT_EQ(shared_settings(one), shared_settings(other));
  other.security.access_key_secret = "other";
  EXPECT_NE(shared_settings(one), shared_settings(other));
  EXPECT_THAT(shared_settings(one),
              ::testing::Each(::testing::Not(::testing::HasSubstr("master"))));
}

}  // namespace
}  // namespace narad::cli
