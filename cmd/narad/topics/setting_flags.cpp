#include "cmd/narad/topics/setting_flags.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "cmd/narad/common/session.h"
#include "cmd/narad/topics/queue_view.h"
#include "internal/cluster/metastore/topic_settings.h"
#include "internal/core/model/queues/fairness.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

using metastore::SettingKind;
using metastore::topic_setting;
using metastore::TopicSetting;

bool has_setting_flag(TopicCommand command, const metastore::SettingFlag& flag) {
  return !flag.name.empty() && (command == TopicCommand::add ? !flag.help.empty() : flag.in_edit);
}

FlagSpec setting_flag_spec(TopicCommand command, const TopicSetting& setting) {
  const metastore::SettingFlag& flag = setting.flag;
  const bool own_help = command != TopicCommand::add && !flag.edit_help.empty();
  const auto spec = [&](FlagKind kind, std::string_view default_value) {
    return FlagSpec{flag.name,
                    0,
                    kind,
                    default_value,
                    flag.value_name,
                    own_help ? flag.edit_help : flag.help,
                    own_help ? 1 : 0,
                    flag.count_max};
  };
  if (setting.kind == SettingKind::count) return spec(FlagKind::integer, "0");
  if (setting.kind == SettingKind::duration) return spec(FlagKind::duration, "0");
  if (setting.kind == SettingKind::replay) return spec(FlagKind::duration, "0");
  if (setting.kind == SettingKind::boolean) return spec(FlagKind::boolean, "false");
  if (setting.kind == SettingKind::scope) return spec(FlagKind::choice, "key");
  return spec(FlagKind::text, "");
}

// Returns a count, a size or a duration as the API takes it, or a rate as it is kept. -1 keeps
// messages for ever. An invalid size or rate is negative.
std::int64_t setting_number(const Arguments& args, const TopicSetting& setting) {
  const std::string_view name = setting.flag.name;
  if (setting.kind == SettingKind::count) return args.integer(name);
  if (setting.kind == SettingKind::size) {
    const Result<std::uint64_t> bytes = parse_bytes(args.text(name));
    return bytes && bytes.value() <= INT64_MAX ? static_cast<std::int64_t>(bytes.value()) : -1;
  }
  if (setting.kind == SettingKind::rate)
    return kept_rate(parse_number<double>(args.text(name)).value_or(-1));
  if (args.text(name) == "forever") return -1;
  if (args.text(name) == "off") return 0;
  return std::chrono::duration_cast<std::chrono::milliseconds>(args.duration(name)).count();
}

// Returns whether the API takes the flag's value as a string.
bool is_text(const Arguments& args, const TopicSetting& setting) {
  if (setting.kind == SettingKind::replay) return args.text(setting.flag.name) == "retention";
  return setting.kind != SettingKind::count && setting.kind != SettingKind::duration &&
         setting.kind != SettingKind::size;
}

Result<void> check_setting_flag(const Arguments& args, const TopicSetting& setting) {
  const metastore::SettingFlag& flag = setting.flag;
  if (flag.rule.empty() || !args.given(flag.name)) return ok();
  const bool forever = setting.kind == SettingKind::duration && args.text(flag.name) == "forever";
  const bool valid = setting.kind == SettingKind::multiplier
                         ? parse_backoff_multiplier(args.text(flag.name)).has_value()
                         : forever || setting.in_range(setting_number(args, setting));
  if (valid) return ok();
  return refuse(cat("--", flag.name, ' ', flag.rule));
}

}  // namespace

std::vector<FlagSpec> with_setting_flags(TopicCommand command, const FlagSpec& first,
                                         const std::vector<FlagSpec>& others) {
  std::vector<FlagSpec> flags{first};
  for (const TopicSetting& setting : metastore::topic_settings()) {
    if (has_setting_flag(command, setting.flag))
      flags.push_back(setting_flag_spec(command, setting));
  }
  flags.insert(flags.end(), others.begin(), others.end());
  return flags;
}

Result<void> check_setting_flags(const Arguments& args) {
  const TopicSetting& total = topic_setting("retention_ms");
  const TopicSetting& local = topic_setting("local_retention_ms");
  NARAD_TRY(check_setting_flag(args, total));
  NARAD_TRY(check_setting_flag(args, local));
  if (const std::int64_t ms = setting_number(args, total);
      ms > 0 && setting_number(args, local) > ms)
    return refuse("--local-retention must not exceed --retention, which is the total");
  // These come first, as they have in every release.
  for (const char* name :
       {"deduplication_window_ms", "redelivery_backoff_ms", "redelivery_backoff_max_ms"}) {
    NARAD_TRY(check_setting_flag(args, topic_setting(name)));
  }
  for (const TopicSetting& setting : metastore::topic_settings()) {
    NARAD_TRY(check_setting_flag(args, setting));
  }
  return ok();
}

void write_setting_flags(json::Writer& w, const Arguments& args, TopicCommand command,
                         const std::vector<std::string_view>& only) {
  for (const TopicSetting& setting : metastore::topic_settings()) {
    const std::string_view flag = setting.flag.name;
    if (!has_setting_flag(command, setting.flag) || !args.given(flag)) continue;
    if (!only.empty() && std::ranges::count(only, flag) == 0) continue;
    if (setting.kind == SettingKind::boolean) {
      if (args.flag(flag) || command != TopicCommand::add) w.member(setting.name, args.flag(flag));
    } else if (setting.kind == SettingKind::multiplier) {
      w.member(setting.name, parse_backoff_multiplier(args.text(flag)).value_or(1));
    } else if (setting.kind == SettingKind::rate) {
      w.member(setting.name, static_cast<double>(setting_number(args, setting)) / kRateUnit);
    } else if (setting.kind == SettingKind::replay && args.text(flag) == "off") {
      w.key(setting.name).raw("null");
    } else if (is_text(args, setting)) {
      w.member(setting.name, args.text(flag));
    } else if (const std::int64_t number = setting_number(args, setting);
               number != 0 || !setting.has_default || command != TopicCommand::add ||
               flag == "retention") {
      w.member(setting.name, number);
    }
  }
}

}  // namespace narad::cli
