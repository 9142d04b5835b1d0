#include "internal/placement/plans/plan_service.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/move_requests.h"
#include "pkg/base/text.h"

namespace narad::plans {
namespace {

using metastore::Command;
using metastore::kPlanPartEntries;
using metastore::PlanRow;
using metastore::State;
using metastore::ViewPtr;

// Every command of a plan may be repeated, so a large plan survives a change of leader.
constexpr int kAttempts = 3;
constexpr Nanos kRetryPause = std::chrono::milliseconds(200);

bool may_pass(const Error& error) {
  return error.code() == Errc::unavailable || error.code() == Errc::unknown_outcome;
}

// Returns the elements of one part of a plan, or of one batch of its entries.
template <class T>
std::vector<T> part_of(const std::vector<T>& all, std::size_t part) {
  const std::size_t begin = part * kPlanPartEntries;
  const std::size_t end = std::min<std::size_t>(all.size(), begin + kPlanPartEntries);
  return {all.begin() + static_cast<std::ptrdiff_t>(begin),
          all.begin() + static_cast<std::ptrdiff_t>(end)};
}

// The new replica has its parent's settings, and its partitions begin on the nodes that `nodes`
// gives, so that they need no move.
metastore::ChildSpec replica_spec(const Topic& parent, std::string child,
                                  std::vector<std::string> nodes) {
  metastore::ChildSpec spec;
  spec.topic.name = std::move(child);
  spec.topic.retention_ms = parent.retention_ms;
  spec.topic.local_retention_ms = parent.local_retention_ms;
  spec.topic.visibility_timeout_ms = parent.visibility_timeout_ms;
  spec.topic.max_in_flight_per_partition = parent.max_in_flight_per_partition;
  spec.topic.max_acked_ahead_per_partition = parent.max_acked_ahead_per_partition;
  spec.topic.keep_acked = parent.keep_acked;
  spec.topic.owner = parent.owner;
  spec.link = {parent.name, parent.incarnation, 0, metastore::CopyFrom::earliest};
  spec.replica = true;
  spec.nodes = std::move(nodes);
  return spec;
}

// The entries of a plan that is recorded already were valid then, whatever has happened to their
// nodes since. The other parts of a request that repeats it must still be valid.
bool is_refused(const CheckedPlan& checked, bool repeats) {
  if (!repeats || !checked.to_create.empty()) return checked.check.problem_count > 0;
  return std::ranges::any_of(checked.check.problems, [](const Problem& problem) {
    return !problem.entry && problem.rule != kTooManyPlans;
  });
}

// Returns the commands that change the pins, and counts the partitions in `out`.
Result<std::vector<metastore::SetPins>> pin_commands(const State& state, const PinRequest& request,
                                                     bool pinned, PinsChanged& out) {
  std::vector<metastore::SetPins> commands;
  const auto add = [&](const metastore::TopicRowPtr& row) {
    metastore::SetPins command{row->topic.name, row->topic.incarnation, {}, pinned};
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      if (request.partition && request.partition->value() != p) continue;
      ++out.partitions;
      const Assignment& a = row->assignments[p];
      const bool holds = a.pinned == pinned && (!a.moving() || a.pin_on_arrival == pinned);
      if (!holds) command.partitions.push_back(p);
    }
    out.changed += command.partitions.size();
    if (!command.partitions.empty()) commands.push_back(std::move(command));
  };
  if (request.topic.empty()) {
    if (pinned || request.partition) return Error(Errc::invalid_argument, "topic is required");
    state.topics.for_each(add);
    return commands;
  }
  const metastore::TopicRowPtr row = state.topics.get(request.topic);
  if (row == nullptr) return no_such_topic();
  add(row);
  if (out.partitions > 0) return commands;
  return Error(Errc::not_found, cat("topic ", request.topic, " has ", row->assignments.size(),
                                    " partitions, numbered from 0"));
}

}  // namespace

struct Service::Prepared {
  ViewPtr view;  // against which the request was checked
  CheckedPlan checked;
  const PlanRow* repeats = nullptr;  // in `view`
  // For each replica to create, the node of each partition that has an entry.
  std::map<std::string, std::vector<std::string>> replica_nodes;
};

Service::Service(Env& env, Parts parts) : env_(env), parts_(std::move(parts)), blocking_(env) {}

Task<Result<void>> Service::off_loop(std::function<Result<void>()> job) {
  const Mutex::Guard guard = co_await blocking_.lock();
  co_return co_await blocking(env_, "plan", std::move(job));
}

