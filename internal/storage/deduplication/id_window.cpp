#include "internal/storage/deduplication/id_window.h"

#include <algorithm>

#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"

namespace narad::deduplication {

Digest digest_of(const Digest& seeds, std::string_view key, std::string_view deduplication_id) {
  const auto half = [&](std::uint64_t seed) {
    return xxh3(as_bytes(deduplication_id), xxh3(as_bytes(key), seed));
  };
  return {half(seeds[0]), half(seeds[1])};
}

Nanos age_of(const StoredRecord& record, UnixMillis now, std::int64_t window_ms) {
  UnixMillis stored = record.commit_time;
  // A fast clock has dated the record. By that time, its id would not expire.
  if (stored > now.plus(window_ms)) stored = record.id.time().value_or(now);
  return std::chrono::milliseconds(
      std::clamp<std::int64_t>(now.value() - stored.value(), 0, window_ms));
}

std::optional<Placement> IdWindow::find(const Digest& digest) const {
  const auto found = index_.find(digest);
  if (found == index_.end() || (*found)->offset() < forgotten_below_) return std::nullopt;
  return Placement{(*found)->offset(), (*found)->id, true};
}

void IdWindow::add(const Digest& digest, Offset offset, const MessageId& id, Nanos at,
                   bool is_copy) {
  if (const auto known = index_.find(digest); known != index_.end()) {
    if ((*known)->offset() >= offset) return;
    index_.erase(known);
  }
  if (!entries_.empty()) at = std::max(at, entries_.back().at);
  copies_ += is_copy ? 1 : 0;
  index_.insert(&entries_.emplace_back(Entry{digest, offset.value(), is_copy, id, at}));
}

void IdWindow::expire(Nanos at) {
  const auto first_has_ended = [&] {
    return !entries_.empty() &&
           (entries_.front().at <= at || entries_.front().offset() < forgotten_below_);
  };
  if (!first_has_ended()) return;
  for (; first_has_ended(); entries_.pop_front()) {
    copies_ -= entries_.front().is_copy;
    const auto found = index_.find(entries_.front().digest);
    if (found != index_.end() && *found == &entries_.front()) index_.erase(found);
  }
  if (index_.size() < index_.bucket_count() / 8) index_.rehash(0);
}

std::optional<Nanos> IdWindow::oldest() const {
  return entries_.empty() ? std::nullopt : std::optional(entries_.front().at);
}

}  // namespace narad::deduplication
