#pragma once
// Reader implements RemoteRecords for one log of one partition. It may be called until the Service
// has been destroyed.
#include <memory>

#include "internal/storage/tiering/context.h"

namespace narad::tiering {

class Reader final : public RemoteRecords, public std::enable_shared_from_this<Reader> {
 public:
  Reader(Context& context, Place place) : context_(context), place_(std::move(place)) {}

  std::optional<RemoteRange> range() override;
  Appending may_append() override;
  Task<void> decide_appending() override;
  Result<void> try_prefetch(Offset offset) override;
  Task<void> wait_for_store() override;
  Task<Result<RemoteFrames>> fetch(Offset offset) override;
  std::optional<UnixMillis> committed_at(Offset offset) override;

 private:
  // Updates `place_`, unless the partition has been deleted or reset. Its log is then about to
  // close.
  void follow_metadata();
  Result<RemoteFrames> find(Offset offset, FetchCache::Use use);
  // Begins to look for the segments that the catalog lacks, and returns what a reader is told
  // meanwhile.
  Error list_segments();
  static Task<void> run_listing(std::shared_ptr<Reader> self);

  Context& context_;
  Place place_;
  RaftIndex seen_{0};                         // the applied index that `place_` was checked against
  std::optional<FetchCache::Object> object_;  // of the last read
  std::optional<Attempt> listing_;
  std::shared_ptr<const Reconciler::Progress> progress_;
};

}  // namespace narad::tiering
