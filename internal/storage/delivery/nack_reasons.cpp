#include "internal/storage/delivery/nack_reasons.h"

namespace narad::delivery {
namespace {
constexpr std::uint64_t kReasonEntryBytes = 24, kReasonTextOverheadBytes = 96;
}  // namespace

void NackReasons::put(Offset offset, std::string_view reason) {
  erase({offset, offset.next()});
  const auto text = texts_.try_emplace(std::string(reason), 0).first;
  if (text->second++ == 0) bytes_ += kReasonTextOverheadBytes + reason.size();
  reasons_.emplace(offset, text);
  was_used_ = true;
  bytes_ += kReasonEntryBytes;
  memory_.set(bytes_);
  while (reasons_.size() > kOwnReasons && (bytes_ > kBytesMax || memory_.left() == 0)) {
    const Offset oldest = reasons_.begin()->first;
    erase({oldest, oldest.next()});
  }
}

void NackReasons::erase(OffsetRun records) {
  for (auto it = reasons_.lower_bound(records.begin);
       it != reasons_.end() && it->first < records.end; it = reasons_.erase(it)) {
    bytes_ -= kReasonEntryBytes;
    if (--it->second->second == 0) {
      bytes_ -= kReasonTextOverheadBytes + it->second->first.size();
      texts_.erase(it->second);
    }
    memory_.set(bytes_);
  }
}

std::string_view NackReasons::find(Offset offset) const {
  const auto found = reasons_.find(offset);
  return found == reasons_.end() ? std::string_view() : found->second->first;
}

std::vector<Rejection> NackReasons::all() const {
  std::vector<Rejection> out;
  out.reserve(reasons_.size());
  for (const auto& [offset, text] : reasons_) out.push_back({offset, text->first});
  return out;
}

}  // namespace narad::delivery
