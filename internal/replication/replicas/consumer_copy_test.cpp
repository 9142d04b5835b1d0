#include "internal/replication/replicas/consumer_copy.h"

#include <gtest/gtest.h>

#include "internal/storage/delivery/history_file.h"
#include "internal/storage/fanout_cursors/link_files.h"
#include "pkg/sim/sim_fs.h"

namespace narad::replication {
namespace {

class CopiedConsumers : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(make_directories(fs, directory)); }
  Result<void> store(UnixMillis now = UnixMillis(61'000)) {
    return store_consumer_copy(fs, directory, topic, encode_consumer_copy(copy, topic), now);
  }
  // Returns what an owner finds after a power cut.
  ConsumerCopy stored(UnixMillis now = UnixMillis(61'000)) {
    fs.power_cycle();
    const Offset hwm(1000);
    return {delivery::ConsumerFiles::open(fs, directory, topic.value(), hwm).value().positions,
            delivery::load_history(fs, directory, topic.value(), hwm, now).value().history, now,
            fanout::read_link_files(fs, directory, topic).value().records.cursors};
  }

  sim::SimFs fs{1};
  const std::string directory = "/data/p";
  const Incarnation topic{7};
  ConsumerCopy copy{{Offset(5), {{Offset(8), Offset(12)}}},
                    {{{Offset(6), 2, 500}, {Offset(13), 1, 0}}, {{Offset(8), Offset(12)}}},
                    UnixMillis(61'000),
                    {{1, 0xab, Offset(20), "audit"}, {1, 0xcd, Offset(3), "late"}}};
};

TEST_F(CopiedConsumers, Stored_IsDurableAndReplacesTheEarlierState) {
  ASSERT_TRUE(store());
  EXPECT_EQ(stored(), copy);
  copy.positions = {Offset(30), {}};
  copy.history = {};
  copy.cursors[0].next = Offset(30);
  ASSERT_TRUE(store());
  EXPECT_EQ(stored(), copy);
}

TEST_F(CopiedConsumers, SameStateAgain_WritesNothing) {
  ASSERT_TRUE(store());
  const std::uint64_t before = fs.calls(sim::FsCall::pwrite);
  EXPECT_TRUE(store());
  EXPECT_EQ(fs.calls(sim::FsCall::pwrite), before);
}

TEST_F(CopiedConsumers, CountsCannotBeRead_TheOwnersCopyReplacesThem) {
  ASSERT_TRUE(store());
  fs.fail_call(sim::FsCall::pread, 1, true, EIO, "consumer.deliveries");
  EXPECT_TRUE(offer_consumers(fs, directory, topic, Offset(100), UnixMillis(61'000)));
  ++copy.history.counts[0].deliveries;
  EXPECT_TRUE(store());
  fs.clear_failures();
  EXPECT_EQ(stored().history, copy.history);
}

class WrittenCopies : public CopiedConsumers {
 protected:
  Result<void> write() {
    return writer.store(encode_consumer_copy(copy, topic), UnixMillis(61'000));
  }
  void ack_below(std::uint64_t end) {
    copy.positions = {Offset(end), {{Offset(end + 2), Offset(end + 3)}}};
  }

  ConsumerCopyWriter writer{fs, directory, topic};
};

TEST_F(WrittenCopies, FurtherAcks_CostOneSyncAndAreDurable) {
  copy.history = {};
  for (const std::uint64_t end : {20u, 30u, 40u}) {
    ack_below(end);
    ASSERT_TRUE(write());
  }
  const std::uint64_t before = fs.ops();
  copy.positions.acked_ahead.push_back({Offset(50), Offset(60)});
  ASSERT_TRUE(write());
  EXPECT_EQ(fs.ops() - before, 2u) << "a write and a sync";
  EXPECT_EQ(stored(), copy);
}

TEST_F(WrittenCopies, CopyWithFewerAcks_ReplacesTheEarlierOnes) {
  for (const std::uint64_t end : {20u, 30u, 31u}) {  // the last lacks offset 32
    ack_below(end);
    ASSERT_TRUE(write());
  }
  EXPECT_EQ(stored(), copy);
}

TEST_F(WrittenCopies, AnyWriteOrSyncFails_TheNextCopyIsStoredWhole) {
  std::uint64_t end = 20;
  for (const sim::FsCall call : {sim::FsCall::pwrite, sim::FsCall::sync}) {
    for (std::uint64_t failing = 1; failing < 8; ++failing) {
      fs.fail_call(call, failing, false, EIO, "");
      bool failed = false;
      while (!failed) {
        ack_below(end += 5);
        failed = !write();
      }
      ASSERT_TRUE(write());
      const StoredConsumers read = read_consumers(fs, directory, topic, copy.taken_at).value();
      EXPECT_EQ(read.copy.positions, copy.positions) << failing;
      EXPECT_EQ(read.copy.history.counts, copy.history.counts) << failing;
    }
  }
  EXPECT_EQ(stored(), copy);
}

TEST_F(WrittenCopies, SnapshotIsLost_ALaterCopyRestoresIt) {
  ASSERT_TRUE(write());
  ASSERT_TRUE(fs.remove(join_path(directory, delivery::kSnapshotFileName)));
  for (std::uint64_t end = 20; end < 900; end += 4) {
    ack_below(end);
    ASSERT_TRUE(write());
  }
  EXPECT_EQ(stored(), copy);
}

TEST_F(CopiedConsumers, OldCopy_DelaysCountFromWhenItWasTaken) {
  ASSERT_TRUE(store(UnixMillis(61'300)));
  EXPECT_EQ(stored(UnixMillis(61'400)).history.counts[0].wait_ms, 100u);
}

TEST_F(WrittenCopies, JournalIsDamaged_AnOfferRepairsIt) {
  for (const std::uint64_t end : {10, 20, 30}) {
    ack_below(end);
    ASSERT_TRUE(write());
  }
  ASSERT_TRUE(
      fs.corrupt(directory + "/consumer.acks", delivery::kConsumerHeaderBytes + 4, std::byte{1}));
  for (const bool is_damaged : {true, false}) {
    const auto offer = offer_consumers(fs, directory, topic, Offset(1000), UnixMillis(61'000));
    EXPECT_EQ(offer.value().was_damaged, is_damaged);
  }
}

TEST_F(CopiedConsumers, DamagedForeignOrWithAPathAsChild_IsRefused) {
  const std::string bytes = encode_consumer_copy(copy, topic);
  const auto code = [](std::string_view text, Incarnation of) {
    return decode_consumer_copy(text, of).error().code();
  };
  EXPECT_EQ(code(bytes, Incarnation(8)), Errc::invalid_argument);
  for (const std::size_t size : {std::size_t{0}, std::size_t{70}, bytes.size() - 1}) {
    EXPECT_EQ(code(bytes.substr(0, size), topic), Errc::invalid_argument);
  }
  copy.cursors[0].child = "../other";
  EXPECT_EQ(store().error().code(), Errc::invalid_argument);
  EXPECT_EQ(stored().positions, delivery::ConsumerPositions{});
}

TEST_F(CopiedConsumers, Forget_SucceedsOnlyOnceNothingDurableRefersToTheOffsets) {
  for (std::uint64_t failing = 1;; ++failing) {
    ASSERT_TRUE(store());
    fs.fail_call(sim::FsCall::pwrite, failing, true, EIO, "");
    const bool forgotten = forget_consumers_from(fs, directory, topic, Offset(10)).has_value();
    fs.clear_failures();
    if (forgotten) break;
  }
  const ConsumerCopy left = stored();
  const std::vector<delivery::OffsetRun> acked{{Offset(8), Offset(10)}};
  EXPECT_EQ(left.positions, (delivery::ConsumerPositions{Offset(5), acked}));
  EXPECT_EQ(left.history, (delivery::DeliveryHistory{{{Offset(6), 2, 0}}, acked}));
  copy.cursors[0].next = Offset(10);
  EXPECT_EQ(left.cursors, copy.cursors);
}

TEST_F(CopiedConsumers, ForgetWhileACursorCannotBeRead_ThatCursorCountsAsLost) {
  ASSERT_TRUE(store());
  fs.fail_call(sim::FsCall::pread, 1, true, EIO, "fanout-audit");
  ASSERT_TRUE(forget_consumers_from(fs, directory, topic, Offset(10)));
  fs.clear_failures();
  EXPECT_EQ(stored().cursors, std::vector{copy.cursors[1]});
}

}  // namespace
}  // namespace narad::replication
