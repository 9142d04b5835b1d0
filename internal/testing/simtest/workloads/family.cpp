// Family: the table of operations, and the phases of a run.
#include "internal/testing/simtest/workloads/family.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "internal/testing/simtest/workloads/choices.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

std::span<const Family::Operation> Family::operations() {
  static const std::vector<Operation> kOperations{
      {"produce",
       70,
       &Family::produce,
       {"POST /produce", "POST /produce/batch", "POST /produce:batch"},
       true},
      {"consume", 120, &Family::consume, {"GET /consume", "POST /consume"}, true},
      {"settle", 220, &Family::settle, {"POST /ack"}, true},
      {"settle_batch", 20, &Family::settle_batch, {"POST /ack:batch"}, false, 12},
      {"crowd", 20, &Family::crowd, {}},
      {"compete", 15, &Family::compete, {}, false, 0},
      {"share_limit", 15, &Family::share_limit, {}, false, 0},
      {"hold_slow_jobs", 15, &Family::hold_slow_jobs, {}, false, 0},
      {"poll_rarely", 10, &Family::poll_rarely, {}, false, 0, false},
      {"overrun", 15, &Family::overrun, {}, false, 0},
      {"long_poll", 30, &Family::long_poll, {}},
      {"hang_up", 10, &Family::hang_up, {}},
      {"heartbeat", 15, &Family::heartbeat, {}, false, 8},
      {"old_handle", 20, &Family::use_old_handle, {}},
      {"abandon", 10, &Family::abandon, {}},
      {"idle", 3, &Family::idle, {}, false, 0},
      {"scale_to_zero", 8, &Family::scale_to_zero, {}, false, 0},
      {"build_up", 5, &Family::build_up, {}},
      {"flow", 4, &Family::flow, {}},
      {"repeat", 10, &Family::repeat, {}},
      {"fill", 5, &Family::fill, {}},
      {"delete", 20, &Family::remove, {"DELETE /messages/{id}", "POST /discard"}},
      {"reschedule", 40, &Family::reschedule, {"POST /messages/{id}/reschedule"}, false, 6},
      {"purge", 5, &Family::purge, {"POST /purge"}},
      {"redrive",
       20,
       &Family::redrive,
       {"POST /redrives", "GET /redrives", "GET /redrives/{id}", "DELETE /redrives/{id}",
        "GET /causes"}},
      {"salvage", 15, &Family::salvage, {}},
      {"audit", 15, &Family::audit, {"GET /messages"}, false, 3},
      {"counts", 15, &Family::counts, {"GET ", "GET /consumers"}, false, 3},
      {"keys", 10, &Family::keys, {"GET /keys"}},
      {"look_up", 10, &Family::look_up, {"GET /messages/{id}"}},
      {"replay", 10, &Family::replay, {}},
      {"edit", 25, &Family::edit, {"PATCH "}},
      {"retention", 1, &Family::shorten_retention, {}, false, 0},
      {"grow", 4, &Family::grow, {}},
      {"move", 20, &Family::move, {}},
      {"relink",
       3,
       &Family::relink,
       {"POST /children", "GET /children", "DELETE /children/{child}"}},
      {"recreate", 2, &Family::recreate, {"DELETE ", "GET /schema"}, false, 0},
      {"backup", 12, &Family::back_up, {}, false, 1, false},
      {"endanger", 25, &Family::endanger, {}, false, 1, false},
      {"outlive", 25, &Family::outlive, {}, false, 0, false},
  };
  return kOperations;
}

