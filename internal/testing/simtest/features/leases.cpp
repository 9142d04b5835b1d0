// The scenario "leases": workers outside the nodes hold jobs of an ordinary and an ordered topic,
// while the owners change. There are always idle workers, so a ready message never waits long.
#include <algorithm>
#include <list>
#include <map>
#include <set>

#include "internal/cluster/metastore/move_requests.h"
#include "internal/core/model/messages/attributes.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/testing/simtest/features/lease_oracle.h"
#include "internal/testing/simtest/world/light_world.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr std::uint32_t kLeasePartitions = 2;
constexpr std::chrono::milliseconds kLeaseTraffic = 50s;
constexpr Nanos kLeaseRecovery = 3s;  // for the nodes to notice that a fault has ended
constexpr std::chrono::milliseconds kSnooze = 500ms;

class LeaseWorld final : public LightWorld {
 public:
  using LightWorld::LightWorld;
  RunResult run();

 private:
  enum class Stage : std::uint8_t { setup, quick_jobs, mixed_jobs, drain };
  // Lives as long as a request, which may end with its node.
  using Pending = std::shared_ptr<bool>;
  struct Job {
    std::size_t lease = 0;
    ReceiptHandle handle;
    Nanos received_at{0};
    std::size_t message = 0;
  };
  // Holds one batch. It extends the leases until it is done.
  struct Worker {
    bool ordered = false;
    std::string name;  // as a holder, and as the reason of its nack
    std::vector<Job> jobs = {};
    Nanos extends_at{0}, done_at{0};
    std::optional<SettleMode> ending = SettleMode::ack;  // unset: it dies
    std::weak_ptr<bool> request = {};
  };
  struct Owner {
    std::string node;
    RaftIndex seen_at{0};
    std::map<std::string, Nanos> events;  // when each kind of change last happened to it
  };
  struct Produced {
    std::size_t number = 0;
    bool ordered = false;
    MessageId id;
  };

