// `narad cluster plan`, `pin` and `unpin`. The commands read plan files and relate them to the
// cluster's layout (internal/placement/plans). The server checks, records and runs the resulting
// entries.
#include "cmd/narad/plans/cmd_plan.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "cmd/narad/common/file.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/moves/moves_view.h"
#include "cmd/narad/plans/plan_view.h"
#include "internal/cluster/metastore/state.h"
#include "internal/placement/plans/file_text.h"
#include "internal/placement/plans/generate.h"
#include "internal/placement/plans/status.h"
#include "pkg/async/timeout.h"
#include "pkg/base/doubling.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

using http::Method;
using plans::Layout;
using plans::PlanFile;
using plans::PlanSummary;

constexpr Nanos kPollFirst = std::chrono::milliseconds(50);
constexpr Nanos kPollMax = std::chrono::seconds(1);
constexpr Nanos kRetryFor = std::chrono::minutes(2);
constexpr std::uint64_t kResponseBytesMax = std::uint64_t{1} << 30;
constexpr const char* kPlans = "/v1/cluster/plans";

// ---- requests

// Sends a POST, or a GET if there is no body, and decodes the response.
template <class T>
Task<Result<T>> call(Session& s, std::string target, std::string body = {},
                     client::Success success = client::kOk) {
  const Method method = body.empty() ? Method::get : Method::post;
  std::string type = body.empty() ? "" : "application/json";
  NARAD_CO_TRY(auto answer, co_await s.client.call(success, method, std::move(target),
                                                   std::move(body), std::move(type)));
  auto decoded = plans::decode<T>(std::move(answer.body));
  if (decoded) co_return std::move(decoded);
  co_return Error(Errc::data_loss,
                  cat("cannot read the server's response: ", decoded.error().text()));
}

Task<Result<Layout>> get_layout(Session& s) { return call<Layout>(s, "/v1/cluster/layout"); }
Task<Result<Layout>> get_layout_with_sizes(Session& s) {
  return call<Layout>(s, "/v1/cluster/layout?sizes=true");
}

// Returns the newest recorded plan that was executed from a file with this digest.
Task<Result<std::optional<PlanSummary>>> recorded_plan(Session& s, std::uint64_t digest) {
  NARAD_CO_TRY(const auto list, co_await call<std::vector<PlanSummary>>(s, kPlans));
  const auto at = std::ranges::find(list, digest, &PlanSummary::digest);
  co_return at == list.end() ? std::nullopt : std::optional(*at);
}

// ---- arguments and files

// Returns the items of a flag that may be repeated and may hold a comma-separated list.
std::vector<std::string> items_of(const Session& s, std::string_view flag) {
  std::vector<std::string> items;
  for (const std::string& list : s.args.list(flag)) {
    std::ranges::move(items_in(list), std::back_inserter(items));
  }
  return items;
}

// The flags that several of the commands have.
struct Options {
  plans::ResolveOptions resolve;
  std::optional<std::uint64_t> max_bytes_per_second;  // 0: off
  std::size_t rows_max = kPlanRowsShown;
};

// Prints a usage error and returns nullopt if a flag is malformed.
std::optional<Options> read_options(const Session& s) {
  const auto map = plans::parse_broker_map(items_of(s, "map"));
  const auto rate =
      s.args.given("max-rate") ? parse_rate(s.args.text("max-rate")) : Result<std::uint64_t>(0);
  if (!map || !rate) {
    (void)usage(s, map ? rate.error().text() : map.error().text());
    return std::nullopt;
  }
  if (rate.value() > 0 && rate.value() < metastore::kMoveRateMin) {
    (void)usage(s,
                "--max-rate must be at least 1KiB/s; a number without a unit is bytes per second");
    return std::nullopt;
  }
  return Options{{map.value(), s.args.given("change-replicas") && s.args.flag("change-replicas"),
                  s.args.given("replicate") && s.args.flag("replicate")},
                 s.args.given("max-rate") ? std::optional(rate.value()) : std::nullopt,
                 s.args.given("all") && s.args.flag("all") ? SIZE_MAX : kPlanRowsShown};
}

