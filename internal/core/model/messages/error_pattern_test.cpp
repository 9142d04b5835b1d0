#include "internal/core/model/messages/error_pattern.h"

#include <gtest/gtest.h>

#include <fstream>
#include <map>

#include "internal/core/model/queues/receipt.h"
#include "pkg/base/mend.h"

namespace narad {
namespace {

TEST(ErrorPattern, LongNumbers_HidesIdsAndTimesButNotStatusCodes) {
  const auto pattern = [](const char* text) { return pattern_of(text, Grouping::long_numbers); };
  EXPECT_EQ(pattern("HTTP 503 for user 40213."), "HTTP 503 for user *.");
  EXPECT_EQ(pattern("job 0190abcd-0000-7000 at 10.0.0.7:80, no"), "job * at *, no");
  for (const char* code :
       {"ORA-00001", "SQLSTATE 23505", "errno=1001:disk_full", "E1001 at", "1062"})
    EXPECT_EQ(pattern(code), code);
  EXPECT_EQ(pattern("ERROR 1062 for ID 40213 order_12345:bad"), "ERROR 1062 for ID * order_*:bad");
  EXPECT_EQ(pattern("\xc3\xa4-"), "\xc3\xa4-");
}

// Redrives store the hashes of these patterns.
TEST(ErrorPattern, Values_HidesAddressesIdsPathsAndQuotedValues) {
  const std::pair<const char*, const char*> cases[] = {
      {"550 <ana@example.com> relay denied", "550 <*> relay denied"},
      {"exit status 1: no user 7, and no order 450.", "exit status 1: no user *, and no order *."},
      {"dial tcp [fe80::1]:443: i/o timeout", "dial tcp [*]:*: i/o timeout"},
      {R"(Get "https://a.example/x?y=1": got 502)", R"(Get "*": got 502)"},
      {"can't open '/srv/a b.pdf' or C:\\x.txt", "can't open '*' or *"},
      {"Key (name)=(ana) user=bo code=busy", "Key (name)=(*) user=* code=busy"},
      {R"({"error":"rate_limited","id":"ab"})", R"({"error":"rate_limited","id":"*"})"},
      {"ValueError('bad amount 7') KeyError('vat')", "ValueError('bad amount *') KeyError('*')"},
      {"psycopg2.errors.UniqueViolation at 12:00:01", "psycopg2.errors.UniqueViolation at *"},
      {"first line\nsecond [...] third\nlast 7\n", "first line [...] last *"}};
  for (const auto& [text, pattern] : cases) EXPECT_EQ(pattern_of(text, Grouping::values), pattern);
  for (const char* code : {"ORA-00001", "SQLSTATE 23505", "errno=1001:disk_full", "failed: E11000",
                           "HTTP/1.1 503", "socket.timeout: timed out", "'", "=(", " [...] ", ""})
    EXPECT_EQ(pattern_of(code, Grouping::values), code);
}

TEST(ErrorPattern, QuotedMessageOfAnError_Stays) {
  for (const char* text : {R"(HTTP 422: {"errors":["customer deleted"]})",
                           "Error: 'Invalid API key'", R"(HTTP 500: "database is down")"})
    EXPECT_EQ(pattern_of(text, Grouping::values), text);
}

TEST(ErrorPattern, RealErrorsOfFourLanguages_HaveOneCauseEach) {
  std::ifstream file("testdata/messages/errors.tsv");
  std::map<std::string, std::string> pattern_by_error, error_by_pattern;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    const std::string error = line.substr(0, line.find('\t'));
    std::string text = line.substr(error.size() + 1);
    for (std::size_t at = 0; (at = text.find("\\n", at)) != text.npos;) text.replace(at, 2, "\n");
    const std::string pattern = pattern_of(mended(text, kRejectReasonBytesMax), Grouping::values);
    EXPECT_EQ(pattern_by_error.try_emplace(error, pattern).first->second, pattern) << text;
    EXPECT_EQ(error_by_pattern.try_emplace(pattern, error).first->second, error) << pattern;
  }
  EXPECT_GE(pattern_by_error.size(), 40U);
}

}  // namespace
}  // namespace narad
