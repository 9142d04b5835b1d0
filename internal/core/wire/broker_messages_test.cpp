#include "internal/core/wire/broker_messages.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <functional>
#include <sstream>

#include "internal/core/model/disks/data_missing.h"
#include "internal/core/model/disks/store_errors.h"
#include "pkg/base/text.h"

namespace narad::wire {
namespace {

auto decode_records(std::string_view body) { return decode_leased(body); }

MessagePtr message(std::string topic, std::uint32_t home, std::string key, std::string payload) {
  auto m = std::make_shared<Message>();
  m->incarnation = Incarnation(0xfedcba9876543210u);
  m->topic = std::move(topic);
  m->partition = PartitionId(home);
  m->key = std::move(key);
  m->accepted_at = UnixMillis(-5);
  m->payload = std::move(payload);
  return m;
}

CommitCall commit_call() {
  CommitCall call;
  call.partition = {"orders", PartitionId(3)};
  call.batch.incarnation = Incarnation(0xfedcba9876543210u);
  call.batch.assignment_index = RaftIndex(300);
  call.batch.origin = OriginId(7);
  call.batch.rerouted = true;
  call.batch.records.push_back({Sequence(9), message("orders", 1, "k", std::string("\0\r\n", 3))});
  call.batch.records.push_back({Sequence(200), message("orders", 3, "käse", "")});
  return call;
}
StoredRecord record(std::uint64_t offset, std::string payload) {
  return {Offset(offset), UnixMillis(1'783'615'000'123), "key", std::move(payload)};
}

// Every body of this release, by name, with its decoder.
struct Sample {
  std::string name;
  std::string body;
  std::function<bool(std::string_view)> reads;
};
template <class F>
Sample sample(std::string name, std::string body, F decode) {
  return {std::move(name), std::move(body),
          [decode](std::string_view b) { return decode(b).has_value(); }};
}
std::vector<Sample> samples() {
  const ReceiptHandle handle{PartitionId(2), Offset(1000), 0x8000000000000001u};
  return {
      sample("commit", encode(commit_call()), decode_commit),
      sample("commit_outcome", encode(CommitOutcome{Offset(500), 2, 1}), decode_commit_outcome),
      sample("consume", encode(ConsumeCall{"orders", Incarnation(1), PartitionId(4), 10}),
             decode_consume),
      sample("leased", encode(std::vector<LeasedRecord>{{handle, record(1000, "payload")}}),
             decode_records),
      sample("settle", encode(SettleCall{"orders", Incarnation(1), SettleMode::nack, {handle}}),
             decode_settle),
      sample("settled",
             encode(std::vector<Result<void>>{ok(), Error(Errc::gone, "not a live lease")}),
             decode_settled),
      sample("replay", encode(ReplayCall{{"orders", PartitionId(1)}, Incarnation(1), Offset(7)}),
             decode_replay),
      sample("replayed", encode(std::optional<StoredRecord>(record(7, "x"))), decode_replayed),
      sample("stats", encode(StatsCall{"orders", Incarnation(1), {PartitionId(0), PartitionId(9)}}),
             decode_stats),
      sample("stats_answer",
             encode(std::vector<PartitionStat>{
                 {PartitionId(9), 3, Offset(1), Offset(8), Offset(7), 4096, 1'783'615'000}}),
             decode_stats_answer),
      sample("interest", encode(InterestCall{30'000, {"orders", "clicks"}}), decode_interest),
      sample("wake", encode(WakeCall{{{"orders", 12}}}), decode_wake),
  };
}

TEST(BrokerMessages, UploadLag_IsATrailerThatOnlyALaggingPartitionAdds) {
  std::vector<PartitionStat> stats(2);
  for (PartitionStat& s : stats) s.consumers.emplace();
  const std::string without = encode(stats);
  stats[1].upload_lag_bytes = 7;
  stats[1].upload_lag_ms = 9;
  // Two empty reasons for a wait, and then the bytes and the age of each partition.
  EXPECT_EQ(encode(stats), without + std::string("\0\0\0\0\7\11", 6));
  EXPECT_EQ(decode_stats_answer(encode(stats)).value(), stats);
}

TEST(BrokerMessages, IncompleteCounts_AreTheLastTrailer) {
  std::vector<PartitionStat> stats(2);
  for (PartitionStat& s : stats) s.consumers = ConsumerProgress{.delayed = 3};
  const std::string without = encode(stats);
  stats[1].consumers->complete = false;
  EXPECT_EQ(encode(stats), without + std::string("\1\0", 2));
  EXPECT_EQ(decode_stats_answer(encode(stats)).value(), stats);
}

TEST(BrokerMessages, PartitionOfAWakeUp_IsATrailer) {
  WakeCall call{{{"a", 1}, {"b", 2}}};
  const std::string without = encode(call);
  call.topics[1].partition = PartitionId(7);
  EXPECT_EQ(encode(call), without + std::string("\0\1\7", 3));
  const WakeCall back = decode_wake(encode(call)).value();
  EXPECT_EQ(back.topics[0].partition, std::nullopt);
  EXPECT_EQ(back.topics[1].partition, PartitionId(7));
}

TEST(BrokerMessages, OwnerState_ComesBackWithAndWithoutRecords) {
  std::vector<LeasedRecord> one(1);
  one[0].delivery_count = 1;
  one[0].uncounted_receives = 3;
  FairOffer never_served{.has_tenants = true};
  never_served.lines[1] = {1, 1, 70'000, std::chrono::microseconds::max()};
  FairOffer several = never_served;
  several.lines[4] = {.held = 9, .debt = 2};
  several.lines[5] = {3, 40, 1, std::chrono::microseconds(7), 5, 1};
  for (const auto& records : {std::vector<LeasedRecord>(), one}) {
    for (const OwnerState& sent :
         {OwnerState{false}, OwnerState{true}, OwnerState{false, FairOffer()},
          OwnerState{true, never_served}, OwnerState{false, several}}) {
      OwnerState state{!sent.attended};
      const auto read = decode_leased(encode(records, 0, sent), nullptr, &state);
      ASSERT_TRUE(read);
      EXPECT_EQ(state, sent);
      EXPECT_TRUE(records.empty() || read.value().at(0).uncounted_receives == 3);
    }
  }
}

TEST(BrokerMessages, FairTerms_ComeBackWithAConsume) {
  using enum FairTerms::Turn;
  for (const FairTerms terms : {FairTerms(), FairTerms::probe(), FairTerms{{2, 9}, own},
                                FairTerms{{5, 9}, leader}, FairTerms{{4, 0}, spare, true}}) {
    const ConsumeCall call{.topic = "t", .partition = {}, .id = 7, .fair = terms};
    const ConsumeCall read = decode_consume(encode(call)).value();
    EXPECT_EQ(read.fair, terms);
    EXPECT_FALSE(read.takes_exhausted);
  }
  for (const FairTerms terms : {FairTerms{{0, 0}, spare}, FairTerms{{6, 0}, own, true}}) {
    EXPECT_FALSE(
        decode_consume(encode(ConsumeCall{.topic = "t", .partition = {}, .id = 7, .fair = terms})));
  }
}

TEST(BrokerMessages, RepeatedAttempt_NamesThePartitionsThatTheReceiverMustOwn) {
  const ConsumeCall call{.topic = "t",
                         .partition = {},
                         .attempt = {9, true},
                         .id = 7,
                         .owned = {PartitionId(0), PartitionId(5)}};
  const ConsumeCall read = decode_consume(encode(call)).value();
  EXPECT_TRUE(read.attempt.repeats);
  EXPECT_EQ(read.owned, call.owned);
  EXPECT_EQ(read.id, 7U);
}

TEST(BrokerMessages, Commit_ComesBackWhole) {
  const CommitCall call = commit_call();
  auto read = decode_commit(encode(call));
  ASSERT_TRUE(read) << read.error().text();
  const CommitBatch& batch = read.value().batch;
  EXPECT_EQ(read.value().partition, call.partition);
  EXPECT_EQ(batch.incarnation, call.batch.incarnation);
  EXPECT_EQ(batch.assignment_index, call.batch.assignment_index);
  EXPECT_EQ(batch.origin, call.batch.origin);
  EXPECT_TRUE(batch.rerouted);
  ASSERT_EQ(batch.records.size(), 2u);
  for (std::size_t i = 0; i < 2; ++i) {
    const Message& a = *batch.records[i].message;
    const Message& b = *call.batch.records[i].message;
    EXPECT_EQ(batch.records[i].sequence, call.batch.records[i].sequence);
    EXPECT_EQ(a.incarnation, b.incarnation);
    EXPECT_EQ(a.topic, b.topic);
    EXPECT_EQ(a.partition, b.partition);
    EXPECT_EQ(a.key, b.key);
    EXPECT_EQ(a.accepted_at, b.accepted_at);
    EXPECT_EQ(a.payload, b.payload);
  }
}

TEST(BrokerMessages, CommitThatKeepsTheMark_IsNotTakenForARerouteOrAPlainCommit) {
  CommitCall call = commit_call();
  call.batch.rerouted = false;
  EXPECT_FALSE(decode_commit(encode(call)).value().batch.keeps_mark);
  call.batch.keeps_mark = true;
  const CommitBatch read = decode_commit(encode(call)).value().batch;
  EXPECT_TRUE(read.keeps_mark);
  EXPECT_FALSE(read.rerouted);
}

TEST(BrokerMessages, StepOfACommit_ComesBackBesideItsKind) {
  CommitCall call = commit_call();
  for (const CommitStep step : {CommitStep::produce, CommitStep::dead_letter_of_parent,
                                CommitStep::copy_to_child, CommitStep::redrive}) {
    call.batch.step = step;
    const CommitBatch read = decode_commit(encode(call)).value().batch;
    EXPECT_EQ(read.step, step);
    EXPECT_EQ(read.rerouted, call.batch.rerouted);
  }
}

TEST(BrokerMessages, Answers_ComeBackWhole) {
  const ReceiptHandle handle{PartitionId(2), Offset(1000), 0x8000000000000001u};
  const std::string payload("\xff\x00\n{", 4);
  const auto leased = decode_leased(
      encode(std::vector<LeasedRecord>{{handle, record(1000, payload)}, {handle, record(1, "")}}));
  ASSERT_TRUE(leased);
  ASSERT_EQ(leased.value().size(), 2u);
  EXPECT_EQ(leased.value()[0].handle, handle);
  EXPECT_EQ(leased.value()[0].record.payload, payload);
  EXPECT_EQ(leased.value()[0].record.commit_time, UnixMillis(1'783'615'000'123));
  const auto settled = decode_settled(encode(
      std::vector<Result<void>>{ok(), Error(Errc::gone, "g"), Error(Errc::unreachable, "")}));
  ASSERT_TRUE(settled);
  EXPECT_TRUE(settled.value()[0]);
  EXPECT_EQ(settled.value()[1].error().code(), Errc::gone);
  EXPECT_EQ(settled.value()[1].error().text(), "g");
  EXPECT_EQ(settled.value()[2].error().code(), Errc::unreachable);
  const auto nothing = decode_replayed(encode(std::optional<StoredRecord>()));
  ASSERT_TRUE(nothing);
  EXPECT_FALSE(nothing.value());
}

TEST(BrokerMessages, RetryFields_FollowTheFieldsThatEveryReleaseReads) {
  const ReceiptHandle handle{PartitionId(2), Offset(1000), 17};
  SettleCall call{"orders", Incarnation(1), SettleMode::nack, {handle}};
  const std::string nack = encode(call);
  call.how.delay = std::chrono::milliseconds(300);
  EXPECT_EQ(encode(call), nack + "\x02\xac\x02");
  EXPECT_EQ(decode_settle(encode(call)).value().how.delay, call.how.delay);
  call.how.delay = kRedeliveryDelayMax + std::chrono::milliseconds(1);
  EXPECT_FALSE(decode_settle(encode(call)));
  call.how = SettleMode::release;
  EXPECT_EQ(encode(call), nack + "\x01");
  EXPECT_EQ(decode_settle(encode(call)).value().how.mode, SettleMode::release);

  std::vector<LeasedRecord> leased{{handle, record(1000, "x")}};
  const std::string without_counts = encode(leased);
  EXPECT_EQ(decode_leased(without_counts).value().at(0).delivery_count, 0u);
  leased[0].delivery_count = 3;
  EXPECT_EQ(encode(leased), without_counts + "\x03");
  EXPECT_EQ(decode_leased(encode(leased)).value().at(0).delivery_count, 3u);

  const auto settled =
      decode_settled(encode(std::vector<Result<void>>{lease_lost(), already_acked(), ok()}))
          .value();
  EXPECT_FALSE(is_already_acked(settled.at(0).error()));
  EXPECT_TRUE(is_already_acked(settled.at(1).error()));
  EXPECT_TRUE(settled.at(2));
  const auto missing = decode_settled(encode(std::vector<Result<void>>{data_missing("p00000")}));
  EXPECT_TRUE(is_data_missing(missing.value().at(0).error()));
  const ConsumeCall limited{"orders", Incarnation(1), std::nullopt, 10, 4096};
  EXPECT_EQ(decode_consume(encode(limited)).value().bytes_max, 4096u);
}

TEST(BrokerMessages, Errors_KeepCodeAndText) {
  for (std::uint8_t c = 1; c <= static_cast<std::uint8_t>(kErrcLast); ++c) {
    const Error e = decode_error(encode_error(Error(static_cast<Errc>(c), "why \"so\"")));
    EXPECT_EQ(e.code(), static_cast<Errc>(c));
    EXPECT_EQ(e.text(), "why \"so\"");
  }
  EXPECT_EQ(decode_error("404 page not found").code(), Errc::internal);
  EXPECT_EQ(decode_error(R"({"code":"nonsense","error":"x"})").code(), Errc::internal);
}

TEST(BrokerMessages, ReasonsOfErrors_Travel) {
  EXPECT_EQ(encode_error(data_missing("x")),
            R"({"code":"unavailable","error":"data_missing: x","reasons":"data_missing"})");
  EXPECT_TRUE(is_store_fetching(decode_error(encode_error(store_fetching().with_text("x")))));
  // Release 0.15.0 sends one more field.
  EXPECT_TRUE(is_data_missing(decode_error(
      R"({"code":"busy","error":"","cause":"data_missing","reasons":"data_missing"})")));
}

TEST(BrokerMessages, AnErrorWithoutReasons_GainsNoneFromItsText) {
  const Error quoting(Errc::busy, "the key 'object store: x' is in use");
  EXPECT_FALSE(is_store_error(decode_error(encode_error(quoting))));
}

TEST(BrokerMessages, EveryPrefix_IsRefused) {
  for (const Sample& s : samples()) {
    ASSERT_TRUE(s.reads(s.body)) << s.name;
    for (std::size_t n = 0; n < s.body.size(); ++n) {
      EXPECT_FALSE(s.reads(std::string_view(s.body).substr(0, n))) << s.name << " cut at " << n;
    }
    // Fields of a later release come behind the optional ones, and another version is refused.
    EXPECT_TRUE(s.reads(s.body + std::string(8, '\0') + "later")) << s.name;
    std::string other = s.body;
    other[0] = 2;
    EXPECT_FALSE(s.reads(other)) << s.name;
  }
}

TEST(BrokerMessages, BadValues_AreRefused) {
  CommitCall call = commit_call();
  call.batch.records[1].sequence = call.batch.records[0].sequence;  // does not ascend
  EXPECT_FALSE(decode_commit(encode(call)));
  call = commit_call();
  call.batch.records.clear();
  EXPECT_FALSE(decode_commit(encode(call)));
  call.batch.origin = OriginId(0);
  EXPECT_TRUE(decode_commit(encode(call))) << "it waits for the earlier batches";
  call = commit_call();
  call.partition.topic = "../etc";
  EXPECT_FALSE(decode_commit(encode(call)));
  EXPECT_FALSE(decode_consume(encode(ConsumeCall{"orders", Incarnation(1), std::nullopt, 0})));
  // A count that promises more than the bytes can hold allocates nothing.
  EXPECT_FALSE(decode_leased(std::string("\x01\xff\xff\x03", 4)));
}

// What is sent today must be understood by every later release.
TEST(BrokerMessages, GoldenBodies_StayAsTheyAre) {
  std::string text;
  for (const Sample& s : samples()) {
    text += s.name + " ";
    for (unsigned char c : s.body) {
      constexpr char kDigits[] = "0123456789abcdef";
      text += kDigits[c >> 4];
      text += kDigits[c & 15];
    }
    text += "\n";
  }
  const std::string path = "testdata/wire/broker.v1.txt";
  if (std::getenv("NARAD_UPDATE_GOLDEN") != nullptr) std::ofstream(path) << text;
  std::ifstream in(path);
  std::stringstream golden;
  golden << in.rdbuf();
  EXPECT_EQ(text, golden.str());
}

}  // namespace
}  // namespace narad::wire
