#pragma once
// JobRunner is the way in which a worker carries out a job: as a command, or as a request to an
// application. Runs on the session's loop.
#include <cstdint>
#include <memory>

#include "cmd/narad/work/verdict.h"
#include "pkg/async/event.h"
#include "pkg/client/types.h"

namespace narad::cli::work {

enum class JobSignal : std::uint8_t { none, terminate, kill };

struct Job {
  Job(Env& env, client::Received leased) : message(std::move(leased)), changed(env) {}

  const client::Received message;
  JobSignal signal = JobSignal::none;  // what the worker asks of the runner
  Event changed;
};

class JobRunner {
 public:
  virtual ~JobRunner() = default;
  // Returns the reason why a job could not be started now. The worker then leases nothing.
  virtual Task<Result<void>> check_ready() = 0;
  // Returns once nothing of the job runs any more, as far as the runner can know.
  virtual Task<Verdict> run(std::shared_ptr<Job> job) = 0;
};

}  // namespace narad::cli::work
