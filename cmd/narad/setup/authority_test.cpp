#include "cmd/narad/setup/authority.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace narad::cli::setup {
namespace {

UnixMillis on_day(std::int64_t day) { return UnixMillis((20'000 + day) * 86'400'000); }

CertificateOrder order_for_a_year() {
  return {"n1", {"n1.example", "fd00::1"}, true, std::chrono::days(365)};
}

TEST(Authority, Certificate_NeverOutlivesTheCa) {
  const KeyPair ca = create_authority(on_day(0)).value();
  EXPECT_EQ(issue_certificate(ca, order_for_a_year(), on_day(1)).value().expires, on_day(366));
  EXPECT_EQ(issue_certificate(ca, order_for_a_year(), on_day(3600)).value().expires, on_day(3650));
  EXPECT_THAT(issue_certificate(ca, order_for_a_year(), on_day(3650)).error().text(),
              ::testing::HasSubstr("the CA expired"));
}

TEST(Authority, KeyOfAnotherCa_IsRefused) {
  KeyPair ca = create_authority(on_day(0)).value();
  for (const std::string& key : {create_authority(on_day(0)).value().key, std::string()}) {
    ca.key = key;
    EXPECT_THAT(issue_certificate(ca, order_for_a_year(), on_day(0)).error().text(),
                ::testing::HasSubstr("not a certificate and its unencrypted key"));
  }
}

}  // namespace
}  // namespace narad::cli::setup
