#include "internal/storage/tiering/format/pulse.h"

#include <gtest/gtest.h>

#include "internal/storage/tiering/format/offset_history.h"
#include "internal/storage/tiering/format/retry_backoff.h"

namespace narad::tiering {
namespace {

// Pulse n has the token 100 + n and the index 10 * n.
StoreWriter writer_with(std::uint64_t first, std::uint64_t last) {
  StoreWriter writer;
  for (std::uint64_t n = first; n <= last; ++n)
    writer.pulses.push_back({n, 100 + n, RaftIndex(10 * n)});
  return writer;
}

TEST(Pulse, AnyChangedByte_IsNoticed) {
  const Pulse pulse{7, 0xabc, UnixMillis(1'800'000'000'000)};
  const std::string text = encode_pulse(pulse);
  EXPECT_EQ(text.size(), kPulseBytes);
  EXPECT_EQ(decode_pulse(text), pulse);
  for (std::size_t at = 0; at < text.size(); ++at) {
    std::string damaged = text;
    damaged[at] ^= 1;
    EXPECT_EQ(decode_pulse(damaged), std::nullopt) << at;
    EXPECT_EQ(decode_pulse(text.substr(0, at)), std::nullopt) << at;
  }
}

TEST(Pulse, Sighting_TellsCopiesOfTheStoreFromOtherWriters) {
  StoreWriter writer = writer_with(5, 20);
  EXPECT_EQ(sighting_of(writer, {20, 120}), Sighting::latest);
  EXPECT_EQ(sighting_of(writer, {19, 119}), Sighting::recent);
  EXPECT_EQ(sighting_of(writer, {18, 118}), Sighting::stale);
  EXPECT_EQ(sighting_of(writer, {4, 104}), Sighting::ancient);
  EXPECT_EQ(sighting_of(writer, {}), Sighting::ancient);
  EXPECT_EQ(sighting_of(writer, {20, 999}), Sighting::foreign);
  EXPECT_EQ(sighting_of(writer, {21, 999}), Sighting::foreign);
  writer.excused = 999;
  EXPECT_EQ(sighting_of(writer, {21, 999}), Sighting::recent);
  EXPECT_EQ(sighting_of({}, {}), Sighting::recent);
  EXPECT_EQ(sighting_of({}, {1, 101}), Sighting::foreign);
}

TEST(Pulse, Name_SortsTheNewestFirstWhateverTheClocksSay) {
  const Pulse pulse{7, 0xabc, UnixMillis(16)};
  EXPECT_EQ(pulse_name(pulse), "fffffffffffffff8-0000000000000abc-0000000000000010");
  EXPECT_EQ(parse_pulse_name(pulse_name(pulse) + ".tmp-0123456789abcdef"), std::nullopt);
  for (const std::int64_t time : {-5, 0, 99}) {
    const Pulse next{8, 0xfff, UnixMillis(time)};
    EXPECT_LT(pulse_name(next), pulse_name(pulse));
    EXPECT_EQ(parse_pulse_name(pulse_name(next)), next);
  }
}

TEST(Pulse, SlowRival_IsSeenBehindNewerPulsesUntilAClaim) {
  StoreWriter writer = writer_with(5, 20);
  const std::vector<Pulse> newest = {{20, 120}, {19, 119}, {19, 999}, {4, 104}};
  EXPECT_EQ(decisive_pulse(writer, newest), (Pulse{19, 999}));
  writer.excused = 119;
  EXPECT_EQ(decisive_pulse(writer, newest), (Pulse{20, 120}));
}

TEST(Pulse, ClosedWriterObject_IsForeignToOldReadersAndTheirAnswerIsTheNewest) {
  const Pulse closing = closing_pulse({20, 120});
  EXPECT_EQ(sighting_of(writer_with(5, 20), decode_pulse(encode_pulse(closing)).value()),
            Sighting::foreign);
  const std::vector<Pulse> listed = {{1'000'000, 1}};
  EXPECT_EQ(newest_pulses(listed, closing), listed);
  EXPECT_EQ(newest_pulses(listed, {closing.serial + 1, 999}).front().token, 999u);
}

TEST(Pulse, SharedAfter_LagsByTwoPulses) {
  EXPECT_EQ(shared_after(writer_with(1, 5), {4, 104}), RaftIndex(20));
  EXPECT_EQ(shared_after(writer_with(1, 5), {2, 102}), RaftIndex(0));
  EXPECT_EQ(shared_after(writer_with(1, 5), {6, 999}), RaftIndex(0));
}

TEST(FaultTracker, NodeIsUnusable_OnlyIfItKeepsFailingWhileOthersWork) {
  const auto after = [](std::string_view seen, FaultTracker::Others others, int reads) {
    FaultTracker tracker("");
    for (int n = 0; n < reads; ++n) tracker.note(seen, others);
    return tracker.fault();
  };
  EXPECT_EQ(after(store_fault::kFailing, {1, 0}, 3), store_fault::kFailing);
  EXPECT_EQ(after(store_fault::kFailing, {1, 0}, 4), store_fault::kUnusable);
  EXPECT_EQ(after(store_fault::kFailing, {0, 0}, 99), store_fault::kFailing);
  EXPECT_EQ(after(store_fault::kStale, {2, 0}, 4), store_fault::kUnusable);
  EXPECT_EQ(after(store_fault::kStale, {1, 1}, 99), store_fault::kStale);
  FaultTracker restarted{std::string(store_fault::kUnusable)};
  restarted.note(store_fault::kFailing, {1, 0});
  EXPECT_EQ(restarted.fault(), store_fault::kUnusable);
  restarted.note("", {1, 0});
  EXPECT_EQ(restarted.fault(), "");
}

TEST(OffsetHistory, ReturnsTheValueAtAnEarlierEntry) {
  OffsetHistory history;
  EXPECT_EQ(history.at(RaftIndex(1), Offset(10), RaftIndex(5)), Offset(0));
  EXPECT_EQ(history.at(RaftIndex(6), Offset(20), RaftIndex(8)), Offset(10));
  EXPECT_EQ(history.at(RaftIndex(8), Offset(20), RaftIndex(9)), Offset(20));
}

TEST(RetryBackoff, ThousandFailingPartitions_AreTriedAFewTimesAnHour) {
  using namespace std::chrono_literals;
  RetryBackoff backoff(1s);
  int attempts = 0;
  for (std::chrono::seconds now{0}; now < 1h; ++now) {
    for (int p = 0; p < 1000 && !backoff.holds_back("expiry", "none", now); ++p) {
      if (backoff.holds_back("expiry", std::to_string(p), now)) continue;
      backoff.failed("expiry", std::to_string(p), now);
      ++attempts;
    }
  }
  EXPECT_EQ(attempts, 8 * 15);
  EXPECT_FALSE(backoff.holds_back("upload", "0", 1h));
}

TEST(RetryBackoff, OneFailingPartition_HoldsUpNoOther) {
  using namespace std::chrono_literals;
  RetryBackoff backoff(1s);
  for (int n = 0; n < 100; ++n) backoff.failed("upload", "bad", 0s);
  EXPECT_TRUE(backoff.holds_back("upload", "bad", 299s));
  EXPECT_FALSE(backoff.holds_back("upload", "bad", 300s));
  EXPECT_FALSE(backoff.holds_back("upload", "good", 0s));
}

}  // namespace
}  // namespace narad::tiering
