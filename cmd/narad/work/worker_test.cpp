// Simulates workers. A model of the broker and a model of the jobs check the worker's promises at
// every call.
#include "cmd/narad/work/worker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <utility>

#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"
#include "pkg/sim/solo.h"

namespace narad::cli::work {
namespace {

using namespace std::chrono_literals;
using client::AckMode;

struct ModelJob {
  Nanos takes{0};
  Ending reports = Ending::ack;  // at its first run; later ones succeed
  bool ignores_sigterm = false;

  std::uint64_t lease = 0;  // the number of its latest lease
  Nanos leased_until{0}, due{0};
  bool was_given_back = true, is_settled = false;
  int failures = 0, runs = 0, running = 0, successes = 0;
  std::string reason = {};
  bool is_away = false;  // its partition is

  bool is_leased(Nanos now) const { return !was_given_back && now < leased_until; }
};

class QueueModel final : public JobSource, public JobRunner {
 public:
  explicit QueueModel(Env& env) : env_(env) {}

  std::vector<ModelJob> jobs;
  bool ordered = false, has_dead_letters = true, is_listening = true;
  Nanos down_from{0}, down_until{0};  // no call is answered meanwhile
  unsigned faults_percent = 0;        // of calls that fail before or after their effect
  std::optional<Error> refusal;
  bool has_dead_node = false;  // every second refusal is a connection error instead
  bool is_outdated = false;    // the node shows an empty queue
  int running = 0, running_max = 0;

  Task<Result<client::TopicInfo>> topic() override {
    NARAD_CO_TRY(co_await travel(1s));
    client::TopicInfo info;
    info.partitions = info.max_deliveries = 1;
    info.ordered = ordered;
    info.stats.resize(1);
    info.stats[0].backlog =
        is_outdated ? 0 : std::ranges::count(jobs, false, &ModelJob::is_settled);
    co_return info;
  }
  Task<Result<client::TopicInfo>> settings() override { return topic(); }

  Task<Result<std::vector<client::Received>>> consume(client::ConsumeOptions options) override {
    EXPECT_TRUE(options.max == 1 || !ordered);
    NARAD_CO_TRY(co_await travel(8s));
    std::vector<client::Received> messages;
    for (const Nanos end = now() + options.wait; messages.empty() && now() < end;) {
      for (std::size_t i = 0; i < jobs.size() && messages.size() < options.max; ++i) {
        ModelJob& job = jobs[i];
        if (is_outdated || job.is_away) continue;
        if (job.is_settled || job.is_leased(now()) || job.due > now()) continue;
        EXPECT_TRUE(!ordered || job.running == 0) << "job " << i << " has outlasted its lease";
        job.failures += job.was_given_back ? 0 : 1;
        job.was_given_back = false;
        job.leased_until = now() + options.visibility;
        messages.emplace_back().offset = Offset(i);
        messages.back().receipt_handle = cat(i, ':', ++job.lease);
      }
      if (messages.empty()) co_await sleep_for(env_, 250ms);
    }
    NARAD_CO_TRY(co_await travel(8s));
    co_return messages;
  }

  Task<Result<void>> settle(AckMode mode, std::string handle, client::SettleOptions options,
                            Nanos timeout) override {
    NARAD_CO_TRY(co_await travel(timeout / 2));
    const Result<void> outcome = apply(mode, handle, options);
    NARAD_CO_TRY(co_await travel(timeout / 2));
    co_return outcome;
  }

  Task<bool> leave_outdated_node(Ask) override { co_return std::exchange(is_outdated, false); }
  Task<Result<void>> leave_node_without_leader() override { co_return ok(); }

  Task<Result<void>> check_ready() override {
    co_return is_listening ? Result<void>(ok()) : Error(Errc::unavailable, "nothing listens");
  }

  Task<Verdict> run(std::shared_ptr<Job> job) override {
    ModelJob& model = jobs[job->message.offset.value()];
    const Ending reports = model.runs++ == 0 ? model.reports : Ending::ack;
    ++model.running;
    running_max = std::max(running_max, ++running);
    const JobSignal fatal = model.ignores_sigterm ? JobSignal::kill : JobSignal::terminate;
    const std::function<bool()> is_stopped = [&] { return job->signal >= fatal; };
    const bool was_stopped =
        co_await job->changed.wait_until(Deadline::after(env_, model.takes), is_stopped);
    --model.running;
    --running;
    if (job->signal == JobSignal::none && reports == Ending::ack) ++model.successes;
    // Like many programs, it reports success after a signal.
    co_return was_stopped ? Verdict{Ending::ack} : Verdict{reports, "its reason"};
  }

