#pragma once
// Shield runs a task to completion even if its caller is cancelled. Use it for steps that must not
// stop halfway when a request is cancelled, such as opening, closing or removing a resource.
//
// A Shield is used on a single loop and must outlive its tasks: await drain() before destroying it.
#include <memory>
#include <optional>
#include <utility>

#include "pkg/async/event.h"
#include "pkg/async/task_group.h"

namespace narad {

class Shield {
 public:
  explicit Shield(Env& env) : env_(env), ended_(env), tasks_(env) {}

  // Runs `task` to completion and returns its result. If the caller is cancelled, it sees the
  // cancellation immediately; the task continues, and its result is discarded.
  template <class T>
  Task<T> run(const char* name, Task<T> task) {
    auto shared = std::make_shared<Shared<T>>(env_);
    ++running_;
    tasks_.spawn(name, finish<T>(std::move(task), shared, *this));
    while (!shared->result) co_await shared->done.wait();
    co_return std::move(*shared->result);
  }

  // Waits until all tasks have finished.
  Task<void> drain() {
    while (running_ > 0) co_await ended_.wait();
    co_await tasks_.stop();
  }

 private:
  template <class T>
  struct Shared {
    explicit Shared(Env& env) : done(env) {}
    std::optional<T> result;
    Event done;
  };
  template <class T>
  static Task<void> finish(Task<T> task, std::shared_ptr<Shared<T>> shared, Shield& shield) {
    shared->result.emplace(co_await std::move(task));
    shared->done.notify_all();
    --shield.running_;
    shield.ended_.notify_all();
  }

  Env& env_;
  std::size_t running_ = 0;
  Event ended_;
  TaskGroup tasks_;
};

}  // namespace narad
