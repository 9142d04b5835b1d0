#pragma once
// The background tasks of an Owner's parts, and the events that wake them. The Owner holds both.
// They run on the node's loop.
#include <memory>
#include <utility>

#include "pkg/async/event.h"
#include "pkg/async/task_group.h"
#include "pkg/base/assert.h"

namespace narad::replication {

// Any part may notify these. A notification carries no data, so a waiter tests its condition again.
struct Wakeups {
  explicit Wakeups(Env& env) : decide(env), news(env), activity(env), progress(env) {}

  Event decide;    // wakes Epochs
  Event news;      // wakes Senders
  Event activity;  // wakes DelayWatch
  Event progress;  // wakes whoever waits for the log, the followers or a capture
};

class OwnerTasks {
 public:
  explicit OwnerTasks(Env& env) : env_(env), of_opening_(env) {}

  // Starts a task that ends at the latest when the partition closes. See TaskGroup::spawn().
  void spawn(const char* name, Task<void> task) { of_opening_.spawn(name, std::move(task)); }

  void begin_epoch() {
    NARAD_ASSERT(!of_epoch_);
    of_epoch_ = std::make_unique<TaskGroup>(env_);
  }
  // Returns the tasks that end with the current epoch. REQUIRES: an epoch.
  TaskGroup& of_epoch() {
    NARAD_ASSERT(of_epoch_);
    return *of_epoch_;
  }
  // Cancels those, and waits for them.
  Task<void> end_epoch() {
    co_await of_epoch().stop();
    of_epoch_.reset();
  }

  // Cancels all tasks, and waits for them.
  Task<void> stop() {
    co_await of_opening_.stop();
    if (of_epoch_) co_await of_epoch_->stop();
  }

 private:
  Env& env_;
  std::unique_ptr<TaskGroup> of_epoch_;
  TaskGroup of_opening_;
};

}  // namespace narad::replication