 private:
  Nanos now() const { return env_.clock.mono(); }

  Task<Result<void>> travel(Nanos timeout) {
    if (refusal && has_dead_node && ++refused_ % 2 == 0)
      co_return Error(Errc::unavailable, "connection refused");
    if (refusal) co_return *refusal;
    const bool fails =
        (now() >= down_from && now() < down_until) || env_.random.next() % 100 < faults_percent;
    const Nanos delay(env_.random.next() % static_cast<std::uint64_t>(timeout.count()));
    const bool is_slow = env_.random.next() % 100 < faults_percent;
    co_await sleep_for(env_, fails || is_slow ? delay : Nanos(1ms));
    co_return fails ? Error(Errc::unknown_outcome, "no response") : Result<void>(ok());
  }

  Result<void> apply(AckMode mode, const std::string& handle,
                     const client::SettleOptions& options) {
    ModelJob& job = jobs[std::stoul(handle)];
    if (job.is_away) return Error(Errc::unavailable, "the owner is down");
    const bool is_latest = handle.ends_with(cat(':', job.lease));
    const bool is_live = is_latest && job.is_leased(now());
    const bool is_late = options.late && !ordered;
    const Error gone(Errc::gone, "the lease has ended");
    if (job.is_settled) return gone.with_reason({client::kAlreadyAcked});
    if (mode == AckMode::extend) {
      EXPECT_FALSE(is_latest && job.was_given_back) << "a renewal follows a settlement";
      if (!is_live && !(is_late && is_latest)) return gone;
      job.leased_until = now() + options.visibility;
      return ok();
    }
    if (mode == AckMode::ack) EXPECT_GT(job.successes, 0) << "an ack without a success";
    if (!is_live && !(mode == AckMode::ack && is_late)) return gone;
    if (mode == AckMode::reject && !has_dead_letters) return Error(Errc::conflict, "no target");
    EXPECT_TRUE(job.lease > 1 || job.running == 0) << "it is given back while it runs";
    job.was_given_back = true;
    job.is_settled = mode == AckMode::ack || mode == AckMode::reject;
    job.failures += mode == AckMode::nack ? 1 : 0;
    job.due = now() + options.delay.value_or(0s);
    if (!options.reason.empty()) job.reason = options.reason;
    return ok();
  }

  Env& env_;
  int refused_ = 0;
};

class SimulatedWorker : public ::testing::Test {
 protected:
  // Runs a worker to its end. `at` has the things that happen meanwhile, by their time.
  Result<void> run() {
    Worker worker(solo.env(), options, queue, queue, [this](auto line) { log += cat(line, '\n'); });
    running = &worker;
    return solo.run([&](Env& env) { return beside_events(env, worker); }, 10h);
  }
  void stop_after(Nanos time) {
    at.emplace(time, [this] { running->request_stop(); });
  }
  Nanos now() { return solo.env().clock.mono(); }
  void outage(Nanos from, Nanos until) {
    queue.down_from = now() + from;
    queue.down_until = now() + until;
  }

  sim::Solo solo;
  QueueModel queue{solo.env()};
  WorkerOptions options{.visibility = 6s, .until_empty = true};
  std::multimap<Nanos, std::function<void()>> at;
  Worker* running = nullptr;
  std::string log;

