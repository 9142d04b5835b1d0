#pragma once
// Upkeep does the periodic work on tiered partitions that needs no object store, so that an outage
// of the store stops none of it. It lets records expire, removes their local segments, seals old
// active segments, requests uploads, and publishes the gauges. Owned by the Service; runs on the
// node's loop.
#include <map>

#include "internal/storage/tiering/context.h"
#include "internal/storage/tiering/uploader.h"

namespace narad::tiering {

class Upkeep {
 public:
  Upkeep(Context& context, Uploader& uploader) : context_(context), uploader_(uploader) {}
  Task<void> run();  // until it is cancelled

 private:
  struct State {
    Offset start{0};  // the RemoteLog::start that the directory was last tidied for
    std::optional<Offset>
        active;  // the base of an active segment that has had records since `seen`
    Nanos seen{0};
    bool published = false;
  };

  Task<Result<void>> visit(Place place, State& state);
  bool is_worth_uploading(const Place& place, const LocalLog& local) const;
  Task<Result<void>> expire(Place place, LocalLog local);
  Task<Result<void>> roll(Place place, LocalLog local, State& state);
  void publish(const Place& place, const LocalLog& local);
  void unpublish(const TopicPartition& id);

  Context& context_;
  Uploader& uploader_;
  std::map<TopicPartition, State> states_;
};

}  // namespace narad::tiering
