#pragma once
// Service carries out requests about plans and pins through the metastore, on any node. The node
// owns it, and it runs on the node's event loop. It keeps no state: a plan that has started is in
// the metastore, and the leader moves its partitions.
//
// Work that grows with a plan runs in blocking jobs, one at a time, on an immutable view. Every
// method can fail with `unavailable`, and those that change something with `unknown_outcome`. All
// requests may be repeated.
#include <functional>
#include <memory>
#include <string>

#include "internal/cluster/metastore/children.h"
#include "internal/cluster/metastore/metastore.h"
#include "internal/placement/plans/check.h"
#include "internal/placement/plans/status.h"
#include "pkg/async/event.h"

namespace narad::plans {

class Service {
 public:
  struct Parts {
    metastore::Proposer& metastore;
    std::function<Task<Result<Topic>>(metastore::ChildSpec)> create_child;
    // Returns the reports of the live members that respond in time.
    std::function<Task<UsageByNode>()> usage;
    std::uint64_t max_in_flight = 0;       // only reported
    std::uint64_t max_disk_percent = 100;  // only reported
  };
  Service(Env& env, Parts parts);

  // Whether a read must include everything that the leader has committed.
  enum class Freshness : std::uint8_t { confirmed, local };
  // Runs `reader` on the state, off the loop. It must own everything that it uses.
  using Reader = std::function<Result<std::string>(const metastore::State&)>;
  Task<Result<std::string>> read(Freshness freshness, Reader reader);
  // Returns the encoded Layout.
  Task<Result<std::string>> layout(Freshness freshness, bool with_sizes);

  using RequestPtr = std::shared_ptr<const PlanRequest>;
  // Decodes a request body off the loop. Errors: invalid_argument, too_large.
  Task<Result<RequestPtr>> parse(std::string body);

  // Checks the whole request, and changes nothing if it has a problem. Otherwise creates its
  // replica children, sets replication factors, records and queues the plan, and then detaches
  // replica children. Errors: conflict (the request id belongs to other entries, or the cluster
  // changed meanwhile).
  Task<Result<Executed>> execute(RequestPtr request, std::string user);

  // Cancels a plan. It is not an error if the plan has ended. Errors: not_found.
  Task<Result<Cancelled>> cancel(RaftIndex plan, std::string user);
  // Cancels the open entries that have the partition and the destination of one in the request.
  Task<Result<Cancelled>> cancel(RequestPtr request, std::string user);

  // Errors: not_found (topic or partition); invalid_argument (a request to pin names no topic).
  Task<Result<PinsChanged>> set_pins(PinRequest request, bool pinned);

 private:
  struct Prepared;
  Task<Result<void>> off_loop(std::function<Result<void>()> job);
  Task<Result<void>> propose(metastore::Command command);
  Task<Result<std::shared_ptr<Prepared>>> prepare(RequestPtr request);
  Task<Result<void>> create_replicas(std::shared_ptr<Prepared> prepared);
  Task<Result<void>> set_factors(std::shared_ptr<Prepared> prepared);
  Task<Result<RaftIndex>> record(metastore::PlanHeader header, std::shared_ptr<Prepared> prepared);
  Task<Result<void>> finish_execute(RequestPtr request, std::shared_ptr<Prepared> prepared,
                                    RaftIndex plan, Executed* out);
  Task<Result<void>> queue_parts();
  Task<Result<Cancelled>> cancel_entries(OpenEntries entries, std::string user);

  Env& env_;
  const Parts parts_;
  Mutex blocking_;
};

}  // namespace narad::plans
