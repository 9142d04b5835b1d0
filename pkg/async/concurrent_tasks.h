#pragma once
// ConcurrentTasks runs several tasks at the same time and waits for all of them. It is used on a
// single loop.
//
//   ConcurrentTasks all(env);
//   const auto members = all.add(list_members());
//   const auto disks = all.add(list_disks());
//   co_await all.run();
//   show(members->value(), disks->value());
#include <memory>
#include <optional>
#include <vector>

#include "pkg/async/timeout.h"

namespace narad {

class ConcurrentTasks {
 public:
  // Holds a task's result once run() has returned.
  template <class T>
  using Slot = std::shared_ptr<std::optional<T>>;

  explicit ConcurrentTasks(Env& env) : env_(env) {}

  // Adds a task, which starts when run() is awaited.
  template <class T>
  Slot<T> add(Task<T> task) {
    auto slot = std::make_shared<std::optional<T>>();
    tasks_.push_back(detail::store_result(std::move(task), slot));
    return slot;
  }

  // Returns when every task has finished. If a task throws or the caller is cancelled, the other
  // tasks are cancelled and awaited, and the exception is rethrown.
  Task<void> run();

 private:
  Env& env_;
  std::vector<Task<void>> tasks_;
};

}  // namespace narad
