#include "internal/core/model/queues/key_scan.h"

#include <algorithm>

#include "internal/core/model/messages/attributes.h"
#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"

namespace narad {

bool looks_generated(std::string_view key) {
  constexpr std::string_view kPrefix = "key-";
  constexpr std::size_t kDigitsMax = 13;  // of a 64-bit number in base 36
  const auto is_digit = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z'); };
  if (!key.starts_with(kPrefix)) return false;
  key.remove_prefix(kPrefix.size());
  return !key.empty() && key.size() <= kDigitsMax && key.front() != '0' &&
         std::ranges::all_of(key, is_digit);
}

Tenant tenant_of(std::string_view key, std::string_view attributes) {
  Tenant tenant;
  if (!key.empty() && (!looks_generated(key) || has_chosen_key(attributes)))
    tenant.key = std::max(xxh3(as_bytes(key), 0), Tenant::kUnread + 1);
  if (!attributes.empty()) {
    tenant.priority =
        parse_priority(header_value(attributes, kPriorityHeader)).value_or(kDefaultPriority);
  }
  return tenant;
}

void KeyScan::add(Offset offset, UnixMillis commit_time, std::string_view key,
                  std::string_view attributes) {
  extend_to(offset);
  extend_to(offset.next(), tenant_of(key, attributes));
  if (attributes.empty() || !due_time(attributes, commit_time)) return;
  delayed.push_back(
      {offset, first_commit_time(attributes, commit_time), {}, {}, {}, std::string(attributes)});
}

void KeyScan::extend_to(Offset offset, Tenant tenant) {
  if (offset <= end()) return;
  if (runs.empty() || runs.back().tenant != tenant) runs.push_back({tenant, offset});
  runs.back().end = offset;
}

}  // namespace narad
