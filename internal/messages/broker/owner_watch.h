#pragma once
// OwnerWatch tells a slow owner from one that has failed, for commits that are stored twice if they
// are repeated. Owned by the Broker; runs on the node's event loop.
#include <chrono>
#include <map>
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/messages/broker/remote_owners.h"

namespace narad::broker {

class OwnerWatch {
 public:
  // The deadline of a watched call, for failures that the watch cannot see.
  static constexpr Nanos kDeadline = std::chrono::minutes(5);

  // The arguments outlive this object. `remote` is null on a node without peers.
  OwnerWatch(Env& env, metastore::Proposer& metastore, RemoteOwners* remote)
      : env_(env), metastore_(metastore), remote_(remote) {}

  // Returns the result of `call`, which goes to `owner`, another node. After the first 10 seconds,
  // it cancels the call and fails with `unreachable` if that node has restarted, has a failing disk
  // or has not responded to pings for 10 seconds. The node may have acted on a cancelled call.
  Task<Result<CommitOutcome>> while_working(Task<Result<CommitOutcome>> call, std::string owner);

 private:
  // The calls to one node share their pings. The times are of the monotonic clock.
  struct Contact {
    Nanos pinged_at{0};
    Nanos heard_at{0};
  };

  Task<void> until_failed(std::string owner, std::string boot_id);
  bool has_failed(const std::string& owner, const std::string& boot_id) const;

  Env& env_;
  metastore::Proposer& metastore_;
  RemoteOwners* remote_;
  std::map<std::string, Contact> contacts_;  // by node
};

}  // namespace narad::broker
