#pragma once
// Keeper does the periodic work on tiered partitions that asks the object store. It begins a
// partition's remote log, removes the local segments that the store has, and closes a gap between
// the remote log and the local one. Owned by the Service; runs on the node's loop.
#include <map>
#include <string>
#include <vector>

#include "internal/storage/tiering/context.h"
#include "internal/storage/tiering/format/offset_history.h"

namespace narad::tiering {

class Keeper {
 public:
  explicit Keeper(Context& context) : context_(context) {}
  Task<void> run();  // until it is cancelled

 private:
  Task<Result<void>> visit(Place place);
  Task<Result<void>> activate(Place place, LocalLog local);
  Task<Result<void>> search(Place place);
  Task<Result<void>> adopt(Place place, LocalLog local);
  Task<Result<void>> skip_forward(Place place);
  Task<Result<void>> remove_uploaded(Place place, LocalLog local, ChainPtr chain);
  // Succeeds if the store has the objects with these offsets, or an operator has given them up.
  // With `lasting`, it also fails if one cannot be read, or a rule of the bucket would delete or
  // archive it within its retention.
  Task<Result<void>> confirm(Place place, LocalLog local, ChainPtr chain, OffsetSpan offsets,
                             bool lasting);
  // Whether the manifest in the store would lead an adoption to the partition's objects.
  Task<Result<bool>> is_in_manifest(Place place);
  bool needs_space(const Place& place) const;
  Task<Result<bool>> upload_again(Place place, LocalLog local, RemoteSegment segment);

  Context& context_;
  std::map<std::string, OffsetHistory> ends_;                // of the remote logs, by prefix
  std::map<Incarnation, std::vector<RemoteLog>> manifests_;  // as read since `manifests_since_`
  Nanos manifests_since_{0};
};

}  // namespace narad::tiering
