#include "internal/core/config/retired_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "internal/core/config/config.h"
#include "internal/core/config/names.h"
#include "pkg/base/text.h"

namespace narad {
namespace {

// Returns the same setting as a file, a variable and a flag give it.
std::vector<ConfigInput> in_every_source(std::string_view path, const std::string& value) {
  const RetiredSetting& setting = *find_retired_setting(path);
  const std::string_view quote = setting.type == RetiredSetting::Type::text ? "\"" : "";
  const std::size_t dot = path.find('.');
  const std::string member = cat('"', path.substr(dot + 1), "\":", quote, value, quote);
  std::vector<ConfigInput> inputs(2);
  inputs[0].file_text = dot == path.npos ? cat('{', member, '}')
                                         : cat("{\"", path.substr(0, dot), "\":{", member, "}}");
  inputs[1].flags.emplace_back(path, value);
  if (!setting.env.empty()) inputs.emplace_back().env[std::string(setting.env)] = value;
  return inputs;
}

TEST(RetiredSettings, ValuesThatSelectThePresentBehaviour_AreAcceptedSilently) {
  for (const auto& [path, value] : {std::pair<const char*, std::string>("defaults", "0.15.0"),
                                    {"defaults", "0.15"},
                                    {"defaults", ""},
                                    {"defaults", defaults_of_flag("latest")},
                                    {"http.contract", "3"}}) {
    for (const ConfigInput& input : in_every_source(path, value)) {
      const auto config = load_config(input);
      ASSERT_TRUE(config) << config.error().text();
      EXPECT_THAT(config.value().warnings, ::testing::IsEmpty()) << path << '=' << value;
      EXPECT_THAT(config.value().ignored, ::testing::IsEmpty()) << path << '=' << value;
    }
  }
}

TEST(RetiredSettings, DefaultsOfRelease14_WarnOnceOfUnknownStorageClasses) {
  for (const char* value : {"0.14", "0.14.0"}) {
    for (const ConfigInput& input : in_every_source("defaults", value)) {
      EXPECT_THAT(load_config(input).value().warnings,
                  ::testing::ElementsAre(::testing::ContainsRegex("^defaults: .*storage class")));
    }
  }
}

TEST(RetiredSettings, OtherValues_AreRefusedWithTheUpgradeGuide) {
  for (const auto& [path, value] : {std::pair("defaults", "0.13.0"),
                                    {"defaults", "0.1"},
                                    {"defaults", "0.16.0"},
                                    {"defaults", "latest"},
                                    {"defaults", "14"},
                                    {"defaults", "0.14.x"},
                                    {"defaults", "0.15.0.1"},
                                    {"http.contract", "2"},
                                    {"http.contract", "4"}}) {
    for (const ConfigInput& input : in_every_source(path, value)) {
      const auto config = load_config(input);
      ASSERT_FALSE(config) << path << '=' << value;
      EXPECT_THAT(config.error().text(),
                  ::testing::AllOf(::testing::StartsWith(cat("config: ", path, ": ")),
                                   ::testing::HasSubstr("docs/changelog.md")));
    }
  }
}

TEST(RetiredSettings, GivenTwice_OnlyTheLaterSourceCounts) {
  ConfigInput input;
  input.file_text = R"({"defaults":"0.14.0","HTTP":{"Contract":2}})";
  EXPECT_FALSE(load_config(input));
  input.env = {{"NARAD_HTTP_CONTRACT", "3"}, {"NARAD_DEFAULTS", "0.15.0"}};
  EXPECT_THAT(load_config(input).value().warnings, ::testing::IsEmpty());
}

TEST(RetiredSettings, ThoseThatNeverHadAnEffect_AreListedIfGiven) {
  EXPECT_EQ(std::ranges::count(retired_settings(), nullptr, &RetiredSetting::check), 7);
  for (const RetiredSetting& setting : retired_settings()) {
    if (setting.check != nullptr) continue;
    const char* value = setting.type == RetiredSetting::Type::boolean ? "true" : "1";
    for (const ConfigInput& input : in_every_source(setting.path, value))
      EXPECT_THAT(load_config(input).value().ignored, ::testing::ElementsAre(setting.path));
  }
}

TEST(RetiredSettings, AreNeitherDescribedNorUnknown) {
  const std::vector<SettingInfo> described = describe_settings();
  std::vector<SettingValue> values;
  ASSERT_TRUE(load_config({}, &values));
  for (const RetiredSetting& setting : retired_settings()) {
    EXPECT_EQ(std::ranges::count(described, setting.path, &SettingInfo::path), 0);
    EXPECT_EQ(std::ranges::count(values, setting.path, &SettingValue::path), 0);
    EXPECT_TRUE(unknown_variables({{std::string(setting.env), ""}}).empty()) << setting.env;
  }
}

}  // namespace
}  // namespace narad