Family::Family(Cluster& cluster, int number, const Phase& phase)
    : cluster_(cluster),
      name_(cat('t', number)),
      phase_(phase),
      client_(cluster, name_),
      random_(cluster.sim.stream("family", static_cast<std::uint64_t>(number))),
      last_number_(static_cast<std::size_t>(number) * 1'000'000) {
  std::set<std::string> favourites;  // of the preset
  for (const sim::Fault& line : cluster.plan.faults) {
    if (line.at_ms != 0 || line.node != number) continue;
    choices_.insert(line.kind);
    if (line.number != 0) favourites.insert(line.kind);
  }
  // A family has favourite operations.
  for (const Operation& operation : operations()) {
    const std::string line = cat("do:", operation.name);
    const bool may_be_favourite = !operation.is_basic && operation.may_be_favourite;
    const std::uint32_t factor =
        may_be_favourite && chance(favourites.contains(line) ? 50 : 15) ? 8 : 1;
    if (operation.is_basic || choices_.contains(line))
      weights_[&operation] = operation.weight * factor;
  }
}

bool Family::uses(std::string_view feature, unsigned percent) {
  if (!has(feature) || !chance(percent)) return false;
  if (current_ != nullptr && current_->settings().partitions == 1)
    cluster_.judge.meet(current_->name(), cat("use:", feature));
  return true;
}

Time Family::longest_delay(const Queue& queue) {
  const bool expires = queue.settings().retention < kLong ||
                       (queue.child() != nullptr && queue.child()->settings().retention < kLong);
  return expires ? 6s : kLong;
}

// Draws a state first, so that a backlog does not crowd out the few messages with a history.
Job* Family::pick(Queue& queue, const std::function<bool(const Job&)>& test) {
  std::map<std::tuple<bool, bool, std::int64_t>, std::vector<Job*>> by_state;
  for (Job* job : queue.open()) {
    if (test(*job))
      by_state[{job->lease.has_value(), job->due.from > now(), job->failures_min}].push_back(job);
  }
  if (by_state.empty()) return nullptr;
  const auto state = static_cast<std::ptrdiff_t>(random_.below(by_state.size()));
  return one_of(std::next(by_state.begin(), state)->second);
}

Request Family::sqs(const Queue& queue, std::string action, Members members) {
  members["QueueUrl"] = json::quote("http://sqs/000000000000/" + queue.name());
  return {"SQS", std::move(action), to_json(members)};
}

// A message of a topic with one partition meets everything that acts on the topic.
void Family::record_features(const Queue& queue, const Operation& operation) {
  if (queue.settings().partitions != 1) return;
  const auto meet = [&](const std::string& feature) { cluster_.judge.meet(queue.name(), feature); };
  meet(cat("do:", operation.name));
  for (const SettingChoice& setting : setting_choices()) {
    const std::string kind = cat("set:", setting.name),
                      value = reported_[&queue][setting.name].raw();
    const bool is_drawn = std::ranges::count(setting.values, value.empty() ? "\"\"" : value) > 0;
    if (choices_.contains(kind) && is_drawn && value != "false") meet(kind);
  }
  if (queue.dead_letters() != nullptr) meet("use:dead_letters");
  if (&queue == top_ && has("schema")) meet("use:schema");
  if (child_ == nullptr || (&queue != top_ && &queue != child_)) return;
  meet("use:child");
  if (has("late_child")) meet("use:late_child");
  if (has("from_earliest")) meet("use:from_earliest");
  if (reported_[child_]["replica"].is_true()) meet("use:replica_child");
  if (child_->settings().child_delay > 0s) meet("use:delay_child");
}

const Family::Operation* Family::draw_operation(bool only_basic, bool is_first) {
  std::vector<const Operation*> menu;
  for (const auto& [operation, weight] : weights_) {
    if (operation->is_basic || !only_basic)
      menu.insert(menu.end(), is_first ? operation->first_weight : weight, operation);
  }
  return one_of(menu);
}

