#include "internal/storage/delivery/nack_reasons.h"

namespace narad::delivery {
namespace {
constexpr std::uint64_t kReasonOverheadBytes = 160;  // a node in each of the two trees
}  // namespace

void NackReasons::put(Offset offset, std::string_view reason) {
  erase({offset, offset.next()});
  reasons_.emplace(offset, Entry{++numbers_, std::string(reason)});
  by_age_.emplace(numbers_, offset);
  bytes_ += kReasonOverheadBytes + reason.size();
  memory_.set(bytes_);
  while (reasons_.size() > (memory_.left() == 0 ? kOwnReasons : kReasonsMax)) {
    const Offset oldest = by_age_.begin()->second;
    erase({oldest, oldest.next()});
  }
}

void NackReasons::erase(OffsetRun records) {
  for (auto it = reasons_.lower_bound(records.begin);
       it != reasons_.end() && it->first < records.end; it = reasons_.erase(it)) {
    by_age_.erase(it->second.number);
    bytes_ -= kReasonOverheadBytes + it->second.text.size();
    memory_.set(bytes_);
  }
}

std::string_view NackReasons::find(Offset offset) const {
  const auto found = reasons_.find(offset);
  return found == reasons_.end() ? std::string_view() : found->second.text;
}

std::vector<Rejection> NackReasons::all() const {
  std::vector<Rejection> out;
  out.reserve(reasons_.size());
  for (const auto& [offset, entry] : reasons_) out.push_back({offset, entry.text});
  return out;
}

}  // namespace narad::delivery
