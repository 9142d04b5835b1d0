#pragma once
// Solo is a simulation with a single machine, for running a coroutine in a unit test.
//
//   Task<void> check(Env& env) { ... EXPECT_EQ(...); }
//   TEST(Thing, ...) { sim::Solo solo; solo.run([](Env& env) { return check(env); }); }
//
// run() boots the machine if it is down, runs the task to completion, and leaves the machine up for
// the next run(). Call kill() between runs to simulate a crash.
#include <memory>
#include <optional>
#include <type_traits>

#include "pkg/async/task.h"
#include "pkg/base/assert.h"
#include "pkg/sim/machine.h"

namespace narad::sim {

class Solo {
 public:
  explicit Solo(std::uint64_t seed = 1) : sim(seed), net(sim), machine(sim, net, 0, "n0") {}

  Sim sim;
  SimNet net;
  Machine machine;

  Env& env() {
    if (!machine.up()) machine.boot([](Env&) { return std::shared_ptr<void>(); });
    return machine.env();
  }

  // Runs the Task<T> that `make(env)` creates, and returns its result or rethrows its exception.
  // Throws std::runtime_error if the node dies or the task has not ended after `limit` of virtual
  // time.
  template <class F>
  auto run(F make, Nanos limit = std::chrono::hours(1)) {
    using T = typename std::invoke_result_t<F&, Env&>::value_type;
    const std::shared_ptr<Job> done =
        run_job(std::unique_ptr<Job>(new JobOf<F, T>(std::move(make))), limit);
    if constexpr (!std::is_void_v<T>) return std::move(*static_cast<JobOf<F, T>&>(*done).value);
  }

  void kill(Machine::Kill kind = Machine::Kill::power_cut) { machine.kill(kind); }

 private:
  // Tests call run() with hundreds of lambdas, so as little as possible depends on their types.
  struct Job {
    virtual ~Job() = default;
    virtual Task<void> start(Env& env) = 0;
  };
  template <class F, class T>
  struct JobOf final : Job {
    explicit JobOf(F f) : make(std::move(f)) {}
    Task<void> start(Env& env) override {
      if constexpr (std::is_void_v<T>) {
        return make(env);
      } else {
        return keep(make(env), value);
      }
    }
    F make;
    std::optional<std::conditional_t<std::is_void_v<T>, bool, T>> value;
  };
  template <class T>
  static Task<void> keep(Task<T> task, std::optional<T>& value) {
    value.emplace(co_await std::move(task));
  }
  // Returns the job once its task has ended.
  std::shared_ptr<Job> run_job(std::unique_ptr<Job> job, Nanos limit);
};

}  // namespace narad::sim