Task<Result<void>> Service::propose(Command command) {
  bool unknown = false;
  for (int attempt = 1;; ++attempt) {
    Command copy = command;
    auto result = metastore::require_done(co_await parts_.metastore.propose(std::move(copy)));
    if (result) co_return ok();
    if (!may_pass(result.error())) co_return result.error();
    unknown = unknown || result.error().code() == Errc::unknown_outcome;
    if (attempt == kAttempts) {
      co_return Error(unknown ? Errc::unknown_outcome : Errc::unavailable,
                      std::string(result.error().text()));
    }
    co_await sleep_for(env_, kRetryPause);
  }
}

// ---- reads

Task<Result<std::string>> Service::read(Freshness freshness, Reader reader) {
  if (freshness == Freshness::confirmed) {
    NARAD_CO_TRY(co_await metastore::catch_up(parts_.metastore));
  }
  auto text = std::make_shared<std::string>();
  std::function job = [text, view = parts_.metastore.view(),
                       reader = std::move(reader)]() -> Result<void> {
    NARAD_TRY(*text, reader(*view));
    return ok();
  };
  NARAD_CO_TRY(co_await off_loop(std::move(job)));
  co_return std::move(*text);
}

Task<Result<std::string>> Service::layout(Freshness freshness, bool with_sizes) {
  if (freshness == Freshness::confirmed) {
    NARAD_CO_TRY(co_await metastore::catch_up(parts_.metastore));
  }
  std::shared_ptr<const UsageByNode> usage;
  if (with_sizes) usage = std::make_shared<const UsageByNode>(co_await parts_.usage());
  Reader reader = [usage, slots = parts_.max_in_flight,
                   percent = parts_.max_disk_percent](const State& state) -> Result<std::string> {
    Layout layout = current_layout(state, usage.get());
    layout.max_in_flight = slots;
    layout.max_disk_percent = percent;
    return encode(layout);
  };
  co_return co_await read(Freshness::local, std::move(reader));
}

Task<Result<Service::RequestPtr>> Service::parse(std::string body) {
  auto request = std::make_shared<PlanRequest>();
  std::function job = [request, body = std::move(body)]() mutable -> Result<void> {
    NARAD_TRY(*request, decode<PlanRequest>(std::move(body)));
    return ok();
  };
  NARAD_CO_TRY(co_await off_loop(std::move(job)));
  co_return RequestPtr(std::move(request));
}

// ---- execute

Task<Result<std::shared_ptr<Service::Prepared>>> Service::prepare(RequestPtr request) {
  NARAD_CO_TRY(co_await metastore::catch_up(parts_.metastore));
  auto out = std::make_shared<Prepared>();
  out->view = parts_.metastore.view();
  std::function job = [out, request]() -> Result<void> {
    out->checked = check_plan(*out->view, *request);
    out->repeats = repeated_plan(*out->view, request->request_id, out->checked);
    for (const ReplicaChange& change : out->checked.to_create) {
      out->replica_nodes[change.child].resize(
          out->view->topics.find(change.parent)->topic.partitions);
    }
    for (const metastore::PlanEntry& entry : out->checked.entries) {
      const auto nodes = out->replica_nodes.find(entry.topic);
      if (nodes != out->replica_nodes.end()) nodes->second[entry.partition.value()] = entry.to_node;
    }
    if (out->repeats == nullptr || out->repeats->header.fingerprint == out->checked.fingerprint) {
      return ok();
    }
    return Error(Errc::conflict,
                 cat("plan ", out->repeats->id, " has this request_id, and other entries"));
  };
  NARAD_CO_TRY(co_await off_loop(std::move(job)));
  co_return out;
}

Task<Result<void>> Service::create_replicas(std::shared_ptr<Prepared> prepared) {
  std::size_t created = 0;
  for (const ReplicaChange& change : prepared->checked.to_create) {
    metastore::ChildSpec spec = replica_spec(prepared->view->topics.find(change.parent)->topic,
                                             change.child, prepared->replica_nodes[change.child]);
    const Result<Topic> child = co_await parts_.create_child(std::move(spec));
    if (!child) {
      co_return child.error().with_context(
          cat("the plan was not started",
              created > 0 ? cat(" (", created, " of its replicas exist now)") : "",
              ": creating replica ", change.child));
    }
    ++created;
  }
  co_return ok();
}

