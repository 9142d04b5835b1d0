#pragma once
// TaskGroup owns background tasks, and is the only way to start a task without awaiting it. The
// owner must await stop() before destroying anything that the tasks use; the destructor asserts
// that no task is left. A group is used on a single loop.
//
// When the simulator kills a node, it destroys the suspended coroutines in no particular order, and
// the node's components after them. A task may therefore refer to components and to data that it
// owns, but not to the local variables of another coroutine, not even the one that owns its group.
#include <boost/asio/cancellation_signal.hpp>
#include <list>
#include <string>

#include "pkg/async/event.h"

namespace narad {

class TaskGroup {
 public:
  explicit TaskGroup(Env& env);
  TaskGroup(const TaskGroup&) = delete;
  ~TaskGroup();

  // Starts `task`. `name` is a string literal for the log. If the task throws anything other than a
  // cancellation (a bug or bad_alloc), the error is logged and the process exits. Once stop() has
  // been called, `task` is destroyed without being started.
  void spawn(const char* name, Task<void> task);
  // Like spawn(), but returns a signal that cancels only this task. It expires when the task ends.
  std::weak_ptr<asio::cancellation_signal> spawn_one(const char* name, Task<void> task);

  // Cancels every task and waits until all have ended. Idempotent. Cancelling the caller during
  // stop() does not interrupt the wait. An earlier cancellation must first be cleared with
  // clear_cancellation(), or the co_await throws and no task is stopped.
  Task<void> stop();
  bool stopping() const;
  std::size_t size() const;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace narad
