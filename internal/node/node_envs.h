#pragma once
// The Envs of a node's parts: those that the node was given, with its own clock in place of the
// machine's. Owned by the node, and outlives its parts.
#include <list>

#include "internal/cluster/membership/node_clock.h"
#include "internal/node/node.h"

namespace narad::node {

class NodeEnvs {
 public:
  // Also replaces the Envs in `options`.
  NodeEnvs(const Env& given, NodeOptions& options) : clock_(given.clock) {
    add(given);
    for (Env** other : {&options.http_env, &options.cluster_env, &options.store_env}) {
      if (*other != nullptr) *other = &add(**other);
    }
  }
  Env& main() { return all_.front(); }
  cluster::NodeClock& clock() { return clock_; }

 private:
  Env& add(const Env& e) {
    return all_.emplace_back(Env{e.executor, clock_, e.timers, e.random, e.fs, e.blocking, e.net,
                                 e.log, e.process, e.signals, e.parking});
  }

  cluster::NodeClock clock_;
  std::list<Env> all_;
};

}  // namespace narad::node