Task<Result<void>> Service::set_factors(std::shared_ptr<Prepared> prepared) {
  for (const FactorChange& change : prepared->checked.to_set) {
    metastore::UpdateTopic update;
    update.name = change.topic;
    update.incarnation = prepared->view->topics.find(change.topic)->topic.incarnation;
    update.replication_factor = static_cast<std::uint32_t>(change.replication_factor);
    Command command = std::move(update);
    if (const Result<void> set = co_await propose(std::move(command)); !set) {
      co_return set.error().with_context(cat(
          "the plan was not started, and may be executed again: setting the replication factor of ",
          change.topic));
    }
  }
  co_return ok();
}

Task<Result<RaftIndex>> Service::record(metastore::PlanHeader header,
                                        std::shared_ptr<Prepared> prepared) {
  const std::uint32_t parts = (header.entries + kPlanPartEntries - 1) / kPlanPartEntries;
  for (std::uint32_t part = 0; part < parts; ++part) {
    Command command = metastore::RecordPlanPart{
        header, part, part_of(prepared->checked.entries, part), env_.clock.wall_millis()};
    const Result<void> stored = co_await propose(std::move(command));
    if (stored) continue;
    if (part + 1 == parts && stored.error().code() == Errc::unknown_outcome) {
      co_return stored.error().with_context(
          "it is not known whether the plan was started; executing it again is safe");
    }
    // Only the last part starts the plan, so the outcome of an earlier one does not matter.
    const Errc code = may_pass(stored.error()) ? Errc::unavailable : stored.error().code();
    co_return Error(code, cat("the plan was not started: ", stored.error().text()));
  }
  const ViewPtr view = parts_.metastore.view();
  if (const PlanRow* plan = find_plan_by_request(*view, header.request_id)) co_return plan->id;
  co_return Error(Errc::unknown_outcome,
                  "the plan was recorded, but this node does not show it yet");
}

// Queues every part that waits, also those of earlier plans, which must come first.
Task<Result<void>> Service::queue_parts() {
  for (std::pair<RaftIndex, std::uint32_t> last{RaftIndex(0), 0};;) {
    const ViewPtr view = parts_.metastore.view();
    const PlanRow* plan = plan_to_queue(*view);
    if (plan == nullptr) co_return ok();
    const std::pair next(plan->id, plan->parts_queued);
    if (std::exchange(last, next) == next) {
      co_return Error(Errc::unavailable, cat("plan ", plan->id, " is still being queued"));
    }
    Command command = metastore::QueuePlanPart{next.first, next.second, env_.clock.wall_millis()};
    NARAD_CO_TRY(co_await propose(std::move(command)));
  }
}

// The steps that follow the recording. `plan` is 0 if none was needed. `out` outlives the task.
Task<Result<void>> Service::finish_execute(RequestPtr request, std::shared_ptr<Prepared> prepared,
                                           RaftIndex plan, Executed* out) {
  (void)co_await queue_parts();  // if this fails, the leader queues the rest
  const PlanRow* repeats = prepared->repeats;
  if (repeats != nullptr && repeats->running() && request->max_bytes_per_second &&
      repeats->header.max_bytes_per_second != request->max_bytes_per_second) {
    Command command = metastore::SetPlanRate{plan, *request->max_bytes_per_second};
    const Result<void> set = co_await propose(std::move(command));
    // On a conflict the plan has just ended, and needs no throttle.
    if (!set && set.error().code() != Errc::conflict) co_return set;
  }
  for (const ReplicaChange& change : prepared->checked.to_detach) {
    const auto detached = co_await detach_child(parts_.metastore, change.parent, change.child);
    if (detached || detached.error().code() == Errc::not_found) continue;
    co_return Error(Errc::unknown_outcome, cat("the plan was accepted, but replica ", change.child,
                                               " may still be attached (", detached.error().text(),
                                               "); executing the plan again is safe"));
  }
  if (plan == RaftIndex(0)) co_return ok();
  auto summary = std::make_shared<std::optional<PlanSummary>>();
  std::function job = [summary, plan, view = parts_.metastore.view()]() -> Result<void> {
    NARAD_TRY(const PlanRow* row, started_plan(*view, plan));
    *summary = summary_of(*view, *row);
    return ok();
  };
  NARAD_CO_TRY(co_await off_loop(std::move(job)));
  out->plan = std::move(*summary);
  co_return ok();
}

