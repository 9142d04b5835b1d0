#include "internal/core/model/topics/ordering.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad {

Result<bool> parse_topic_scope(std::string_view name) {
  if (name == "key" || name == "topic") return name == "topic";
  return bad_input(R"(deduplication_scope must be "key" or "topic")");
}

Ordering new_ordering(const OrderingPatch& wanted) {
  const bool ordered = wanted.ordered.value_or(false);
  return {wanted.window_ms.value_or(ordered ? kOrderedWindowMillis : 0),
          wanted.topic_scope.value_or(false), ordered};
}

Result<void> check_ordering(const Ordering& ordering, std::uint32_t partitions) {
  if (ordering == Ordering()) return ok();
  if (!ordering.deduplicates()) {
    return bad_input(cat(ordering.ordered ? "an ordered topic" : "deduplication_scope",
                         " needs a window: set deduplication_window_ms to ", kWindowMillisMin,
                         " or more"));
  }
  if (ordering.window_ms < kWindowMillisMin || ordering.window_ms > kWindowMillisMax) {
    return bad_input(cat("deduplication_window_ms must be from ", kWindowMillisMin, " (30s) to ",
                         kWindowMillisMax, " (1h), or 0 for no deduplication"));
  }
  if (ordering.topic_scope && partitions != 1) {
    return bad_input(cat("the deduplication scope \"topic\" needs exactly one partition, not ",
                         partitions, ", because each partition remembers only its own ids"));
  }
  return ok();
}

Result<Ordering> patched(const Ordering& old, const OrderingPatch& patch,
                         std::uint32_t partitions) {
  const Ordering now{patch.window_ms.value_or(old.window_ms),
                     patch.topic_scope.value_or(old.topic_scope),
                     patch.ordered.value_or(old.ordered)};
  if (now.ordered != old.ordered || now.deduplicates() != old.deduplicates()) {
    return Error(Errc::conflict,
                 cat(now.ordered != old.ordered ? "order" : "deduplication",
                     " cannot be turned on or off in an existing topic: create a new topic"));
  }
  const Result<void> valid = check_ordering(now, partitions);
  if (valid) return now;
  return check_ordering(now, 1) ? valid.error().with_code(Errc::conflict) : valid.error();
}

Result<void> check_deduplication_id(std::string_view id) {
  const auto is_printable = [](char c) { return c >= ' ' && c <= '~'; };
  if (!id.empty() && id.size() <= kDeduplicationIdBytesMax && std::ranges::all_of(id, is_printable))
    return ok();
  return bad_input(cat("deduplication_id must have 1 to ", kDeduplicationIdBytesMax,
                       " printable ASCII characters"));
}

}  // namespace narad
