#pragma once
// Service salvages and removes this node's quarantined copies at an operator's request, and
// forwards requests about other nodes' copies. Owned by the node; runs on its event loop. The
// progress of a salvage is stored in the copy (datadir/quarantine_salvage.h) and survives a crash.
#include <functional>
#include <memory>
#include <string>

#include "internal/core/wire/quarantine_messages.h"
#include "pkg/async/task.h"

namespace narad {
class RemoteRecords;
struct TopicPartition;
}  // namespace narad
namespace narad::datadir {
class DataDir;
}
namespace narad::dispatch {
class CommitTarget;
}
namespace narad::metastore {
class Proposer;
}
namespace narad::moves {
class Source;
}
namespace narad::peer {
class Caller;
}

namespace narad::quarantine {

class Service {
 public:
  // Returns a reader of a partition's records in the object store, or null if there is no such
  // partition.
  using RemoteOf = std::function<std::shared_ptr<RemoteRecords>(const TopicPartition&)>;

  // All of these must stay valid until stop() returns. `peers` is null on a node without peers.
  Service(Env& env, const datadir::DataDir& data, metastore::Proposer& metastore,
          moves::Source& source, peer::Caller* peers, RemoteOf remote_of);
  ~Service();  // REQUIRES: stop() has returned, or the node was killed

  // Requests fail with unavailable until this is called. `target` must stay valid until stop()
  // returns.
  void start(dispatch::CommitTarget& target);
  // Cancels the requests in progress and refuses later ones. Idempotent.
  Task<void> stop();

  // Implements operations::Admin::work_on_quarantined(), which describes the result and the errors.
  Task<Result<wire::CopyReport>> run(std::string node, wire::CopyRequest request);
  // Like run(), for this node. The work continues if the caller is cancelled.
  Task<Result<wire::CopyReport>> run_here(wire::CopyRequest request);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::quarantine
