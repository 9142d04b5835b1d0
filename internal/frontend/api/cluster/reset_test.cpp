// Tests of the reset routes. The decisions are canned here; metastore/reset_rules_test.cpp tests
// them.
#include <gmock/gmock.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/schema_for_test.h"

namespace narad::api {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr const char* kReset = "/v1/cluster/partitions/orders/3/reset";

struct Lost : SecuredFixture {
  Lost() : SecuredFixture(with_audit_file()) {
    NARAD_ASSERT(solo.run([this](Env&) { return security.audit().open(); }).has_value());
    as("admin");
    PartitionReset& r = broker.resets.emplace_back();
    r.partition = {"orders", PartitionId(3)};
    r.owner = "n2";
    r.cause = "owner_dead";
    r.to = "n1";
    r.copies.push_back({"n3", "stale", "/data/topics/orders/p00003", 10});
    broker.calls.clear();
  }
  static security::Options with_audit_file() {
    security::Options options;
    options.audit_file = "/audit.jsonl";
    return options;
  }
  std::string audit_log() {
    return to_text(read_file(solo.env().fs, "/audit.jsonl", 1 << 20).value());
  }
};

TEST(ResetRoute, LossIsAccepted_ResetsAndAuditsWhatWasGivenUp) {
  Lost f;
  f.broker.resets[0].id = RaftIndex(40);
  const auto response = f.post(cat(kReset, "?to=n1&accept_loss=1"));
  EXPECT_EQ(response.status, 200);
  expect_fits("Resets", response.body);
  EXPECT_THAT(f.broker.calls, ElementsAre("reset orders/3 to n1 by admin"));
  EXPECT_THAT(f.audit_log(), HasSubstr("giving up the messages of orders/3 (n2 to n1)"));
}

TEST(ResetRoute, LossIsNotAcceptedOrTheRequestIsMalformed_NothingIsCalled) {
  Lost f;
  EXPECT_THAT(f.post(kReset).body, HasSubstr(R"("code":"loss_not_accepted")"));
  for (const char* query :
       {"?accept_loss=yes", "?accept_loss=1&dryrun=1", "?accept_loss=1&to=a&to=b"}) {
    EXPECT_EQ(f.post(cat(kReset, query)).status, 400) << query;
  }
  EXPECT_EQ(f.post("/v1/cluster/partitions/orders/x/reset?accept_loss=1").status, 400);
  EXPECT_TRUE(f.broker.calls.empty());
}

TEST(ResetRoute, Refused_Is409ExceptInADryRun) {
  Lost f;
  f.broker.resets[0].refusal = "staged_copy";
  const std::string route = "/v1/cluster/members/n2/reset-partitions?accept_loss=1";
  const auto dry = f.post(route + "&dry_run=1");
  EXPECT_EQ(dry.status, 200);
  expect_fits("Resets", dry.body);
  EXPECT_THAT(f.broker.calls, ElementsAre("reset n2 to  by admin dry"));
  const auto refused = f.post(route);
  EXPECT_EQ(refused.status, 409);
  EXPECT_THAT(refused.body, HasSubstr(R"("code":"staged_copy")"));
}

TEST(ResetRoute, GiveUpStore_IsPassedOnUnlessItIsContradicted) {
  Lost f;
  EXPECT_EQ(f.post(cat(kReset, "?accept_loss=1&give_up_store=1&from_store=1")).status, 400);
  EXPECT_EQ(f.post(cat(kReset, "?accept_loss=1&give_up_store=1")).status, 200);
  EXPECT_THAT(f.broker.calls, ElementsAre("reset orders/3 to  by admin without store"));
}

TEST(ResetRoute, PartitionHasObjects_SaysWhetherTheyAreKept) {
  Lost f;
  PartitionReset& r = f.broker.resets[0];
  r.remote = {.start = Offset(4), .end = Offset(10), .last = 1, .segments = 2, .bytes = 300};
  EXPECT_THAT(
      f.post(cat(kReset, "?dry_run=1")).body,
      HasSubstr(
          R"("remote":{"start_offset":4,"end_offset":10,"segments":2,"bytes":300,"kept":false})"));
  r.from_store = true;
  r.id = RaftIndex(40);
  const auto response = f.post(cat(kReset, "?accept_loss=1&from_store=1"));
  expect_fits("Resets", response.body);
  EXPECT_THAT(response.body, HasSubstr(R"("kept":true)"));
  EXPECT_EQ(f.broker.calls.back(), "reset orders/3 to  by admin from store");
  EXPECT_THAT(f.audit_log(), HasSubstr("(n2 to n1, except those in the object store)"));
  EXPECT_EQ(f.post(cat(kReset, "?accept_loss=1&from_store=yes")).status, 400);
}

}  // namespace
}  // namespace narad::api
