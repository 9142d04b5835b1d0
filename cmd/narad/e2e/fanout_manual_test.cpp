// Runs the commands of docs/fan-out.md.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/manual_page_for_test.h"

namespace narad::e2e {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

TEST(FanoutPage, EveryCommand_Works) {
  const Ran ran = run_page("docs/fan-out.md");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  // Expects that the first message of a partition of the topic was consumed, and is that order.
  const auto first_is = [](const std::string& topic, const std::string& order) {
    return ContainsRegex("\"topic\":\"" + topic + R"(","partition":.,"offset":0,"key":"[^"]*",)" +
                         R"("payload":."order":)" + order);
  };
  EXPECT_THAT(ran.out, first_is("billing", "2"));
  EXPECT_THAT(ran.out, first_is("reminders", "2"));
  EXPECT_THAT(ran.out, first_is("orders-copy", "1"));
  EXPECT_THAT(ran.out, HasSubstr("child of orders (delay 2s)"));
  EXPECT_THAT(ran.out, HasSubstr("replica of orders"));
  EXPECT_THAT(ran.out, HasSubstr("lag_complete"));
  EXPECT_THAT(ran.out, HasSubstr("copies"));
  EXPECT_THAT(ran.err, HasSubstr("the replica orders-copy keeps messages for only 168h"));
}

TEST(FanoutCli, CommandsThatLeaveMessagesOut_SaySo) {
  const TempDir directory;
  Broker broker(directory.path());
  ASSERT_TRUE(broker.start()) << broker.why();
  const std::string server = "http://127.0.0.1:" + std::to_string(broker.port());
  const auto topic = [&](std::vector<std::string> words) {
    words.insert(words.begin(), {narad_binary(), "topic"});
    words.insert(words.end(), {"--server", server});
    return run(std::move(words));
  };
  broker.create_topic("orders", 1);
  EXPECT_EQ(topic({"add", "early", "--parent", "orders", "--replica"}).err, "");
  ASSERT_EQ(topic({"add", "later", "--parent", "orders", "--delay", "1h"}).exit.code, 0);
  ASSERT_TRUE(broker.client().post("/v1/topics/orders/produce", "1"));
  ASSERT_TRUE(await_records(broker.port(), "early", 1, std::chrono::seconds(60)));
  ASSERT_TRUE(soon([&] {
    return topic({"rm", "orders"})
               .err.find("later will be detached and kept, without the 1 message") !=
           std::string::npos;
  }));
  EXPECT_THAT(topic({"add", "late", "--parent", "orders", "--replica"}).err,
              HasSubstr("--from earliest"));
  EXPECT_THAT(topic({"edit", "late", "--retention", "1h"}).err,
              HasSubstr("late keeps messages for only 1h"));
  EXPECT_THAT(topic({"detach", "later", "orders"}).err, HasSubstr("it is its parent"));
  EXPECT_THAT(topic({"detach", "orders", "later"}).err, HasSubstr("later was 1 message behind"));
}

}  // namespace
}  // namespace narad::e2e