  Task<void> serve(LightNode& at, sim::Machine& machine) override;
  Task<void> send(LightNode& at, bool ordered);
  Task<void> consume(LightNode& at, bool ordered);
  Task<void> consume_briefly(LightNode& at, bool ordered);
  Task<void> settle(LightNode& at, Worker& worker, Pending pending);
  Task<void> inspect(LightNode& at, bool ordered, std::string holder, Job job, Nanos extended_at);
  Task<void> change(LightNode& at, Produced message);
  Task<void> move(LightNode& at, int to, std::uint64_t dice);
  Task<void> list_unsettled(LightNode& at);
  void draw_fate(Worker& worker);
  LightNode* any_node();
  void start_requests();
  void apply(const sim::Fault& fault);
  void note_at_owner(const sim::Machine& machine, const char* event);
  bool watch_owners(LightNode& at);
  void watch();
  void run_for(Nanos length);
  void check_quick_jobs();
  bool faulty() const { return sim_.now() < faulty_until_; }
  Nanos draw_time(Nanos most) { return most * static_cast<int>(random_.below(1'000)) / 1'000; }
  static metastore::TopicRowPtr row_at(LightNode& at, bool ordered) {
    return at.node.broker().view()->topics.get(LeaseOracle::topic_of(ordered));
  }

  sim::Rng random_ = sim_.stream("lease clients");
  LeaseOracle oracle_;
  Stage stage_ = Stage::setup;
  std::uint64_t ticks_ = 0;
  Nanos faulty_until_{0};
  Nanos held_up_until_{0};     // a request between nodes may be delayed until then
  bool only_stalled_ = false;  // the last outage has no other cause
  std::set<int> stopping_;
  std::list<Worker> workers_;
  std::map<LeaseOracle::Log, Owner> owners_;
  std::vector<std::size_t> accepted_;     // the messages that may still be in a WAL
  std::vector<Produced> unchanged_;       // accepted, and neither deleted nor rescheduled
  std::optional<std::string> unsettled_;  // the result of list_unsettled()
  std::uint64_t consumes_ = 0;
  std::set<std::pair<std::size_t, std::string>> reasons_;  // of nacks, by message
  std::set<std::size_t> changed_;                          // the messages given to change()
  std::map<std::pair<std::size_t, Offset>, Nanos> snoozed_at_;
};

Task<void> LeaseWorld::serve(LightNode& at, sim::Machine& machine) {
  stopping_.erase(machine.id());
  if (const Result<void> started = co_await at.node.start(); !started)
    co_return oracle_.fail(sim_.now(), started.error().text());
  at.started = true;
  for (; machine.id() == 0 && stage_ == Stage::setup; co_await sleep_for(at.env, 500ms)) {
    if (at.node.broker().view()->feature_level < kSupportedFeatureLevel) continue;
    for (const bool ordered : {false, true}) {
      metastore::TopicSpec spec;
      spec.name = LeaseOracle::topic_of(ordered);
      spec.partitions = kLeasePartitions;
      spec.visibility_timeout_ms = LeaseOracle::kLength.count();
      spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 10'000;
      spec.replication_factor = static_cast<std::uint32_t>(plan_.option("factor", 1));
      spec.fair = !ordered && plan_.option("fair", 0) != 0;
      if (ordered) spec.ordering = {.window_ms = kWindowMillisMax, .ordered = true};
      (void)co_await at.node.broker().create_topic(spec);  // it may exist from an earlier attempt
    }
    if (row_at(at, false) && row_at(at, true)) stage_ = Stage::quick_jobs;
  }
}

// ---- clients -----------------------------------------------------------------------------------

Task<void> LeaseWorld::send(LightNode& at, bool ordered) {
  const Topic topic = row_at(at, ordered)->topic;
  const UnixMillis now = at.node.clock().wall_millis();
  std::vector<MessagePtr> messages;
  std::vector<Produced> sent;
  for (std::uint32_t i = 0; i < kLeasePartitions; ++i) {
    const std::string key = cat('k', random_.below(16));
    const PartitionId partition =
        ordered ? partition_of_key(key, topic.partitions) : PartitionId(i);
    const auto delay = stage_ == Stage::mixed_jobs && random_.below(8) == 0 ? 4'000ms : 0ms;
    const std::size_t number = oracle_.sending({ordered, partition}, key, sim_.now(), delay);
    MessageAttributes attributes;
    if (delay > 0s) attributes.delay = {now.plus(delay.count()), delay};
    sent.push_back({number, ordered, MessageIdSource(random_.next(), number).next(now)});
    messages.push_back(std::make_shared<const Message>(
        Message{topic.incarnation, topic.name, partition, key, now, cat(number), sent.back().id,
                encode_attributes(attributes)}));
  }
  if (ordered) {
    if (!co_await at.node.broker().send(std::move(messages))) co_return;
    for (const Produced& one : sent) oracle_.committed(one.number, sim_.now());
  } else {
    if (!co_await at.node.broker().produce_batch(std::move(messages))) co_return;
    for (const Produced& one : sent) accepted_.push_back(one.number);
  }
  unchanged_.insert(unchanged_.end(), sent.begin(), sent.end());
}

Task<void> LeaseWorld::consume(LightNode& at, bool ordered) {
  const Topic topic = row_at(at, ordered)->topic;
  const auto max = static_cast<std::uint32_t>(random_.range(1, 6));
  for (bool first = true;; first = false) {
    api::ConsumeRequest request{topic.name, topic.incarnation, {}, max};
    if (first && random_.below(4) == 0) request.wait = 300ms;
    const std::string name = cat("worker ", ++consumes_);
    request.holder = std::make_shared<const Holder>(Holder{"", name, "outside"});
    const Nanos asked = sim_.now();
    const auto got = co_await at.node.broker().consume(std::move(request));
    if (!got || got.value().empty()) co_return;
    watch();
    std::vector<LeaseOracle::Received> batch;
    for (const api::LeasedMessage& job : got.value()) {
      batch.push_back({parse_number<std::size_t>(job.record.payload).value_or(0),
                       {{ordered, job.handle.partition}, job.handle.offset},
                       job.delivery_count,
                       job.uncounted_receives});
      reach_.hit("leases: uncounted receive", job.uncounted_receives);
      NARAD_LOG_INFO(at.env.log, "a worker has received a job", {"topic", topic.name},
                     {"handle", to_string(job.handle)}, {"time", format_duration(sim_.now())});
    }
    std::size_t lease = oracle_.received(batch, {asked, sim_.now()});
    Worker& worker = workers_.emplace_back(Worker{ordered, name});
    for (const api::LeasedMessage& job : got.value()) {
      const std::size_t message = batch[worker.jobs.size()].message;
      worker.jobs.push_back({lease++, job.handle, sim_.now(), message});
      const auto snoozed = snoozed_at_.find({message, job.handle.offset});
      if (snoozed == snoozed_at_.end() || changed_.contains(message) ||
          oracle_.calm_since() >= snoozed->second)
        continue;
      reach_.hit("leases: snoozed job received");
      if (sim_.now() < snoozed->second + kSnooze)
        oracle_.fail(sim_.now(), cat("message ", message, " has come before its snooze ended"));
    }
    draw_fate(worker);
  }
}

// The client goes away at about the time at which an owner takes the leases.
Task<void> LeaseWorld::consume_briefly(LightNode& at, bool ordered) {
  if (!co_await finishes_within(at.env, draw_time(10ms), consume(at, ordered)))
    reach_.hit("leases: consume cancelled");
}

void LeaseWorld::draw_fate(Worker& worker) {
  if (stage_ != Stage::mixed_jobs) return;
  constexpr Nanos kLongest[] = {0s, 0s, 2s, 8s, 25s};
  worker.done_at = sim_.now() + draw_time(kLongest[random_.below(std::size(kLongest))]);
  worker.extends_at = sim_.now() + draw_time(10s);
  const std::uint64_t dice = random_.below(12);
  if (dice < 4) worker.ending = dice < 2 ? SettleMode::nack : SettleMode::release;
  if (dice == 4) worker.ending.reset();
}

// Makes one attempt. The jobs without a certain reply stay with the worker.
Task<void> LeaseWorld::settle(LightNode& at, Worker& worker, Pending /*pending*/) {
  using Reply = LeaseOracle::Reply;
  const Topic topic = row_at(at, worker.ordered)->topic;
  const Nanos asked = sim_.now();
  Settlement how(asked >= worker.done_at && worker.ending ? *worker.ending : SettleMode::extend);
  if (how.mode == SettleMode::nack) {
    how.delay = 0ms;
    how.reason = worker.name;
  }
  if (how.mode == SettleMode::release && worker.jobs.front().lease % 2 == 0) how.delay = kSnooze;
  const bool extends = how.mode == SettleMode::extend;
  std::vector<Job> jobs = worker.jobs;
  if (stage_ == Stage::mixed_jobs && how.mode == SettleMode::ack && random_.below(2) == 0)
    jobs.resize(1);
  std::vector<ReceiptHandle> handles;
  for (const Job& job : jobs) {
    handles.push_back(job.handle);
    oracle_.settling(job.lease, how.mode, asked);
    if (!how.reason.empty()) reasons_.emplace(job.message, how.reason);
  }
  const auto results =
      co_await at.node.broker().settle_batch(topic.name, topic.incarnation, handles, how);
  watch();
  worker.extends_at = sim_.now() + draw_time(10s);
  for (std::size_t i = 0; i < jobs.size(); ++i) {
    const Job& job = jobs[i];
    Reply reply = Reply::done;
    if (!results[i]) reply = results[i].error().code() == Errc::gone ? Reply::gone : Reply::unknown;
    NARAD_LOG_INFO(at.env.log, "a worker has tried to settle a job", {"topic", topic.name},
                   {"handle", to_string(job.handle)}, {"mode", cat(static_cast<int>(how.mode))},
                   {"reply", results[i] ? std::string("ok") : results[i].error().text()});
    oracle_.settled(job.lease, how.mode, reply, {asked, sim_.now()});
    if (reply == Reply::done && how.snoozes())
      snoozed_at_[{job.message, job.handle.offset}] = asked;
    if (reply == Reply::unknown) {
      worker.extends_at = sim_.now();
      reach_.hit("leases: settlement repeated");
    } else if (reply == Reply::gone || !extends) {
      std::erase_if(worker.jobs, [&job](const Job& held) { return held.lease == job.lease; });
    }
    for (const auto& [event, when] : owners_[{worker.ordered, job.handle.partition}].events) {
      if (reply == Reply::done && job.received_at < when && when < asked)
        reach_.hit(cat("leases: ", topic.name, " held across a ", event));
    }
  }
  if (extends && results.front())
    co_await inspect(at, worker.ordered, worker.name, jobs.front(), asked);
}

// The worker has just extended the job's lease, and does nothing else meanwhile.
Task<void> LeaseWorld::inspect(LightNode& at, bool ordered, std::string holder, Job job,
                               Nanos extended_at) {
  const messages::PeekRequest one{{job.handle.partition, job.handle.offset}, true, 1};
  const auto page = co_await at.node.queues().peek(row_at(at, ordered), one);
  watch();
  if (!page || page.value().messages.empty()) co_return;
  const PeekedRecord& shown = page.value().messages.front().second;
  if (shown.record.offset != job.handle.offset) co_return;
  if (!shown.reason.empty()) {
    reach_.hit("leases: reason shown");
    if (!reasons_.contains({job.message, shown.reason}))
      oracle_.fail(sim_.now(), cat("message ", job.message, " has the reason ", shown.reason));
  }
  if (oracle_.calm_since() >= extended_at) co_return;
  reach_.hit("leases: holder shown");
  if (!shown.holder || shown.holder->client != holder)
    oracle_.fail(sim_.now(), cat("message ", job.message, " is not shown as held by ", holder));
}

// A reschedule names one copy, because a mirror may commit another one later.
Task<void> LeaseWorld::change(LightNode& at, Produced message) {
  const metastore::TopicRowPtr row = row_at(at, message.ordered);
  messages::MessageName name{message.id};
  LeaseOracle::Place place{LeaseOracle::Log(), Offset(0)};
  std::optional<std::chrono::milliseconds> delay;
  if (random_.below(3) != 0) {
    const auto found = co_await at.node.queues().find(row, name);
    if (!found) co_return;
    place = {{message.ordered, found.value().first}, found.value().second.record.offset};
    name = {message.id, place.first.partition, place.second};
    delay = random_.below(4) == 0 ? 0s : 12s;
  }
  const Nanos asked = sim_.now();
  oracle_.changing(message.number, delay, asked);
  changed_.insert(message.number);
  if (!co_await at.node.queues().change(row, name, delay)) co_return;
  oracle_.changed(message.number, place, {asked, sim_.now()});
  reach_.hit(delay ? "leases: message rescheduled" : "leases: message deleted");
}

Task<void> LeaseWorld::list_unsettled(LightNode& at) {
  std::string text;
  for (const bool ordered : {false, true}) {
    const auto page = co_await at.node.queues().peek(row_at(at, ordered), messages::PeekRequest());
    if (!page || !page.value().unavailable.empty()) co_return;
    for (const auto& [partition, peeked] : page.value().messages) {
      text += cat("\n  message ", peeked.record.payload, " at ", LeaseOracle::topic_of(ordered),
                  "/", partition, " offset ", peeked.record.offset, ", key ", peeked.record.key,
                  ": ", to_string(peeked.state), " for ", peeked.wait_ms, " ms");
    }
  }
  unsettled_ = std::move(text);
}

LightNode* LeaseWorld::any_node() {
  const std::uint64_t first = random_.below(machines_.size());
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    sim::Machine& machine = *machines_[(first + i) % machines_.size()];
    LightNode* at = machine.paused() ? nullptr : serving(machine);
    if (at != nullptr && row_at(*at, false) && row_at(*at, true)) return at;
  }
  return nullptr;
}

void LeaseWorld::start_requests() {
  const bool ordered = ++ticks_ % 2 == 0;
  LightNode* at = any_node();
  if (at == nullptr) return;
  const bool mixed = stage_ == Stage::mixed_jobs;
  at->clients.spawn(
      "consume", mixed && ticks_ % 3 == 0 ? consume_briefly(*at, ordered) : consume(*at, ordered));
  if (stage_ != Stage::drain && ticks_ % 5 == 0) at->clients.spawn("send", send(*at, !ordered));
  if (mixed && !unchanged_.empty() && random_.below(12) == 0) {
    at->clients.spawn("change", change(*at, unchanged_.back()));
    unchanged_.pop_back();
  }
  workers_.remove_if([this](const Worker& worker) {
    const bool dies = !worker.ending && sim_.now() >= worker.done_at;
    if (dies) reach_.hit("leases: worker died");
    return worker.request.expired() && (dies || worker.jobs.empty());
  });
  for (Worker& worker : workers_) {
    if (!worker.request.expired() || sim_.now() < std::min(worker.extends_at, worker.done_at))
      continue;
    const Pending pending = std::make_shared<bool>();
    worker.request = pending;
    if (LightNode* via = any_node()) via->clients.spawn("settle", settle(*via, worker, pending));
  }
}

// ---- planned changes and faults ----------------------------------------------------------------

// With three copies the destination is a follower, so this is a hand-over.
Task<void> LeaseWorld::move(LightNode& at, int to, std::uint64_t dice) {
  const PartitionId partition(static_cast<std::uint32_t>(dice % kLeasePartitions));
  for (const bool ordered : {false, true}) {
    metastore::MoveRequest request{{LeaseOracle::topic_of(ordered), partition}, cat('n', to), {}};
    (void)co_await at.node.admin().start_move(std::move(request));  // it may be there already
  }
}

void LeaseWorld::apply(const sim::Fault& fault) {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(fault.node) % machines_.size()];
  const Nanos length = std::chrono::milliseconds(fault.number);
  watch();
  only_stalled_ = fault.kind == "stall_jobs" && oracle_.calm_since() + 1s < sim_.now();
  if (fault.kind == "move") {
    if (LightNode* at = any_node())
      at->clients.spawn("move", move(*at, machine.id(), static_cast<std::uint64_t>(fault.number)));
  } else if (fault.kind == "clean_restart") {
    // An operator restarts one node at a time.
    if (!std::ranges::all_of(machines_, [](const auto& m) { return serving(*m) != nullptr; }))
      return;
    auto& at = machine.component<LightNode>();
    at.started = false;
    stopping_.insert(machine.id());
    at.tasks.spawn("stop", restart(at, machine, length,
                                   [this, &machine] { note_at_owner(machine, "restart"); }));
  } else if (fault.kind == "wall_step") {
    machines_.back()->clock().step_wall(fault.number % 2 == 0 ? 60s : -60s);
  } else {
    // The last job of a stalled disk takes as long as the first.
    const Nanos effect = fault.kind == "stall_jobs" ? 2 * length : length;
    faulty_until_ = std::max(faulty_until_, sim_.now() + effect + kLeaseRecovery);
    if (fault.kind != "kill9" && fault.kind != "power_cut") {
      held_up_until_ = faulty_until_;
    } else if (machine.up()) {
      note_at_owner(machine, "crash");
    }
    inject(fault.kind, machine, length);
  }
  reach_.hit(cat("fault: ", fault.kind));
  watch();
}

