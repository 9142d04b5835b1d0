#include "internal/core/model/messages/message_filter.h"

#include <algorithm>
#include <charconv>
#include <cstring>
#include <vector>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/messages/message.h"
#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"
#include "pkg/base/utf8.h"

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

// Returns the code unit of an escape such as \u00fc at the start of `text`.
std::optional<char16_t> escaped_unit(std::string_view text) {
  constexpr std::size_t kEscapeBytes = 6;
  if (!text.starts_with("\\u") || text.size() < kEscapeBytes) return std::nullopt;
  std::uint16_t unit = 0;
  const char* const end = text.data() + kEscapeBytes;
  return std::from_chars(&text[2], end, unit, 16).ptr == end ? std::optional<char16_t>(unit)
                                                             : std::nullopt;
}

// Replaces the escapes of JSON strings. The payload need not be JSON, so anything else stays.
std::string without_escapes(std::string_view text) {
  constexpr std::string_view kLetters = "\"\\/bfnrt", kMeanings = "\"\\/\b\f\n\r\t";
  std::string out;
  for (std::size_t at = text.find('\\'); at != text.npos && at + 1 < text.size();
       at = text.find('\\')) {
    out += text.substr(0, at);
    text.remove_prefix(at);
    if (const std::optional<char16_t> unit = escaped_unit(text)) {
      text.remove_prefix(6);
      const auto pair = join_surrogates(*unit, escaped_unit(text).value_or(0));
      if (pair) text.remove_prefix(6);
      append_utf8(out, pair.value_or(*unit));
    } else {
      const std::size_t known = kLetters.find(text[1]);
      out += known == text.npos ? '\\' : kMeanings[known];
      text.remove_prefix(known == text.npos ? 1 : 2);
    }
  }
  return out.append(text);
}

// Job frameworks often put JSON into a JSON string, which escapes a text twice.
bool payload_has_text(std::string_view payload, std::string_view part) {
  if (has_text(payload, part)) return true;
  if (payload.find('\\') == payload.npos) return false;
  const std::string once = without_escapes(payload);
  return has_text(once, part) ||
         (payload.find("\\\"") != payload.npos && has_text(without_escapes(once), part));
}

}  // namespace

bool MessageFilter::matches(const StoredRecord& record, std::string_view last_reason) const {
  if (!key.empty() && record.key != key) return false;
  if (!source.empty() || !reason.empty() || cause != 0) {
    const std::optional<DeadLetterOrigin> origin = last_origin(record);
    if (!source.empty() && (!origin || origin->topic != source)) return false;
    const auto is_cause = [&](Grouping grouping) {
      return cause == cause_id(origin ? &*origin : nullptr, grouping);
    };
    if (cause != 0 && !is_cause(Grouping::values) && !is_cause(Grouping::long_numbers))
      return false;
    if (!reason.empty() && !has_text(last_reason, reason) &&
        !(origin && (has_text(origin->reason(), reason) || has_text(origin->detail, reason))))
      return false;
  }
  return contains.empty() || payload_has_text(record.payload, contains);
}

std::uint64_t cause_id(const DeadLetterOrigin* origin, Grouping grouping) {
  if (origin == nullptr) return 1;
  // Each grouping has seeds of its own, so an id selects only the messages that it has counted.
  const std::uint64_t seed = 2U * static_cast<unsigned>(grouping) + (origin->rejected ? 1 : 0);
  const std::string pattern = pattern_of(origin->detail, grouping);
  return std::max<std::uint64_t>(xxh3(as_bytes(pattern), xxh3(as_bytes(origin->topic), seed)), 2);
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

void CauseCounts::count(const StoredRecord& record, bool is_ready, Grouping grouping) {
  const std::optional<DeadLetterOrigin> found = last_origin(record);
  const DeadLetterOrigin origin = found.value_or(DeadLetterOrigin());
  add(cause_id(found ? &origin : nullptr, grouping), origin.incarnation,
      {origin.topic, origin.rejected, origin.detail, false, 1, is_ready ? 1u : 0u,
       record.commit_time, record.commit_time});
}

void CauseCounts::add(std::uint64_t id, Incarnation source, const Cause& cause) {
  if (id == 0) return add_to_others(source, cause);
  if (causes.size() >= kCausesMax && !causes.contains({id, source})) drop_smaller_half();
  causes[{id, source}].add(cause);
}

void CauseCounts::add_to_others(Incarnation source, const Cause& cause) {
  // Beyond the limit here too, a source counts as unknown.
  if (others.size() >= kCausesMax && !others.contains(source)) source = Incarnation(0);
  others[source].messages += cause.messages;
  others[source].ready += cause.ready;
}

// A large cause may first appear behind any number of small ones.
void CauseCounts::drop_smaller_half() {
  std::vector<decltype(causes)::iterator> all;
  for (auto it = causes.begin(); it != causes.end(); ++it) all.push_back(it);
  std::ranges::sort(all, {},
                    [](const auto& it) { return std::pair(it->second.messages, it->first); });
  all.resize(all.size() / 2);
  for (const auto& it : all) {
    add_to_others(it->first.second, it->second);
    causes.erase(it);
  }
}

void CauseCounts::add(const CauseCounts& more) {
  for (const auto& [name, cause] : more.causes) add(name.first, name.second, cause);
  for (const auto& [source, cause] : more.others) add(0, source, cause);
}

}  // namespace narad
