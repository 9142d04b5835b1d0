#include <gtest/gtest.h>

#include "internal/core/model/disks/room_demand.h"
#include "internal/core/model/operations/quarantine_reason.h"
#include "internal/core/model/queues/receipt.h"
#include "internal/core/model/topics/topic.h"

namespace narad {
namespace {

TEST(TopicName, ContractPattern_IsEnforced) {
  for (std::string_view good :
       std::initializer_list<std::string_view>{"a", "orders", "A.b_c-9", "..."}) {
    EXPECT_TRUE(validate_topic_name(good)) << good;
  }
  EXPECT_TRUE(validate_topic_name(std::string(255, 'a')));
  for (std::string_view bad : {"", ".", "..", "a/b", "a b", "\xC3\xA9", "a\n"}) {
    EXPECT_EQ(validate_topic_name(bad).error().code(), Errc::invalid_argument) << bad;
  }
  EXPECT_FALSE(validate_topic_name(std::string(256, 'a')));
}

TEST(PartitionOfKey, ContractTable_Matches) {
  EXPECT_EQ(partition_of_key("k", 3).value(), 0u);
  EXPECT_EQ(partition_of_key("a", 6).value(), 4u);
  EXPECT_EQ(partition_of_key("customer-42", 8).value(), 6u);
  EXPECT_EQ(partition_of_key("recovery-probe", 4).value(), 1u);
}

TEST(PartitionDirectory, Names_AreFiveDigitsOrMore) {
  EXPECT_EQ(partition_directory_name(PartitionId(3)), "p00003");
  EXPECT_EQ(partition_directory_name(PartitionId(123456)), "p123456");
}

TEST(ReceiptHandle, TextForm_RoundTrips) {
  const ReceiptHandle handle{PartitionId(2), Offset(0), 17};
  EXPECT_EQ(to_string(handle), "2:0:17");
  EXPECT_EQ(parse_receipt_handle("2:0:17").value(), handle);
  EXPECT_EQ(parse_receipt_handle("0:9223372036854775807:9223372036854775807").value().nonce,
            9223372036854775807u);
  EXPECT_EQ(parse_receipt_handle("4294967299:0:1").value().partition.value(), 4294967295u);
}

TEST(ReceiptHandle, AnythingButThreeNumbers_IsInvalidArgument) {
  for (std::string_view bad :
       {"", "1", "1:2", "1:2:", ":2:3", "1::3", "1:2:0", "1:2:3:4", "-1:2:3", "+1:2:3", "1:2: 3",
        "a:2:3", "1:9223372036854775808:3", "1:2:18446744073709551616", "1:2:3\n"}) {
    auto parsed = parse_receipt_handle(bad);
    ASSERT_FALSE(parsed) << bad;
    EXPECT_EQ(parsed.error().code(), Errc::invalid_argument) << bad;
  }
}

TEST(QuarantineNote, ReleasedWords_GiveTheirReason) {
  EXPECT_EQ(reason_in_note("the owner got its records from node n2"), QuarantineReason::moved_on);
  EXPECT_EQ(reason_in_note("holds data that recovery cut from the log; no other node has it"),
            QuarantineReason::cut_by_recovery);
  EXPECT_EQ(reason_in_note(
                "the owner's copy differs: damaged at the owner and intact here: offsets 1 to 2"),
            QuarantineReason::damaged_at_owner);
  EXPECT_EQ(reason_in_note("the owner holds no records"), std::nullopt);
}

TEST(SpareFollower, KeepsTheRoomOfDeadLettersOrLessThanTheOtherFollowerHas) {
  constexpr std::uint64_t kMiB = 1U << 20U, kTotal = 100'000 * kMiB;
  const DiskRoom own{kTotal, 100 * kMiB};
  EXPECT_EQ(kept_by_spare_follower(own, {kTotal, kTotal / 2}, kMiB), 200 * kMiB);
  EXPECT_EQ(kept_by_spare_follower(own, {kTotal, 145 * kMiB}, kMiB), 128 * kMiB);
  EXPECT_EQ(kept_by_spare_follower(own, {kTotal, 10 * kMiB}, kMiB), 0U);
  EXPECT_LE(kept_by_spare_follower(own, own, kMiB) + kMiB, own.available) << "equally full";
}

}  // namespace
}  // namespace narad