// The machine's process ends. During a fault, even an orderly stop may be unable to store its
// leases and to finish its revocations.
void LeaseWorld::note_at_owner(const sim::Machine& machine, const char* event) {
  if (faulty()) oracle_.forwarder_lost(std::max(sim_.now() + LeaseOracle::kTick, held_up_until_));
  for (auto& [log, owner] : owners_) {
    if (owner.node != machine.host()) continue;
    owner.events[event] = sim_.now();
    if (faulty()) oracle_.owner_lost(log, sim_.now());
  }
}

// ---- observing ---------------------------------------------------------------------------------

// Returns whether this node sees every partition at its known owner, with all of its copies.
bool LeaseWorld::watch_owners(LightNode& at) {
  bool steady = true;
  for (const bool ordered : {false, true}) {
    const metastore::TopicRowPtr row = row_at(at, ordered);
    if (!row) return false;
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& shown = row->assignments[p];
      const LeaseOracle::Log log{ordered, PartitionId(p)};
      Owner& owner = owners_[log];
      const bool differs = shown.owner_node != owner.node;
      steady =
          steady && !differs && !shown.moving() && shown.in_sync.size() == shown.replicas.size();
      // A stopping node shows no view, and may be a deposed owner.
      if (faulty() && shown.replicated() && (differs || !stopping_.empty()))
        oracle_.owner_lost(log, sim_.now(), only_stalled_);
      const RaftIndex applied = at.node.broker().view()->applied;
      if (applied <= owner.seen_at) continue;
      owner.seen_at = applied;
      owner.node = shown.owner_node;
      const char* with_copies = faulty() ? "failover" : "hand-over";
      if (differs) owner.events[shown.replicated() ? with_copies : "move"] = sim_.now();
    }
  }
  return steady;
}

