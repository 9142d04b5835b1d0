#pragma once
// Turns a sealed segment into an object, and writes that to the store.
#include "internal/storage/tiering/context.h"

namespace narad::tiering {

struct BuiltObject {
  RemoteSegment segment;  // without `previous`
  objstore::Content content;
  bool damaged = false;
  std::uint64_t lost_records = 0;
};

// Reads and verifies the segment. Damage is first repaired from the other replicas. Damage that
// none of them can repair becomes part of the object, whose readers then find the same records
// lost.
Task<Result<BuiltObject>> build_object(Context& context, Place place, LogId log,
                                       seglog::SegmentInfo segment);

// Succeeds once the store has returned the same bytes. REQUIRES: ClusterStore::check() has
// succeeded.
Task<Result<void>> write_object(Context& context, std::string key, objstore::Content content);

}  // namespace narad::tiering
