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
