#pragma once
// Worker leases messages while it has free places, and carries out the steps that each one's
// JobLife names. It reaches the outside only through Env and its two interfaces, so tests simulate
// it. It stores nothing: if it dies, its leases run out.
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "cmd/narad/messages/queue_end.h"
#include "cmd/narad/work/job_life.h"
#include "cmd/narad/work/job_runner.h"
#include "cmd/narad/work/job_source.h"
#include "pkg/async/task_group.h"

namespace narad::cli::work {

struct WorkerOptions {
  std::size_t concurrency = 1;
  Nanos visibility = std::chrono::seconds(30);
  Nanos job_timeout = std::chrono::hours(1);  // 0: none
  Nanos grace = std::chrono::seconds(20);
  Nanos snooze = std::chrono::seconds(30);
  std::uint64_t count = 0;  // of the jobs after which it ends; 0: no limit
  bool until_empty = false;
};

class Worker {
 public:
  // Gets each line without its end. It must not block.
  using Log = std::function<void(std::string_view)>;
  // The references must outlive the worker.
  Worker(Env& env, WorkerOptions options, JobSource& source, JobRunner& runner, Log log);

  // Returns once no job runs and no message is leased. Fails if the worker could not go on, or if a
  // settlement was not answered.
  Task<Result<void>> run();
  // The first call ends the leasing, and starts the grace. The second one ends the grace.
  void request_stop();

 private:
  struct Held;
  using HeldPtr = std::shared_ptr<Held>;
  using HeldSet = std::set<std::pair<std::uint64_t, HeldPtr>>;  // in the order of their arrival

  Task<Result<void>> read_topic();
  Task<Result<void>> lease_until_done();
  std::size_t busy_places() const;
  std::size_t free_places() const;
  Task<void> watch_node();
  // Returns whether the end of the queue is reached.
  Task<Result<bool>> poll();
  // Starts the message's job, unless that has succeeded here, and its ack was outstanding during
  // the consume. `held_before` has the messages that were held when the consume began.
  void accept(client::Received message, Nanos asked_at, const HeldSet& held_before);
  // Notes that a call has failed. Returns whether the worker stops, because refusals have lasted.
  bool stops_after(const Error& error);
  // Waits before the next attempt, or returns the error if there must be none.
  Task<Result<void>> outlast(Error error);
  Task<void> pause(Nanos time);
  // Logs a trouble only once in a row.
  void note_trouble(std::string text);
  void stop_within(Nanos grace);

  Task<void> see_through(HeldPtr held);
  Task<void> run_job(HeldPtr held);
  Task<void> renew(HeldPtr held);
  // Repeats the settlement until it is answered. Returns the words for the log.
  Task<std::string> settle(HeldPtr held);

  Env& env_;
  const WorkerOptions options_;
  JobSource& source_;
  JobRunner& runner_;
  const Log log_;
  JobLimits limits_;
  HeldSet held_;
  std::uint64_t leased_ = 0, unstarted_ = 0, unanswered_ = 0;
  std::size_t overdue_ = 0;       // the messages of `held_` that have given up their places
  std::optional<Nanos> stop_at_;  // the end of the grace
  bool was_interrupted_ = false;
  std::optional<Error> failure_;
  bool must_pause_ = false;  // a job could not be started
  // It may have been deleted, and created again with other settings.
  bool may_be_new_topic_ = true;
  bool has_warned_ = false;
  bool has_consumed_ = false;
  // The first refusal of any call since a consume, a renewal or a settlement was last served.
  // Reading the topic does not reset it, because that may be allowed while consuming is not.
  std::optional<Nanos> refused_since_;
  Nanos refused_at_{0};  // the last time
  std::string trouble_, limits_reached_;
  QueueEnd end_;
  Event changed_;
  TaskGroup tasks_;
};

}  // namespace narad::cli::work
