#include "internal/frontend/api/messages/batch.h"

#include <gtest/gtest.h>

#include <cstring>

#include "internal/frontend/api/messages/batch_for_test.h"
#include "internal/frontend/api/options.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

std::string record(std::string_view key, std::string_view value) {
  return cat(u32(static_cast<std::uint32_t>(key.size())),
             u32(static_cast<std::uint32_t>(value.size())), key, value);
}
std::string problem(const Result<std::vector<BatchRecord>>& parsed) {
  return parsed ? "none" : cat(to_string(parsed.error().code()), ": ", parsed.error().text());
}

TEST(BinaryBatch, EveryTruncation_IsRefusedWithTheRecordNamed) {
  const std::string body = "NRB1" + u32(2) + record("k", "value") + record("", "v");
  ASSERT_TRUE(parse_binary_batch(body)) << problem(parse_binary_batch(body));
  for (std::size_t n = 0; n < body.size(); ++n) {
    const auto parsed = parse_binary_batch(body.substr(0, n));
    ASSERT_FALSE(parsed) << n;
    EXPECT_EQ(parsed.error().code(), Errc::invalid_argument);
  }
  EXPECT_EQ(problem(parse_binary_batch(body.substr(0, body.size() - 1))),
            "invalid_argument: record 2: the record is truncated");
  EXPECT_EQ(problem(parse_binary_batch(body + "x")),
            "invalid_argument: 1 bytes follow the last record");
}

