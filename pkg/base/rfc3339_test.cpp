#include "pkg/base/rfc3339.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/text.h"

namespace narad {
namespace {

TEST(Rfc3339, ValidTimes_AreConvertedToUtcAndRoundedUp) {
  const std::pair<const char*, const char*> cases[] = {
      {"2027-03-01T09:00:00Z", "2027-03-01T09:00:00.000Z"},
      {"2027-03-01t09:00:00.5z", "2027-03-01T09:00:00.500Z"},
      {"2027-03-01 00:30:00+01:00", "2027-02-28T23:30:00.000Z"},
      {"2028-02-29T09:00:00.1230-05:30", "2028-02-29T14:30:00.123Z"},
      {"2027-03-01T09:00:00.999000001Z", "2027-03-01T09:00:01.000Z"},
      {"2016-12-31T23:59:60Z", "2017-01-01T00:00:00.000Z"},
      {"1969-12-31T23:59:59Z", "1969-12-31T23:59:59.000Z"}};
  for (const auto& [text, utc] : cases) EXPECT_EQ(format_rfc3339(parse_rfc3339(text).value()), utc);
}

TEST(Rfc3339, OtherTexts_AreRefused) {
  for (const char* text :
       {"", "2027-03-01", "2027-03-01T09:00Z", "2027-02-29T09:00:00Z", "2027-13-01T09:00:00Z",
        "2027-03-01T24:00:00Z", "2027-03-01T09:00:00.Z", "2027-03-01T09:00:00+0100",
        "2027-03-01T09:00:00+24:00", "2027-03-01T09:00:00Z ", "1803891600"}) {
    EXPECT_FALSE(parse_rfc3339(text)) << text;
  }
  for (const char* local : {"2027-03-01T09:00:00", "2027-03-01T09:00:00.25"})
    EXPECT_THAT(parse_rfc3339(local).error().text(), ::testing::HasSubstr("has no offset"));
}

}  // namespace
}  // namespace narad
