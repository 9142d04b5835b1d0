#include "internal/offline/salvage/identity.h"

#include <algorithm>

#include "internal/core/model/attributes.h"
#include "internal/offline/salvage/selection.h"

namespace narad::salvage {

RecordIds::RecordIds(const Source& source) {
  if (!source.copy) return;
  incarnation_ = source.copy->incarnation;
  partition_ = source.copy->partition;
}

MessageId RecordIds::of(const Record& record) const {
  if (!record.id.empty() || !incarnation_ || !partition_) return record.id;
  return derived_id(*incarnation_, *partition_, Offset(record.number), record.time);
}

std::optional<UnixMillis> due_time_of(const Record& record) {
  if (record.rescheduled) return record.rescheduled->due;
  return due_time(record.attributes, record.time);
}

std::chrono::milliseconds delay_left(const Record& record, UnixMillis now) {
  const std::optional<UnixMillis> due = due_time_of(record);
  const UnixMillis from =
      std::max(now, record.rescheduled ? record.rescheduled->stored_at : record.time);
  if (!due || *due <= from) return std::chrono::milliseconds(0);
  return std::min(std::chrono::milliseconds(due->minus(from)), kMessageDelayMax);
}

std::string attributes_with_due_time(const Record& record, UnixMillis now) {
  if (!record.rescheduled) return record.attributes;
  MessageAttributes attributes = decode_attributes(record.attributes);
  attributes.delay.reset();
  if (const auto left = delay_left(record, now); left.count() > 0)
    attributes.delay = {record.rescheduled->due, left};
  return encode_attributes(attributes);
}

}  // namespace narad::salvage
