#include "internal/cluster/metastore/deletions.h"

#include <cstdlib>

#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

constexpr std::size_t kDeletionTimeDigits = 16;
// An older accept time may have been read before the node's clock was corrected.
constexpr std::int64_t kAcceptTimeAgeMsMax = 500;

std::string deletion_time_key(const Deletion& row) {
  return cat(to_hex16(static_cast<std::uint64_t>(row.before.value())), row.id);
}

}  // namespace

std::string deletion_key(Incarnation topic, const MessageId& id) {
  return cat(to_hex16(topic.value()), '/', to_string(id));
}

void Deletions::put(std::shared_ptr<const Deletion> row) {
  if (const Deletion* old = rows_.find(row->id); old != nullptr) {
    if (old->before >= row->before) return;
    by_time_.erase(deletion_time_key(*old));
  }
  latest_ = std::max(latest_, row->before);
  by_time_.put(std::make_shared<const ByTime>(ByTime{deletion_time_key(*row)}));
  rows_.put(std::move(row));
  if (rows_.size() <= kDeletionsKept) return;
  const auto earliest = by_time_.after("", 1).front();
  rows_.erase(earliest->key().substr(kDeletionTimeDigits));
  by_time_.erase(earliest->key());
}

const Deletion* Deletions::covering(const Message& message, UnixMillis at) const {
  if (at >= latest_ || at <= UnixMillis(0)) return nullptr;
  const Deletion* row = rows_.find(deletion_key(message.incarnation, message.id));
  return row != nullptr && at < row->before ? row : nullptr;
}

void Deletions::drop_covered(CommitBatch& batch) const {
  // Fan-out copies, dead letters and redriven messages have no origin, and are new to the topic.
  if (rows_.empty() || batch.origin == OriginId(0)) return;
  // Proof: a user has deleted the topic's messages with this id, after this one was accepted.
  std::erase_if(batch.records, [this](const CommitRecord& record) {
    return covering(*record.message, record.message->accepted_at) != nullptr;
  });
  if (batch.records.empty())
    batch = {batch.incarnation, batch.assignment_index, OriginId(0), false, {}};
}

void Deletions::correct_accept_time(MessagePtr& message, std::optional<UnixMillis> now) const {
  const Message& m = *message;
  UnixMillis at = now.value_or(UnixMillis(-std::abs(m.accepted_at.value())));
  if (now && m.accepted_at.plus(kAcceptTimeAgeMsMax) >= *now) at = m.accepted_at;
  if (const Deletion* known = covering(m, at); known != nullptr) at = known->before;
  if (at == m.accepted_at || m.id.empty()) return;
  message = std::make_shared<const Message>(Message{m.incarnation, m.topic, m.partition, m.key, at,
                                                    std::string(std::string_view(m.payload)), m.id,
                                                    m.attributes});
}

void Deletions::check_invariants() const {
  rows_.check_invariants();
  by_time_.check_invariants();
  NARAD_ASSERT(rows_.size() == by_time_.size() && rows_.size() <= kDeletionsKept);
}

}  // namespace narad::metastore
