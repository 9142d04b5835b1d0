#pragma once
// ChunkWindow sends chunks to a follower that is far behind, without waiting for each answer. The
// owner's reads, the transfers and the follower's syncs then overlap. Its answers confirm nothing:
// an ordinary call follows, whose answer says where the follower's log ends. A follower ignores a
// chunk that arrives out of order, which ends the window. Runs on the node's loop.
#include <memory>
#include <string>

#include "internal/replication/replicas/context.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"

namespace narad::replication {

class ChunkWindow {
 public:
  // A window is worth opening only if a call takes less than this. On a slower link, its calls
  // would only use up each other's deadlines.
  static constexpr Nanos kFastCall = std::chrono::milliseconds(500);

  // The calls run in `tasks`, and may outlive this object.
  ChunkWindow(Context& context, TaskGroup& tasks, std::string node, Nanos call_deadline);

  // False once a chunk has not been taken, or other partitions should get their turn.
  bool is_open() const;
  // Starts the call, and returns once there is room for another. REQUIRES: it has a chunk.
  Task<void> send(AppendCall call);
  // Returns once every call has ended.
  Task<void> drain() { return wait_for(0); }

 private:
  struct Calls {
    explicit Calls(Env& env) : ended(env) {}
    std::size_t running = 0;
    bool failed = false;
    Event ended;
  };
  static Task<void> run(Task<Result<ReplicaState>> call, seglog::Position end,
                        std::shared_ptr<Calls> calls);
  Task<void> wait_for(std::size_t running_max);

  Context& context_;
  TaskGroup& tasks_;
  const std::string node_;
  const Nanos call_deadline_;
  const Deadline closes_;
  const std::shared_ptr<Calls> calls_;
};

}  // namespace narad::replication
