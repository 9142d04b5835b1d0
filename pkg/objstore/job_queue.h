#pragma once
// JobQueue runs blocking jobs in order of arrival, a limited number at a time. Unlike blocking(),
// it lets a caller leave at its deadline or on cancellation. A file system that hangs therefore
// holds only that many threads, and no task. It is used on a single loop.
#include <memory>
#include <optional>
#include <type_traits>

#include "pkg/async/task.h"

namespace narad::objstore {

class JobQueue {
 public:
  JobQueue(Env& env, std::size_t running_max);

  // Returns the Result of `job`, or unavailable if it has not ended within `limit`. If the caller
  // leaves, a waiting job is dropped. A running job continues, so it must own what it uses.
  template <class F>
  Task<std::invoke_result_t<F&>> run(const char* name, Nanos limit, F job) {
    auto result = std::make_shared<std::optional<std::invoke_result_t<F&>>>();
    UniqueFunction work{[result, job = std::move(job)]() mutable { result->emplace(job()); }};
    NARAD_CO_TRY(co_await finish(name, limit, std::move(work)));
    co_return std::move(**result);
  }

 private:
  struct Job;
  struct State;
  Task<Result<void>> finish(const char* name, Nanos limit, UniqueFunction work);
  static void start_jobs(const std::shared_ptr<State>& state);

  Env& env_;
  std::shared_ptr<State> state_;  // shared with the running jobs, which may outlive the queue
};

}  // namespace narad::objstore