void LeaseWorld::watch() {
  bool steady = true, dispatched = true;
  for (const auto& machine : machines_) {
    if (const auto& exit = machine->last_exit())
      oracle_.fail(sim_.now(), cat(machine->host(), " has exited: ", exit->why));
    if (!machine->up()) stopping_.erase(machine->id());
    if (machine->up() && machine->component<LightNode>().started)
      steady = watch_owners(machine->component<LightNode>()) && steady;
    LightNode* at = serving(*machine);
    if (at != nullptr) oracle_.clock_error(error_of(at->node.clock()));
    steady = steady && at != nullptr;
    dispatched = dispatched && at != nullptr && at->node.undispatched() == 0U;
  }
  if (faulty() && !steady) faulty_until_ = std::max(faulty_until_, sim_.now() + kLeaseRecovery);
  if (faulty() || !steady) oracle_.outage(sim_.now(), faulty());
  for (; dispatched && !accepted_.empty(); accepted_.pop_back())
    oracle_.committed(accepted_.back(), sim_.now());
}

void LeaseWorld::run_for(Nanos length) {
  for (; length > 0s && oracle_.violation().empty(); length -= LeaseOracle::kTick) {
    start_requests();
    sim_.run_for(LeaseOracle::kTick);
    watch();
    if (ticks_ % 5 == 0) oracle_.check_progress(sim_.now());
  }
}

