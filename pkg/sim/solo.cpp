#include "pkg/sim/solo.h"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <exception>
#include <stdexcept>

namespace narad::sim {

std::shared_ptr<Solo::Job> Solo::run_job(std::unique_ptr<Job> job, Nanos limit) {
  struct Outcome {
    bool done = false;
    std::exception_ptr error;
  };
  Env& env = this->env();
  const auto outcome = std::make_shared<Outcome>();
  // The task is made inside the loop, and the job outlives it, so the job may have captures.
  std::shared_ptr<Job> kept = std::move(job);
  asio::post(env.executor, [outcome, kept, &env] {
    asio::co_spawn(env.executor, kept->start(env), [outcome, kept](std::exception_ptr error) {
      outcome->error = std::move(error);
      outcome->done = true;
    });
  });
  const bool ended =
      sim.run_until([&] { return outcome->done || !machine.up(); }, limit) && outcome->done;
  if (!ended) throw std::runtime_error("the task did not end");
  if (outcome->error) std::rethrow_exception(outcome->error);
  return kept;
}

}  // namespace narad::sim
