#pragma once
// The commands of tiered storage. Pure values.
#include <cstdint>
#include <string>

#include "internal/core/model/topics/topic.h"

namespace narad::metastore {

// Sets State::store_id, once the proposer has written the store's marker object. If there is an id
// already, it changes nothing.
struct SetStoreId {
  std::uint64_t id = 0;  // 64 random bits; never 0
};

// Replaces Assignment::remote after an upload, or to let records expire. It is refused unless:
// - the proposer's period of ownership still lasts;
// - `remote` has the version and the series of the present record, and lowers neither offset;
// - the topic's retention is still the one that the proposer used, if `start` rises.
struct SetRemoteLog {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  RaftIndex ownership{0};  // ownership_of() the assignment
  std::int64_t retention_ms = 0;
  RemoteLog remote;
};

// Returns a number that rises whenever another process may have begun to write to the partition.
inline RaftIndex ownership_of(const Assignment& row) {
  return row.owner_epoch > row.owned_by_move ? row.owner_epoch : row.owned_by_move;
}

// Records that the objects of a deleted topic have been removed. Repeating it changes nothing.
struct ForgetObjects {
  std::string deleted_id;  // DeletedTopic::id
};

// Records the next content of the store's writer object. Refused unless `after` is the serial of
// the latest pulse, so that a proposer with an old view raises no doubt.
struct PulseStore {
  std::uint64_t after = 0;
  std::uint64_t serial = 0;
  std::uint64_t token = 0;
  bool quiet = false;      // the latest pulse has stood for a period
  std::string doubt = {};  // sets StoreWriter::doubt
};

// An operator's statement that this cluster is the only writer of the store `id`. It ends the
// doubt. The store id can change only while no topic needs the store.
struct ClaimStore {
  std::uint64_t id = 0;
  std::uint64_t excused = 0;  // the token that the writer object has now
};

}  // namespace narad::metastore
