#include "internal/core/model/messages/message_filter.h"

#include <algorithm>
#include <cstring>
#include <vector>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/messages/message.h"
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

bool is_capital(char c) { return c >= 'A' && c <= 'Z'; }

// Returns the letters and digits from `at` on.
std::string_view word_at(std::string_view text, std::size_t at) {
  text.remove_prefix(std::min(at, text.size()));
  return {text.begin(), std::ranges::find_if_not(text, is_in_word)};
}

// Whether a word can be one part of a UUID, a time or an address.
bool is_number_like(std::string_view word) {
  return std::ranges::any_of(word, is_decimal_digit) ||
         (word.size() >= 4 && word.find_first_not_of("abcdefABCDEF") == std::string_view::npos);
}

// As in "E1001", "ORA-00001" and "errno=1001".
bool is_error_code(std::string_view word, std::string_view word_before) {
  constexpr std::string_view kNames[] = {"code",  "Code",  "errno",  "Errno",
                                         "error", "Error", "status", "Status"};
  const auto is_short = [](std::string_view text) { return text.size() <= 5; };
  const std::string_view number(std::ranges::find_if_not(word, is_capital), word.end());
  if (number.size() < word.size() && is_short(number) &&
      std::ranges::all_of(number, is_decimal_digit))
    return true;
  const bool is_name = word_before.size() > 2 && std::ranges::all_of(word_before, is_capital);
  return is_short(word) && (is_name || std::ranges::count(kNames, word_before) > 0);
}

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
  constexpr std::string_view kJoints = "-_.:";
  std::string pattern;
  std::string_view before = "code";  // a short number by itself is one
  for (std::size_t at = 0; at < detail.size();) {
    std::size_t end = at + word_at(detail, at).size();
    if (end == at) {
      pattern += detail[at++];
      continue;
    }
    while (is_number_like(word_at(detail, at)) && is_number_like(word_at(detail, end + 1)) &&
           kJoints.find(detail[end]) != std::string_view::npos)
      end += 1 + word_at(detail, end + 1).size();
    const std::string_view word = detail.substr(at, end - at);
    const bool is_id = std::ranges::count_if(word, is_decimal_digit) >= kDigitsOfId &&
                       !is_error_code(word, before);
    pattern += is_id ? "*" : word;
    before = word;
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