Task<void> Family::step(bool only_basic) {
  while (!cluster_.serves()) co_await client_.wait(10ms);
  std::vector<Queue*> targets;
  for (Queue& queue : queues_)
    targets.insert(targets.end(), queue.source() != nullptr ? 1 : 5, &queue);
  const bool follows_edit = edited_ != nullptr && chance(75);
  Queue& queue = follows_edit ? *edited_ : *one_of(targets);
  if (!follows_edit) edited_ = nullptr;
  const Time used_at = std::exchange(used_at_[queue.name()], now());
  const bool has_new_owner = used_at > 0s && cluster_.has_owners_since(queue.name()) > used_at;
  const Operation* operation =
      draw_operation(only_basic, follows_edit || (has_new_owner && chance(70)));
  current_ = &queue;
  cluster_.judge.reach.hit(cat("operation: ", operation->name));
  record_features(queue, *operation);
  co_await (this->*operation->run)(queue);
  judge_observations();
  co_await client_.wait(1ms * random_.below(chance(80) ? 100 : 600));
}

Task<void> Family::finish(Phase phase) {
  finished_ = phase;
  for (; phase_ == phase; co_await client_.wait(100ms)) judge_observations();
}

Task<void> Family::run() {
  co_await create_topics();
  if (has("dashboard")) cluster_.client_tasks().spawn("dashboard", run_dashboard());
  const Time began = now(), length = 1s * cluster_.plan.option("seconds", 40);
  while (now() < began + (cluster_.has_faults_to_come ? 2 * length : length)) {
    if (has("child") && child_ == nullptr && now() >= child_due_) co_await create_child();
    co_await step(false);
  }
  for (Queue& queue : queues_) co_await audit(queue);
  co_await finish(Phase::traffic);
  if (phase_ == Phase::lasting_fault && cluster_.all_disks_stay_full) {
    co_await work_on_full_disks();
    co_await finish(Phase::lasting_fault);
  } else if (phase_ == Phase::lasting_fault) {
    for (const Time until = now() + 10s; now() < until;) co_await step(true);
    co_await drain();
    cluster_.judge.reach.hit("seen: a drain beside a lasting fault");
    co_await finish(Phase::lasting_fault);
  }
  co_await drain();
  co_await finish(Phase::healed);
  for (Queue& queue : queues_) co_await counts(queue);
  for (Queue& queue : queues_) co_await audit(queue);
  finished_ = Phase::restarted;
}

// A topic comes before its dead-letter topic.
Task<void> Family::drain() {
  drains_ = true;
  for (const bool dead_letters : {false, true}) {
    for (Queue& queue : queues_) {
      if ((queue.source() != nullptr) == dead_letters) co_await drain(queue);
    }
  }
}

Task<void> Family::drain(Queue& queue) {
  current_ = &queue;
  co_await counts(queue);
  co_await come_to_rest(queue);
  const std::size_t rounds_max = 300 + 2 * queue.open().size();
  for (std::size_t round = 0; !queue.open().empty(); ++round) {
    if (round == rounds_max)
      co_await client_.give_up(cat("no progress: ", queue.name(), " does not drain"));
    // A deep backlog would take too long under small limits.
    if (round == 20) {
      Members patch{{"max_in_flight_per_partition", "1024"}};
      if (queue.settings().fair) patch["max_in_flight_per_key"] = patch["max_rate_per_key"] = "0";
      co_await change(queue, std::move(patch));
    }
    co_await ack_all(queue);
    for (Job* job : queue.open()) {
      if (job->lease || job->due.to < now() + 10s) continue;
      // While a fault lasts, no peek tells the model whether the message is about to die.
      if (job->may_vanish || (round > 20 && !queue.is_steady(*job)))
        queue.give_up(job->content.number);
      if (!queue.is_steady(*job)) continue;
      const bool has_worker = job->old_lease && !job->old_lease->sqs && !queue.settings().ordered;
      co_await (has_worker && chance(70) ? ack_late(queue, *job) : reschedule_job(queue, *job, 0s));
    }
    if (queue.deliverable().empty()) {
      co_await client_.wait(500ms);
      co_await audit(queue);
    }
    co_await consume(queue);
  }
  co_await audit(queue);
  co_await counts(queue);
}

}  // namespace narad::simtest::swarm
