#include "internal/messages/fanout/batch.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "pkg/base/assert.h"

namespace narad::fanout {

PartitionId child_partition(const CursorSpec& cursor, std::string_view key, Offset offset,
                            PartitionCounts counts) {
  const PartitionId from = cursor.parent.id.partition;
  if (cursor.replica) return from;
  if (!key.empty()) return partition_of_key(key, counts.child);
  if (counts.parent == counts.child) return from;
  return PartitionId(static_cast<std::uint32_t>(offset.value() % counts.child));
}

bool Progress::copied(Offset offset) const {
  const std::uint64_t index = offset.minus(next_);
  return index < copied_.size() && copied_[index];
}

void Progress::mark_copied(Offset offset) {
  const std::uint64_t index = offset.minus(next_);
  if (index >= copied_.size()) copied_.resize(index + 1);
  copied_[index] = true;
}

std::uint64_t Progress::advance(Offset to) {
  NARAD_ASSERT(to >= next_);
  const std::uint64_t passed = to.minus(next_);
  const auto known = static_cast<std::ptrdiff_t>(std::min<std::uint64_t>(passed, copied_.size()));
  const auto copied = std::count(copied_.begin(), copied_.begin() + known, true);
  copied_.erase(copied_.begin(), copied_.begin() + known);
  next_ = to;
  return passed - static_cast<std::uint64_t>(copied);
}

bool Batch::add(StoredRecord record, const CursorSpec& cursor, BatchLimits limits, UnixMillis now,
                std::optional<UnixMillis> committed) {
  if (record.offset != end_) return false;
  // A returned record is not copied, and would count as waiting for the child.
  if (cursor.delay_ms > 0 && !is_returned(record.attributes)) {
    last_due_ = committed.value_or(record.commit_time).plus(cursor.delay_ms);
    if (!first_due_) first_due_ = last_due_;
    if (now < *last_due_) return false;
  }
  const std::size_t size = record.bytes();
  if (!messages_.empty() && (records() >= limits.records || bytes_ + size > limits.bytes))
    return false;
  auto message = std::make_shared<Message>();
  message->incarnation = cursor.child_incarnation;
  message->topic = cursor.child;
  message->key = std::move(record.key);
  message->accepted_at = now;
  message->payload = std::move(record.payload);
  const PartitionId from = cursor.parent.id.partition;
  message->id = record.id_at(cursor.parent.ownership.incarnation, from);
  message->attributes =
      cursor.deduplicated
          ? attributes_of_copy(record.attributes,
                               record.place_id(cursor.parent.ownership.incarnation, from))
          : std::move(record.attributes);
  if (cursor.deduplicated) mark_as_copy(message->attributes);
  messages_.push_back(std::move(message));
  offsets_.push_back(end_);
  bytes_ += size;
  end_ = end_.next();
  return true;
}

void Batch::skip_to(Offset to) {
  NARAD_ASSERT(empty() && to >= from_);
  end_ = to;
}

bool Batch::pass_absent(Offset to) {
  constexpr std::uint64_t kSpanMax = 1U << 20U;  // Progress has a bit for each offset
  NARAD_ASSERT(to >= end_);
  absent_ += to.minus(end_);
  end_ = to;
  return end_.minus(from_) <= kSpanMax;
}

void Batch::pass_returned(Progress& progress) const {
  for (std::size_t i = 0; i < messages_.size(); ++i) {
    if (is_returned(messages_[i]->attributes)) progress.mark_copied(offsets_[i]);
  }
}

void Batch::pass_unstored(const Unstored& copied, Progress& progress) const {
  for (const auto& [offset, id] : copied) {
    const auto at = std::ranges::lower_bound(offsets_, offset);
    if (at != offsets_.end() && *at == offset &&
        messages_[static_cast<std::size_t>(at - offsets_.begin())]->id == id)
      progress.mark_copied(offset);
  }
}

void Batch::list_copied(const Progress& progress, Unstored& copied) const {
  for (std::size_t i = 0; i < messages_.size(); ++i) {
    if (progress.copied(offsets_[i]) && !messages_[i]->id.empty())
      copied[offsets_[i]] = messages_[i]->id;
  }
}

std::vector<Part> Batch::parts(const Progress& progress, const CursorSpec& cursor,
                               PartitionCounts counts) const {
  std::map<PartitionId, Part> by_partition;
  for (std::size_t i = 0; i < messages_.size(); ++i) {
    const Offset offset = offsets_[i];
    if (progress.copied(offset)) continue;
    const PartitionId to = child_partition(cursor, messages_[i]->key, offset, counts);
    Part& part = by_partition[to];
    part.offsets.push_back(offset);
    // The sequence only has to ascend: the owner ignores it for origin 0.
    part.commit.records.push_back({Sequence(i + 1), messages_[i]});
  }
  std::vector<Part> parts;
  for (auto& [partition, part] : by_partition) {
    part.partition = partition;
    part.commit.incarnation = cursor.child_incarnation;
    part.commit.step = CommitStep::copy_to_child;
    parts.push_back(std::move(part));
  }
  return parts;
}

}  // namespace narad::fanout
