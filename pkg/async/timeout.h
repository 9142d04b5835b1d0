#pragma once
// Timeouts for tasks.
#include <memory>
#include <optional>

#include "pkg/async/deadline.h"
#include "pkg/async/task.h"

namespace narad {

// Runs both tasks. Returns true if `task` finishes, or false if `other` finishes first. The slower
// one is cancelled and awaited. An exception from either is rethrown without waiting for the other
// to finish normally.
Task<bool> finishes_before(Task<void> task, Task<void> other);

// Runs `task` with a timeout. Returns true if it finishes. After `delay`, cancels it, waits for it
// to end and returns false, so a task that ignores cancellation (a blocking job) delays the return.
// A task that finishes despite the cancellation counts as finished, so that its effect (a lock, a
// commit) is not lost. An exception from the task is rethrown immediately.
//
// Boost's `||` is not a substitute: it waits for a success, which turns a failure into a timeout,
// and it reports its own cancellation with a different exception type.
Task<bool> finishes_within(Env& env, Nanos delay, Task<void> task);

namespace detail {
template <class T>
Task<void> store_result(Task<T> task, std::shared_ptr<std::optional<T>> out) {
  out->emplace(co_await std::move(task));
}
}  // namespace detail

// Like finishes_before(), but returns the task's result, or nullopt if `other` finished first.
template <class T>
Task<std::optional<T>> result_before(Task<T> task, Task<void> other) {
  auto out = std::make_shared<std::optional<T>>();
  auto stored = detail::store_result(std::move(task), out);
  (void)co_await finishes_before(std::move(stored), std::move(other));
  co_return std::move(*out);
}

// Like finishes_within(), but returns the task's result, or nullopt on a timeout.
template <class T>
Task<std::optional<T>> with_timeout(Env& env, Nanos delay, Task<T> task) {
  auto out = std::make_shared<std::optional<T>>();
  auto stored = detail::store_result(std::move(task), out);
  (void)co_await finishes_within(env, delay, std::move(stored));
  co_return std::move(*out);
}

}  // namespace narad