// Returns the id that the operand is, or nullopt if it is the name of a file.
std::optional<std::uint64_t> plan_id(const Session& s) {
  return parse_number<std::uint64_t>(s.args.operand(0));
}

std::string file_label(const std::string& path) {
  return path == "-" ? "standard input" : printable(path, false);
}

// Reads a file, or standard input for "-". Every failure is a refusal, whatever its errno.
template <class T>
Result<T> read_input(const Session& s, const std::string& path, Result<T> (*parse)(std::string)) {
  std::error_code no_size;
  const bool too_large =
      path != "-" && std::filesystem::file_size(path, no_size) > plans::kFileBytesMax && !no_size;
  auto bytes = too_large     ? Result<std::string>(plans::too_many_bytes())
               : path == "-" ? s.terminal.read_all(plans::kFileBytesMax)
                             : read_whole(path, plans::kFileBytesMax);
  if (!bytes && bytes.error().code() == Errc::too_large) {
    return plans::too_many_bytes().with_context(file_label(path));
  }
  if (!bytes) return Error(Errc::invalid_argument, printable(bytes.error().text(), false));
  auto parsed = parse(std::move(bytes).value());
  if (!parsed) return parsed.error().with_context(file_label(path));
  return parsed;
}

void say(const Session& s, std::string_view kind, const std::vector<std::string>& lines) {
  for (const std::string& line : lines) complain(s.terminal, cat(kind, ": ", line));
}

// A plan file, translated for the cluster as it is now.
struct Loaded {
  PlanFile file;
  Layout layout;
  plans::Resolved resolved;
};

Task<Result<Loaded>> load_plan(Session& s, const Options& options,
                               Task<Result<Layout>> (*fetch_layout)(Session&)) {
  Loaded plan;
  NARAD_CO_TRY(plan.file, read_input(s, s.args.operand(0), plans::read_plan_file));
  NARAD_CO_TRY(plan.layout, co_await fetch_layout(s));
  plan.resolved = plans::resolve(plan.file, plan.layout, options.resolve);
  plan.resolved.request.max_bytes_per_second = options.max_bytes_per_second;
  co_return std::move(plan);
}

void say_problems(const Session& s, const Loaded& plan) {
  say(s, file_label(s.args.operand(0)), problem_lines(plan.file, plan.resolved));
}

// Prints the notices, has the server check the plan, and prints the problems of both sides.
// Returns nullopt if there are any.
Task<Result<std::optional<plans::PlanCheck>>> check_plan(Session& s, Loaded& plan) {
  say(s, "notice", plan.resolved.notices);
  const plans::PlanRequest& request = plan.resolved.request;
  if (request.entries.size() > plans::kEntriesMax) {
    co_return Error(Errc::too_large,
                    "with its replica topics, the plan places more than 1,000,000 "
                    "partitions; split it into several plans");
  }
  plans::PlanCheck checked;
  if (!request.entries.empty()) {
    NARAD_CO_TRY(checked,
                 co_await call<plans::PlanCheck>(s, cat(kPlans, "/check"), encode(request)));
  }
  add_problems(plan.resolved, checked);
  if (plan.resolved.problem_count == 0) co_return std::optional(std::move(checked));
  if (!wants_text(s)) print_json(s.terminal, problems_json(plan.file, plan.resolved));
  say_problems(s, plan);
  complain(s.terminal, cat("the plan has ", counted(plan.resolved.problem_count, "problem"),
                           " and cannot be executed; nothing was changed"));
  co_return std::optional<plans::PlanCheck>();
}

// Prints a plan file. Kafka's form has no place for the state that it was computed from.
void print_plan(Session& s, PlanFile file) {
  if (!file.computed_from.cluster_id.empty()) {
    file.computed_from.time = format_rfc3339(s.env.clock.wall_millis());
  }
  say(s, "notice", file.notices);
  if (s.args.text("output") == "text") return print_data(s, write_plan_file(file));
  print_out(s.terminal, write_plan_file(file));
}

// ---- waiting

