#include "pkg/objstore/job_queue.h"

#include <boost/asio/bind_executor.hpp>
#include <deque>

#include "pkg/async/event.h"
#include "pkg/base/text.h"

namespace narad::objstore {

// Only its caller owns a Job, so it expires when the caller leaves.
struct JobQueue::Job {
  Job(Env& env, const char* n, UniqueFunction w) : name(n), work(std::move(w)), on_end(env) {}
  const char* name;
  UniqueFunction work;
  Event on_end;
  bool ended = false;
};

struct JobQueue::State {
  Blocking& blocking;
  LoopExecutor executor;
  std::size_t free_slots;
  std::deque<std::weak_ptr<Job>> waiting = {};
};

JobQueue::JobQueue(Env& env, std::size_t running_max)
    : env_(env), state_(std::make_shared<State>(State{env.blocking, env.executor, running_max})) {}

void JobQueue::start_jobs(const std::shared_ptr<State>& state) {
  while (!state->waiting.empty()) {
    const std::shared_ptr<Job> job = state->waiting.front().lock();
    if (job && state->free_slots == 0) return;
    state->waiting.pop_front();
    if (!job) continue;
    --state->free_slots;
    auto on_end = [state, weak = std::weak_ptr(job)](error_code) {
      if (const auto awaited = weak.lock()) {
        awaited->ended = true;
        awaited->on_end.notify_all();
      }
      ++state->free_slots;
      start_jobs(state);
    };
    state->blocking.run(job->name, std::move(job->work),
                        VoidHandler(asio::bind_executor(state->executor, std::move(on_end))));
  }
}

Task<Result<void>> JobQueue::finish(const char* name, Nanos limit, UniqueFunction work) {
  const auto job = std::make_shared<Job>(env_, name, std::move(work));
  state_->waiting.push_back(job);
  start_jobs(state_);
  (void)co_await job->on_end.wait_for(limit);
  if (job->ended) co_return ok();
  co_return Error(Errc::unavailable, cat("timeout: the file system did not respond within ",
                                         format_duration(limit), "; check its disk or its server"));
}

}  // namespace narad::objstore
