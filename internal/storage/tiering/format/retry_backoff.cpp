#include "internal/storage/tiering/format/retry_backoff.h"

#include <algorithm>

namespace narad::tiering {
namespace {

constexpr std::size_t kFailingSubjectsMax = 8;

}  // namespace

bool RetryBackoff::holds_back(std::string_view work, std::string_view subject, Time now) const {
  const auto found = works_.find(work);
  if (found == works_.end()) return false;
  const auto own = found->second.subjects.find(subject);
  return now < found->second.all.until ||
         (own != found->second.subjects.end() && now < own->second.until);
}

void RetryBackoff::extend(Wait& wait, Time now) const {
  wait.length = std::clamp<Time>(4 * wait.length, 5 * unit_, 300 * unit_);
  wait.until = now + wait.length;
}

void RetryBackoff::failed(std::string_view work, std::string_view subject, Time now) {
  Work& entry = works_[std::string(work)];
  extend(entry.subjects[std::string(subject)], now);
  if (++entry.failures < kFailingSubjectsMax || entry.subjects.size() < kFailingSubjectsMax) return;
  entry.failures = 0;
  extend(entry.all, now);
}

void RetryBackoff::succeeded(std::string_view work, std::string_view subject) {
  const auto found = works_.find(work);
  if (found == works_.end()) return;
  Work& entry = found->second;
  entry.failures = 0;
  entry.all = {};
  if (const auto own = entry.subjects.find(subject); own != entry.subjects.end())
    entry.subjects.erase(own);
}

}  // namespace narad::tiering