// Once the epochs have begun, jobs that are acked at once must not change an ordinary journal.
void LeaseWorld::check_quick_jobs() {
  const auto journals = [this] {
    std::map<std::string, std::optional<Bytes>> files;
    for (const auto& machine : machines_) {
      for (std::uint32_t p = 0; p < kLeasePartitions; ++p) {
        const std::string path = cat("/data/topics/jobs/p0000", p, "/", delivery::kLeasesFileName);
        files[cat(machine->host(), ":", path)] = machine->disk().seen_bytes(path);
      }
    }
    return files;
  };
  run_for(4s);
  const auto before = journals();
  const Nanos began = sim_.now();
  run_for(3s);
  if (oracle_.calm_since() + LeaseOracle::kStoredWithin > began) return;
  reach_.hit("leases: journals compared");
  for (const auto& [path, bytes] : journals()) {
    if (bytes != before.at(path))
      oracle_.fail(sim_.now(), cat("quick jobs have changed ", path, " in the last 3 s"));
  }
}

RunResult LeaseWorld::run() {
  for (const auto& machine : machines_) boot(*machine);
  if (!sim_.run_until([this] { return stage_ != Stage::setup; }, 2min))
    oracle_.fail(sim_.now(), "there are no topics");
  check_quick_jobs();
  stage_ = Stage::mixed_jobs;
  const Nanos began = sim_.now();
  for (const sim::Fault& fault : plan_.faults) {
    sim_.after(std::chrono::milliseconds(fault.at_ms), sim::kWorld, "fault",
               [this, fault](bool) { apply(fault); });
  }
  run_for(kLeaseTraffic);
  stage_ = Stage::drain;
  for (bool done = false; !done;) {
    unsettled_.reset();
    if (LightNode* at = any_node()) at->clients.spawn("list", list_unsettled(*at));
    if (!oracle_.violation().empty()) {
      sim_.run_for(LeaseOracle::kTick);
      return finish(cat(oracle_.violation(), "; the plan's times count from ",
                        format_duration(began), "; unsettled:", unsettled_.value_or(" unknown")));
    }
    run_for(1s);
    done = oracle_.check_progress(sim_.now()) && accepted_.empty() && unsettled_ == "" &&
           oracle_.calm_since() < sim_.now();
    if (!done && sim_.now() > began + kLeaseTraffic + 5min)
      oracle_.fail(sim_.now(), cat("the run does not end; the last outage was at ",
                                   format_duration(oracle_.calm_since())));
  }
  return finish(oracle_.violation());
}

}  // namespace

