// The scenario "swarm": the plan that a seed draws, and the phases of a run.
#include <algorithm>
#include <deque>

#include "internal/testing/simtest/checks/last_checks.h"
#include "internal/testing/simtest/faults/operator.h"
#include "internal/testing/simtest/workloads/choices.h"
#include "internal/testing/simtest/workloads/family.h"
#include "internal/testing/simtest/workloads/outage.h"
#include "internal/testing/simtest/world/world.h"

namespace narad::simtest {
namespace swarm {
namespace {

using namespace std::chrono_literals;

// The nodes get this long to elect a leader, and to delete what has expired during a pause.
constexpr Time kExpiryTime = 15s;

class Run {
 public:
  Run(const sim::Plan& plan, Defect defect, bool echo_log) : cluster_(plan, defect, echo_log) {
    for (int i = 0; i < plan.option("families", 1); ++i)
      families_.emplace_back(cluster_, i, phase_);
  }
  RunResult run(const sim::RunRequest& request);

 private:
  Task<void> direct();
  Task<void> pause_for_days();
  bool have_finished(Phase phase) const {
    return std::ranges::all_of(families_,
                               [&](const Family& family) { return family.finished() == phase; });
  }
  Task<void> await_families(Phase phase) {
    return operator_.await("the clients", 20min, [this, phase] { return have_finished(phase); });
  }

