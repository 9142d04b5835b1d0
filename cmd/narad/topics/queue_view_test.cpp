#include "cmd/narad/topics/queue_view.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace narad::cli {
namespace {

TEST(BackoffMultiplier, Flag_TakesTwoDecimalsFrom1To100) {
  EXPECT_EQ(parse_backoff_multiplier("1"), 1.0);
  EXPECT_EQ(parse_backoff_multiplier("1.5"), 1.5);
  EXPECT_EQ(parse_backoff_multiplier("1.05"), 1.05);
  EXPECT_EQ(parse_backoff_multiplier("100.00"), 100.0);
  for (const char* bad :
       {"", "0.99", "100.01", "1.234", "2.", ".5", "-2", "1e1", "2x", "1..", "nan"}) {
    EXPECT_FALSE(parse_backoff_multiplier(bad)) << bad;
  }
}

TEST(BacklogView, MissingPartition_IsSaid) {
  client::TopicInfo topic;
  topic.stats.resize(2);
  EXPECT_EQ(backlog_note(topic), "");
  topic.stats[0].backlog = 6;
  topic.stats[0].in_flight = 2;
  topic.stats[0].delayed = 1;
  EXPECT_EQ(backlog_note(topic), "note: backlog: 3 ready, 2 leased, 1 delayed\n");
  topic.stats[1].owner_liveness = "dead";
  EXPECT_THAT(backlog_note(topic), ::testing::EndsWith("because 1 partition is unavailable\n"));
  EXPECT_THAT(backlog_table({client::backlog_of(topic)}),
              ::testing::ContainsRegex("6 +3 +2 +1 +0 +no: 1 partition unavailable "));
  EXPECT_THAT(backlogs_json({client::backlog_of(topic)}),
              ::testing::HasSubstr(R"("complete":false)"));
}

TEST(PeekView, HeadersAndReasons_StayOnTheirLines) {
  client::Peeked peeked{{}, "delayed", 86'400'000};
  peeked.message.payload = "1";
  peeked.message.headers = {{"a", "x\n\x1b[2J"}, {"b", "\xff", true}};
  peeked.message.dead_letter = {"jobs", PartitionId(1), Offset(9), "rejected", "no\rway", 1, 1000};
  EXPECT_EQ(peeked_text(peeked, 0, false),
            "[p0 @0] 1\n"
            "    delayed until 1970-01-02T00:00:00Z, 0 deliveries, id "
            "00000000-0000-0000-0000-000000000000\n"
            "    header a=x\\x0a\\x1b[2J\n"
            "    binary header b=/w==\n"
            "    dead letter of jobs [p1 @9]: rejected after 1 delivery, first produced "
            "1970-01-01T00:00:01Z, reason: no\\x0dway\n");
  EXPECT_THAT(
      peeked_json(peeked),
      ::testing::EndsWith(R"("delivery_count":0,"state":"delayed","ready_at_ms":86400000})"));
}

TEST(BacklogView, RatesConsumersAndPause_AreShownIfKnown) {
  const client::Backlog known{.topic = "a",
                              .produced_per_second = 12.46,
                              .settled_per_second = 0,
                              .consumers = 2,
                              .paused = true};
  const std::string table = backlog_table({known, {.topic = "b"}});
  EXPECT_THAT(table,
              ::testing::ContainsRegex("yes +12[.]5 +0[.]0 +2 +yes\nb .*yes +- +- +- +no\n"));
  EXPECT_THAT(backlogs_json({known}), ::testing::HasSubstr(R"("consumers":2,"paused":true})"));
}

TEST(BacklogView, MessagesInTheParent_HaveAColumnOnceAChildIsListed) {
  const auto backlogs =
      client::decode_backlog_page(
          R"({"topics":[{"name":"a"},{"name":"b","in_parent":7,"in_parent_complete":true},)"
          R"({"name":"c","in_parent":0,"in_parent_complete":false}]})")
          .value()
          .topics;
  EXPECT_THAT(backlog_table(backlogs),
              ::testing::ContainsRegex("IN PARENT\na .* -\nb .* 7\nc .* >=0\n"));
  EXPECT_THAT(backlog_table({backlogs[0]}), ::testing::Not(::testing::HasSubstr("IN PARENT")));
  EXPECT_THAT(backlogs_json(backlogs),
              ::testing::HasSubstr(R"("in_parent":7,"in_parent_complete":true)"));
}

TEST(BacklogView, PartsOfTheSize_AreInJsonAndOnATerminalOnly) {
  const auto backlogs =
      client::decode_backlog_page(R"({"topics":[{"name":"a","size_bytes":30,"finished_bytes":20,)"
                                  R"("full":"max_size_bytes"},{"name":"b","size_bytes":5}]})")
          .value()
          .topics;
  EXPECT_THAT(
      backlog_table(backlogs, true),
      ::testing::ContainsRegex("UNFINISHED +FINISHED\na .full. .* 10 B +20 B\nb .* - +-\n"));
  EXPECT_EQ(backlog_table(backlogs), backlog_table({{.topic = "a"}, {.topic = "b"}}));
  EXPECT_THAT(
      backlogs_json(backlogs),
      ::testing::HasSubstr(R"("size_bytes":30,"finished_bytes":20,"full":"max_size_bytes"})"));
}

TEST(ConsumerView, NameOfAClient_StaysOnItsLine) {
  client::ConsumerList list;
  list.consumers.push_back({"", "w\n\x1b[2J", "10.0.0.7", "native", 1000, 4, 9});
  EXPECT_THAT(consumer_table(list),
              ::testing::ContainsRegex("\n- +10.0.0.7 +native +1970-01-01T00:00:01Z +4 +9 +w"));
  EXPECT_THAT(consumer_table(list), ::testing::EndsWith("w\\x0a\\x1b[2J\n"));
}

TEST(ConsumerView, NodeThatDoesNotReport_IsNotSaidToHaveNoConsumers) {
  client::ConsumerList list;
  list.unavailable_nodes.push_back({"n3", "the node is dead"});
  EXPECT_EQ(consumer_table(list), "no consumers on the nodes that reported\n");
  EXPECT_THAT(consumer_list_gaps(list),
              ::testing::ElementsAre("node n3 did not report its consumers: the node is dead"));
}

TEST(RedriveView, WhatStays_IsCountedAndExplained) {
  client::Redrive r{.id = 7, .topic = "dlq", .state = "done", .moved = 2};
  EXPECT_EQ(redrive_summary(r), "moved 2 messages from dlq to their sources\n");
  EXPECT_TRUE(redrive_problems(r).empty());
  r.options.to = "t";
  r.state = "failed";
  r.problem = "the target t\nwas deleted";
  r.refused = 3;
  r.refusals = {"partition 0, offset 1: no"};
  r.skipped = 1;
  r.unavailable_partitions = {PartitionId(4)};
  EXPECT_EQ(redrive_summary(r),
            "moved 2 messages from dlq to t; 3 were refused and stay in dlq; 1 was not ready and "
            "stays in dlq\n");
  EXPECT_THAT(redrive_problems(r),
              ::testing::ElementsAre("refused the message at partition 0, offset 1: no",
                                     "refused 2 more messages",
                                     "skipped 1 leased, delayed or exhausted message, counting "
                                     "those behind one of their key; see narad topic peek dlq",
                                     "left out partition 4 of dlq, because its owner was down",
                                     "redrive 7 failed: the target t\\x0awas deleted"));
}

}  // namespace
}  // namespace narad::cli
