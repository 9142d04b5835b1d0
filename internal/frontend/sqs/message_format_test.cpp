#include "internal/frontend/sqs/message_format.h"

#include <gmock/gmock.h>

#include "internal/frontend/sqs/sqs_for_test.h"
#include "pkg/base/text.h"

namespace narad::sqs {
namespace {

using testing::HasSubstr;
using testing::Not;

Result<SentMessage> sent_with(std::string_view members) {
  return read_sent_message(Body(cat(R"({"MessageBody":"b",)", members, '}')).parameters);
}

Result<SentMessage> sent_with_attribute(std::string_view name, std::string_view type,
                                        std::string_view value) {
  return sent_with(cat(R"("MessageAttributes":{")", name, R"(":{"DataType":")", type,
                       R"(","StringValue":")", value, "\"}}"));
}

std::string as_received(std::string payload, const MessageAttributes& attributes,
                        const WantedAttributes& wanted) {
  broker::LeasedMessage leased;
  leased.record.payload = std::move(payload);
  leased.record.attributes = encode_attributes(attributes);
  leased.delivery_count = 1;
  json::Writer w;
  write_received_message(w, {Topic(), leased, UnixMillis(0), "r"}, wanted);
  return w.take();
}

TEST(SqsMessage, Digests_AreThoseOfAws) {
  const SentMessage sent = sent_with_attribute("timestamp", "Number", "1493147359900").value();
  EXPECT_EQ(sent.body_md5, "92eb5ffee6ae2fec3ad71c777531578f");
  EXPECT_EQ(sent.attributes_md5, "235c5c510d26fb653d073faed50ae77c");
  EXPECT_EQ(sent.bytes, 1u + 9 + 6 + 13);
}

TEST(SqsMessage, Attributes_ComeBackWithTheirTypesAndDigest) {
  const std::string attributes =
      R"("MessageAttributes":{"B":{"DataType":"Binary.gif","BinaryValue":"AP8="},)"
      R"("a.n":{"DataType":"Number","StringValue":"01.50"},)"
      R"("s":{"DataType":"String","StringValue":"é"}})";
  const SentMessage sent =
      sent_with(attributes + R"(,"MessageSystemAttributes":{"AWSTraceHeader":)"
                             R"({"DataType":"String","StringValue":"Root=1"}})")
          .value();
  const MessageAttributes stored{.headers = sent.record.headers};
  const std::string all = as_received("b", stored, {{"AWSTraceHeader"}, {"All"}});
  EXPECT_THAT(all, HasSubstr(attributes));
  EXPECT_THAT(all, HasSubstr(sent.attributes_md5));
  EXPECT_THAT(all, HasSubstr(R"("Attributes":{"AWSTraceHeader":"Root=1"})"));
  EXPECT_THAT(
      as_received("b", stored, {{}, {"a.*"}}),
      HasSubstr(R"("MessageAttributes":{"a.n":{"DataType":"Number","StringValue":"01.50"}})"));
  EXPECT_THAT(as_received("b", stored, {}), Not(HasSubstr("Attributes")));
}

TEST(SqsMessage, InvalidAttribute_IsRefused) {
  const std::array<const char*, 3> invalid[] = {
      {"AWS.x", "String", "v"}, {"amazon.x", "String", "v"},  {"a..b", "String", "v"},
      {".a", "String", "v"},    {"sqs!types", "String", "v"}, {"a", "Text", "v"},
      {"a", "String.", "v"},    {"a", "String", ""},          {"a", "Binary", "v"},
      {"a", "Number", "nan"},   {"a", "Number", "1e127"},     {"a", "String", "\\u0001"}};
  for (const auto& [name, type, value] : invalid) {
    EXPECT_EQ(code_of(sent_with_attribute(name, type, value)), "InvalidParameterValue")
        << name << ' ' << type << ' ' << value;
  }
  EXPECT_EQ(
      code_of(sent_with_attribute("a", "String", std::string(kHeadersAndPayloadBytesMax, 'x'))),
      "InvalidParameterValue");
}

TEST(SqsMessage, BodyOutsideXmlOrInvalidId_IsRefused) {
  EXPECT_EQ(code_of(sent_with(R"("MessageBody":"\t\n\r😀")")), "ok");
  EXPECT_EQ(code_of(sent_with(R"("MessageBody":"\u0000")")), "InvalidMessageContents");
  EXPECT_EQ(code_of(sent_with(R"("MessageBody":"\uffff")")), "InvalidMessageContents");
  EXPECT_EQ(code_of(sent_with(R"("MessageDeduplicationId":"d d")")), "InvalidParameterValue");
  EXPECT_EQ(code_of(sent_with(R"("MessageGroupId":"")")), "InvalidParameterValue");
  EXPECT_EQ(code_of(sent_with(R"("DelaySeconds":901)")), "InvalidParameterValue");
}

TEST(SqsMessage, BinaryPayload_IsBase64AndAlwaysMarked) {
  const std::string got = as_received("\xff\xfe", {}, {});
  EXPECT_THAT(got, HasSubstr(cat(md5_of_body("//4="), R"(","Body":"//4=")")));
  EXPECT_THAT(got,
              HasSubstr(R"("Narad.BodyEncoding":{"DataType":"String","StringValue":"base64"})"));
}

TEST(SqsMessage, ListOfTypesFromANativeProducer_CountsOnlyWhereItFits) {
  for (const char* types : {"not JSON", "[]", R"({"a":"Binary"})", R"({"a":7})"}) {
    const MessageAttributes stored{.headers = {{"a", "v"}, {std::string(kTypesHeader), types}}};
    EXPECT_THAT(as_received("b", stored, {{}, {"All"}}),
                HasSubstr(R"(:{"a":{"DataType":"String","StringValue":"v"}})"));
  }
}

TEST(SqsMessage, DeadLetter_KeepsItsCountAndSendTime) {
  DeadLetterOrigin origin;
  origin.topic = "source";
  origin.deliveries = 3;
  origin.uncounted_receives = 2;
  origin.produced_at = UnixMillis(1234);
  const std::string got = as_received("b", {.headers = {}, .origins = {origin}}, {{"All"}, {}});
  EXPECT_THAT(got, HasSubstr(R"("ApproximateReceiveCount":"6")"));
  EXPECT_THAT(got, HasSubstr(R"("SentTimestamp":"1234")"));
  EXPECT_THAT(got, HasSubstr(R"("arn:aws:sqs:r:000000000000:source")"));
}

}  // namespace
}  // namespace narad::sqs
