// Requests that would give up unsettled messages as a side effect, through HTTP on whole nodes.
#include <gmock/gmock.h>

#include "internal/testing/nodetest/queue_for_test.h"
#include "pkg/client/client.h"
#include "pkg/reasons/reasons.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class GuardedLoss : public QueueTest {
 protected:
  void SetUp() override {
    options.serve_http = true;
    configure = [](Config& config) { config.security.enabled = false; };
    begin(3);
  }
  static Task<Result<client::Answer>> send_to_first(Env& env, http::Method method,
                                                    std::string target, std::string body) {
    Client client(env, "http://n1:7942", "", "");
    co_return co_await client.call(method, std::move(target), std::move(body), "application/json");
  }
  Result<client::Answer> ask(http::Method method, std::string target, std::string body = {}) {
    return c.on(1, send_to_first(c.machine(1).env(), method, std::move(target), std::move(body)));
  }
  Result<client::Answer> edit(std::string body, std::string_view query = "") {
    return ask(http::Method::patch, cat("/v1/topics/orders", query), std::move(body));
  }
  // Returns the text of the refusal.
  static std::string expect_loss(const Result<client::Answer>& answer, std::uint64_t messages) {
    if (answer) {
      ADD_FAILURE() << "it was carried out: " << answer.value().body;
      return {};
    }
    const Error& error = answer.error();
    EXPECT_EQ(error.code(), Errc::conflict) << error.text();
    EXPECT_TRUE(error.has(reasons::kLossNotAccepted)) << error.text();
    EXPECT_TRUE(error.has(reasons::kNothingChanged));
    EXPECT_EQ(error.number_of(reasons::kLossNotAccepted), messages) << error.text();
    return error.text();
  }
  void ack_all() {
    for (const api::LeasedMessage& message : take(parent))
      ASSERT_TRUE(settle(parent, message, SettleMode::ack));
  }

  const std::string one_hour_ = R"({"retention_ms":3600000})";
};

TEST_F(GuardedLoss, ShorterRetention_NeedsConsentOnlyIfMessagesExpire) {
  accept(parent, 2, delayed_by(5h));
  EXPECT_THAT(expect_loss(edit(one_hour_), 2), HasSubstr("2 unsettled messages would expire"));
  expect_loss(edit(one_hour_, "?accept_loss=false"), 2);
  EXPECT_EQ(edit(one_hour_, "?accept_loss=maybe").error().code(), Errc::invalid_argument);
  EXPECT_EQ(row_of(parent)->topic.retention_ms, 0);
  EXPECT_TRUE(edit(R"({"retention_ms":36000000})"));
  EXPECT_THAT(edit(one_hour_, "?accept_loss=true").value().body, HasSubstr("will expire"));
  EXPECT_EQ(row_of(parent)->topic.retention_ms, 3'600'000);
}

TEST_F(GuardedLoss, FanoutOnly_NeedsConsentWhileThereIsABacklog) {
  create_child("audit");
  accept(parent, 3);
  const std::string change = R"({"fanout_only":true,"partitions":2})";
  expect_loss(edit(change), 3);
  EXPECT_THAT(edit(change, "?dry_run=true").value().body, HasSubstr("up to 3 unsettled messages"));
  EXPECT_EQ(row_of(parent)->topic.partitions, 1u);
  ack_all();
  EXPECT_TRUE(edit(change));
}

TEST_F(GuardedLoss, Import_IsRefusedBeforeItsFirstChange) {
  accept(parent, 2, delayed_by(5h));
  for (const char* setting : {R"("retention_ms":3600000)", R"("fanout_only":true)"}) {
    const std::string file = cat(R"({"topics":[{"name":"new"},{"name":"orders",)", setting, "}]}");
    expect_loss(ask(http::Method::post, "/v1/cluster/import", file), 2);
    EXPECT_FALSE(c.broker(1).view()->topics.contains("new"));
  }
  EXPECT_TRUE(ask(http::Method::post, "/v1/cluster/import?accept_loss=true",
                  R"({"topics":[{"name":"orders","retention_ms":3600000}]})"));
  EXPECT_EQ(row_of(parent)->topic.retention_ms, 3'600'000);
}

TEST_F(GuardedLoss, EndOfALink_NeedsConsentWhileARemainingChildLacksMessages) {
  const Topic later = create_child("later", 3'600'000);
  create_child("audit");
  accept(parent, 4);
  for (const char* target : {"orders/children/later", "orders"})
    expect_loss(ask(http::Method::delete_, cat("/v1/topics/", target)), 4);
  EXPECT_EQ(row_of(later)->topic.parent, "orders");
  c.sim.run_for(2s);
  EXPECT_TRUE(ask(http::Method::delete_, "/v1/topics/orders/children/audit"));
  EXPECT_TRUE(ask(http::Method::delete_, "/v1/topics/orders/children/later?accept_loss=true"));
  EXPECT_TRUE(ask(http::Method::delete_, "/v1/topics/orders")) << "that names its own backlog";
}

TEST_F(GuardedLoss, DeletionOfAChild_NeedsNoConsent) {
  create_child("later", 3'600'000);
  accept(parent, 4);
  c.sim.run_for(2s);
  EXPECT_TRUE(ask(http::Method::delete_, "/v1/topics/later"));
}

TEST_F(GuardedLoss, ShorterRetention_CountsOldMessagesThatAChildLacks) {
  create_child("audit");
  script.refuse = [](const TopicPartition&) { return true; };
  accept(parent, 3);
  ack_all();
  EXPECT_TRUE(edit(R"({"retention_ms":7200000})"));
  c.sim.run_for(61min);
  EXPECT_THAT(expect_loss(edit(one_hour_), 3), HasSubstr("before being copied to its child audit"));
}

TEST_F(GuardedLoss, ShorterRetentionOfAChild_CountsDelayedMessagesInItsParent) {
  create_child("later", 600'000);
  accept(parent, 2, delayed_by(10h));
  const std::string target = "/v1/topics/later";
  EXPECT_THAT(expect_loss(ask(http::Method::patch, target, R"({"retention_ms":7200000})"), 2),
              HasSubstr("from its parent orders"));
  EXPECT_TRUE(ask(http::Method::patch, target, R"({"retention_ms":72000000})"));
}

TEST_F(GuardedLoss, OwnerThatIsDown_KeepsEverythingWithoutConsent) {
  create_child("audit");
  accept(parent, 1);
  c.sim.run_for(2s);
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(2min);
  expect_loss(edit(one_hour_), 0);
  expect_loss(edit(R"({"fanout_only":true})"), 0);
  EXPECT_THAT(expect_loss(ask(http::Method::delete_, "/v1/topics/orders/children/audit"), 0),
              HasSubstr("the lag of its child audit is unknown"));
  EXPECT_TRUE(edit(R"({"max_backlog_messages":5})"));
  EXPECT_TRUE(ask(http::Method::delete_, "/v1/topics/orders/children/audit?accept_loss=true"));
}

}  // namespace
}  // namespace narad::node