// Polls until the plan has ended. Transient errors are retried for a limited time.
Task<Result<PlanSummary>> wait_for_end(Session& s, std::uint64_t id) {
  std::string last_line;
  Nanos last_response = s.env.clock.mono();
  for (Doubling<Nanos> pause{.first = kPollFirst, .max = kPollMax};;) {
    auto plan = co_await call<PlanSummary>(s, cat(kPlans, '/', id));
    const Nanos now = s.env.clock.mono();
    if (plan) last_response = now;
    // The node that responds may not have applied the plan's entry yet.
    const bool retry =
        !plan && (is_retryable(plan.error()) ||
                  (plan.error().code() == Errc::not_found && now - last_response < kPollMax));
    if (!plan && (!retry || now - last_response > kRetryFor)) {
      co_return plan.error().with_text(cat(
          plan.error().text(), "; to wait again, run narad cluster plan verify ", id, " --wait"));
    }
    const std::string line =
        plan ? progress_line(plan.value()) : cat(plan.error().text(), "; trying again");
    if (line != last_line && (wants_text(s) || !plan)) {
      (plan ? print_out : print_err)(
          s.terminal, cat(format_rfc3339(s.env.clock.wall_millis()), "  ", line, '\n'));
    }
    last_line = line;
    if (plan && plan.value().state != "running") co_return std::move(plan);
    co_await sleep_for(s.env, pause.next());
  }
}

// Runs a command that may wait. `watched` receives the id of the plan once the wait has begun.
using WaitingCommand = Task<Result<int>> (*)(Session&, std::uint64_t& watched);

Task<Result<int>> wait_for_plan(Session& s, WaitingCommand command) {
  std::uint64_t watched = 0;
  auto running = command(s, watched);
  if (!s.args.flag("wait")) co_return co_await std::move(running);
  auto interrupted = interruption(s);
  auto ended = co_await result_before(std::move(running), std::move(interrupted));
  if (ended) co_return std::move(*ended);
  complain(s.terminal,
           watched == 0
               ? "interrupted; narad cluster plan list shows whether the plan is running"
               : cat("stopped waiting; the plan continues. To wait again, run narad cluster "
                     "plan verify ",
                     watched, " --wait; to stop it, run narad cluster plan cancel ", watched));
  co_return kInterrupted;
}

// ---- generate

std::string generate_usage_error(const Session& s) {
  const bool topics = s.args.given("topics") || s.args.given("topics-file");
  if (topics && s.args.flag("all"))
    return "--all cannot be combined with --topics or --topics-file";
  for (const std::string_view flag : {"topics", "to", "drain"}) {
    if (s.args.given(flag) && items_of(s, flag).empty()) return cat("--", flag, " is empty");
  }
  if (topics || s.args.flag("all") || s.args.given("drain")) return {};
  return "no partitions selected: give --topics, --topics-file, --all or --drain";
}

Result<std::vector<std::string>> members_of(const Session& s, std::string_view flag,
                                            const Layout& layout, const plans::BrokerMap& map) {
  std::vector<std::string> ids;
  for (const std::string& name : items_of(s, flag)) {
    auto id = plans::member_named(layout, map, name);
    if (!id) return id.error().with_context(cat("--", flag));
    ids.push_back(std::move(id).value());
  }
  return ids;
}

Result<int> print_generated(Session& s, const Layout& layout, const plans::BrokerMap& map) {
  plans::GenerateOptions options{
      .topics = items_of(s, "topics"),
      .all = s.args.flag("all"),
      .by = s.args.text("by") == "bytes" ? plans::Balance::bytes : plans::Balance::count,
      .move_pinned = s.args.flag("move-pinned"),
      .ignore_zones = s.args.flag("ignore-zones")};
  if (s.args.given("topics-file")) {
    NARAD_TRY(const auto file, read_input(s, s.args.text("topics-file"), plans::read_topics_file));
    say(s, "notice", file.notices);
    options.topics.insert(options.topics.end(), file.topics.begin(), file.topics.end());
  }
  NARAD_TRY(options.to, members_of(s, "to", layout, map));
  NARAD_TRY(options.drain, members_of(s, "drain", layout, map));
  NARAD_TRY(const plans::Generated plan, plans::generate(layout, options));
  say(s, "notice", plan.notices);
  plans::PlanRequest request{plan.placements};
  request.entries.insert(request.entries.end(), plan.staying.begin(), plan.staying.end());
  const plans::Cost cost = plans::estimate_cost(request, layout);
  say(s, "warning", cost.warnings);
  PlanFile file = plans::to_file(request.entries, layout);
  print_plan(s,
             s.args.text("format") == "kafka" ? to_kafka_form(file, layout, map) : std::move(file));
  if (plan.placements.empty() || s.terminal.err_is_terminal()) {
    complain(s.terminal, moves_line(cost));
  }
  return 0;
}