 private:
  Task<void> happen(Env& env) {
    const Nanos began = now();
    for (const auto& [time, event] : at) {
      co_await sleep_for(env, began + time - now());
      event();
    }
    co_await sleep_for(env, 100h);
  }
  Task<Result<void>> beside_events(Env& env, Worker& worker) {
    auto working = worker.run();
    auto events = happen(env);
    co_return *co_await result_before(std::move(working), std::move(events));
  }
};

TEST_F(SimulatedWorker, JobsLongerThanTheirLeases_RunOnceAndOnlySoManyAtATime) {
  queue.jobs.assign(10, {.takes = 1min});
  options.concurrency = 4;
  ASSERT_TRUE(run());
  EXPECT_EQ(queue.running_max, 4);
  for (const ModelJob& job : queue.jobs)
    EXPECT_TRUE(job.is_settled && job.runs == 1 && job.failures == 0);
}

TEST_F(SimulatedWorker, EachReport_GetsItsSettlement) {
  queue.jobs = {{.reports = Ending::nack},
                {.reports = Ending::reject},
                {.reports = Ending::snooze},
                {.reports = Ending::unstarted}};
  ASSERT_TRUE(run());
  EXPECT_THAT(queue.jobs, ::testing::Each(::testing::Field(&ModelJob::is_settled, true)));
  EXPECT_EQ(queue.jobs[0].failures, 1);
  EXPECT_EQ(queue.jobs[1].runs, 1);
  EXPECT_EQ(queue.jobs[1].reason, "its reason");
  EXPECT_EQ(queue.jobs[2].failures + queue.jobs[3].failures, 0);
  EXPECT_THAT(log, ::testing::HasSubstr("snoozed for 30s"));
}

TEST_F(SimulatedWorker, RejectWithoutADeadLetterTopic_IsANack) {
  queue.has_dead_letters = false;
  queue.jobs = {{.reports = Ending::reject}};
  ASSERT_TRUE(run());
  EXPECT_EQ(queue.jobs[0].failures, 1);
}

TEST_F(SimulatedWorker, Count_LeasesNoMoreThanItRuns) {
  queue.jobs.resize(9);
  queue.jobs[0].reports = Ending::unstarted;
  options = {.concurrency = 8, .count = 3};
  ASSERT_TRUE(run());
  EXPECT_EQ(std::ranges::count(queue.jobs, true, &ModelJob::is_settled), 3);
  EXPECT_EQ(queue.jobs[3].lease, 0U);
}

TEST_F(SimulatedWorker, JobOverItsTimeout_IsNackedAlthoughItThenReportsSuccess) {
  queue.jobs = {{.takes = 1h, .ignores_sigterm = true}};
  options = {.visibility = 5s, .job_timeout = 1min, .count = 1};
  ASSERT_TRUE(run());
  EXPECT_FALSE(queue.jobs[0].is_settled);
  EXPECT_EQ(queue.jobs[0].reason, "timed out after 1m0s");
}

TEST_F(SimulatedWorker, OutageOfAnOrdinaryTopic_NeitherStopsNorRepeatsAJob) {
  queue.jobs = {{.takes = 20s}, {.takes = 5min}};
  options.concurrency = 2;
  outage(5s, 2min);
  ASSERT_TRUE(run());
  for (const ModelJob& job : queue.jobs) EXPECT_TRUE(job.is_settled && job.runs == 1);
}

TEST_F(SimulatedWorker, OutageOfAnOrderedTopic_KillsTheJobBeforeItsLeaseEnds) {
  queue.ordered = true;
  queue.jobs = {{.takes = 1min, .ignores_sigterm = true}};
  outage(5s, 20s);
  at.emplace(8500ms, [&] { EXPECT_EQ(queue.running, 1); });
  at.emplace(9900ms, [&] { EXPECT_TRUE(queue.running == 0 && queue.jobs[0].is_leased(now())); });
  ASSERT_TRUE(run());
  EXPECT_EQ(queue.jobs[0].runs, 2);
}

TEST_F(SimulatedWorker, TopicThatIsCreatedAgainAsOrdered_IsConsumedOneByOne) {
  options.concurrency = 4;
  options.until_empty = false;
  at.emplace(3s, [this] { queue.refusal = Error(Errc::not_found, "no such topic"); });
  at.emplace(6500ms, [this] {
    queue.refusal.reset();
    queue.ordered = true;  // its consumes now check their size
    queue.jobs = {{1s}, {1s}};
  });
  stop_after(20s);
  ASSERT_TRUE(run());
  EXPECT_TRUE(std::ranges::all_of(queue.jobs, &ModelJob::is_settled));
}

TEST_F(SimulatedWorker, DeletedMessage_StopsItsJob) {
  queue.jobs = {{.takes = 1h}};
  at.emplace(10s, [&] { queue.jobs[0].is_settled = true; });
  at.emplace(13s, [&] { EXPECT_EQ(queue.running, 0); });
  ASSERT_TRUE(run());
  EXPECT_EQ(queue.jobs[0].successes, 0);
}

TEST_F(SimulatedWorker, Stop_LetsJobsFinishInTheGraceAndUsesNoDelivery) {
  queue.jobs = {{.takes = 15s}, {.takes = 1h}, {.takes = 1h, .ignores_sigterm = true}, {}};
  queue.jobs[3].due = now() + 1500ms;  // the open poll brings it
  options = {.concurrency = 4, .visibility = 6s};
  stop_after(1s);
  const Nanos began = now();
  ASSERT_TRUE(run());
  EXPECT_THAT(now() - began, ::testing::AllOf(::testing::Ge(26s), ::testing::Lt(27s)));
  EXPECT_TRUE(queue.jobs[0].is_settled);
  for (const std::size_t i : {1U, 2U, 3U}) {
    const ModelJob& job = queue.jobs[i];
    EXPECT_TRUE(!job.is_settled && job.was_given_back && job.failures == 0 && job.lease == 1) << i;
  }
  EXPECT_EQ(queue.jobs[3].runs, 0);
}

TEST_F(SimulatedWorker, SecondStopWhileTheBrokerIsDown_EndsSoonAndFails) {
  queue.jobs = {{.takes = 1h}};
  options.until_empty = false;
  outage(1s, 5h);
  stop_after(2s);
  stop_after(3s);
  const Nanos began = now();
  EXPECT_THAT(run().error().text(), ::testing::HasSubstr("1 settlement was not confirmed"));
  EXPECT_LT(now() - began, 17s);
}

TEST_F(SimulatedWorker, RunnerThatIsNotReady_GetsNoLease) {
  queue.jobs.resize(1);
  queue.is_listening = false;
  at.emplace(1min, [&] { EXPECT_EQ(queue.jobs[0].lease, 0U); });
  at.emplace(1min, [&] { queue.is_listening = true; });
  ASSERT_TRUE(run());
  EXPECT_TRUE(queue.jobs[0].is_settled);
}

TEST_F(SimulatedWorker, Refusal_EndsItAtTheStartAndLaterOnlyIfItLasts) {
  const Error forbidden(Errc::forbidden, "no grant");
  options.until_empty = false;
  queue.refusal = forbidden;
  EXPECT_EQ(run().error().code(), Errc::forbidden);
  queue.refusal.reset();
  at.emplace(10s, [&] { queue.refusal = forbidden; });
  at.emplace(14s, [&] { queue.refusal.reset(); });
  at.emplace(1min, [&] { queue.refusal = forbidden; });
  const Nanos began = now();
  EXPECT_EQ(run().error().code(), Errc::forbidden);
  EXPECT_GT(now() - began, 1min);
}

TEST_F(SimulatedWorker, RefusalWhileEveryPlaceIsBusy_StopsIt) {
  queue.jobs = {{.takes = 1h}};
  options.grace = 1s;
  at.emplace(10s, [&] { queue.refusal = Error(Errc::not_found, "no such topic"); });
  const Nanos began = now();
  EXPECT_EQ(run().error().code(), Errc::not_found);
  EXPECT_LT(now() - began, 20s);
}

TEST_F(SimulatedWorker, RefusalsBetweenConnectionErrors_StopIt) {
  options.until_empty = false;
  queue.has_dead_node = true;
  at.emplace(10s, [&] { queue.refusal = Error(Errc::unauthenticated, "wrong password"); });
  stop_after(20s);
  const Result<void> ended = run();
  ASSERT_FALSE(ended);
  EXPECT_EQ(ended.error().code(), Errc::unauthenticated);
}

TEST_F(SimulatedWorker, TwoBriefRefusalsAroundALongOutage_DoNotStopIt) {
  options.until_empty = false;
  const auto refuse_with = [&](Errc code) {
    return [this, code] { queue.refusal = Error(code, "no"); };
  };
  at = {{10s, refuse_with(Errc::unauthenticated)},
        {12s, refuse_with(Errc::unavailable)},
        {200s, refuse_with(Errc::unauthenticated)},
        {202s, [&] { queue.refusal.reset(); }}};
  stop_after(220s);
  EXPECT_TRUE(run());
}

TEST_F(SimulatedWorker, OutageWhileAnAckIsOverdue_EndsTheWaitForAnEmptyQueue) {
  queue.jobs = {{.takes = 2s}};
  at.emplace(1s, [&] { queue.refusal = Error(Errc::unavailable, "the owner is down"); });
  stop_after(10min);
  const Result<void> ended = run();
  ASSERT_FALSE(ended);
  EXPECT_THAT(ended.error().text(), ::testing::HasSubstr("cannot tell whether the queue is empty"));
}

TEST_F(SimulatedWorker, OutdatedNode_IsLeft) {
  queue.jobs.resize(1);
  queue.is_outdated = true;
  options.until_empty = false;
  stop_after(10s);
  ASSERT_TRUE(run());
  EXPECT_TRUE(queue.jobs[0].is_settled);
}

TEST_F(SimulatedWorker, EmptyQueueOfAnOutdatedNode_IsNotTheEnd) {
  queue.jobs.resize(1);
  queue.is_outdated = true;
  ASSERT_TRUE(run());
  EXPECT_TRUE(queue.jobs[0].is_settled);
}

TEST_F(SimulatedWorker, AckThatItsPartitionCannotTake_FreesItsPlaceAndRepeatsNoJob) {
  for (const bool ordered : {false, true}) {
    queue.ordered = ordered;
    queue.jobs = {{.takes = 2s}, {}};
    at = {{1s, [&] { queue.jobs[0].is_away = true; }},
          {10s, [&] { EXPECT_TRUE(queue.jobs[1].is_settled); }},
          {60200ms, [&] { queue.jobs[0].is_away = false; }}};
    ASSERT_TRUE(run());
    EXPECT_TRUE(queue.jobs[0].is_settled);
    EXPECT_EQ(queue.jobs[0].lease, 2U) << "the consume was meant to come before the ack";
    EXPECT_EQ(queue.jobs[0].runs, 1);
  }
  EXPECT_THAT(log, ::testing::HasSubstr("is not acked yet (the owner is down)"));
}

// Two workers share the jobs. Each is stopped once, and then replaced. So is one that has given up
// after 30 seconds without a response.
Task<void> work_twice(Env& env, QueueModel& queue, WorkerOptions options) {
  for (bool is_stopped = true;; is_stopped = false) {
    Worker worker(env, options, queue, queue, [](std::string_view) {});
    const auto stop_later = [](Env& e, Worker& w, Nanos after) -> Task<void> {
      co_await sleep_for(e, after);
      w.request_stop();
      co_await sleep_for(e, 100h);
    };
    auto working = worker.run();
    auto stopping = stop_later(env, worker, is_stopped ? 1s * (env.random.next() % 90) : 50h);
    const auto ended = co_await result_before(std::move(working), std::move(stopping));
    if (is_stopped) continue;
    if (*ended) break;
    EXPECT_EQ(ended->error().text(), "cannot tell whether the queue is empty: no response");
  }
}

Task<void> work_through_faults(Env& env) {
  const auto below = [&env](std::uint64_t end) { return env.random.next() % end; };
  constexpr Ending kReports[] = {Ending::ack, Ending::nack, Ending::reject, Ending::snooze,
                                 Ending::unstarted};
  QueueModel queue(env);
  queue.ordered = below(2) == 0;
  queue.faults_percent = static_cast<unsigned>(below(8));
  queue.down_from = env.clock.mono() + 1s * below(60);
  queue.down_until = queue.down_from + 1s * below(12);
  for (int i = 0; i < 20; ++i)
    queue.jobs.push_back(
        {1ms * below(below(2) == 0 ? 100 : 20'000), kReports[below(5)], below(2) == 0});
  const WorkerOptions options{.concurrency = 1 + below(4),
                              .visibility = 1s * (5 + below(10)),
                              .grace = 1s * below(10),
                              .until_empty = true};
  ConcurrentTasks workers(env);
  const auto with_result = [](Task<void> task) -> Task<bool> {
    co_await std::move(task);
    co_return true;
  };
  for (int i = 0; i < 2; ++i) workers.add(with_result(work_twice(env, queue, options)));
  co_await workers.run();
  EXPECT_EQ(std::ranges::count(queue.jobs, false, &ModelJob::is_settled), 0);
}

// NARAD_WORKER_SEEDS gives a longer run.
TEST(SimulatedWorkers, LostAndSlowCallsWithStops_KeepThePromisesAndFinishEveryJob) {
  const char* const wanted = std::getenv("NARAD_WORKER_SEEDS");
  const std::uint64_t seeds =
      parse_number<std::uint64_t>(wanted == nullptr ? "" : wanted).value_or(200);
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    sim::Solo(seed).run(work_through_faults, 20h);
  }
}

}  // namespace
}  // namespace narad::cli::work
