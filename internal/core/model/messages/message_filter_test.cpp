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
  EXPECT_TRUE(MessageFilter{.cause = cause_id(nullptr, Grouping::values)}.matches(plain, ""));
}

TEST(MessageFilter, Contains_FindsTextThatJsonHasEscaped) {
  const auto finds = [](std::string payload, std::string text) {
    return MessageFilter{.contains = std::move(text)}.matches(
        {Offset(0), UnixMillis(0), "", std::move(payload)}, "");
  };
  EXPECT_TRUE(finds(R"({"name":"M\u00FCller"})", "M\xc3\xbcller"));
  EXPECT_TRUE(finds(R"({"name":"M\u00fcller"})", R"(M\u00fcller)"));
  EXPECT_TRUE(finds(R"("\u20ac \ud83d\ude00")", "\xe2\x82\xac \xf0\x9f\x98\x80"));
  EXPECT_TRUE(finds(R"("a\/b \u003cc\u003e \"d\"")", R"(a/b <c> "d")"));
  EXPECT_TRUE(finds(R"({"args":"{\"name\":\"M\\u00fcller\"}"})", "M\xc3\xbcller"));
  EXPECT_FALSE(finds(R"("M\u00f6ller")", "M\xc3\xbcller"));
  EXPECT_FALSE(finds(R"(\ud83d \u00 \x \)", "y"));
}

// The id is the one that release 0.14.0 gives this cause.
TEST(MessageFilter, CauseOfLevel13_SelectsTheSameMessagesAsBefore) {
  const MessageFilter filter{.cause = 0xf70f25ec76b64f59};
  EXPECT_TRUE(filter.matches(letter_from("mails", "no user 40213"), ""));
  EXPECT_FALSE(filter.matches(letter_from("mails", "no user 7"), ""));
}

TEST(CauseCounts, DetailsWithOnePattern_AreOneCause) {
  CauseCounts counts, more;
  counts.count(letter_from("mails", "no user 40213", 9), true, Grouping::values);
  more.count(letter_from("mails", "no user 77190", 4), false, Grouping::values);
  more.count(letter_from("orders", "no user 77190"), true, Grouping::values);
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
    counts.count(letter_from(cat('t', i), ""), true, Grouping::values);
    if (i >= 2 * kCausesMax) counts.count(letter_from("mails", "db down"), true, Grouping::values);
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
