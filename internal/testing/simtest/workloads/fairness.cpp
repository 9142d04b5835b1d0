// The scenario "fairness": workers on one node only, a standing backlog, and jobs that are slow or
// always fail, beside the usual workload of replicated topics. Its seeds with a fair topic are in
// tenants.cpp.
#include "internal/testing/simtest/checks/fairness_oracle.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::simtest {

using namespace std::chrono_literals;

sim::Plan fairness_plan_of(std::uint64_t seed) {
  if (seed % 4 != 0) return tenants_plan_of(seed);
  Rng random(sim::derive(seed, "fairness"));
  const auto one_of = [&random](std::initializer_list<std::int64_t> values) {
    return values.begin()[random.below(values.size())];
  };
  sim::Plan plan;
  plan.scenario = kReplicationScenario;
  plan.seed = seed;
  plan.options = {{"nodes", one_of({3, 3, 5})},
                  {"factor", 3},
                  {"min_in_sync", 2},
                  {"seconds", 10},
                  {"founded", 1},
                  {"last_stop", 0},
                  {"fair_partitions", one_of({3, 6, 16})},
                  {"fair_workers", one_of({1, 2, 4})},
                  {"fair_batch", one_of({1, 1, 5})}};
  return plan;
}

std::vector<std::string> fairness_marks() {
  return {"fairness: turn of another node",
          "fairness: failing job",
          "fairness: slow job",
          "fairness: batch from several nodes",
          "tenants: quiet key beside a flood",
          "tenants: workers shared with slow jobs",
          "tenants: key at its lease limit",
          "tenants: key at its rate",
          "tenants: low priority beside a high one",
          "tenants: failing job",
          "tenants: turned on with a backlog"};
}

struct App::FairRun {
  Topic topic;
  std::uint32_t batch = 1;
  Nanos until{0};
  FairnessOracle oracle;
  RaftIndex rows_changed_at{0};
  std::int64_t waiting = 0;  // jobs that were sent and not yet received
};

Task<void> App::fairness_workload() {
  const auto option = [this](const char* name) {
    return static_cast<std::uint32_t>(world_.plan_.option(name, 1));
  };
  metastore::TopicSpec spec;
  spec.name = "turns";
  spec.partitions = option("fair_partitions");
  spec.visibility_timeout_ms = 30'000;
  spec.max_in_flight_per_partition = 1024;
  spec.max_acked_ahead_per_partition = 100'000'000;
  spec.replication_factor = 3;
  Result<Topic> created = Error(Errc::unavailable, "");
  while (!created) {
    co_await sleep_for(env_, 500ms);
    created = co_await node_.broker().create_topic(spec);
  }
  const std::uint32_t workers = option("fair_workers"), batch = option("fair_batch");
  FairRun run{created.value(), batch, env_.clock.mono() + 4s,
              FairnessOracle(spec.partitions, std::uint64_t{workers} * batch)};
  ConcurrentTasks all(env_);
  (void)all.add(send_jobs(run));
  for (std::uint32_t i = 0; i < workers; ++i) (void)all.add(work_on_jobs(run));
  co_await all.run();
  world_.oracle_.topic_deleted(spec.name, run.topic.incarnation);
  (void)co_await node_.broker().delete_topic(spec.name);
}

// Keeps a backlog on this node's partitions, and sends a few jobs to the others.
Task<bool> App::send_jobs(FairRun& run) {
  Rng random = stream("jobs", 0);
  for (; env_.clock.mono() < run.until; co_await sleep_for(env_, 20ms)) {
    const metastore::TopicRowPtr row = node_.broker().view()->topics.get(run.topic.name);
    std::vector<MessagePtr> jobs;
    while (run.waiting < 300) {
      const PartitionId p(static_cast<std::uint32_t>(random.below(run.topic.partitions)));
      if (row->assignments[p.value()].owner_node != node_.node_id() && random.below(40) != 0)
        continue;
      auto job = std::make_shared<Message>();
      job->topic = run.topic.name;
      job->incarnation = run.topic.incarnation;
      job->partition = p;
      job->accepted_at = env_.clock.wall_millis();
      job->payload = Oracle::payload(world_.oracle_.sent(job->topic, job->incarnation), 0);
      jobs.push_back(std::move(job));
      ++run.waiting;
    }
    if (!jobs.empty()) (void)co_await node_.broker().produce_batch(std::move(jobs));
  }
  co_return true;
}

// Returns the high watermarks of the partitions that deliver.
std::vector<Offset> App::ends_of_jobs(FairRun& run) {
  world_.look();
  const metastore::TopicRowPtr row = world_.ownership_.newest()->topics.get(run.topic.name);
  if (std::exchange(run.rows_changed_at, row->changed_at) != row->changed_at)
    run.oracle.begin_again();
  std::vector<Offset> ends;
  for (std::uint32_t p = 0; p < run.topic.partitions; ++p) {
    const auto open =
        world_.open_at_owner({{run.topic.name, PartitionId(p)}, run.topic.incarnation});
    const Result<bool> may =
        open && open->role ? storage::may_serve(storage::Purpose::lease, open->standing()) : false;
    const bool delivers = may && may.value();
    ends.push_back(delivers ? open->log->hwm() : Offset(0));
  }
  return ends;
}

Task<bool> App::work_on_jobs(FairRun& run) {
  auto& broker = node_.broker();
  while (env_.clock.mono() < run.until) {
    const std::vector<Offset> ends = ends_of_jobs(run);
    api::ConsumeRequest request{run.topic.name, run.topic.incarnation, {}, run.batch, 200ms};
    const auto got = co_await broker.consume(std::move(request));
    if (!got) {
      co_await sleep_for(env_, 50ms);
      continue;
    }
    if (const std::string why = run.oracle.received(got.value(), ends); !why.empty()) {
      world_.oracle_.violation(cat("fairness: ", why));
      run.until = 0ns;
    }
    std::set<std::string> owners;
    for (const api::LeasedMessage& job : got.value()) {
      owners.insert(broker.view()->assignment(run.topic.name, job.handle.partition)->owner_node);
      const std::uint64_t id = Oracle::id_of(job.record.payload).value_or(1);
      const bool slow = id % 400 == 1, fails = id % 50 == 0;
      world_.reach_.hit("fairness: slow job", slow);
      world_.reach_.hit("fairness: failing job", fails);
      if (job.delivery_count == 1) --run.waiting;
      co_await sleep_for(env_, slow ? 300ms : 1ms);
      if (fails) run.oracle.gave_back(job.handle);
      (void)co_await broker.settle(run.topic.name, run.topic.incarnation, job.handle,
                                   fails ? SettleMode::nack : SettleMode::ack);
    }
    world_.reach_.hit("fairness: batch from several nodes", owners.size() > 1);
    world_.reach_.hit("fairness: turn of another node",
                      owners.size() > owners.count(node_.node_id()));
  }
  co_return true;
}

}  // namespace narad::simtest
