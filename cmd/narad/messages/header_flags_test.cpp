#include "cmd/narad/messages/header_flags.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace narad::cli {
namespace {

TEST(HeaderFlags, Values_AreSplitAtTheFirstEqualsSign) {
  const auto headers = parse_header_flags({{"Query=a=b,c", "empty="}, {"sum=/w=="}});
  const std::vector<client::Header> expected = {
      {"Query", "a=b,c"}, {"empty"}, {"sum", "\xff", true}};
  ASSERT_TRUE(headers);
  EXPECT_TRUE(headers.value() == expected);
}

TEST(HeaderFlags, BadValue_IsRefusedWithItsReason) {
  const std::vector<std::pair<HeaderFlags, const char*>> cases = {
      {{{"name"}}, "must be NAME=VALUE"},
      {{{"=x"}}, "must be NAME=VALUE"},
      {{{"a=\xff"}}, "use --binary-header"},
      {{{"a b=1"}}, "name"},
      {{{}, {"a=/w"}}, "not padded base64"},
      {{{"a=1"}, {"a=/w=="}}, "more than once"},
      {{{"a=" + std::string(32 << 10, 'x')}}, "the limit is 32768"}};
  for (const auto& [flags, reason] : cases) {
    const auto headers = parse_header_flags(flags);
    ASSERT_FALSE(headers) << reason;
    EXPECT_THAT(headers.error().text(), ::testing::HasSubstr(reason));
  }
}

}  // namespace
}  // namespace narad::cli
