#include "internal/core/model/messages/message_filter.h"

#include <gtest/gtest.h>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/messages/message.h"
#include "pkg/base/text.h"

namespace narad {
namespace {

StoredRecord letter_from(std::string source, std::string detail, std::int64_t at = 5) {
  MessageAttributes attributes;
  attributes.origins = {
      {"first", Incarnation(1), PartitionId(0), Offset(0), true, "old", 1, UnixMillis(1)},
      {std::move(source), Incarnation(2), PartitionId(0), Offset(0), false, std::move(detail), 3,
       UnixMillis(1)}};
  return {Offset(0), UnixMillis(at), "acme", "to ana", {}, encode_attributes(attributes)};
}

TEST(MessageFilter, EveryCondition_MustHoldForTheLastOrigin) {
  const StoredRecord letter = letter_from("mails", "smtp timeout");
  const auto selects = [&](const MessageFilter& filter) { return filter.matches(letter, "busy"); };
  EXPECT_TRUE(selects({"acme", "mails", "time", "ana"}));
  EXPECT_TRUE(selects({.reason = "max_deliveries"}));
  EXPECT_TRUE(selects({.reason = "busy"}));
  for (const MessageFilter& other :
       {MessageFilter{.key = "acm"}, MessageFilter{.source = "mail"},
        MessageFilter{.source = "first"}, MessageFilter{.reason = "old"},
        MessageFilter{.reason = "Time"}, MessageFilter{.key = "acme", .contains = "bob"},
        MessageFilter{.cause = 1}})
    EXPECT_FALSE(selects(other)) << other.key << other.source << other.reason;
  const StoredRecord plain{Offset(0), UnixMillis(0), "", "p"};
  EXPECT_FALSE(MessageFilter{.source = "mails"}.matches(plain, ""));
  EXPECT_TRUE(MessageFilter{.cause = cause_id(nullptr)}.matches(plain, ""));
}

TEST(MessageFilter, Pattern_HidesIdsAndTimesButNotStatusCodes) {
  EXPECT_EQ(pattern_of("HTTP 503 for user 40213."), "HTTP 503 for user *.");
  EXPECT_EQ(pattern_of("job 0190abcd-0000-7000 at 10.0.0.7:80, no"), "job * at *, no");
  for (const char* code :
       {"ORA-00001", "SQLSTATE 23505", "errno=1001:disk_full", "E1001 at", "1062"})
    EXPECT_EQ(pattern_of(code), code);
  EXPECT_EQ(pattern_of("ERROR 1062 for ID 40213 order_12345:bad"),
            "ERROR 1062 for ID * order_*:bad");
  EXPECT_EQ(pattern_of("\xc3\xa4-"), "\xc3\xa4-");
}

TEST(CauseCounts, DetailsWithOnePattern_AreOneCause) {
  CauseCounts counts, more;
  counts.count(letter_from("mails", "no user 40213", 9), true);
  more.count(letter_from("mails", "no user 77190", 4), false);
  more.count(letter_from("orders", "no user 77190"), true);
  counts.add(more);
  ASSERT_EQ(counts.causes.size(), 2U);
  for (const auto& [name, cause] : counts.causes) {
    if (cause.source != "mails") continue;
    EXPECT_EQ(cause,
              (Cause{"mails", false, "no user 40213", true, 2, 1, UnixMillis(4), UnixMillis(9)}));
    EXPECT_TRUE(
        MessageFilter{.cause = name.first}.matches(letter_from("mails", "no user 1234"), ""));
  }
}

TEST(CauseCounts, LargeCauseBehindManySmallOnes_IsKeptAndEveryMessageCounts) {
  CauseCounts counts;
  for (std::size_t i = 0; i < 3 * kCausesMax; ++i) {
    counts.count(letter_from(cat('t', i), ""), true);
    if (i >= 2 * kCausesMax) counts.count(letter_from("mails", "db down"), true);
  }
  EXPECT_LE(counts.causes.size(), kCausesMax);
  std::uint64_t all = counts.others.at(Incarnation(2)).ready, most = 0;
  for (const auto& [name, cause] : counts.causes) {
    all += cause.messages;
    most = std::max(most, cause.messages);
  }
  EXPECT_EQ(all, 4 * kCausesMax);
  EXPECT_GE(most, kCausesMax - 1);
}

}  // namespace
}  // namespace narad
