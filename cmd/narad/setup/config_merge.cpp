#include "cmd/narad/setup/config_merge.h"

#include <map>

#include "internal/core/config/retired_settings.h"
#include "pkg/base/text.h"
#include "pkg/json/relaxed.h"
#include "pkg/json/text.h"

namespace narad::cli::setup {
namespace {

struct WrittenSetting {
  std::string value = "null";  // compact JSON; null means that it is not set
  std::size_t at = 0;          // of the value in the text
  std::size_t bytes = 0;       // 0 if the text does not have the key
};
struct WrittenConfig {
  std::map<std::string, WrittenSetting> settings;
  std::size_t begin = 0;  // just after the opening brace
};

Result<WrittenConfig> read_written(std::string_view text) {
  NARAD_TRY(const json::Document document, json::parse_relaxed(text, json::kBodyDepthMax));
  if (!document.root().is(json::Kind::object)) return bad_input("expected a JSON object");
  // The document lacks only a byte order mark.
  const auto offset_of = [&](json::Value value) {
    return static_cast<std::size_t>(value.raw().data() - document.text().data()) + text.size() -
           document.text().size();
  };
  WrittenConfig out{{}, offset_of(document.root()) + 1};
  const auto add = [&](const std::string& key, json::Value value) {
    out.settings[lower_case(key)] = {json::compact(value.raw()).value_or(""), offset_of(value),
                                     value.raw().size()};
  };
  for (std::size_t i = 0; i < document.root().size(); ++i) {
    const json::Member section = document.root().member(i);
    if (!section.value.is(json::Kind::object)) add(std::string(section.name), section.value);
    for (std::size_t k = 0; section.value.is(json::Kind::object) && k < section.value.size(); ++k)
      add(cat(section.name, '.', section.value.member(k).name), section.value.member(k).value);
  }
  return out;
}

}  // namespace

Result<MergedConfig> merge_config(std::string_view own, const std::optional<std::string>& former,
                                  std::string_view offered) {
  NARAD_TRY(WrittenConfig mine, read_written(own));
  NARAD_TRY(WrittenConfig before, read_written(former.value_or("{}")));
  NARAD_TRY(WrittenConfig wanted, read_written(offered));
  for (const auto& [key, setting] : before.settings) wanted.settings[key];
  MergedConfig out{std::string(own)};
  std::map<std::size_t, WrittenSetting, std::greater<>> replacements;  // the last one first
  std::string added;
  for (const auto& [key, setting] : wanted.settings) {
    const WrittenSetting& present = mine.settings[key];
    const std::string& was = before.settings[key].value;
    if (setting.value == present.value) continue;
    (present.value == was ? out.changed : out.kept).push_back(key);
    if (present.value != was) continue;
    if (present.bytes > 0) {
      replacements[present.at] = {setting.value, present.at, present.bytes};
    } else {
      added += cat("\n  ", json::quote(key), ": ", setting.value, ',');
    }
  }
  for (const auto& [at, change] : replacements) out.text.replace(at, change.bytes, change.value);
  out.text.insert(mine.begin, added);
  if (own == former) out.text = offered;
  return out;
}

std::string with_rollback_settings(std::string offered, std::string_view own) {
  Result<WrittenConfig> mine = read_written(own), wanted = read_written(offered);
  if (!mine || !wanted) return offered;
  std::string added;
  for (const RetiredSetting& setting : retired_settings()) {
    const std::string key(setting.path);
    const std::string& value = mine.value().settings[key].value;
    if (setting.check == nullptr || value == "null" || wanted.value().settings.contains(key))
      continue;
    const std::string bare = value.starts_with('"') ? value.substr(1, value.size() - 2) : value;
    if (setting.check(bare)) added += cat("\n  ", json::quote(key), ": ", value, ',');
  }
  return offered.insert(wanted.value().begin, added);
}

}  // namespace narad::cli::setup
