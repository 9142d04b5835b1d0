#pragma once
// SizeSurvey asks all members for the sizes of their partitions, which the planner needs in order
// to even out bytes. That is expensive, so it keeps the result for a while. Owned by the Balancer;
// runs on the node's event loop.
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "internal/placement/planner/planner.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

namespace narad::placement {

// What the members that responded in time have reported.
struct Surveyed {
  SizeEstimates sizes;
  // By (node, disk): what fits below the node's moves.max_disk_percent.
  std::map<std::pair<std::string, std::string>, std::uint64_t> free_bytes;
  // The sizes of the partitions that have finished work, without what can certainly be freed.
  std::map<TopicPartition, std::uint64_t> least_sizes;
};

class SizeSurvey {
 public:
  using Ask = std::function<Task<Surveyed>()>;
  explicit SizeSurvey(Env& env) : env_(env) {}

  // Until this is called, a survey finds nothing.
  void set_source(Ask ask) { ask_ = std::move(ask); }

  // Returns the last survey's sizes, or null if they are old or the members have changed since.
  std::shared_ptr<const SizeEstimates> recent(const metastore::State& state) const;
  // Makes a survey now. Never returns null.
  Task<std::shared_ptr<const Surveyed>> take(metastore::ViewPtr view);

 private:
  Env& env_;
  Ask ask_;
  std::shared_ptr<const Surveyed> last_;
  Nanos taken_{0};
  RaftIndex members_version_{0};
};

}  // namespace narad::placement