TEST(BinaryBatch, Limits_AreEnforcedBeforeAnythingIsAllocated) {
  EXPECT_EQ(problem(parse_binary_batch("NRB3" + u32(1))),
            "invalid_argument: not a batch: it must begin with NRB1 or NRB2");
  EXPECT_EQ(problem(parse_binary_batch("NRB1" + u32(0))),
            "invalid_argument: a batch has at least one record");
  EXPECT_EQ(problem(parse_binary_batch("NRB1" + u32(10'001))),
            "invalid_argument: a batch has at most 10000 records");
  EXPECT_EQ(problem(parse_binary_batch("NRB1" + u32(1) + u32(0xffffffff) + u32(0xffffffff))),
            "invalid_argument: record 1: the record is truncated");
  EXPECT_EQ(problem(parse_binary_batch("NRB1" + u32(1) + record("k", ""))),
            "invalid_argument: record 1: message required");
  EXPECT_EQ(problem(parse_binary_batch("NRB1" + u32(1) + record(std::string(65'537, 'k'), "v"))),
            "invalid_argument: record 1: key over 65536 bytes");
  const std::string mebibyte(kMessageBytesMax, 'v');
  EXPECT_TRUE(parse_binary_batch("NRB1" + u32(1) + record("", mebibyte)));
  EXPECT_EQ(problem(parse_binary_batch("NRB1" + u32(1) + record("", mebibyte + "v"))),
            "too_large: record 1: message over 1048576 bytes");
}

TEST(LineBatch, MalformedLines_AreNamed) {
  const auto second = [](std::string_view line) {
    return problem(parse_ndjson_batch(cat("{\"value\":1}\n\n", line)));
  };
  EXPECT_TRUE(second("{").starts_with("invalid_argument: record 2: line 3: invalid json: "));
  EXPECT_EQ(second("[]"), "invalid_argument: record 2: line 3: invalid json: expected an object");
  EXPECT_EQ(second("{\"value\":1,\"more\":2}"),
            "invalid_argument: record 2: line 3: invalid json: unknown field \"more\"");
  EXPECT_EQ(second("{}"), "invalid_argument: record 2: line 3: give either value or value_base64");
  EXPECT_EQ(second("{\"value\":1,\"value_base64\":\"AA==\"}"),
            "invalid_argument: record 2: line 3: give either value or value_base64");
  EXPECT_EQ(second("{\"value_base64\":\"AA\"}"),
            "invalid_argument: record 2: line 3: value_base64 is not a string of padded base64");
  EXPECT_EQ(second("{\"value_base64\":null}"),
            "invalid_argument: record 2: line 3: value_base64 is not a string of padded base64");
  EXPECT_EQ(second("{\"key\":1,\"value\":1}"),
            "invalid_argument: record 2: line 3: key is not a string");
  EXPECT_EQ(second("{\"value\":\"\"}"), "invalid_argument: record 2: line 3: message required");
  EXPECT_EQ(problem(parse_ndjson_batch(" \n\r\n")),
            "invalid_argument: a batch has at least one record");
  std::string many;
  for (int i = 0; i < 10'001; ++i) many += "{\"value\":1}\n";
  EXPECT_EQ(problem(parse_ndjson_batch(many)),
            "invalid_argument: a batch has at most 10000 records");
}

TEST(NdjsonBatch, LineThatCannotFit_IsRefusedBeforeItIsParsed) {
  // Not JSON, so only a check that comes before the parser can say that it is too large.
  std::string numbers = R"({"value":[)";
  while (numbers.size() < 2 * kMessageBytesMax) numbers += "1,";
  for (const std::string& line :
       {numbers, R"({"value":")" + std::string(8 * kMessageBytesMax, 'x')}) {
    const auto parsed = parse_ndjson_batch(line);
    ASSERT_FALSE(parsed);
    EXPECT_EQ(parsed.error().code(), Errc::too_large);
  }
}

TEST(NdjsonBatch, JsonArray_IsRecognised) {
  for (const char* body : {R"([{"value":1},{"value":2}])", " [\n  {\"value\": 1}\n]\n"}) {
    EXPECT_TRUE(problem(parse_ndjson_batch(body))
                    .starts_with("invalid_argument: record 1: line 1: the body is a JSON array"));
  }
}

TEST(NdjsonBatch, KeyBase64_MayBeAnyBytesOrNone) {
  const auto parsed = parse_ndjson_batch(
      "{\"key_base64\":\"/wA=\",\"value\":1}\n{\"key_base64\":\"\",\"value\":2}\n{\"value\":3}");
  ASSERT_TRUE(parsed) << problem(parsed);
  EXPECT_EQ(parsed.value()[0].key, std::string("\xff\0", 2));
  EXPECT_EQ(parsed.value()[1].key, "");
  EXPECT_EQ(parsed.value()[2].key, "");
  EXPECT_EQ(problem(parse_ndjson_batch(R"({"key":"a","key_base64":"","value":1})")),
            "invalid_argument: record 1: line 1: give key or key_base64, not both");
  EXPECT_EQ(problem(parse_ndjson_batch(R"({"key_base64":"a","value":1})")),
            "invalid_argument: record 1: line 1: key_base64 is not a string of padded base64");
}

TEST(JsonBatch, Payload_IsItsJsonTextByteForByte) {
  const std::string deep = std::string(1000, '[') + std::string(1000, ']');
  for (const std::string& payload :
       std::vector<std::string>{R"("text")", R"("")", R"("a\\")", "null", "-1.50e3", "true", "[]",
                                "{ \"a\" : [\"}]\\\"\", 1],\n\"b\":{}}", deep}) {
    for (const char* rest : {"}", " , \"key\":\"k\"}", "\n}"}) {
      const auto parsed =
          parse_json_batch(cat(" \n", messages(cat(R"({ "payload" : )", payload, rest)), "\n"));
      ASSERT_TRUE(parsed) << payload << problem(parsed);
      ASSERT_EQ(parsed.value().size(), 1u);
      EXPECT_EQ(parsed.value()[0].value, payload);
    }
  }
}

TEST(JsonBatch, Fields_AreDecoded) {
  const auto parsed = parse_json_batch(
      messages(R"({"\u006bey":"a\n","Payload":1,"partition":null,"payload_encoding":""},)"
               R"({"key":"\/w==","key_encoding":"base64","payload":"aGk=",)"
               R"("payload_encoding":"base64","partition":2},{"key":null,"payload":3})"));
  ASSERT_TRUE(parsed) << problem(parsed);
  const std::vector<BatchRecord>& records = parsed.value();
  ASSERT_EQ(records.size(), 3u);
  EXPECT_EQ(records[0].key, "a\n");
  EXPECT_EQ(records[0].partition, std::nullopt);
  EXPECT_EQ(records[1].key, "\xff");
  EXPECT_EQ(records[1].value, "hi");
  EXPECT_EQ(records[1].partition, 2u);
  EXPECT_EQ(records[2].key, "");
}

TEST(JsonBatch, InvalidMessage_IsNamedByItsIndexFromZero) {
  const std::pair<std::string, std::string> cases[] = {
      {"{}", "message required"},
      {R"({"payload":"","payload_encoding":"base64"})", "message required"},
      {"7", "invalid json: expected an object"},
      {R"({"payload":1,"value":1})", R"(invalid json: unknown field "value")"},
      {R"({"payload":1,"payload_encoding":"hex"})",
       R"(payload_encoding must be "base64" or absent)"},
      {R"({"payload":1,"key_encoding":1})", R"(key_encoding must be "base64" or absent)"},
      {R"({"payload":"aGk","payload_encoding":"base64"})",
       "payload is not a string of padded base64"},
      {R"({"payload":1234,"payload_encoding":"base64"})",
       "payload is not a string of padded base64"},
      {R"({"payload":1,"key":"_w==","key_encoding":"base64"})",
       "key is not a string of padded base64"},
      {R"({"payload":1,"key":5})", "key is not a string"},
      {cat(R"({"payload":1,"key":")", std::string(65'537, 'k'), "\"}"), "key over 65536 bytes"},
      {R"({"payload":1,"partition":-1})", "invalid partition"},
      {R"({"payload":1,"partition":1.5})", "invalid partition"},
      {R"({"payload":1,"partition":"1"})", "invalid partition"}};
  for (const auto& [message, why] : cases) {
    EXPECT_EQ(problem(parse_json_batch(messages(cat(R"({"payload":1},)", message)))),
              "invalid_argument: message 1: " + why);
  }
}

TEST(JsonBatch, InvalidBody_IsRefused) {
  for (const char* body : {"", "{}", R"({"messages":null})", R"({"messages":[ ]})"}) {
    EXPECT_EQ(problem(parse_json_batch(body)), "invalid_argument: messages required");
  }
  for (const char* body : {"[]", "1", R"({"messages":{}})", R"({"messages":[{"payload":1}],"x":1})",
                           R"({"messages":[{"payload":1}])", R"({"messages":[{"payload":1}]} x)"}) {
    EXPECT_TRUE(problem(parse_json_batch(body)).starts_with("invalid_argument: invalid json: "))
        << body;
  }
}

TEST(JsonBatch, Limits_AreExact) {
  std::string list = R"({"payload":1})";
  for (int i = 1; i < 1000; ++i) list += R"(,{"payload":1})";
  EXPECT_TRUE(parse_json_batch(messages(list)));
  EXPECT_EQ(problem(parse_json_batch(messages("{}," + list))),
            "invalid_argument: too many messages: a batch has at most 1000");
  const auto of_size = [](std::size_t bytes) {
    return messages(cat(R"({"payload_encoding":"base64","payload":")",
                        to_base64(as_bytes(std::string(bytes, 'x'))), "\"}"));
  };
  EXPECT_TRUE(parse_json_batch(of_size(kMessageBytesMax)));
  EXPECT_EQ(problem(parse_json_batch(of_size(kMessageBytesMax + 1))),
            "too_large: message 0: message too large");
}

}  // namespace
}  // namespace narad::api
