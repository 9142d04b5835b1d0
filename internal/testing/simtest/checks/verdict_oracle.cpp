#include "internal/testing/simtest/checks/verdict_oracle.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "pkg/base/text.h"

namespace narad::simtest {

void VerdictOracle::freeing(const Records& log, Offset below, const Records& stand_ins) {
  std::set<std::size_t> kept;
  for (auto at = stand_ins.lower_bound(below); at != stand_ins.end(); ++at) kept.insert(at->second);
  for (const auto& [offset, number] : log) {
    if (offset >= below) break;
    if (!settled_.contains(number) && !kept.contains(number))
      fail(cat("message ", number, " is freed without an ack"));
    freed_[offset] = number;
    if (!can_mark_) unmarked_.insert(offset);
  }
}

void VerdictOracle::owner_has(Offset first, Records records) {
  first_ = first;
  held_ = std::move(records);
}

bool VerdictOracle::is_owners(Offset offset, std::size_t number) const {
  const Records& records = offset < first_ ? freed_ : held_;
  const auto at = records.find(offset);
  return at != records.end() && at->second == number;
}

void VerdictOracle::check(const std::string& copy, Offset offset, std::size_t number,
                          RecordVerdict verdict) {
  const bool is_freed = offset < first_, is_same = is_owners(offset, number);
  bool is_true = verdict == RecordVerdict::unproven && is_freed;
  if (verdict == RecordVerdict::held) is_true = is_same && !is_freed;
  if (verdict == RecordVerdict::finished) is_true = is_same && is_freed;
  // A message that is committed again may get its old offset, in a record with another time.
  if (verdict == RecordVerdict::stranded)
    is_true = !is_same || reuses_offsets_ || unmarked_.contains(offset);
  if (is_true) return;
  fail(cat("message ", number, " at offset ", offset, " of ", copy, " is called ",
           to_string(verdict), ", but the owner ", is_freed ? "has freed " : "has ",
           is_same ? "it" : "another record or none"));
}

std::vector<std::size_t> VerdictOracle::unsettled() const {
  std::vector<std::size_t> numbers;
  std::ranges::set_difference(accepted_, settled_, std::back_inserter(numbers));
  return numbers;
}

void VerdictOracle::fail(const std::string& why) {
  if (violation_.empty()) violation_ = why;
}

}  // namespace narad::simtest
