#pragma once
// Task<T> is a coroutine that runs on the node's loop. Cancellation is delivered as a
// boost::system::system_error with operation_aborted, thrown from a co_await. Only the top level of
// a task catches it (TaskGroup does this).
//
// Rules for coroutines (see docs/CODING.md):
//  - Take parameters by value or shared_ptr, or by reference if the object outlives the coroutine.
//  - A lambda with captures must not be a coroutine.
//  - Other tasks run during every co_await, so re-check shared state afterwards.
//  - Store a temporary in a named variable before a co_await, then move it.
#include <boost/asio/awaitable.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <exception>
#include <memory>
#include <optional>
#include <type_traits>

#include "pkg/env/env.h"

namespace narad {

// Uses the concrete executor type, because a type-erased one is copied and queried at every wait.
template <class T = void>
using Task = asio::awaitable<T, LoopExecutor>;
// The completion token that turns an Asio operation into a Task.
using UseTask = asio::use_awaitable_t<LoopExecutor>;
inline constexpr UseTask kUseTask;

// Returns whether `error` is a cancellation (operation_aborted), including one wrapped by Asio's
// operator|| or operator&&.
bool is_cancellation(const std::exception_ptr& error);

// After catching its cancellation, a task must `co_await clear_cancellation();` before it can await
// any clean-up. Otherwise every further co_await throws before the awaited function starts.
inline auto clear_cancellation() { return asio::this_coro::reset_cancellation_state(); }

// Suspends for `delay` on the monotonic clock.
Task<void> sleep_for(Env& env, Nanos delay);
// Lets every other ready handler run first.
Task<void> yield(Env& env);

namespace detail {
// Calls Env::blocking. Not a template, so the handler code is compiled once for all jobs.
Task<void> run_blocking(Env& env, const char* name, UniqueFunction job);

// The coroutine and the shared state are compiled once for each type of result, and not for each
// job.
template <class R>
struct BlockingJob {
  virtual ~BlockingJob() = default;
  virtual R run() = 0;
  std::optional<R> result;
};

template <class R>
Task<R> await_job(Env& env, const char* name, std::shared_ptr<BlockingJob<R>> job) {
  UniqueFunction run{[job] { job->result.emplace(job->run()); }};
  co_await run_blocking(env, name, std::move(run));
  co_return std::move(*job->result);
}
}  // namespace detail

// Runs `job` off the loop and returns its result, which must not be void (use Result<>). The job
// may outlive a cancelled caller, so it must own everything it uses, by value or by shared_ptr.
template <class F>
auto blocking(Env& env, const char* name, F job) -> Task<std::invoke_result_t<F&>> {
  using R = std::invoke_result_t<F&>;
  struct Job final : detail::BlockingJob<R> {
    explicit Job(F f) : work(std::move(f)) {}
    R run() override { return work(); }
    F work;
  };
  detail::BlockingJob<R>* const erased = new Job(std::move(job));
  return detail::await_job<R>(env, name, std::shared_ptr<detail::BlockingJob<R>>(erased));
}

// Returns the next connection. Throws system_error if the listener closes or the task is cancelled.
Task<std::unique_ptr<Stream>> accept(Listener& listener);
Task<std::unique_ptr<Stream>> connect(Env& env, Endpoint to);
Task<Signal> next_signal(Env& env);

}  // namespace narad