  Cluster cluster_;
  Operator operator_{cluster_};
  Client client_{cluster_, "checks"};
  Phase phase_ = Phase::traffic;
  std::deque<Family> families_;
  Time paused_until_{0};
  bool has_ended_ = false;
};

// The true time passes, and not only that of the wall clocks. After a mere step of those, the nodes
// would distrust them, and let nothing expire.
Task<void> Run::pause_for_days() {
  phase_ = Phase::before_pause;
  for (Family& family : families_) cluster_.client_tasks().spawn("family", family.leave_backlog());
  co_await await_families(phase_);
  const std::vector<int> nodes = cluster_.joined();
  const std::size_t incident = cluster_.begin_incident(kSilence, {nodes.begin(), nodes.end()});
  for (const int node : nodes) cluster_.machine(node).pause();
  paused_until_ = cluster_.sim.now() + 24h * cluster_.plan.option("paused_days", 0);
  co_await client_.wait(paused_until_ - cluster_.sim.now());
  for (const int node : nodes) cluster_.machine(node).resume();
  co_await client_.wait(kExpiryTime);
  cluster_.end_incident(incident);
  phase_ = Phase::after_pause;
  for (Family& family : families_) cluster_.client_tasks().spawn("family", family.find_backlog());
  co_await await_families(phase_);
}

Task<void> Run::direct() {
  co_await operator_.await_founders();
  for (Family& family : families_) cluster_.client_tasks().spawn("family", family.run());
  co_await operator_.follow_plan();
  co_await await_families(Phase::traffic);
  co_await operator_.make_fault_last([this] { phase_ = Phase::lasting_fault; },
                                     [this] { return have_finished(Phase::lasting_fault); });
  phase_ = Phase::healed;
  co_await await_families(Phase::healed);
  std::vector<Queue*> queues;
  for (Family& family : families_) {
    for (Queue& queue : family.queues()) queues.push_back(&queue);
  }
  co_await check_idle_cluster(cluster_, client_, queues);
  co_await operator_.restart_at_end();
  phase_ = Phase::restarted;
  co_await await_families(Phase::restarted);
  if (cluster_.plan.option("paused_days", 0) != 0) co_await pause_for_days();
  if (cluster_.plan.option("outage", 0) != 0) co_await recover_from_outage(cluster_);
  co_await operator_.stop_all();
  check_stopped_disks(cluster_);
  has_ended_ = true;
}

RunResult Run::run(const sim::RunRequest& request) {
  cluster_.sim.set_tracing(request.trace_lines);
  cluster_.sim.set_recording(request.record);
  cluster_.client_tasks().spawn("run", direct());
  while (!has_ended_ && cluster_.judge.violation().empty()) {
    // A node with a fault may own a partition for only a moment.
    const Time step = cluster_.healthy_since() == Time::max() ? 20ms : 100ms;
    cluster_.sim.run_for(std::max(step, paused_until_ - cluster_.sim.now()));
    cluster_.observe();
  }
  RunResult result;
  result.outcome.violation = cluster_.judge.violation();
  result.options = cat("swarm; it ends at ", show(cluster_.sim.now()));
  cluster_.power_off();
  result.outcome.take(cluster_.sim);
  result.outcome.reach.add(cluster_.judge.reach);
  return result;
}

bool favours(const Preset& preset, std::string_view line) {
  return std::ranges::count(preset.favourites, line) > 0;
}

void draw_family(sim::Plan& plan, const Preset& preset, int family) {
  sim::Rng random(sim::derive(plan.seed, "family", static_cast<std::uint64_t>(family)));
  sim::Rng of_losses(sim::derive(plan.seed, "family's losses", static_cast<std::uint64_t>(family)));
  const auto choose = [&](std::string_view prefix, std::string_view name, sim::Ppm odds) {
    std::string line = cat(prefix, name);
    const bool is_favourite = favours(preset, line);
    if (is_about_losses(line) && plan.option("defaults", 0) == 0) return;
    if ((is_about_losses(line) ? of_losses : random).chance(is_favourite ? 850'000 : odds))
      plan.faults.push_back({0, std::move(line), family, is_favourite ? 1 : 0});
  };
  // Most families are plain, and some combine many settings and features.
  const bool is_rich = random.below(3) == 0;
  for (const SettingChoice& setting : setting_choices()) {
    if (!setting.values.empty()) choose("set:", setting.name, is_rich ? 550'000 : 220'000);
  }
  for (const FeatureChoice& feature : feature_choices())
    choose("use:", feature.name,
           is_rich ? std::min(feature.odds * 2, feature.odds / 2 + 400'000) : feature.odds);
  for (const Family::Operation& operation : Family::operations()) {
    if (!operation.is_basic) choose("do:", operation.name, 600'000);
  }
}

// A third of the seeds have only planned work. Half of those with peers end with a lasting fault.
void draw_actions(sim::Plan& plan, const Preset& preset, sim::Rng& random) {
  const bool has_peers = plan.option("nodes", 3) > 1, is_planned = plan.seed % 3 == 0;
  std::vector<std::string_view> kinds, lasting;
  for (const Operator::Action& action : Operator::actions()) {
    if ((action.needs_peers && !has_peers) || (!action.is_planned && is_planned)) continue;
    if (random.below(3) == 0 || action.name == "restart")
      kinds.insert(kinds.end(), action.weight, action.name);
    if (favours(preset, action.name)) kinds.insert(kinds.end(), 5, action.name);
    if (has_peers) lasting.insert(lasting.end(), action.lasting_weight, action.name);
  }
  const auto add = [&](std::int64_t at_ms, std::string kind) {
    const auto node = static_cast<int>(random.below(60));
    plan.faults.push_back(
        {at_ms, std::move(kind), node, static_cast<std::int64_t>(random.below(1'000'000))});
  };
  const std::int64_t end_ms = plan.option("seconds", 0) * 1000;
  for (std::int64_t at_ms = 0;
       (at_ms += static_cast<std::int64_t>(random.range(2'000, 14'000))) < end_ms;)
    add(at_ms, std::string(kinds[random.below(kinds.size())]));
  if (!lasting.empty() && random.below(8) < (is_planned ? 2U : 5U))
    add(end_ms, cat("lasting:", lasting[random.below(lasting.size())]));
}

// Whether only topics with the default copies tolerate the line's fault.
bool needs_copies(const sim::Fault& line) {
  return line.kind == "lose_disk" || line.kind == "rot_consumer_state" ||
         line.kind.starts_with("lasting:");
}

const Preset& preset_of(std::string_view scenario) {
  static const Preset kNone;
  const auto preset = std::ranges::find(presets(), scenario, &Preset::name);
  return preset != presets().end() ? *preset : kNone;
}

}  // namespace
}  // namespace swarm

RunResult run_swarm(const sim::Plan& plan, const sim::RunRequest& request, Defect defect,
                    bool echo_log) {
  return swarm::Run(plan, defect, echo_log).run(request);
}

std::vector<std::string_view> swarm_scenarios() {
  std::vector<std::string_view> names{kSwarmScenario};
  for (const swarm::Preset& preset : swarm::presets()) names.push_back(preset.name);
  return names;
}

sim::Plan swarm_plan_of(std::string_view scenario, std::uint64_t seed) {
  const swarm::Preset& preset = swarm::preset_of(scenario);
  sim::Rng random(sim::derive(seed, scenario));
  constexpr std::int64_t kNodes[] = {1, 3, 3, 3, 3, 3, 4, 5};
  sim::Plan plan{kSwarmScenario, seed, {{"families", 4}, {"seconds", 40}}, {}};
  plan.options["nodes"] = kNodes[random.below(std::size(kNodes))];
  plan.options["disks"] = random.below(3) == 0 ? 2 : 1;
  plan.options["knobs"] = random.below(4) == 0 ? 0 : 1;
  plan.options["old_members"] =
      random.below(6) == 0 ? static_cast<std::int64_t>(random.range(1, 3)) : 0;
  sim::Rng of_losses(sim::derive(seed, "losses"));
  const bool favours_losses = std::ranges::any_of(preset.favourites, swarm::is_about_losses);
  const bool has_defaults = favours_losses || (preset.name.empty() && of_losses.below(4) != 0);
  if (has_defaults) plan.options["defaults"] = 1;
  for (int family = 0; family < plan.option("families", 0); ++family)
    swarm::draw_family(plan, preset, family);
  swarm::draw_actions(plan, preset, random);
  plan.options["outage"] = random.below(8) == 0 ? 1 : 0;
  if (has_defaults && of_losses.below(favours_losses ? 2 : 4) == 0) plan.options["paused_days"] = 8;
  if (std::ranges::any_of(plan.faults, swarm::needs_copies))
    std::erase_if(plan.faults,
                  [](const sim::Fault& line) { return swarm::changes_copies(line.kind); });
  return plan;
}

std::vector<std::string> swarm_marks(std::string_view scenario) {
  if (scenario != kSwarmScenario) return swarm::preset_of(scenario).marks;
  std::vector<std::string> marks{"seen: a dead letter",
                                 "seen: a redriven message",
                                 "seen: a woken poll",
                                 "seen: a salvaged message",
                                 "seen: a move",
                                 "seen: a mixed cluster",
                                 "seen: a raise of the feature level under load",
                                 "seen: a drain beside a lasting fault",
                                 "seen: a recovery from an outage",
                                 "seen: an inherited setting",
                                 "seen: a refusal by protection",
                                 "seen: a refusal for lack of consent",
                                 "seen: an expired unsettled message",
                                 "seen: a message older than a week"};
  for (const swarm::Family::Operation& operation : swarm::Family::operations())
    marks.push_back(cat("operation: ", operation.name));
  return marks;
}

std::vector<std::string> swarm_unmet_pairs(const sim::Reach& reach) {
  std::vector<std::string> features;
  for (const swarm::SettingChoice& setting : swarm::setting_choices()) {
    if (!setting.values.empty()) features.push_back(cat("set:", setting.name));
  }
  for (const swarm::Family::Operation& operation : swarm::Family::operations())
    features.push_back(cat("do:", operation.name));
  for (const swarm::Operator::Action& action : swarm::Operator::actions())
    features.emplace_back(action.name);
  for (const swarm::FeatureChoice& feature : swarm::feature_choices())
    features.push_back(cat("use:", feature.name));
  return swarm::unmet_pairs(reach, std::move(features));
}

}  // namespace narad::simtest
