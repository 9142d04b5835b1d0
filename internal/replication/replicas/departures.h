#pragma once
// An owner that writes a record which a stopped follower cannot confirm must answer that the
// outcome is unknown. The sender of a copy then repeats it. So a stopping node announces its
// departure, and follows until the owners have finished their running writes and refuse further
// ones. The Service owns this object. Runs on the node's loop.
#include <string>

#include "internal/cluster/peer/server.h"
#include "internal/replication/replicas/context.h"
#include "pkg/async/task_group.h"

namespace narad::replication {

class Departures {
 public:
  // The references must outlive this object.
  Departures(Context& context, peer::Caller& caller, TaskGroup& tasks)
      : context_(context), caller_(caller), tasks_(tasks) {}

  void add_route(peer::Server& server);
  // Tells the owners whose in-sync sets still have this node, and then stops following. An owner
  // that is silent for planned_patience() is not awaited.
  Task<void> depart();

 private:
  Task<http::Response> serve(std::string node);
  // Keeps the node in Context::departing for as long as it may wait for other owners.
  Task<void> forget_later(std::string node);
  void tell_owners();
  // Returns whether an owner still depends on a departing node.
  bool remind_waiting_owners();

  Context& context_;
  peer::Caller& caller_;
  TaskGroup& tasks_;
};

}  // namespace narad::replication
