// The fields and calls that feature levels 10 and 12 have added.
#include "internal/core/wire/queue_messages.h"

#include <gtest/gtest.h>

#include "internal/core/wire/broker_messages.h"

namespace narad::wire {
namespace {

StoredRecord record_with_id() {
  return {Offset(3),   UnixMillis(4), "k", "p", MessageId::from_bytes("0123456789abcdef"),
          "attributes"};
}

void expect_id_and_attributes(const auto& record) {
  EXPECT_EQ(record.id, record_with_id().id);
  EXPECT_EQ(record.attributes, "attributes");
  EXPECT_EQ(record.payload, "p");
}

TEST(QueueMessages, IdsAndAttributes_TravelInEveryBodyWithRecords) {
  const StoredRecord r = record_with_id();
  CommitCall commit{{"t", PartitionId(0)}, {}};
  commit.batch.rerouted = true;
  commit.batch.records = {
      {Sequence(1), std::make_shared<Message>()},
      {Sequence(2), std::make_shared<Message>(Message{Incarnation(1), "t", PartitionId(0), "",
                                                      UnixMillis(0), "p", r.id, r.attributes})}};
  const CommitBatch batch = decode_commit(encode(commit)).value().batch;
  EXPECT_TRUE(batch.rerouted);
  EXPECT_TRUE(batch.records[0].message->id.empty());
  expect_id_and_attributes(*batch.records[1].message);
  expect_id_and_attributes(
      decode_leased(encode(std::vector<LeasedRecord>{{{}, r, 1}})).value().at(0).record);
  expect_id_and_attributes(*decode_replayed(encode(std::optional(r))).value());
  const PeekPage page =
      decode_peek_page(encode(PeekPage{{{r, MessageState::delayed, 2, 900}}, Offset(9)})).value();
  expect_id_and_attributes(page.records.at(0).record);
  EXPECT_EQ(page.records[0].wait_ms, 900u);
  EXPECT_EQ(page.next, Offset(9));
}

TEST(QueueMessages, FiltersReasonsAndHolders_ComeBack) {
  const Holder who{"ann", "sdk/1", "10.0.0.7", true};
  const auto holder = std::make_shared<const Holder>(who);
  const ConsumeCall consume{.topic = "t", .partition = {}, .id = 7, .holder = holder};
  EXPECT_EQ(*decode_consume(encode(consume)).value().holder, who);

  PeekCall call{{"t", PartitionId(2)}, Incarnation(9), {}};
  call.range.filter = {"k", "s", "r", "c", 5};
  EXPECT_EQ(decode_peek(encode(call)).value().range.filter, call.range.filter);
  call.range.filter.contains.resize(kFilterTextBytesMax + 1);
  EXPECT_FALSE(decode_peek(encode(call)));

  PeekPage page{{{record_with_id(), MessageState::leased, 2, 900, false, "why", holder}}, {}, 3};
  page.counts.add(5, Incarnation(4), {"s", true, "d", true, 2, 1, UnixMillis(6), UnixMillis(7)});
  page.counts.add(0, Incarnation(4), {"", false, "", false, 1});
  const PeekPage read = decode_peek_page(encode(page)).value();
  EXPECT_EQ(read.counts, page.counts);
  EXPECT_EQ(read.examined, 3U);
  EXPECT_EQ(read.records.at(0).reason, "why");
  EXPECT_EQ(*read.records.at(0).holder, who);
}

TEST(QueueMessages, SnoozeAndReasonOfANack_ComeBack) {
  Settlement snooze(SettleMode::release, std::chrono::seconds(3)), nack(SettleMode::nack);
  nack.reason = "why";
  Settlement later = nack;
  later.delay = snooze.delay;
  for (const Settlement& how : {snooze, nack, later}) {
    const SettleCall call{"t", Incarnation(1), how, {{PartitionId(0), Offset(1), 2}}};
    const Settlement read = decode_settle(encode(call)).value().how;
    EXPECT_EQ(std::tie(read.mode, read.delay, read.reason),
              std::tie(how.mode, how.delay, how.reason));
  }
}

TEST(QueueMessages, SearchAndChange_RoundTripWithinTheirLimits) {
  const MessageId id = record_with_id().id;
  SearchCall search{
      {"t", PartitionId(2)}, Incarnation(9), {{id}, Offset(3), Offset(8), 5, 6, true}};
  EXPECT_EQ(encode(decode_search(encode(search)).value()), encode(search));
  search.search.ids.resize(kSearchIdsMax + 1, id);
  EXPECT_FALSE(decode_search(encode(search)));
  ChangeCall change{search.partition, Incarnation(9), {id, {Offset(4)}, std::chrono::days(365)}};
  EXPECT_EQ(decode_change(encode(change)).value().change.delay, change.change.delay);
  EXPECT_FALSE(decode_change(encode(change)).value().change.force);
  change.change.force = true;
  EXPECT_TRUE(decode_change(encode(change)).value().change.force);
  change.change.delay = std::chrono::days(366);
  EXPECT_FALSE(decode_change(encode(change)));
}

}  // namespace
}  // namespace narad::wire
