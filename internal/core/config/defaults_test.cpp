#include "internal/core/config/defaults.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/core/config/config.h"

namespace narad {
namespace {

Result<Config> config_in_file(std::string text) {
  ConfigInput input;
  input.file_text = std::move(text);
  return load_config(input);
}

TEST(Defaults, OfThisRelease_ApplyUnlessASettingIsGiven) {
  EXPECT_EQ(config_in_file("{}").value().http.contract, 2U);
  EXPECT_EQ(config_in_file(R"({"defaults":"0.13.0"})").value().http.contract, 2U);
  EXPECT_EQ(config_in_file(R"({"defaults":"0.14"})").value().http.contract, 3U);
  EXPECT_EQ(config_in_file(R"({"http":{"contract":2},"defaults":"0.14.0"})").value().http.contract,
            2U);
}

TEST(Defaults, ValueThatIsNoKnownRelease_IsRefused) {
  for (const char* value : {"latest", "0.16.0", "1.0", "14", "0.14.x", "v0.14.0", "0.14.0.1", "."})
    EXPECT_FALSE(check_defaults(value)) << value;
  EXPECT_THAT(config_in_file(R"({"defaults":"latest"})").error().text(),
              ::testing::HasSubstr(kLatestDefaults));
}

TEST(Defaults, DurationWithoutAUnit_IsRefusedOnlyWithThem) {
  EXPECT_TRUE(config_in_file(R"({"http":{"idle_timeout":60}})"));
  EXPECT_TRUE(config_in_file(R"({"defaults":"0.14.0","replication":{"replace_after":0}})"));
  EXPECT_THAT(config_in_file(R"({"http":{"idle_timeout":60},"defaults":"0.14.0"})").error().text(),
              ::testing::HasSubstr("http.idle_timeout: a duration needs a unit"));
}

}  // namespace
}  // namespace narad
