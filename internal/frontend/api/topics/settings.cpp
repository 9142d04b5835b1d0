#include "internal/frontend/api/topics/settings.h"

#include <algorithm>
#include <cmath>
#include <optional>

#include "pkg/base/text.h"
#include "pkg/json/text.h"

namespace narad::api {
namespace {

using metastore::SettingKind;
using metastore::TopicValue;

constexpr std::int64_t kKeepForEver = -1;

bool is_retention(const TopicSetting& setting) { return setting.name == "retention_ms"; }

bool starts_tiering(const Topic& topic, const metastore::TopicPatch& patch) {
  return !topic.tiered() && patch.local_retention_ms.value_or(0) != 0;
}

// Returns the multiplier as it is kept, or -1 if it is invalid.
std::int64_t parse_multiplier(json::Value value) {
  const double percent = value.is(json::Kind::number) ? 100 * value.as_double().value_or(0) : 0;
  const double whole = std::round(percent);
  if (percent < 100 || percent > kBackoffPercentMax || std::abs(percent - whole) > 1e-6) return -1;
  return whole == 100 ? 0 : static_cast<std::int64_t>(whole);
}

// Returns the rate as it is kept, or -1 if it is invalid.
std::int64_t parse_rate(json::Value value) {
  return kept_rate(value.is(json::Kind::number) ? value.as_double().value_or(-1) : -1);
}

// Returns "1.5" for 150 with a `unit` of 100. REQUIRES: `unit` is a power of ten.
std::string format_decimal(std::int64_t number, std::int64_t unit) {
  std::string text = cat(number / unit, '.', cat(unit + number % unit).substr(1));
  while (text.back() == '0') text.pop_back();
  if (text.back() == '.') text.pop_back();
  return text;
}

// Unlike in any other setting, null is a value here: it unsets the setting.
Result<void> read_replay(json::Fields& fields, const TopicSetting& setting,
                         metastore::TopicPatch& out) {
  std::optional<std::string> raw;
  fields.raw(setting.name, raw);
  if (!raw) return ok();
  const std::optional<json::Value> given = fields.present(setting.name);
  const std::optional<std::int64_t> ms = parse_number<std::int64_t>(*raw);
  TopicValue value;
  if (given && given->is(json::Kind::string) && given->as_string() == "retention") {
    value.number = kKeepAckedAsRetention;
  } else if (ms && *ms >= kKeepAckedForever) {
    value.number = *ms == 0 ? kKeepAckedNone : *ms;
  } else if (given) {
    return bad_input(cat(setting.name, " must be a whole number of milliseconds, -1 for ever, ",
                         R"("retention" to follow the retention, or null to turn it off)"));
  }
  setting.field.set(out, value);
  return ok();
}

std::string replay_json(std::int64_t kept) {
  if (kept == 0) return "null";
  if (kept == kKeepAckedAsRetention) return R"("retention")";
  return kept == kKeepAckedNone ? "0" : cat(kept);
}

}  // namespace

Topic default_topic(const Options& options) {
  Topic topic;
  topic.retention_ms = options.default_retention_ms;
  topic.visibility_timeout_ms = options.default_visibility_timeout_ms;
  topic.max_in_flight_per_partition = options.default_max_in_flight;
  topic.max_acked_ahead_per_partition = options.default_max_acked_ahead;
  topic.replication_factor = options.default_replication_factor;
  topic.min_in_sync = 0;
  return topic;
}

Result<void> read_setting(json::Fields& fields, const TopicSetting& setting,
                          metastore::TopicPatch& out) {
  if (setting.kind == SettingKind::replay) return read_replay(fields, setting, out);
  const std::optional<json::Value> given = fields.present(setting.name);
  if (!given) return ok();
  TopicValue value;
  if (setting.kind == SettingKind::count || setting.kind == SettingKind::duration ||
      setting.kind == SettingKind::size) {
    fields.field(setting.name, value.number);
  } else if (setting.kind == SettingKind::multiplier) {
    value.number = parse_multiplier(*given);
  } else if (setting.kind == SettingKind::rate) {
    value.number = parse_rate(*given);
  } else if (setting.kind == SettingKind::boolean) {
    bool on = false;
    fields.field(setting.name, on);
    value.number = on ? 1 : 0;
  } else {
    fields.field(setting.name, value.text);
  }
  if (setting.kind == SettingKind::scope) {
    NARAD_TRY(const bool topic_scope, parse_topic_scope(value.text));
    value.number = topic_scope ? 1 : 0;
  }
  setting.field.set(out, value);
  return ok();
}

Result<void> check_setting(const TopicSetting& setting, const metastore::TopicPatch& patch,
                           const Entrance& entrance) {
  const std::optional<TopicValue> value = setting.field.get(patch);
  if (!value) return ok();
  const std::int64_t number = value->number;
  if (is_retention(setting) && number != 0 && number != kKeepForEver &&
      number < entrance.retention_ms_min) {
    return bad_input(cat("retention_ms must be at least ", entrance.retention_ms_min,
                         " (0 or -1 to keep for ever)"));
  }
  if (setting.kind == SettingKind::topic && !value->text.empty()) {
    const Result<void> valid = validate_topic_name(value->text);
    if (!valid) return valid.error().with_context(setting.name);
  }
  if (number == 0 && std::ranges::count(entrance.without_zero, setting.name) > 0)
    return bad_input(cat(setting.name, " must be at least 1, or be left out"));
  if (setting.rule.empty() || setting.in_range(number)) return ok();
  return bad_input(cat(setting.name, ' ', setting.rule));
}

Result<void> resolve_settings(metastore::TopicPatch& patch, const Topic& defaults,
                              const Entrance& entrance) {
  for (const TopicSetting& setting : topic_settings()) {
    NARAD_TRY(check_setting(setting, patch, entrance));
    if (is_retention(setting)) continue;
    if (setting.has_default && setting.field.get(patch) == TopicValue())
      setting.field.set(patch, setting.field.get(defaults).value_or(TopicValue()));
  }
  if (patch.fair == false && (patch.max_in_flight_per_key > 0 || patch.max_rate_per_key > 0))
    return bad_input(std::string(kLimitsNeedFair));
  if (patch.retention_ms == kKeepForEver) patch.retention_ms = 0;
  return ok();
}

void add_default_backoff(metastore::RetryPatch& retries) {
  constexpr Backoff kUsual{1'000, 200, 300'000};
  if (retries.redelivery_backoff_ms) return;
  const std::int64_t most = retries.redelivery_backoff_max_ms.value_or(kUsual.max_ms);
  retries.redelivery_backoff_ms = most > 0 ? std::min(kUsual.first_ms, most) : kUsual.first_ms;
  retries.redelivery_backoff_percent = retries.redelivery_backoff_percent.value_or(kUsual.percent);
  retries.redelivery_backoff_max_ms = most;
}

std::int64_t keep_acked_of_new_topic(const metastore::TopicSpec& spec, bool asks_forever,
                                     const Topic* original) {
  const std::int64_t kept = metastore::default_keep_acked(spec, original);
  if (original != nullptr) return asks_forever && kept == kDefaultKeepAckedMs ? 0 : kept;
  if (asks_forever || spec.local_retention_ms != 0) return 0;
  const bool outlasts_default = spec.retention_ms == 0 || spec.retention_ms > kDefaultKeepAckedMs;
  return outlasts_default ? kDefaultKeepAckedMs : kept;
}

bool starts_archive(const Topic& topic, const metastore::TopicPatch& patch) {
  return starts_tiering(topic, patch) || (topic.retention_ms != 0 && patch.retention_ms == 0);
}

void keep_archive(const Topic& topic, metastore::TopicPatch& patch, bool resets_retention) {
  const bool asks = starts_tiering(topic, patch) || (patch.retention_ms == 0 && !resets_retention);
  if (asks && !patch.keep_acked && topic.keep_acked == kDefaultKeepAckedMs) patch.keep_acked = 0;
}

std::string setting_json(const TopicSetting& setting, const TopicValue& value) {
  switch (setting.kind) {
    case SettingKind::count:
    case SettingKind::duration:
    case SettingKind::size:
      return cat(value.number);
    case SettingKind::replay:
      return replay_json(value.number);
    case SettingKind::boolean:
      return value.number != 0 ? "true" : "false";
    case SettingKind::multiplier:
      return format_decimal(std::max<std::int64_t>(value.number, 100), 100);
    case SettingKind::rate:
      return format_decimal(value.number, kRateUnit);
    case SettingKind::scope:
      return json::quote(value.number != 0 ? "topic" : "key");
    default:
      return json::quote(value.text);
  }
}

std::vector<std::string> describe_patch(const Topic& topic, const metastore::TopicPatch& patch) {
  std::vector<std::string> changes;
  for (const TopicSetting& setting : topic_settings()) {
    const std::optional<TopicValue> wanted = setting.field.get(patch);
    if (!wanted) continue;
    const TopicValue current = setting.field.get(topic).value_or(TopicValue());
    changes.push_back(cat(setting.name, ' ', setting_json(setting, current), " to ",
                          setting_json(setting, *wanted)));
  }
  const auto add_annotation = [&](const std::string& name, const std::string& wanted) {
    const auto old = std::ranges::find(topic.annotations, name, &Annotation::name);
    changes.push_back(cat(json::quote(name), ' ',
                          old == topic.annotations.end() ? "null" : json::quote(old->value), " to ",
                          wanted));
  };
  for (const Annotation& one : patch.annotations.set)
    add_annotation(one.name, json::quote(one.value));
  for (const std::string& name : patch.annotations.removed) add_annotation(name, "null");
  return changes;
}

void write_settings(json::Writer& w, const Topic& topic, std::span<const TopicSetting> settings) {
  for (const TopicSetting& setting : settings) {
    w.key(setting.name).raw(setting_json(setting, setting.field.get(topic).value_or(TopicValue())));
  }
}

void write_settings_in_use(json::Writer& w, const Topic& topic,
                           std::span<const TopicSetting> settings) {
  for (const TopicSetting& setting : settings) {
    if (setting.field.get(topic)) write_settings(w, topic, {&setting, 1});
  }
}

void write_last_settings(json::Writer& w, const Topic& topic) {
  if (topic.ordering.deduplicates())
    write_settings(w, topic, topic_settings("deduplication_window_ms", "deduplication_scope"));
  for (const TopicSetting& setting : metastore::appended_settings()) {
    if (setting.kind != SettingKind::replay) write_settings_in_use(w, topic, {&setting, 1});
  }
}

void write_keep_acked_in_effect(json::Writer& w, const Topic& topic) {
  const std::optional<std::int64_t> ms =
      topic.keep_acked == kKeepAckedForever ? kKeepForEver : topic.freed_after_ms();
  if (!ms) return;
  w.member("keep_acked_ms", *ms);
  if (topic.keep_acked == kKeepAckedAsRetention) w.member("keep_acked_follows_retention", true);
}

void write_annotations(json::Writer& w, const Annotations& annotations) {
  for (const auto& [group, prefix] : kAnnotationGroups) {
    bool begun = false;
    for (const Annotation& annotation : annotations) {
      if (!annotation.name.starts_with(prefix)) continue;
      if (!std::exchange(begun, true)) w.key(group).begin_object();
      w.member(std::string_view(annotation.name).substr(prefix.size()), annotation.value);
    }
    if (begun) w.end_object();
  }
}

}  // namespace narad::api
