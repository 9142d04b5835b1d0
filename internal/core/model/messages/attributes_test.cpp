// Message ids and attributes. Both are stored, so their bytes must not change.
#include "internal/core/model/messages/attributes.h"

#include <gtest/gtest.h>

#include <set>

#include "internal/core/model/queues/receipt.h"
#include "pkg/base/text.h"

namespace narad {
namespace {

using namespace std::chrono_literals;

TEST(MessageId, NewIds_AreDistinctUuidsOfVersion7WhateverTheClockDoes) {
  MessageIdSource source(1, 2);
  std::set<std::string> seen;
  for (int n = 0; n < 10'000; ++n) {
    const MessageId id = source.next(UnixMillis(0x0190'0000'0000 - n % 2));
    const std::string text = to_string(id);
    ASSERT_TRUE(seen.insert(text).second);
    ASSERT_EQ(text[14], '7');
    ASSERT_NE(std::string_view("89ab").find(text[19]), std::string_view::npos);
    ASSERT_EQ(parse_message_id(text), id);
    ASSERT_EQ(id.time(), UnixMillis(0x0190'0000'0000 - n % 2));
  }
}

TEST(MessageId, DerivedId_IsFixedAndDependsOnTheWholePlace) {
  const MessageId id = derived_id(Incarnation(1), PartitionId(2), Offset(3), UnixMillis(4));
  EXPECT_EQ(to_string(id), "236422b8-29d0-8e84-aed2-6ea453d6f074");
  EXPECT_FALSE(id.time());
  EXPECT_NE(id, derived_id(Incarnation(9), PartitionId(2), Offset(3), UnixMillis(4)));
  EXPECT_NE(id, derived_id(Incarnation(1), PartitionId(9), Offset(3), UnixMillis(4)));
  EXPECT_NE(id, derived_id(Incarnation(1), PartitionId(2), Offset(9), UnixMillis(4)));
  EXPECT_NE(id, derived_id(Incarnation(1), PartitionId(2), Offset(3), UnixMillis(9)));
}

TEST(MessageId, Parse_RefusesAnythingButAUuid) {
  EXPECT_TRUE(parse_message_id("0190ABCD-0000-7000-8000-000000000001"));
  for (const char* text :
       {"", "0190abcd00007000800000000000000100ff", "00000000-0000-0000-0000-000000000000",
        "0190abcd-0000-7000-8000-00000000000g", "-190abcd-0000-7000-8000-000000000001"}) {
    EXPECT_FALSE(parse_message_id(text)) << text;
  }
}

TEST(ReceiptHandle, Nonce_TellsRecordsWithOneOffsetApart) {
  StoredRecord record{Offset(5), UnixMillis(100), "", ""};
  const ReceiptHandle handle{PartitionId(0), Offset(5), handle_nonce(record, ~std::uint64_t{0})};
  EXPECT_EQ(parse_receipt_handle(to_string(handle)).value(), handle);
  EXPECT_TRUE(is_handle_of(handle, record));
  EXPECT_FALSE(is_handle_of(handle, {Offset(5), UnixMillis(101), "", ""}));
  record.id = MessageIdSource(1, 2).next(record.commit_time);
  EXPECT_FALSE(is_handle_of(handle, record));
}

TEST(Attributes, Encoding_IsFixedAndAnyTruncationGivesNone) {
  const MessageAttributes all{
      {{"a", "b"}, {"c", "\xff", true}},
      MessageDelay{UnixMillis(1000), 300ms},
      {{"t", Incarnation(7), PartitionId(1), Offset(2), true, "why", 3, UnixMillis(4)}},
      true};
  const std::string encoded = encode_attributes(all);
  EXPECT_EQ(to_hex(as_bytes(encoded)),
            "03e803000000000000ac02"
            "010174070000000000000001020103776879030400000000000000"
            "02016100016201630101ff");
  EXPECT_EQ(decode_attributes(encoded + "a later field"), all);
  EXPECT_TRUE(is_returned(encoded));
  for (std::size_t size = 0; size < encoded.size(); ++size) {
    EXPECT_EQ(decode_attributes(encoded.substr(0, size)), MessageAttributes());
  }
  EXPECT_EQ(encode_attributes({}), "");
}

TEST(Attributes, CarryAndReceives_FollowTheEarlierFields) {
  const MessageAttributes carried{
      .headers = {},
      .origins = {{.topic = "t", .detail = "", .uncounted_receives = 5}},
      .carried = {{Offset(7), UnixMillis(9)}}};
  const std::string encoded = encode_attributes(carried);
  EXPECT_EQ(to_hex(as_bytes(encoded)),
            "30"
            "010174000000000000000000000000000000000000000000"
            "00"
            "070900000000000000"
            "05");
  EXPECT_EQ(decode_attributes(encoded), carried);
  EXPECT_TRUE(is_returned(encoded));
  EXPECT_EQ(first_commit_time(encoded, UnixMillis(100)), UnixMillis(9));
}

TEST(Attributes, MarkOfACopy_IsOneFlagThatDecodingIgnores) {
  const MessageId place = derived_id(Incarnation(1), PartitionId(2), Offset(3), UnixMillis(4));
  const std::string plain = attributes_of_copy("", place);
  std::string marked = plain;
  mark_as_copy(marked);
  EXPECT_EQ(marked, cat('\x0c', plain.substr(1)));
  EXPECT_TRUE(is_marked_as_copy(marked));
  EXPECT_FALSE(is_marked_as_copy(plain));
  EXPECT_FALSE(is_marked_as_copy(""));
  EXPECT_EQ(encode_attributes(decode_attributes(marked)), plain);
}

TEST(Attributes, DueTime_IsAtMostTheDelayAfterTheCommit) {
  const std::string encoded =
      encode_attributes({.headers = {}, .delay = {{UnixMillis(1000), 300ms}}});
  EXPECT_EQ(due_time(encoded, UnixMillis(900)), UnixMillis(1000));
  EXPECT_EQ(due_time(encoded, UnixMillis(100)), UnixMillis(400));
  EXPECT_FALSE(due_time("", UnixMillis(100)));
}

TEST(Attributes, Headers_AreCheckedAtTheirLimits) {
  std::vector<MessageHeader> headers;
  for (std::size_t n = 0; n < kHeadersMax; ++n)
    headers.push_back({cat("h", 100 + n), std::string(508, 'x')});
  EXPECT_TRUE(check_headers(headers));
  headers[0].value += 'x';
  EXPECT_FALSE(check_headers(headers));
  for (MessageHeader& header : headers) header.value.clear();
  headers.push_back({"more", ""});
  EXPECT_FALSE(check_headers(headers));
  EXPECT_FALSE(check_headers({{"a", "1"}, {"a", "2"}}));
  EXPECT_FALSE(check_headers({{"a b", "1"}}));
  EXPECT_FALSE(check_headers({{"", "1"}}));
  EXPECT_FALSE(check_headers({{"a", "\xff"}}));
}

}  // namespace
}  // namespace narad
