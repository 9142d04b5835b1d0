#pragma once
// StoreChoice gives the cluster its object store when the first tiered topic is created. That
// cannot be undone, so the members must agree: one with a wrong tiering.store must not decide for
// the others. Owned by the node; runs on its loop.
#include <cstdint>
#include <string>

#include "pkg/async/task.h"
#include "pkg/base/result.h"

namespace narad::peer {
class Caller;
class Server;
}  // namespace narad::peer
namespace narad::tiering {
struct Context;
}

namespace narad::store_admin {

class StoreChoice {
 public:
  // The arguments outlive this object. `peers` is null on a node without peers.
  StoreChoice(tiering::Context& context, peer::Caller* peers) : context_(context), peers_(peers) {}

  void add_route(peer::Server& server);
  // Gives the cluster a store id, unless it has one. Errors: invalid_argument (no store is
  // configured), conflict (other members have another store), unavailable (too few have
  // responded), and those of the store and of a proposal.
  Task<Result<void>> prepare();

 private:
  // Succeeds if more than half of the members that may have a store can see the marker.
  Task<Result<void>> confirm(std::uint64_t store_id);

  tiering::Context& context_;
  peer::Caller* const peers_;
};

}  // namespace narad::store_admin
