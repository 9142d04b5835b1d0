// The part of the scenario "fairness" that has a fair topic: a flood, slow jobs and quiet keys, and
// then a burst of priorities, while the owners change.
#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/move_requests.h"
#include "internal/cluster/metastore/topic_settings.h"
#include "internal/core/model/messages/attributes.h"
#include "internal/testing/simtest/checks/tenant_oracle.h"
#include "internal/testing/simtest/world/light_world.h"
#include "internal/testing/simtest/world/previous_release.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr const char* kTenantTopic = "tenants";
constexpr std::chrono::milliseconds kTenantLease = 3s, kTenantTick = 10ms;
constexpr std::chrono::milliseconds kTenantFlood = 12s, kTenantFloodWithFaults = 40s;
// For the nodes to notice that a fault has ended, and for its leases to run out.
constexpr Nanos kTenantRecovery = 10s;

class TenantWorld final : public LightWorld {
 public:
  using LightWorld::LightWorld;
  RunResult run();

 private:
  using Job = TenantOracle::Job;
  std::uint32_t option(const char* name) const {
    return static_cast<std::uint32_t>(plan_.option(name, 0));
  }
  metastore::TopicPatch settings() const;
  TenantOracle::Setup setup() const;
  static metastore::TopicRowPtr row_at(LightNode& at) {
    return at.node.broker().view()->topics.get(kTenantTopic);
  }
  void configure(node::NodeOptions& options, sim::Machine& machine) override {
    if (machine.id() == 0 && option("old_member") != 0) options.release = previous_release();
  }
  Task<void> serve(LightNode& at, sim::Machine& machine) override;
  Task<void> work(LightNode& at, std::set<std::uint64_t>& acking);
  Task<void> produce(LightNode& at, std::vector<Job> jobs, std::chrono::milliseconds delay);
  Task<void> turn_on(LightNode& at);
  Task<void> move(LightNode& at, int to, std::uint64_t dice);
  LightNode* any_node();
  void send(std::vector<Job> jobs, std::chrono::milliseconds delay = 0ms);
  void top_up();
  void apply(const sim::Fault& fault);
  void run_until(Nanos limit, const std::function<bool()>& done);

  sim::Rng random_ = sim_.stream("tenants");
  TenantOracle oracle_{setup()};
  bool has_topic_ = false, is_fair_ = false, flooding_ = false;
  std::map<int, std::set<std::uint64_t>> acking_;  // the acks that are under way, by machine
  std::uint64_t quiet_keys_ = 0;
  RaftIndex seen_change_{0};
  Nanos tops_up_at_{0};
};

metastore::TopicPatch TenantWorld::settings() const {
  metastore::TopicPatch patch;
  patch.fair = true;
  patch.max_in_flight_per_key = option("key_leases");
  patch.max_rate_per_key = option("key_rate") * kRateUnit;
  return patch;
}

TenantOracle::Setup TenantWorld::setup() const {
  Topic topic;
  metastore::copy_settings(settings(), topic);
  // An owner counts as having workers of its own for 100 ms after their last poll. An offer is
  // renewed after five round trips.
  return {topic.fair_rules(), option("workers"), option("batch"),
          (option("spread") != 0 ? 150ms : 50ms) + 12ms * option("link_ms")};
}

Task<void> TenantWorld::serve(LightNode& at, sim::Machine& machine) {
  if (const Result<void> started = co_await at.node.start(); !started)
    co_return oracle_.fail(sim_.now(), started.error().text());
  at.started = true;
  // An ack that a crash has interrupted may have worked.
  for (const std::uint64_t number : std::exchange(acking_[machine.id()], {})) oracle_.acked(number);
  for (std::uint32_t i = 0; i < option("workers"); ++i) {
    if (std::cmp_equal(option("spread") != 0 ? i % machines_.size() : 0, machine.id()))
      at.clients.spawn("worker", work(at, acking_[machine.id()]));
  }
  for (; machine.id() == 0 && !has_topic_; co_await sleep_for(at.env, 500ms)) {
    metastore::TopicSpec spec;
    spec.name = kTenantTopic;
    spec.partitions = option("partitions");
    spec.visibility_timeout_ms = kTenantLease.count();
    spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 1'024;
    spec.replication_factor = static_cast<std::uint32_t>(machines_.size());
    spec.keep_acked = kKeepAckedNone;
    if (option("fair_later") == 0) metastore::copy_settings(settings(), spec);
    (void)co_await at.node.broker().create_topic(spec);  // it may exist from an earlier attempt
    has_topic_ = row_at(at) != nullptr;
  }
}

Task<void> TenantWorld::turn_on(LightNode& at) {
  while (!co_await at.node.broker().alter_topic(kTenantTopic, settings()))
    co_await sleep_for(at.env, 100ms);
  is_fair_ = true;
}

