#include "pkg/base/text_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace narad {
namespace {

std::string text_or_refusal(std::string_view bytes) {
  const auto text = text_of_file(bytes);
  return text ? std::string(text.value()) : text.error().text();
}

TEST(TextFile, Utf8_LosesOnlyItsByteOrderMark) {
  for (const std::string text : {"", "a", "caf\u00e9\r\n\U0001F600\n", "a\n\ufeffb"}) {
    EXPECT_EQ(text_or_refusal(text), text);
    EXPECT_EQ(text_or_refusal("\ufeff" + text), text);
  }
}

TEST(TextFile, OtherEncodings_AreRefusedWithTheLineAndTheRemedy) {
  using namespace std::string_view_literals;
  using ::testing::StartsWith;
  EXPECT_THAT(text_or_refusal("\xff\xfe{\0}\0"sv), StartsWith("line 1: this is not UTF-8"));
  EXPECT_THAT(text_or_refusal("{\0}\0"sv), StartsWith("line 1: this is not UTF-8"));
  EXPECT_THAT(text_or_refusal("a\r\nb\r\ncaf\xe9\r\n"), StartsWith("line 3: this is not UTF-8"));
  EXPECT_THAT(text_or_refusal("\xc3"), ::testing::EndsWith("save it as UTF-8"));
}

}  // namespace
}  // namespace narad
