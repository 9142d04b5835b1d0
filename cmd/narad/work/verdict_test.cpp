#include "cmd/narad/work/verdict.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cmd/narad/work/error_line.h"
#include "cmd/narad/work/job_description.h"
#include "pkg/base/text.h"

namespace narad::cli::work {
namespace {

using namespace std::chrono_literals;

TEST(WorkVerdict, ExitStatus_ChoosesTheSettlementAndTheReason) {
  EXPECT_EQ(verdict_of_command({0, 0, "noise"}).ending, Ending::ack);
  EXPECT_EQ(verdict_of_command({65}).ending, Ending::reject);
  EXPECT_EQ(verdict_of_command({75}).ending, Ending::snooze);
  EXPECT_EQ(verdict_of_command({0, 9}).ending, Ending::nack);
  EXPECT_EQ(verdict_of_command({0, 9}).reason, "killed by signal 9");
  EXPECT_EQ(verdict_of_command({3, 0, " caf\xe9 "}).reason, "exit status 3: caf?");
  EXPECT_EQ(verdict_of_command({3, 0, "noise", "no user\n"}).reason, "no user");
  EXPECT_LE(verdict_of_command({3, 0, std::string(999, 'x')}).reason.size(), 256U);
}

TEST(WorkVerdict, ResponseStatus_ChoosesTheSettlementAndTheDelay) {
  EXPECT_EQ(verdict_of_response(204, "", {}).ending, Ending::ack);
  EXPECT_EQ(verdict_of_response(302, "", {}).ending, Ending::nack);
  EXPECT_EQ(verdict_of_response(422, "\nbad\r\nmore", {}).reason, "HTTP 422: bad");
  EXPECT_EQ(verdict_of_response(422, "", {}).ending, Ending::reject);
  EXPECT_EQ(verdict_of_response(429, "", {}).delay, std::nullopt);
  EXPECT_EQ(verdict_of_response(503, "", 0s).delay, 1s);
  EXPECT_EQ(verdict_of_response(503, "", 100h).delay, 12h);
  EXPECT_EQ(verdict_of_response(500, "", 5s).delay, std::nullopt);
}

TEST(LastLine, OutputInAnyPieces_GivesTheSameLine) {
  constexpr std::string_view kOutput = "first\r\n50%\rthe last  one\n \n\n";
  for (std::size_t size = 1; size <= kOutput.size(); ++size) {
    LastLine last;
    for (std::size_t at = 0; at < kOutput.size(); at += size) last.add(kOutput.substr(at, size));
    EXPECT_EQ(last.text(), "the last  one") << size;
  }
}

TEST(LastLine, EndlessLine_KeepsItsBeginningAndItsEnd) {
  LastLine last;
  last.add("begin");
  for (int i = 0; i < 100; ++i) last.add(std::string(1000, 'x'));
  last.add("end");
  EXPECT_THAT(last.text(), ::testing::MatchesRegex("beginx{1,512}end"));
}

TEST(LastLine, StackTraceAtTheEnd_GivesTheLineOfItsError) {
  const std::pair<const char*, const char*> outputs[] = {
      {"x\nError: no file\n    at f (a.js:1:7)\n    at b.js:2 {\n  errno: -2\n}\n\nNode.js "
       "v20.2.0\n",
       "Error: no file"},
      {"A: a\n\tat B.b(B.java:3)\nCaused by: C: c\n\tat D.d(D.java:4)\n\t... 1 more\n",
       "Caused by: C: c"},
      {"panic: no user\n\ngoroutine 1 [running]:\nmain.main()\n\t/a/main.go:4 +0x25\n",
       "panic: no user"},
      {"Error: old\n    at f (a.js:1:7)\n\x1b[1;31mdisk full\x1b[0m\n", "disk full"},
      {"thrown\n\nNode.js v20.2.0\n", "Node.js v20.2.0"}};
  for (const auto& [output, line] : outputs) {
    LastLine last;
    last.add(output);
    EXPECT_EQ(last.text(), line);
  }
}

TEST(Verdict, ResponseWithIndentedJson_GivesItAsOneLine) {
  EXPECT_EQ(verdict_of_response(422, "{\r\n  \"error\": \"no user\"\r\n}", {}).reason,
            R"(HTTP 422: {"error": "no user"})");
}

TEST(JobDescription, KeyThatIsNotPlainText_IsNoVariableAndAFieldInBase64) {
  client::Received message;
  for (const std::string& key :
       {std::string("a\r\nb: c"), std::string("a\0b", 3), std::string("\xff")}) {
    message.key = key;
    EXPECT_EQ(job_variables(message).size(), 3U);
    EXPECT_EQ(job_fields(message).value().get("X-Narad-Binary-Key"), to_base64(as_bytes(key)));
  }
  EXPECT_THAT(job_file_text(message),
              ::testing::HasSubstr(R"("key":"/w==","key_encoding":"base64")"));
  message.key = std::string(1025, 'k');
  EXPECT_EQ(job_variables(message).size(), 3U);
  message.key = "$(x) k";
  EXPECT_EQ(job_variables(message).back(), "NARAD_JOB_KEY=$(x) k");
}

TEST(JobDescription, Headers_AreTheFieldsOfAProduceUpTo32KiB) {
  client::Received message;
  message.headers = {{"a", "text"}, {"b", "hi", true}, {"c", " x"}, {"traceparent", "00-1"}};
  const http::Headers fields = job_fields(message).value();
  EXPECT_EQ(fields.get("X-Narad-Header-a"), "text");
  EXPECT_EQ(fields.get("X-Narad-Binary-Header-b"), "aGk=");
  EXPECT_EQ(fields.get("X-Narad-Binary-Header-c"), "IHg=");
  EXPECT_EQ(fields.get("traceparent"), "00-1");
  message.headers = {{"a", std::string(32 << 10, 'x')}};
  EXPECT_EQ(job_fields(message).error().code(), Errc::too_large);
}

}  // namespace
}  // namespace narad::cli::work
