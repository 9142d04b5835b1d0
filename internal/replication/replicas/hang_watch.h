#pragma once
// HangWatch notices that the process hung for so long that other nodes may have taken over
// its partitions. The owners then grant no leases until the node has caught up with the metadata:
// their successors may have settled or postponed the messages. Runs on the node's loop.
#include <functional>

#include <optional>
#include "internal/cluster/metastore/metastore.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

namespace narad::replication {

class HangWatch {
 public:
  // `silence` is Options::silence. The references must outlive the watch.
  HangWatch(Env& env, Nanos silence, metastore::Proposer& metastore)
      : env_(env), silence_(silence), metastore_(metastore) {}

  // Is true from the first handler after a hang, which may run before the watch's own timer.
  bool doubts_ownership() const { return catching_up_ || has_hung(); }
  // Runs until it is cancelled. Calls `resumed` whenever a doubt has ended.
  Task<void> run(std::function<void()> resumed);

 private:
  bool has_hung() const { return awake_at_ && env_.clock.mono() - *awake_at_ > silence_ * 3 / 4; }

  Env& env_;
  const Nanos silence_;
  metastore::Proposer& metastore_;
  std::optional<Nanos> awake_at_;
  bool catching_up_ = false;
};

}  // namespace narad::replication
