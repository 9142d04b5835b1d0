#pragma once
// Batches read-index rounds, so that many concurrent callers cost one quorum round trip. A caller
// gets the result of the first round that begins after its call; callers that arrive during a round
// share the next one. Runs on the node's loop.
#include <functional>
#include <memory>
#include <optional>

#include "pkg/async/task_group.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::cluster {

class ReadIndexBatcher {
 public:
  // Runs one round within `deadline`: metastore::Proposer::barrier() or Consensus::barrier().
  using Barrier = std::function<Task<Result<RaftIndex>>(Nanos deadline)>;
  ReadIndexBatcher(Env& env, Barrier barrier, Nanos deadline)
      : barrier_(std::move(barrier)), deadline_(deadline), ended_(env), tasks_(env) {}

  // Returns the index of a round that began after this call. Takes at most twice the deadline.
  // Errors: those of the barrier.
  Task<Result<RaftIndex>> confirmed();
  std::uint64_t rounds() const { return count_; }
  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Round {
    std::optional<Result<RaftIndex>> result;
  };
  Task<void> run();
  const Barrier barrier_;
  const Nanos deadline_;
  std::shared_ptr<Round> next_;  // the round that has not begun yet
  bool running_ = false;
  std::uint64_t count_ = 0;
  Event ended_;
  TaskGroup tasks_;
};

}  // namespace narad::cluster