Task<void> TenantWorld::work(LightNode& at, std::set<std::uint64_t>& acking) {
  api::Broker& broker = at.node.broker();
  while (!row_at(at)) co_await sleep_for(at.env, 100ms);
  const Incarnation incarnation = row_at(at)->topic.incarnation;
  for (;;) {
    const Nanos began = sim_.now();
    const auto got = co_await broker.consume({kTenantTopic, incarnation, {}, option("batch"), 1s});
    if (!got || (got.value().empty() && sim_.now() < began + 500ms)) {
      co_await sleep_for(at.env, 50ms);
      continue;
    }
    std::vector<TenantOracle::Delivered> jobs;
    for (const api::LeasedMessage& message : got.value()) {
      jobs.push_back({parse_number<std::uint64_t>(message.record.payload).value(),
                      message.record.offset, message.delivery_count, message.handle.partition});
    }
    oracle_.responded(began, sim_.now(), jobs);
    for (std::size_t i = 0; i < jobs.size(); ++i) {
      const bool slow = flooding_ && oracle_.job(jobs[i].number).key == TenantOracle::kSlow;
      const bool fails = jobs[i].number % 20 == 0 && jobs[i].deliveries < 3;
      reach_.hit("tenants: failing job", fails);
      co_await sleep_for(at.env, slow ? 300ms : 5ms * option("workers"));
      oracle_.ending(jobs[i]);
      if (!fails) acking.insert(jobs[i].number);
      const Result<void> settled =
          co_await broker.settle(kTenantTopic, incarnation, got.value()[i].handle,
                                 fails ? SettleMode::nack : SettleMode::ack);
      acking.erase(jobs[i].number);
      // An ack whose response is lost may have worked.
      if (!fails &&
          (settled || settled.error().code() != Errc::gone || is_already_acked(settled.error())))
        oracle_.acked(jobs[i].number);
    }
  }
}

Task<void> TenantWorld::produce(LightNode& at, std::vector<Job> jobs,
                                std::chrono::milliseconds delay) {
  const Topic topic = row_at(at)->topic;
  const UnixMillis now = at.node.clock().wall_millis();
  std::vector<MessagePtr> messages;
  for (Job& job : jobs) {
    job.partition = job.key.empty()
                        ? PartitionId(static_cast<std::uint32_t>(random_.below(topic.partitions)))
                        : partition_of_key(job.key, topic.partitions);
    job = oracle_.sending(job);
    MessageAttributes attributes;
    if (job.priority != kDefaultPriority)
      attributes.headers.push_back({std::string(kPriorityHeader), cat(int{job.priority})});
    if (delay > 0s) attributes.delay = {now.plus(delay.count()), delay};
    messages.push_back(std::make_shared<const Message>(Message{
        topic.incarnation, topic.name, job.partition, job.key, now, cat(job.number),
        MessageIdSource(random_.next(), job.number).next(now), encode_attributes(attributes)}));
  }
  if (!co_await at.node.broker().produce_batch(std::move(messages))) co_return;
  for (const Job& job : jobs) oracle_.accepted(job.number);
}

LightNode* TenantWorld::any_node() {
  const std::uint64_t first = random_.below(machines_.size());
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    LightNode* at = serving(*machines_[(first + i) % machines_.size()]);
    if (at != nullptr && row_at(*at)) return at;
  }
  return nullptr;
}

void TenantWorld::send(std::vector<Job> jobs, std::chrono::milliseconds delay) {
  if (LightNode* at = any_node(); at != nullptr && !jobs.empty())
    at->clients.spawn("produce", produce(*at, std::move(jobs), delay));
}

void TenantWorld::top_up() {
  if (random_.below(25) == 0) {
    const auto delay = random_.below(5) == 0 ? 700ms : 0ms;
    send({{.key = cat('q', quiet_keys_++), .quiet = delay == 0ms}}, delay);
  }
  if (sim_.now() < tops_up_at_) return;
  tops_up_at_ = sim_.now() + 500ms;
  for (const auto& [key, backlog] : {std::pair(TenantOracle::kFlood, std::size_t{600}),
                                     std::pair(TenantOracle::kSlow, std::size_t{300})}) {
    send(std::vector<Job>(backlog - std::min(backlog, oracle_.unfinished(key)),
                          {.key = std::string(key)}));
  }
}

Task<void> TenantWorld::move(LightNode& at, int to, std::uint64_t dice) {
  const PartitionId partition(static_cast<std::uint32_t>(dice % option("partitions")));
  metastore::MoveRequest request{{kTenantTopic, partition}, cat('n', to), {}};
  (void)co_await at.node.admin().start_move(std::move(request));  // it may be there already
}

void TenantWorld::apply(const sim::Fault& fault) {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(fault.node) % machines_.size()];
  const Nanos length = std::chrono::milliseconds(fault.number);
  oracle_.disturbed_until(sim_.now() + length + kTenantRecovery);
  reach_.hit(cat("fault: ", fault.kind));
  if (fault.kind == "move") {
    if (LightNode* at = any_node())
      at->clients.spawn("move", move(*at, machine.id(), static_cast<std::uint64_t>(fault.number)));
  } else if (fault.kind != "clean_restart") {
    inject(fault.kind, machine, length);
  } else if (LightNode* at = serving(machine)) {
    at->started = false;
    at->tasks.spawn("stop", restart(*at, machine, length, {}));
  }
}

