#include "pkg/objstore/lifecycle.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::objstore {
namespace {

constexpr std::int64_t kDayMillis = 86'400'000;

bool selects(const LifecycleRule& rule, const Object& object) {
  return rule.prefix && object.key.starts_with(*rule.prefix) && object.bytes > rule.bytes_above &&
         object.bytes < rule.bytes_below;
}

// Rules need not have ids, so several can have the same.
bool spares_current_versions(const std::vector<LifecycleRule>& rules, const std::string& id) {
  const auto acts = [&](const LifecycleRule& rule) {
    return rule.id == id && !rule.actions.empty();
  };
  return std::ranges::count(rules, id, &LifecycleRule::id) > 0 && std::ranges::none_of(rules, acts);
}

}  // namespace

std::string Expiry::text() const {
  if (kind == Kind::archived) return cat("it is archived as \"", rule, '"');
  return cat("the bucket's lifecycle rule \"", rule, "\" will ",
             kind == Kind::deletion ? "delete" : "archive", " it",
             at == UnixMillis(0) ? "" : cat(" on ", format_rfc3339(at).substr(0, 10)));
}

std::optional<Expiry> Lifecycle::expiry_of(const Object& object, UnixMillis created,
                                           const std::vector<Expiry>& announced) const {
  std::vector<Expiry> found = announced;
  std::erase_if(found, [&](const Expiry& expiry) {
    return expiry.kind == Expiry::Kind::deletion && spares_current_versions(rules, expiry.rule);
  });
  for (const LifecycleRule& rule : rules) {
    if (!selects(rule, object)) continue;
    for (const LifecycleRule::Action& action : rule.actions)
      found.push_back({action.days ? created.plus(*action.days * kDayMillis) : action.date, rule.id,
                       action.kind});
  }
  std::erase_if(found,
                [&](const Expiry& expiry) { return std::ranges::count(ignored, expiry.rule) > 0; });
  if (found.empty()) return std::nullopt;
  return std::ranges::min(found, {}, &Expiry::at);
}

bool is_archive_class(std::string_view storage_class) {
  return storage_class == "GLACIER" || storage_class == "DEEP_ARCHIVE";
}

}  // namespace narad::objstore
