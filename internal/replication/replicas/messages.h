#pragma once
// The calls from a partition's owner to its followers, and their binary encoding. Each body begins
// with a version byte. Decoders check every length, and fail with invalid_argument. Pure.
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/names.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "pkg/base/result.h"
#include "pkg/seglog/chunk.h"
#include "pkg/seglog/view.h"

namespace narad::replication {

// Names a replica, and is the body of `POST /peer/v1/replica/state`.
struct ReplicaRef {
  TopicPartition id;
  Incarnation incarnation{0};
  std::string disk;
  RaftIndex epoch{0};  // the caller's; 0 in a state call from anyone but the owner
  // Only in the state call of a new ordered owner: the version of its journal of leases.
  std::optional<delivery::LeaseVersion> leases = {};
  friend bool operator==(const ReplicaRef&, const ReplicaRef&) = default;
};

// What a follower says about its consumer state.
struct HeldConsumers {
  std::uint64_t digest = 0;  // of the last copy that it took since it opened the partition, or 0
  bool stored = false;       // that copy is durable
  std::string own = {};      // a copy of what it had stored, if the call asked for that
  friend bool operator==(const HeldConsumers&, const HeldConsumers&) = default;
};

// What a follower says about its journal of leases.
struct HeldLeases {
  std::uint64_t sequence = 0;  // of the last entry that it has synced in the caller's epoch, or 0
  std::string offer = {};      // its file, if the call asked for that and it is the later one
  bool suspect = false;        // the call asked, and its file may lack committed entries
  friend bool operator==(const HeldLeases&, const HeldLeases&) = default;
};

// A measurement of the volume that holds a replica, in bytes.
struct ReplicaSpace {
  std::uint64_t total = 0;
  std::uint64_t available = 0;
  friend bool operator==(const ReplicaSpace&, const ReplicaSpace&) = default;
};

// What a replica holds. It is the response to both calls.
struct ReplicaState {
  LogId log{0};             // 0 if the replica has no usable log
  RaftIndex last_epoch{0};  // of its last marker
  seglog::Position end;     // everything before it is synced
  Offset committed{0};      // the highest high watermark that it knows of; may lie beyond `end`
  bool failing = false;     // a write to its log has failed recently
  // Only in the response to an append: its log is a prefix of the caller's, and it took the call's
  // consumer state.
  bool matched = false;
  bool took_consumers = false;
  std::optional<HeldConsumers> consumers = {};
  std::optional<HeldLeases> leases = {};  // only together with `consumers`
  // Its first segment, if it has freed unsettled records whose stand-ins it lacks; otherwise 0.
  Offset lacks_older_than{0};
  std::optional<ReplicaSpace> space = {};  // if it was measured during the call
  friend bool operator==(const ReplicaState&, const ReplicaState&) = default;
};

// The body of `POST /peer/v1/replica/append`. Repeating or delaying it is harmless.
struct AppendCall {
  ReplicaRef to;
  // The owner's log: its id, its oldest offset, its high watermark and its end.
  LogId log{0};
  Offset oldest{0};
  Offset committed{0};
  Offset end{0};
  seglog::Markers markers;  // the owner's; left out once the follower has the last of them
  std::optional<seglog::Chunk> chunk;
  bool throttled = false;
  std::string consumers;           // a copy of the consumer state (consumer_copy.h), or empty
  bool asks_consumers = false;     // the follower is to return its own
  bool stores_consumers = false;   // the follower is to make its copy durable before it responds
  std::uint64_t chunk_age_ms = 0;  // travels in place of Chunk::modified, so clocks may differ
  // In every call of a partition with a journal of leases. It has no bytes unless the follower
  // lacks some.
  std::optional<delivery::LeaseUpdate> leases = {};
  bool asks_leases = false;  // the follower is to return a journal that is later than `leases`
  Offset settled_below{0};   // the owner has freed these records; never above `oldest`
  Offset stand_ins_end{0};   // seglog::LogView::stand_ins_end
  // Some records below `settled_below` may be lost. Only the first call to a follower that is out
  // of sync says so, and a call that begins its log anew.
  bool lacks_stand_ins = false;
  // The follower treats its disk as full if the chunk would leave fewer bytes. It is set only for a
  // follower that has reported its space.
  std::uint64_t keep_free = 0;
};

std::string encode(const ReplicaRef& ref);
std::string encode(const ReplicaState& state);
std::string encode(const AppendCall& call);
Result<ReplicaRef> decode_ref(std::string_view body);
Result<ReplicaState> decode_state(std::string_view body);
Result<AppendCall> decode_append(std::string_view body);

}  // namespace narad::replication
