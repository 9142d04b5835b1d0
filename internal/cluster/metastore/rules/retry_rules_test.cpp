// Tests of a topic's retry settings, through apply().
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/cluster/metastore/codec.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// A cluster with the topics "a", "b" and "c".
class RetryRules : public testing::Test {
 protected:
  RetryRules() {
    for (const char* name : {"a", "b", "c"}) EXPECT_EQ(run(creation(name)), "done");
  }
  // Returns "done", or the code and text of a refusal, which must change nothing.
  std::string run(const Command& command) {
    State before = state;
    const CommandResult result =
        apply(state, state.applied.next(), decode_command(encode(command)));
    check_invariants(state);
    if (result.done()) return "done";
    before.applied = state.applied;
    EXPECT_EQ(digest(state), digest(before));
    return cat(to_string(result.code), ": ", result.text);
  }
  const Topic& topic(std::string_view name) const { return state.topics.find(name)->topic; }
  CreateTopic creation(std::string name, RetryPatch retries = {}) {
    CreateTopic c;
    c.name = std::move(name);
    c.incarnation = Incarnation(++ids);
    c.partitions = 1;
    c.max_in_flight_per_partition = c.max_acked_ahead_per_partition = 1;
    c.retries = std::move(retries);
    return c;
  }
  UpdateTopic update(const std::string& name, RetryPatch retries) const {
    UpdateTopic c;
    c.name = name;
    c.incarnation = topic(name).incarnation;
    c.retries = std::move(retries);
    return c;
  }
  std::string send(const std::string& from, std::string to) {
    return run(update(from, {{}, 3, std::move(to)}));
  }
  NewLink link(const std::string& parent, std::int64_t delay_ms = 0) {
    return {parent, topic(parent).incarnation, ++ids, delay_ms, {}, {}};
  }
  std::string attach(const std::string& parent, const std::string& child,
                     std::int64_t delay_ms = 0) {
    return run(AttachChild{child, topic(child).incarnation, link(parent, delay_ms)});
  }

  State state;
  std::uint64_t ids = 0;
};

TEST_F(RetryRules, Settings_ChangeOneByOneAndTurnOffAsAPair) {
  ASSERT_EQ(run(creation("d", {500, 3, "a"})), "done");
  EXPECT_EQ(run(update("d", {{}, 5, {}})), "done");
  EXPECT_EQ(run(update("d", {{}, {}, "b"})), "done");
  EXPECT_EQ(topic("d").max_deliveries, 5U);
  EXPECT_EQ(topic("d").dead_letter_incarnation, topic("b").incarnation);
  for (const RetryPatch& off : {RetryPatch{{}, 0, {}}, RetryPatch{{}, {}, ""}}) {
    ASSERT_EQ(send("d", "a"), "done");
    EXPECT_EQ(run(update("d", off)), "done");
    EXPECT_EQ(topic("d").max_deliveries, 0U);
    EXPECT_EQ(topic("d").dead_letter_topic, "");
    EXPECT_EQ(topic("d").redelivery_backoff_ms, 500);
  }
}

TEST_F(RetryRules, IncompleteOrOutOfRangeSettings_AreInvalid) {
  const auto refusal = [&](RetryPatch patch) { return run(update("a", std::move(patch))); };
  EXPECT_THAT(refusal({{}, 3, {}}), StartsWith("invalid: max_deliveries needs"));
  EXPECT_THAT(refusal({{}, 3, ""}), StartsWith("invalid: max_deliveries needs"));
  EXPECT_THAT(refusal({{}, 0, "b"}), StartsWith("invalid: dead_letter_topic needs"));
  EXPECT_THAT(refusal({{}, 1001, "b"}), StartsWith("invalid: max_deliveries must be"));
  EXPECT_THAT(refusal({-1, {}, {}}), StartsWith("invalid: redelivery_backoff_ms must be"));
  EXPECT_THAT(refusal({{}, 3, "nope"}), HasSubstr("nope does not exist"));
  EXPECT_THAT(refusal({{}, 3, "a"}), HasSubstr("its own dead-letter topic"));
  EXPECT_THAT(run(creation("d", {{}, 3, "d"})), HasSubstr("its own dead-letter topic"));
}

TEST_F(RetryRules, CycleOfDeadLetterTopics_IsRefused) {
  ASSERT_EQ(send("a", "b"), "done");
  ASSERT_EQ(send("b", "c"), "done");
  EXPECT_THAT(send("c", "a"), HasSubstr("the cycle c -> a -> b -> c:"));
  EXPECT_EQ(send("a", "c"), "done");
}

TEST_F(RetryRules, CycleThroughFanout_IsRefusedWhicheverLinkComesLast) {
  ASSERT_EQ(send("b", "c"), "done");
  ASSERT_EQ(attach("a", "b"), "done");
  EXPECT_THAT(send("c", "a"), HasSubstr("the cycle c -> a -> b -> c:"));
  ASSERT_EQ(run(DetachChild{"b", topic("b").incarnation, topic("b").attach_epoch}), "done");
  ASSERT_EQ(send("c", "a"), "done");
  EXPECT_THAT(attach("a", "b"), HasSubstr("the cycle a -> b -> c -> a:"));
  EXPECT_THAT(run(CreateChild{creation("d", {{}, 3, "c"}), link("a")}),
              HasSubstr("the cycle a -> d -> c -> a:"));
}

TEST_F(RetryRules, DelayChild_IsNeverADeadLetterTopic) {
  ASSERT_EQ(attach("a", "b", 1000), "done");
  EXPECT_THAT(send("c", "b"), StartsWith("conflict: b is a delay child"));
  ASSERT_EQ(send("b", "c"), "done");
  EXPECT_THAT(attach("a", "c", 1000), StartsWith("conflict: c is the dead-letter topic of b"));
  EXPECT_EQ(attach("a", "c"), "done");
}

TEST_F(RetryRules, RecreatedTarget_IsNotTheTargetUntilItIsSetAgain) {
  ASSERT_EQ(send("a", "b"), "done");
  ASSERT_EQ(run(DeleteTopic{"b", topic("b").incarnation}), "done");
  ASSERT_EQ(run(creation("b")), "done");
  ASSERT_EQ(run(update("a", {{}, 7, {}})), "done");
  EXPECT_TRUE(topic("a").dead_letter_topic_deleted());
  EXPECT_EQ(run(update("a", {{}, {}, "b"})), "done");
  EXPECT_EQ(topic("a").dead_letter_incarnation, topic("b").incarnation);
}

TEST_F(RetryRules, Encoding_HasOnlyTheSettingsThatAreGiven) {
  EXPECT_THAT(encode_topic(topic("a"), RaftIndex(1)), Not(HasSubstr("deliver")));

  const UpdateTopic command = update("a", {500, 3, "b"});
  EXPECT_EQ(encode(command),
            R"({"v":1,"op":"update_topic","name":"a","incarnation":"0000000000000001",)"
            R"("redelivery_backoff_ms":500,"max_deliveries":3,"dead_letter_topic":"b"})");
  ASSERT_EQ(run(command), "done");
  const std::string row = encode_topic(topic("a"), RaftIndex(1));
  EXPECT_THAT(row,
              HasSubstr(R"("redelivery_backoff_ms":500,"max_deliveries":3,)"
                        R"("dead_letter_topic":"b","dead_letter_incarnation":"0000000000000002")"));
  EXPECT_EQ(decode_topic(row).value().topic, topic("a"));
}

}  // namespace
}  // namespace narad::metastore
