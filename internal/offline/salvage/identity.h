#pragma once
// The ids and the remaining delay of a record, which a salvage keeps and a dump shows. Pure.
#include <chrono>
#include <optional>
#include <string>

#include "internal/offline/salvage/record.h"

namespace narad::salvage {

struct Source;

// Gives the records of one source the ids under which consumers get them.
class RecordIds {
 public:
  RecordIds() = default;
  explicit RecordIds(const Source& source);

  // Returns the stored id, or else the one that is derived from the record's place. That place is
  // unknown in a WAL, and in a copy that does not reveal its partition and the topic's incarnation.
  // The id is empty then.
  MessageId of(const Record& record) const;

 private:
  std::optional<Incarnation> incarnation_;
  std::optional<PartitionId> partition_;
};

// Returns the deduplication id that keeps the stored record apart from other messages with its id,
// or an empty text if its id does that. The result is the same in every copy of the record,
// wherever that copy is.
std::string deduplication_id_for(const Record& record);

// Returns when the record may be delivered, if it was delayed or rescheduled.
std::optional<UnixMillis> due_time_of(const Record& record);
// Returns how much longer the record has to wait. A slow clock never lengthens a stored wait.
std::chrono::milliseconds delay_left(const Record& record, UnixMillis now);
// Returns the record's attributes, with the delay that is left after a reschedule.
std::string attributes_with_due_time(const Record& record, UnixMillis now);

}  // namespace narad::salvage
