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
    return rule.id == id && std::ranges::any_of(rule.actions, [](const auto& action) {
             return action.kind != Expiry::Kind::transition;
           });
  };
  return std::ranges::count(rules, id, &LifecycleRule::id) > 0 && std::ranges::none_of(rules, acts);
}

std::optional<Expiry> earliest(const Lifecycle& lifecycle, const Object& object, UnixMillis created,
                               const std::vector<Expiry>& announced, bool doubts) {
  const std::vector<std::string>& ignored = lifecycle.ignored;
  std::vector<Expiry> found = announced;
  std::erase_if(found, [&](const Expiry& expiry) {
    return expiry.kind == Expiry::Kind::deletion &&
           spares_current_versions(lifecycle.rules, expiry.rule);
  });
  for (const LifecycleRule& rule : lifecycle.rules) {
    if (!selects(rule, object)) continue;
    for (const LifecycleRule::Action& action : rule.actions)
      found.push_back({action.days ? created.plus(*action.days * kDayMillis) : action.date, rule.id,
                       action.kind, action.storage_class});
  }
  std::erase_if(found, [&](const Expiry& expiry) {
    return expiry.is_doubt() != doubts || std::ranges::count(ignored, expiry.rule) > 0 ||
           (!expiry.storage_class.empty() && std::ranges::count(ignored, expiry.storage_class) > 0);
  });
  if (found.empty()) return std::nullopt;
  return std::ranges::min(found, {}, &Expiry::at);
}

}  // namespace

std::string Expiry::text() const {
  if (kind == Kind::archived) return cat("it is archived as \"", rule, '"');
  constexpr std::string_view kDoubt = ", which is not known to stay readable";
  if (kind == Kind::transitioned) return cat("it is in the storage class \"", rule, '"', kDoubt);
  const std::string will = cat("the bucket's lifecycle rule \"", rule, "\" will ");
  const std::string when = at == UnixMillis(0) ? "" : cat(" on ", format_rfc3339(at).substr(0, 10));
  if (kind == Kind::transition)
    return cat(will, "move it", when, " to the storage class \"", storage_class, '"', kDoubt);
  return cat(will, kind == Kind::deletion ? "delete" : "archive", " it", when);
}

std::optional<Expiry> Lifecycle::expiry_of(const Object& object, UnixMillis created,
                                           const std::vector<Expiry>& announced) const {
  return earliest(*this, object, created, announced, false);
}

std::optional<Expiry> Lifecycle::doubt_of(const Object& object, UnixMillis created,
                                          const std::vector<Expiry>& announced) const {
  return earliest(*this, object, created, announced, true);
}

bool is_readable_class(std::string_view storage_class) {
  constexpr std::string_view kReadable[] = {
      "",           "STANDARD",        "STANDARD_IA", "ONEZONE_IA", "REDUCED_REDUNDANCY",
      "GLACIER_IR", "EXPRESS_ONEZONE", "OUTPOSTS",    "NEARLINE",   "COLDLINE",
      "REGIONAL",   "MULTI_REGIONAL"};
  return std::ranges::count(kReadable, storage_class) > 0;
}

bool is_archive_class(std::string_view storage_class) {
  return storage_class == "GLACIER" || storage_class == "DEEP_ARCHIVE";
}

}  // namespace narad::objstore