RunResult run_leases(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log) {
  return LeaseWorld(plan, request, echo_log).run();
}

// Odd seeds have only planned changes.
sim::Plan leases_plan_of(std::uint64_t seed) {
  sim::Rng random(sim::derive(seed, "leases"));
  const auto below = [&random](std::uint64_t end) {
    return static_cast<std::int64_t>(random.below(end));
  };
  const bool alone = seed % 5 == 0, faults = seed % 2 == 0;
  sim::Plan plan{kLeasesScenario, seed, {{"nodes", alone ? 1 : 3}}, {}};
  plan.options["factor"] = seed % 5 < 2 ? 1 : 3;
  plan.options["fair"] = seed % 3 == 1 ? 1 : 0;
  std::vector<const char*> kinds = {"clean_restart"};
  if (!alone) kinds.insert(kinds.end(), {"clean_restart", "move", "move"});
  if (faults) kinds.insert(kinds.end(), {"kill9", "power_cut", "pause", "stall_jobs"});
  if (faults && !alone)
    kinds.insert(kinds.end(), {"link", "one_way", "isolate", "resets", "slow_link", "wall_step"});
  for (std::int64_t at_ms = 3'000 + below(6'000); at_ms < kLeaseTraffic.count();
       at_ms += 100 + below(faults ? 20'000 : 12'000)) {
    // Requests begin at each tick, so these times meet some of them on their way.
    plan.faults.push_back({at_ms / 100 * 100 + below(8), kinds[random.below(kinds.size())],
                           static_cast<int>(below(3)), 200 + below(1'000U << below(4))});
  }
  return plan;
}

std::vector<std::string> leases_marks() {
  std::vector<std::string> marks = {"leases: consume cancelled", "leases: settlement repeated",
                                    "leases: uncounted receive", "leases: worker died",
                                    "leases: message deleted",   "leases: message rescheduled",
                                    "leases: journals compared", "leases: snoozed job received",
                                    "leases: reason shown",      "leases: holder shown"};
  for (const bool ordered : {false, true}) {
    for (const char* event : {"restart", "move", "hand-over", "crash", "failover"})
      marks.push_back(cat("leases: ", LeaseOracle::topic_of(ordered), " held across a ", event));
  }
  return marks;
}

}  // namespace narad::simtest
