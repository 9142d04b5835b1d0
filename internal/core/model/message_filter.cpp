#include "internal/core/model/message_filter.h"

#include <algorithm>
#include <cstring>

#include "internal/core/model/attributes.h"
#include "internal/core/model/message.h"
#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"

namespace narad {
namespace {

// Unlike find(), it takes linear time whatever the two texts are.
bool has_text(std::string_view text, std::string_view part) {
  return part.size() <= text.size() &&
         ::memmem(text.data(), text.size(), part.data(), part.size()) != nullptr;
}

std::optional<DeadLetterOrigin> last_origin(const StoredRecord& record) {
  if (record.attributes.empty()) return std::nullopt;
  MessageAttributes attributes = decode_attributes(record.attributes);
  if (attributes.origins.empty()) return std::nullopt;
  return std::move(attributes.origins.back());
}

bool is_decimal_digit(char c) { return c >= '0' && c <= '9'; }

bool is_in_word(char c) {
  return is_decimal_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

// A word goes on over one of these, as in a UUID, a time or an address.
bool joins_words(char c) { return c == '-' || c == '_' || c == '.' || c == ':'; }

}  // namespace

bool MessageFilter::matches(const StoredRecord& record, std::string_view last_reason) const {
  if (!key.empty() && record.key != key) return false;
  if (!source.empty() || !reason.empty() || cause != 0) {
    const std::optional<DeadLetterOrigin> origin = last_origin(record);
    if (!source.empty() && (!origin || origin->topic != source)) return false;
    if (cause != 0 && cause != cause_id(origin ? &*origin : nullptr)) return false;
    if (!reason.empty() && !has_text(last_reason, reason) &&
        !(origin && (has_text(origin->reason(), reason) || has_text(origin->detail, reason))))
      return false;
  }
  return contains.empty() || has_text(record.payload, contains);
}

std::string pattern_of(std::string_view detail) {
  constexpr int kDigitsOfId = 4;
  std::string pattern;
  for (std::size_t at = 0; at < detail.size();) {
    std::size_t end = at + 1;
    while (is_in_word(detail[at]) && end < detail.size() &&
           (is_in_word(detail[end]) ||
            (joins_words(detail[end]) && end + 1 < detail.size() && is_in_word(detail[end + 1]))))
      ++end;
    const std::string_view word = detail.substr(at, end - at);
    pattern += std::ranges::count_if(word, is_decimal_digit) >= kDigitsOfId ? "*" : word;
    at = end;
  }
  return pattern;
}

std::uint64_t cause_id(const DeadLetterOrigin* origin) {
  if (origin == nullptr) return 1;
  const std::uint64_t source = xxh3(as_bytes(origin->topic), origin->rejected ? 1 : 0);
  return std::max<std::uint64_t>(xxh3(as_bytes(pattern_of(origin->detail)), source), 2);
}

void Cause::add(const Cause& more) {
  if (messages == 0) {
    *this = more;
    return;
  }
  varies = varies || more.varies || detail != more.detail;
  messages += more.messages;
  ready += more.ready;
  first_at = std::min(first_at, more.first_at);
  last_at = std::max(last_at, more.last_at);
}

void CauseCounts::count(const StoredRecord& record, bool is_ready) {
  const std::optional<DeadLetterOrigin> found = last_origin(record);
  const DeadLetterOrigin origin = found.value_or(DeadLetterOrigin());
  add(cause_id(found ? &origin : nullptr), origin.incarnation,
      {origin.topic, origin.rejected, origin.detail, false, 1, is_ready ? 1u : 0u,
       record.commit_time, record.commit_time});
}

void CauseCounts::add(std::uint64_t id, Incarnation source, const Cause& cause) {
  if (id != 0 && (causes.size() < kCausesMax || causes.contains({id, source})))
    return causes[{id, source}].add(cause);
  // Beyond the limit here too, a source counts as unknown.
  if (others.size() >= kCausesMax && !others.contains(source)) source = Incarnation(0);
  others[source].messages += cause.messages;
  others[source].ready += cause.ready;
}

void CauseCounts::add(const CauseCounts& more) {
  for (const auto& [name, cause] : more.causes) add(name.first, name.second, cause);
  for (const auto& [source, cause] : more.others) add(0, source, cause);
}

}  // namespace narad