Task<Result<int>> generate(Session& s) {
  const auto options = read_options(s);
  if (!options) co_return kUsage;
  if (const std::string wrong = generate_usage_error(s); !wrong.empty()) co_return usage(s, wrong);
  if (!s.args.given("topics") && !s.args.given("topics-file") && !s.args.flag("all")) {
    note_ignored(s, "move-pinned", "with only --drain, which moves pinned partitions anyway");
  }
  if (!s.args.given("to") && !s.args.given("drain") && s.args.text("format") != "kafka") {
    note_ignored(s, "map", "without --to, --drain or --format kafka");
  }
  NARAD_CO_TRY(const Layout layout, co_await get_layout_with_sizes(s));
  co_return print_generated(s, layout, options->resolve.map);
}

// ---- show and execute

Task<Result<int>> show_plan(Session& s) {
  const auto options = read_options(s);
  if (!options) co_return kUsage;
  NARAD_CO_TRY(Loaded plan, co_await load_plan(s, *options, get_layout_with_sizes));
  NARAD_CO_TRY(const auto checked, co_await check_plan(s, plan));
  if (!checked) co_return kRefused;
  const plans::Cost cost = estimate_cost(plan.resolved.request, plan.layout);
  const PlanPreview preview{plan.layout, plan.resolved, *checked, cost};
  if (wants_text(s)) {
    print_out(s.terminal, preview_page(preview, options->rows_max));
  } else {
    print_json(s.terminal, preview_json(preview));
  }
  say(s, "warning", cost.warnings);
  co_return 0;
}

Task<Result<plans::Executed>> submit(Session& s, plans::PlanRequest& request) {
  if (request.entries.empty()) co_return plans::Executed{"unchanged", {}, {}};
  request.request_id = s.env.random.next() | 1U;
  auto executed =
      co_await call<plans::Executed>(s, kPlans, encode(request), client::Success{202, 200});
  if (executed || !is_retryable(executed.error())) co_return std::move(executed);
  co_return executed.error().with_text(
      cat(executed.error().text(),
          "; see narad cluster plan list, or execute the file again, which is safe"));
}

Task<Result<int>> execute_plan(Session& s, std::uint64_t& watched) {
  const auto options = read_options(s);
  if (!options) co_return kUsage;
  NARAD_CO_TRY(Loaded plan, co_await load_plan(s, *options, get_layout_with_sizes));
  NARAD_CO_TRY(const auto checked, co_await check_plan(s, plan));
  if (!checked) co_return kRefused;
  say(s, "warning", estimate_cost(plan.resolved.request, plan.layout).warnings);
  NARAD_CO_TRY(plans::Executed executed, co_await submit(s, plan.resolved.request));
  const bool keeps_limit = executed.plan && executed.plan->max_bytes_per_second != 0;
  if (keeps_limit && options->max_bytes_per_second == 0U) {
    co_return Error(Errc::conflict, cat("plan ", executed.plan->id,
                                        " keeps its rate limit, because the server's "
                                        "release cannot lift one; give a high --max-rate instead"));
  }
  const bool waits = s.args.flag("wait") && executed.plan;
  if (wants_text(s)) {
    print_out(s.terminal, replica_changes_text(plan.resolved.request.replica_changes) +
                              executed_text(executed));
  }
  if (waits) {
    watched = executed.plan->id;
    NARAD_CO_TRY(executed.plan, co_await wait_for_end(s, watched));
  } else if (executed.plan && wants_text(s)) {
    print_out(s.terminal,
              cat("to follow it, run narad cluster plan verify ", executed.plan->id, " --wait\n"));
  }
  if (!wants_text(s)) print_json(s.terminal, encode(executed));
  if (!waits || executed.plan->done == executed.plan->entries) co_return 0;
  complain(s.terminal,
           cat("plan ", watched,
               " has ended, but not every partition has arrived; see narad cluster plan verify ",
               watched));
  co_return kRefused;
}

