#pragma once
// Garbage removes the objects of expired records and of deleted topics. It finds them by listing
// the store, so it also removes objects whose upload was never recorded. Owned by the Service; runs
// on the node's loop.
#include <map>
#include <string>
#include <vector>

#include "internal/storage/tiering/context.h"
#include "internal/storage/tiering/format/offset_history.h"

namespace narad::tiering {

class Garbage {
 public:
  explicit Garbage(Context& context) : context_(context) {}

  // Both run until they are cancelled. A partition's owner does the first, and the node that leads
  // (WriterWatch) the second.
  Task<void> remove_expired();
  Task<void> remove_deleted();

 private:
  struct Cleaned {
    OffsetHistory starts;
    Offset start{0};  // below which it was last cleaned
    // The objects below the first may go once the stand-ins up to the second are uploaded.
    Offset waiting_start{0}, stand_ins_end{0};
    bool kept_fork = false;
    Nanos at{0};
  };
  // Returns the offset up to `start` below which no object has the store's only copy of an
  // unsettled message.
  Task<Result<Offset>> start_without_stragglers(Place place, Offset start, Cleaned& cleaned);
  Task<Result<void>> clean_partition(Place place, Offset start);
  // Stores the SettledProof for `start`, if the partition frees its messages. Returns the keys of
  // the proofs that this replaces.
  Task<Result<std::vector<std::string>>> store_proof(Place place, Offset start);
  Task<Result<void>> clean_topic(std::string deleted_id);
  Task<Result<void>> remove(std::string key);

  Context& context_;
  std::map<std::string, Cleaned> cleaned_;    // by prefix
  std::map<std::string, Nanos> empty_since_;  // by DeletedTopic::id
};

}  // namespace narad::tiering