void TenantWorld::run_until(Nanos limit, const std::function<bool()>& done) {
  for (limit += sim_.now(); sim_.now() < limit && oracle_.violation().empty() && !done();) {
    if (flooding_) top_up();
    sim_.run_for(kTenantTick);
    oracle_.tick(sim_.now());
    for (const auto& machine : machines_) {
      LightNode* at = machine->up() ? &machine->component<LightNode>() : nullptr;
      if (at == nullptr || !at->started) continue;
      for (const auto& open : at->node.partitions().open_now())
        oracle_.note_end(open->id.partition, open->log->hwm(), sim_.now());
      // A change of the owner that no fault has caused, such as a return to the preferred one.
      if (const auto row = row_at(*at); row && row->changed_at > seen_change_) {
        seen_change_ = row->changed_at;
        oracle_.disturbed_until(sim_.now() + 2s);
      }
    }
  }
}

RunResult TenantWorld::run() {
  const auto never = [] { return false; };
  const auto is_done = [this] { return oracle_.is_done(); };
  net_.link.latency_min += 1ms * option("link_ms");
  for (const auto& machine : machines_) boot(*machine);
  if (!sim_.run_until([this] { return has_topic_; }, 2min)) return finish("there is no topic");
  flooding_ = true;
  run_until(2s, never);
  if (LightNode* at = any_node()) at->clients.spawn("turn on", turn_on(*at));
  run_until(1min, [this] { return is_fair_; });
  reach_.hit("tenants: turned on with a backlog", option("fair_later") != 0);
  oracle_.disturbed_until(sim_.now() + 2s);
  oracle_.set_flooded(true);
  for (const sim::Fault& fault : plan_.faults) {
    sim_.after(std::chrono::milliseconds(fault.at_ms), sim::kWorld, "fault",
               [this, fault](bool) { apply(fault); });
  }
  run_until(plan_.faults.empty() ? kTenantFlood : kTenantFloodWithFaults, never);
  flooding_ = false;
  oracle_.set_flooded(false);
  run_until(3min, is_done);

  std::vector<Job> burst;
  const std::int64_t low = plan_.option("burst_low", 100);
  for (std::int64_t i = 0; i < low + 300; ++i) {
    const std::uint8_t priority = i < low ? kLastPriority : kFirstPriority;
    const std::string key =
        option("burst_keys") == 0 ? "" : cat('p', int{priority}, i % option("burst_keys"));
    burst.push_back({.key = key, .priority = priority});
  }
  send(std::move(burst));
  run_until(1s, never);
  run_until(3min, is_done);
  if (!is_fair_ || !is_done()) oracle_.fail(sim_.now(), "some jobs are never delivered");
  for (const std::string& mark : oracle_.reached()) reach_.hit(mark);
  return finish(oracle_.violation());
}

}  // namespace

RunResult run_tenants(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log) {
  return TenantWorld(plan, request, echo_log).run();
}

sim::Plan tenants_plan_of(std::uint64_t seed) {
  sim::Rng random(sim::derive(seed, "tenants"));
  const auto one_of = [&random](std::initializer_list<std::int64_t> values) {
    return values.begin()[random.below(values.size())];
  };
  sim::Plan plan{kFairnessScenario, seed, {}, {}};
  plan.options = {{"nodes", one_of({1, 3, 3, 3})},     {"partitions", one_of({1, 3, 6})},
                  {"workers", one_of({1, 4, 6, 12})},  {"batch", one_of({1, 1, 5})},
                  {"spread", one_of({0, 1})},          {"key_leases", one_of({0, 0, 0, 3})},
                  {"key_rate", one_of({0, 0, 0, 20})}, {"fair_later", one_of({0, 1})},
                  {"burst_keys", one_of({0, 1, 4})}};
  std::vector<const char*> kinds = {"clean_restart", "kill9", "power_cut"};
  if (plan.options["nodes"] > 1)
    kinds.insert(kinds.end(), {"move", "link", "one_way", "slow_link"});
  for (std::int64_t at_ms = 1'000, left = one_of({0, 1, 3}); left > 0; --left) {
    at_ms += static_cast<std::int64_t>(random.below(5'000));
    plan.faults.push_back({at_ms, kinds[random.below(kinds.size())],
                           static_cast<int>(random.below(3)),
                           200 + static_cast<std::int64_t>(random.below(5'000))});
  }
  // One worker fills its batches over slow links, and its node has enough of the last priority.
  if (plan.options["batch"] > 1 && plan.options["nodes"] > 1 && random.below(2) == 0) {
    plan.options["link_ms"] = 6;
    plan.options["workers"] = 1;
    plan.options["batch"] = 9;
    plan.options["burst_low"] = 400;
  }
  plan.options["old_member"] = one_of({0, 0, 0, 1});
  return plan;
}

}  // namespace narad::simtest
