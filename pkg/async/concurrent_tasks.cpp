#include "pkg/async/concurrent_tasks.h"

#include <utility>

#include "pkg/async/event.h"

namespace narad {
namespace {

// Two tasks that run against each other in finishes_before().
struct Pair {
  explicit Pair(Env& env) : ended(env) {}
  int running = 2;
  Event ended;
};

// The first task of a pair to finish stays suspended, so that the race ends with the second. That
// one wakes it before the race cancels it, because a cancellation costs an exception.
Task<void> run_in_pair(Task<void> task, std::shared_ptr<Pair> pair) {
  co_await std::move(task);
  if (--pair->running == 0) pair->ended.notify_all();
  while (pair->running > 0) co_await pair->ended.wait();
}

Task<void> run_all(Env& env, std::vector<Task<void>> tasks) {
  if (tasks.empty()) co_return;
  Task<void> last = std::move(tasks.back());
  tasks.pop_back();
  if (tasks.empty()) co_return co_await std::move(last);
  const auto pair = std::make_shared<Pair>(env);
  auto others = run_in_pair(run_all(env, std::move(tasks)), pair);
  auto own = run_in_pair(std::move(last), pair);
  (void)co_await finishes_before(std::move(others), std::move(own));
}

}  // namespace

Task<void> ConcurrentTasks::run() { return run_all(env_, std::exchange(tasks_, {})); }

}  // namespace narad