// ---- verify, cancel and revert

int report_verification(Session& s, const plans::Verification& verification, std::size_t rows_max) {
  if (wants_text(s)) {
    print_out(s.terminal, verification_page(verification, rows_max));
  } else {
    print_json(s.terminal, encode(verification));
  }
  const auto open = static_cast<std::uint64_t>(std::ranges::count_if(
      verification.entries,
      [](const plans::EntryStatus& e) { return e.state != plans::EntryState::done; }));
  if (open == 0) return 0;
  complain(s.terminal, cat(counted(open, "partition is", "partitions are"), " not in place"));
  return kRefused;
}

// Fetches the states of the entries; `body` is empty for those of a recorded plan. With --wait, it
// polls while one is queued or moving, whichever plan or command has started that move.
Task<Result<plans::Verification>> settled_states(Session& s, std::string target, std::string body) {
  std::size_t last_count = 0;
  Nanos last_response = s.env.clock.mono();
  for (Doubling<Nanos> pause{.first = kPollFirst, .max = kPollMax};;) {
    auto states = co_await call<plans::Verification>(s, target, body);
    if (!s.args.flag("wait")) co_return std::move(states);
    const Nanos now = s.env.clock.mono();
    if (states) {
      last_response = now;
      const auto count = static_cast<std::size_t>(
          std::ranges::count_if(states.value().entries, plans::is_on_its_way));
      if (count == 0) co_return std::move(states);
      if (std::exchange(last_count, count) != count && wants_text(s)) {
        print_out(s.terminal, cat(format_rfc3339(s.env.clock.wall_millis()), "  waiting for ",
                                  counted(count, "partition"), '\n'));
      }
    } else if (last_count == 0 || !is_retryable(states.error()) ||
               now - last_response > kRetryFor) {
      co_return std::move(states);
    }
    co_await sleep_for(s.env, pause.next());
  }
}

Task<Result<int>> verify_file(Session& s, const Options& options, std::uint64_t& watched) {
  NARAD_CO_TRY(Loaded plan, co_await load_plan(s, options, get_layout));
  plans::PlanRequest& request = plan.resolved.request;
  // The notices with --change-replicas describe what execute would do.
  if (!options.resolve.change_replicas) say(s, "notice", plan.resolved.notices);
  if (s.args.flag("wait")) {
    NARAD_CO_TRY(const auto recorded, co_await recorded_plan(s, request.digest));
    if (recorded && recorded->state == "running") {
      watched = recorded->id;
      NARAD_CO_TRY(co_await wait_for_end(s, watched));
    }
  }
  const bool copies_differ = std::exchange(request.replica_changes, {}).size() +
                                 std::exchange(request.factor_changes, {}).size() >
                             0;
  plans::Verification verification;
  if (!request.entries.empty()) {
    NARAD_CO_TRY(verification, co_await settled_states(s, cat(kPlans, "/verify"), encode(request)));
  }
  verification.missing_copies = plan.resolved.missing_copies;
  const bool has_problems = plan.resolved.problem_count > 0;
  say_problems(s, plan);
  if (has_problems && request.entries.empty()) co_return kRefused;
  const int status = report_verification(s, verification, options.rows_max);
  if (has_problems) {
    complain(s.terminal, cat(counted(plan.resolved.problem_count, "entry", "entries"),
                             " could not be verified"));
  }
  if (copies_differ)
    complain(s.terminal,
             "the number of copies differs from the plan's; see narad cluster plan show");
  co_return copies_differ || has_problems ? kRefused : status;
}

