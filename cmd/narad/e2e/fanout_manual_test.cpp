// Runs the commands of docs/fan-out.md and docs/operate/one-copy.md.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/manual_page_for_test.h"

namespace narad::e2e {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

// Matches the first message of a partition of the topic, if that has the payload {"field":value}.
auto first_is(const std::string& topic, const std::string& field, const std::string& value) {
  return ContainsRegex("\"topic\":\"" + topic + R"(","partition":.,"offset":0,"payload":.")" +
                       field + "\":" + value);
}

TEST(FanoutPage, EveryCommand_Works) {
  const Ran ran = run_on_manual_cluster("docs/fan-out.md");
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, first_is("billing", "sale", "2"));
  EXPECT_THAT(ran.out, first_is("follow-ups", "sale", "2"));
  EXPECT_THAT(ran.out, first_is("archive", "sale", "1"));
  EXPECT_THAT(ran.out, HasSubstr("child of sales (delay 2s)"));
  EXPECT_THAT(ran.out, HasSubstr("lag_complete"));
}

TEST(OneCopyPage, CommandsForAReplicaTopic_Work) {
  PageOptions options;
  options.sections = {"Replica topics"};
  const Ran ran = run_on_manual_cluster("docs/operate/one-copy.md", options);
  ASSERT_EQ(ran.exit.code, 0) << ran.out << ran.err;
  EXPECT_THAT(ran.out, first_is("notes-copy", "note", "1"));
  EXPECT_THAT(ran.out, HasSubstr("replica of notes"));
  EXPECT_THAT(ran.out, HasSubstr("copies"));
  EXPECT_THAT(ran.err, HasSubstr("the replica topic notes-copy keeps messages for only 720h"));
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
  EXPECT_THAT(topic({"rm", "orders"}).err, HasSubstr("later will be detached and kept"));
  EXPECT_THAT(topic({"add", "late", "--parent", "orders", "--replica"}).err,
              HasSubstr("--from earliest"));
  EXPECT_THAT(topic({"edit", "late", "--retention", "1h"}).err,
              HasSubstr("late keeps messages for only 1h"));
  EXPECT_THAT(topic({"detach", "later", "orders"}).err, HasSubstr("it is its parent"));
  EXPECT_THAT(topic({"detach", "orders", "later"}).err,
              HasSubstr("later would never get the 1 message"));
  EXPECT_EQ(topic({"detach", "orders", "later", "--yes"}).exit.code, 0);
}

}  // namespace
}  // namespace narad::e2e
