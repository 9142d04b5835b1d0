#include "pkg/reasons/reasons.h"

#include <algorithm>
#include <array>

#include "pkg/base/text.h"

namespace narad::reasons {
namespace {

constexpr std::array kSent{
    kNothingChanged,    kTopicNotFound,   kRecord,         kFeatureLevel, kLevelRising,
    kPurgeIncomplete,   kRedriveRunning,  kDataMissing,    kObjectStore,  kDeduplicationFull,
    kTopicFull,         kCompleteButFull, kTopicProtected, kNoRoom,       kLossNotAccepted,
    kNoDeadLetterTopic, kInvalidSettings};

}  // namespace

std::string encode(const Error& error) {
  std::string list;
  for (const ErrorReason reason : kSent) {
    if (!error.has(reason)) continue;
    list += cat(list.empty() ? "" : ", ", reason.name);
    if (const std::uint64_t number = error.number_of(reason); number != 0) list += cat('=', number);
  }
  return list;
}

Error decode(Error error, std::string_view list) {
  while (!list.empty()) {
    list.remove_prefix(std::min(list.find_first_not_of(", "), list.size()));
    const std::string_view item = list.substr(0, list.find_first_of(", "));
    list.remove_prefix(item.size());
    const std::string_view name = item.substr(0, item.find('='));
    const auto known = std::ranges::find(kSent, name, &ErrorReason::name);
    if (known == kSent.end() || error.has(*known)) continue;
    const std::string_view digits = item.substr(std::min(name.size() + 1, item.size()));
    error = error.with_reason(*known, parse_number<std::uint64_t>(digits).value_or(0));
  }
  return error;
}

}  // namespace narad::reasons