Task<Result<int>> verify_plan(Session& s, std::uint64_t& watched) {
  const auto options = read_options(s);
  if (!options) co_return kUsage;
  const auto id = plan_id(s);
  if (!id) co_return co_await verify_file(s, *options, watched);
  if (options->resolve.change_replicas) {
    co_return usage(s,
                    "--change-replicas needs a FILE, because a recorded plan does not say how many "
                    "copies its topics should have");
  }
  note_ignored(s, "map", "with a plan's id");
  NARAD_CO_TRY(const auto plan, co_await call<PlanSummary>(s, cat(kPlans, '/', *id)));
  if (s.args.flag("wait") && plan.state == "running") {
    watched = *id;
    NARAD_CO_TRY(co_await wait_for_end(s, *id));
  }
  NARAD_CO_TRY(const auto verification,
               co_await settled_states(s, cat(kPlans, '/', *id, "/verify"), std::string()));
  co_return report_verification(s, verification, options->rows_max);
}

int report_cancelled(Session& s, const plans::Cancelled& cancelled) {
  if (wants_text(s)) {
    print_out(s.terminal, cancelled_text(cancelled));
  } else {
    print_json(s.terminal, encode(cancelled));
  }
  if (cancelled.left_moving.empty()) return 0;
  std::vector<std::string> names;
  for (const TopicPartition& partition : cancelled.left_moving)
    names.push_back(to_string(partition));
  complain(s.terminal, cat("still moving: ", plans::some_of(names),
                           ". The source is dead, so the destination may hold the only copy; see "
                           "narad cluster moves"));
  return kRefused;
}

Task<Result<int>> cancel(Session& s) {
  const auto options = read_options(s);
  if (!options) co_return kUsage;
  if (const auto id = plan_id(s)) {
    note_ignored(s, "map", "with a plan's id");
    NARAD_CO_TRY(const auto cancelled,
                 co_await call<plans::Cancelled>(s, cat(kPlans, '/', *id, "/cancel"), "{}"));
    co_return report_cancelled(s, cancelled);
  }
  // A wrong entry does not keep the others from being cancelled.
  NARAD_CO_TRY(const Loaded plan, co_await load_plan(s, *options, get_layout));
  plans::Cancelled cancelled;
  if (!plan.resolved.request.entries.empty()) {
    NARAD_CO_TRY(cancelled, co_await call<plans::Cancelled>(s, cat(kPlans, "/cancel"),
                                                            encode(plan.resolved.request)));
  }
  const int status = report_cancelled(s, cancelled);
  say_problems(s, plan);
  co_return plan.resolved.problem_count > 0 ? kRefused : status;
}

Task<Result<PlanFile>> way_back_of_plan(Session& s, std::uint64_t id) {
  NARAD_CO_TRY(const auto request,
               co_await call<plans::PlanRequest>(s, cat(kPlans, '/', id, "/revert")));
  NARAD_CO_TRY(const Layout layout, co_await get_layout(s));
  co_return plans::to_file(request.entries, layout);
}

// A file in Narad's form says where the partitions were. For Kafka's form, the cluster's record is
// preferred to a pasted "current" assignment, which may describe another cluster.
Task<Result<PlanFile>> way_back_of_file(Session& s) {
  NARAD_CO_TRY(const PlanFile file, read_input(s, s.args.operand(0), plans::read_plan_file));
  std::optional<PlanFile> back = reversed(file);
  if (back && std::ranges::none_of(file.entries, &plans::FileEntry::lists_replicas))
    co_return std::move(*back);
  NARAD_CO_TRY(const auto recorded, co_await recorded_plan(s, digest_of(file)));
  if (recorded) co_return co_await way_back_of_plan(s, recorded->id);
  if (back) {
    back->notices.emplace_back(
        "the cluster has no record of this plan, so the file's current assignment is used");
    co_return std::move(*back);
  }
  co_return Error(
      Errc::not_found,
      cat(file_label(s.args.operand(0)),
          " does not say where its partitions were, and no recorded plan was executed from "
          "it; if you changed the file, give an id from narad cluster plan list instead"));
}