Task<Result<Executed>> Service::execute(RequestPtr request, std::string user) {
  NARAD_CO_TRY(auto prepared, co_await prepare(request));
  Executed out{"unchanged", prepared->checked.check, std::nullopt};
  if (is_refused(prepared->checked, prepared->repeats != nullptr)) {
    out.outcome = "refused";
    co_return out;
  }
  if (!prepared->checked.to_create.empty()) {
    NARAD_CO_TRY(co_await create_replicas(prepared));
    NARAD_CO_TRY(prepared, co_await prepare(request));
    const CheckedPlan& again = prepared->checked;
    if (again.check.problem_count > 0 || !again.to_create.empty()) {
      co_return Error(Errc::conflict,
                      "the plan's replicas were created, but the cluster changed "
                      "meanwhile and the plan was not started: execute it again");
    }
  }
  NARAD_CO_TRY(co_await set_factors(prepared));
  RaftIndex plan(0);
  if (prepared->repeats != nullptr) {
    out.outcome = "repeated";
    plan = prepared->repeats->id;
  } else if (!prepared->checked.settled) {
    out.outcome = "started";
    metastore::PlanHeader header{
        request->request_id != 0 ? request->request_id : env_.random.next() | 1,
        prepared->checked.fingerprint,
        request->digest,
        static_cast<std::uint32_t>(prepared->checked.entries.size()),
        request->max_bytes_per_second.value_or(0),
        std::move(user)};
    NARAD_CO_TRY(plan, co_await record(std::move(header), prepared));
  }
  NARAD_CO_TRY(co_await finish_execute(request, prepared, plan, &out));
  co_return out;
}

// ---- cancel

// An empty list stands for the whole plan.
Task<Result<Cancelled>> Service::cancel_entries(OpenEntries entries, std::string user) {
  Cancelled out;
  for (const auto& [id, numbers] : entries) {
    const ViewPtr before = parts_.metastore.view();
    const std::string why = cat(metastore::kAbortedBy, user.empty() ? "an operator" : user,
                                ", who cancelled plan ", id);
    if (numbers.empty()) {
      Command command = metastore::CancelPlan{id, why, env_.clock.wall_millis()};
      NARAD_CO_TRY(co_await propose(std::move(command)));
    }
    for (std::size_t part = 0; part * kPlanPartEntries < numbers.size(); ++part) {
      Command command =
          metastore::EndPlanEntries{id, part_of(numbers, part), why, env_.clock.wall_millis()};
      NARAD_CO_TRY(co_await propose(std::move(command)));
    }
    add_cancelled(*before, *parts_.metastore.view(), id, why, out);
  }
  co_return out;
}

Task<Result<Cancelled>> Service::cancel(RaftIndex plan, std::string user) {
  NARAD_CO_TRY(co_await metastore::catch_up(parts_.metastore));
  NARAD_CO_TRY(co_await queue_parts());
  const ViewPtr view = parts_.metastore.view();
  NARAD_CO_TRY(const PlanRow* row, started_plan(*view, plan));
  OpenEntries whole;
  if (row->running()) whole.try_emplace(plan);
  co_return co_await cancel_entries(std::move(whole), std::move(user));
}

Task<Result<Cancelled>> Service::cancel(RequestPtr request, std::string user) {
  NARAD_CO_TRY(co_await metastore::catch_up(parts_.metastore));
  NARAD_CO_TRY(co_await queue_parts());
  auto entries = std::make_shared<OpenEntries>();
  std::function job = [entries, request, view = parts_.metastore.view()]() -> Result<void> {
    *entries = open_entries_like(*view, request->entries);
    for (auto& [id, numbers] : *entries) {
      if (numbers.size() == find_plan(*view, id)->remaining()) numbers.clear();
    }
    return ok();
  };
  NARAD_CO_TRY(co_await off_loop(std::move(job)));
  co_return co_await cancel_entries(std::move(*entries), std::move(user));
}

// ---- pins

Task<Result<PinsChanged>> Service::set_pins(PinRequest request, bool pinned) {
  NARAD_CO_TRY(co_await metastore::catch_up(parts_.metastore));
  PinsChanged out;
  NARAD_CO_TRY(auto commands, pin_commands(*parts_.metastore.view(), request, pinned, out));
  for (metastore::SetPins& pins : commands) {
    Command command = std::move(pins);
    const Result<void> set = co_await propose(std::move(command));
    // When all pins are removed, a topic that was deleted meanwhile has none left.
    if (!set && (may_pass(set.error()) || !request.topic.empty())) co_return set.error();
  }
  co_return out;
}

}  // namespace narad::plans
