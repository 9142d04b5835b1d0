// Tests that hold for every row of the table of topic settings.
#include "internal/frontend/api/topics/settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/cluster/metastore/rules/features.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

using metastore::SettingKind;
using metastore::TopicValue;

TopicValue sample_of(const TopicSetting& setting) {
  if (setting.kind == SettingKind::topic || setting.kind == SettingKind::text) return {0, "a"};
  return {setting.min};
}

TEST(TopicSettings, EachOne_SurvivesTheEncodingOfBothCommands) {
  for (const TopicSetting& setting : topic_settings()) {
    metastore::CreateTopic create;
    metastore::UpdateTopic update;
    setting.field.set(create, sample_of(setting));
    metastore::copy_settings(create, update);
    const metastore::Command created = metastore::decode_command(metastore::encode(create));
    const metastore::Command updated = metastore::decode_command(metastore::encode(update));
    EXPECT_EQ(setting.field.get(std::get<metastore::CreateTopic>(created)), sample_of(setting))
        << setting.name;
    EXPECT_EQ(setting.field.get(std::get<metastore::UpdateTopic>(updated)), sample_of(setting))
        << setting.name;
  }
}

TEST(TopicSettings, EachOne_ReadsBackFromItsJson) {
  for (const TopicSetting& setting : topic_settings()) {
    const auto body = json::Document::parse(
        cat("{\"", setting.name, "\":", setting_json(setting, sample_of(setting)), '}'), 2);
    json::Fields fields(body.value().root());
    metastore::TopicPatch patch;
    EXPECT_TRUE(read_setting(fields, setting, patch) && fields.finish() &&
                check_setting(setting, patch, kHttpApi))
        << setting.name;
    EXPECT_EQ(setting.field.get(patch), sample_of(setting)) << setting.name;
  }
}

TEST(TopicSettings, NumberOutsideTheRange_IsRefusedWithALimitThatIsTrue) {
  for (const TopicSetting& setting : topic_settings()) {
    if (setting.rule.empty()) continue;
    for (const std::int64_t number : {std::int64_t{-1}, std::int64_t{1} << 32}) {
      metastore::TopicPatch patch;
      setting.field.set(patch, TopicValue{number});
      EXPECT_EQ(check_setting(setting, patch, kHttpApi).has_value(), setting.in_range(number))
          << setting.name;
    }
    const std::int64_t limit = setting.max != INT64_MAX ? setting.max : setting.min;
    if (limit == 1) continue;
    EXPECT_THAT(std::string(setting.rule), testing::HasSubstr(setting_json(setting, {limit})));
  }
}

}  // namespace
}  // namespace narad::api