Task<Result<int>> revert(Session& s) {
  const auto id = plan_id(s);
  auto finding = id ? way_back_of_plan(s, *id) : way_back_of_file(s);
  NARAD_CO_TRY(PlanFile back, co_await std::move(finding));
  print_plan(s, std::move(back));
  if (s.terminal.out_is_terminal()) {
    complain(s.terminal,
             cat("nothing was changed; to move the partitions back, run narad cluster plan revert ",
                 shell_path(s.args.operand(0)), " | narad cluster plan execute -"));
  }
  co_return 0;
}

Task<Result<int>> list_plans(Session& s) {
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::get, kPlans));
  co_return show_response(s, std::move(answer.body), plans::decode<std::vector<PlanSummary>>,
                          plans_table);
}

// ---- pins

enum class PinChange : std::uint8_t { pin, unpin };

Task<Result<int>> change_pins(Session& s, PinChange change) {
  plans::PinRequest request;
  if (s.args.operand_count() > 0) {
    request.topic = s.args.operand(0);
    // An empty name would select every topic.
    if (!validate_topic_name(request.topic)) {
      co_return usage(s, cat("invalid topic ", plans::quoted_name(request.topic),
                             ": give TOPIC and PARTITION as two arguments, such as orders 3"));
    }
  }
  if (s.args.operand_count() > 1) {
    const auto partition = partition_operand(s);
    if (!partition) co_return kUsage;
    request.partition = PartitionId(*partition);
  }
  const bool pin = change == PinChange::pin;
  std::string target = pin ? "/v1/cluster/pins" : "/v1/cluster/pins/remove";
  NARAD_CO_TRY(const auto done,
               co_await call<plans::PinsChanged>(s, std::move(target), encode(request)));
  if (!wants_text(s)) {
    print_json(s.terminal, encode(done));
    co_return 0;
  }
  std::string text = cat(pin ? "pinned " : "unpinned ", counted(done.changed, "partition"));
  if (done.partitions > done.changed) {
    text += cat("; ", counted(done.partitions - done.changed, "was", "were"),
                pin ? " already pinned" : " not pinned");
  }
  print_out(s.terminal, text + "\n");
  co_return 0;
}

Task<Result<int>> pin(Session& s) {
  if (s.args.operand_count() > 0) co_return co_await change_pins(s, PinChange::pin);
  NARAD_CO_TRY(const Layout layout, co_await get_layout(s));
  if (wants_text(s)) {
    print_out(s.terminal, pins_table(layout));
  } else {
    print_json(s.terminal, pins_json(layout));
  }
  co_return 0;
}

Task<Result<int>> unpin(Session& s) {
  if (s.args.flag("all") == (s.args.operand_count() > 0))
    co_return usage(s, "give either TOPIC or --all");
  co_return co_await change_pins(s, PinChange::unpin);
}

Task<Result<int>> execute(Session& s) { return wait_for_plan(s, execute_plan); }
Task<Result<int>> verify(Session& s) { return wait_for_plan(s, verify_plan); }

int run_plan_command(const Arguments& a, Terminal& t, Task<Result<int>> (*body)(Session&)) {
  return run_session(
      a, t, body,
      {.signals = a.given("wait") && a.flag("wait"), .response_bytes_max = kResponseBytesMax});
}

}  // namespace

int cluster_plan_generate(const Arguments& a, Terminal& t) {
  return run_plan_command(a, t, generate);
}
int cluster_plan_show(const Arguments& a, Terminal& t) { return run_plan_command(a, t, show_plan); }
int cluster_plan_execute(const Arguments& a, Terminal& t) {
  return run_plan_command(a, t, execute);
}
int cluster_plan_verify(const Arguments& a, Terminal& t) { return run_plan_command(a, t, verify); }
int cluster_plan_cancel(const Arguments& a, Terminal& t) { return run_plan_command(a, t, cancel); }
int cluster_plan_revert(const Arguments& a, Terminal& t) { return run_plan_command(a, t, revert); }
int cluster_plan_list(const Arguments& a, Terminal& t) {
  return run_plan_command(a, t, list_plans);
}
int cluster_pin(const Arguments& a, Terminal& t) { return run_plan_command(a, t, pin); }
int cluster_unpin(const Arguments& a, Terminal& t) { return run_plan_command(a, t, unpin); }

}  // namespace narad::cli
