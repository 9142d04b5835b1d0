#include "internal/offline/salvage/identity.h"

#include <algorithm>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/topics/ordering.h"
#include "internal/messages/formats/salvaged.h"
#include "internal/offline/salvage/selection.h"
#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::salvage {
namespace {

// Returns whether the id was made when the record was stored. A topic with a window holds only one
// such record for a key and a deduplication id, because the accepted times span less than a window.
bool is_new_id(const MessageId& id, UnixMillis stored) {
  constexpr std::int64_t kApartMillisMax = kWindowMillisMin / 3;
  const std::optional<UnixMillis> made = id.time();
  return made && stored >= made->plus(-kApartMillisMax) && stored <= made->plus(kApartMillisMax);
}

}  // namespace

RecordIds::RecordIds(const Source& source) {
  if (!source.copy) return;
  incarnation_ = source.copy->incarnation;
  partition_ = source.copy->partition;
}

MessageId RecordIds::of(const Record& record) const {
  if (!record.id.empty() || !incarnation_ || !partition_) return record.id;
  return derived_id(*incarnation_, *partition_,
                    record.stand_in ? record.stand_in->first : Offset(record.number), record.time);
}

std::string deduplication_id_for(const Record& record) {
  if (record.id.empty()) return {};  // it gets a new id, or one that names its place
  const MessageAttributes attributes = decode_attributes(record.attributes);
  // Release 0.14.0 carried waiting messages to new offsets, and stored logs still hold such copies.
  const CarriedFrom place =
      attributes.carried.value_or(CarriedFrom{Offset(record.number), record.time});
  const std::string own = deduplication_id_of(record.attributes, record.id);
  // Several children may dead-letter one message to the same topic.
  const bool needs_place = !is_new_id(record.id, place.commit_time) || !attributes.origins.empty();
  if (!needs_place && own == narad::to_string(record.id)) return {};
  // Not every copy reveals its topic and partition, so the content stands in for them.
  Bytes name;
  ByteWriter out(name);
  out.bytes(as_bytes(record.id.view()));
  out.u64(needs_place ? place.offset.value() : 0);
  out.u64(needs_place ? static_cast<std::uint64_t>(place.commit_time.value()) : 0);
  out.u64(xxh3(as_bytes(record.payload), xxh3(as_bytes(record.key), 0)));
  out.bytes(as_bytes(own));
  for (const DeadLetterOrigin& origin : attributes.origins) out.u64(origin.incarnation.value());
  return cat(formats::kSalvagedPrefix, to_hex16(xxh3(name, 0)), to_hex16(xxh3(name, 1)));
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
