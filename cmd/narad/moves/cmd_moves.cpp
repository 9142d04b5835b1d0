// `narad cluster moves` and `throttle`: lists and controls partition moves.
#include <algorithm>
#include <functional>
#include <utility>

#include "cmd/narad/cluster/cluster_view.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/watch.h"
#include "cmd/narad/moves/commands.h"
#include "cmd/narad/moves/moves_view.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/reasons.h"

namespace narad::cli {
namespace {

using http::Method;

constexpr std::int64_t kMovesMax = 1000;  // per response

// Adds to a conflict or not-found error the command that shows the current state.
Error with_hint(Error error, std::string_view command) {
  if (error.code() != Errc::conflict && error.code() != Errc::not_found) return error;
  if (error.has(reasons::kTopicNotFound)) return error;
  return error.with_text(cat(error.text(), "; see ", command));
}

// ---- listing

std::string list_target(const Session& s, bool detail, bool history) {
  std::string query;
  const auto add = [&](std::string_view name, std::string_view value) {
    query += cat(query.empty() ? '?' : '&', name, '=', http::encode_component(value));
  };
  if (detail) add("detail", "1");
  if (history) {
    add("history", "1");
    add("limit", cat(s.args.integer("limit")));
  }
  if (const std::string topic = s.args.text("topic"); !topic.empty()) add("topic", topic);
  if (const std::string node = s.args.text("node"); !node.empty()) add("node", node);
  return cat("/v1/cluster/moves", query);
}

// Fails if --topic names a topic that does not exist. Other errors are left to the request for the
// moves, which does not depend on the topic's owners.
Task<Result<void>> check_topic(Session& s) {
  const std::string topic = s.args.text("topic");
  if (topic.empty()) co_return ok();
  const auto answer = co_await s.client.call(client::kOk, Method::get,
                                             cat("/v1/topics/", http::encode_component(topic)));
  if (answer || answer.error().code() != Errc::not_found) co_return ok();
  co_return Error(Errc::not_found,
                  cat("there is no topic \"", printable(topic, false), "\"; see narad topic ls"));
}

Task<Result<int>> list_moves(Session& s) {
  const bool history = s.args.flag("history");
  // The text table shows phases and bytes, so it always needs the destinations' reports.
  const bool detail = s.args.flag("detail") || (wants_text(s) && !history);
  std::string target = list_target(s, detail, history);
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::get, std::move(target)));
  // The history also has the moves of deleted topics.
  if (const auto view = read_moves(answer.body);
      view && view.value().moves.empty() && view.value().history.empty()) {
    NARAD_CO_TRY(co_await check_topic(s));
  }
  co_return show_response(s, std::move(answer.body), read_moves, [&](const MovesBody& view) {
    if (history) return history_table(view.history);
    std::string page = moves_table(view.moves, s.args.flag("detail"));
    if (!s.args.flag("detail")) page += slow_lines(view.moves);
    if (view.paused) page += "moves: all are paused\n";
    if (view.throttle.rate || view.throttle.gentle) page += throttle_text(view.throttle);
    return page;
  });
}

// ---- watching

class WatchedMoves final : public Watched {
 public:
  explicit WatchedMoves(Session& s) : s_(s) {}

  std::string target() const override { return list_target(s_, true, false); }
  Task<Result<Update>> take(std::string body) override {
    NARAD_CO_TRY(MovesBody view, read_moves(std::move(body)));
    Update update;
    update.changes = changes(before_, view.moves);
    for (const RunningMove& ended : gone(before_, view.moves)) {
      update.ends.push_back(co_await end_of(ended));
    }
    if (std::exchange(first_, false) && view.moves.empty()) update.changes.emplace_back("no moves");
    before_ = std::move(view.moves);
    co_return update;
  }
  std::vector<std::string> screen(const std::vector<std::string>& recent,
                                  ScreenSize size) const override {
    return watch_screen(before_, recent, size);
  }
  std::string_view interrupt_message() const override {
    return "stopped watching; the moves continue. To watch again, run narad cluster moves --watch";
  }

 private:
  Task<std::string> end_of(RunningMove move) {
    auto answer =
        co_await s_.client.call(client::kOk, Method::get, cat("/v1/cluster/moves/", move.id));
    if (answer) {
      auto one = read_move(std::move(answer.value().body));
      if (one && one.value().ended) co_return end_line(*one.value().ended);
    }
    co_return cat(to_string(move.partition), ": move ", move.id, " has ended");
  }

  Session& s_;
  bool first_ = true;
  std::vector<RunningMove> before_;
};

Task<Result<int>> moves(Session& s) {
  if (!s.args.flag("history")) note_ignored(s, "limit", "without --history");
  if (s.args.flag("history")) note_ignored(s, "detail", "with --history");
  if (s.args.flag("watch") && wants_text(s)) note_ignored(s, "detail", "with --watch");
  if (!s.args.flag("watch")) co_return co_await list_moves(s);
  if (s.args.flag("history")) co_return usage(s, "--watch and --history cannot be combined");
  NARAD_CO_TRY(co_await check_topic(s));
  WatchedMoves what(s);
  co_return co_await watch(s, what);
}

// ---- show, start and abort

std::string see_moves_of(const std::string& topic) {
  return cat("narad cluster moves --topic ", shell_quote(topic));
}

Task<Result<int>> show_move(Session& s) {
  if (!parse_number<std::uint64_t>(s.args.operand(0))) {
    co_return usage(s, cat("invalid move id \"", s.args.operand(0), "\": must be a number"));
  }
  auto answer = co_await s.client.call(client::kOk, Method::get,
                                       cat("/v1/cluster/moves/", s.args.operand(0)));
  if (!answer) co_return with_hint(answer.error(), "narad cluster moves --history");
  co_return show_response(s, std::move(answer.value().body), read_move, [](const OneMove& move) {
    return move.running ? move_page(*move.running) : move_page(*move.ended);
  });
}

// The API takes a rate of 0 for no rate, so it does not refuse "off" for a move that has a limit.
Task<Result<void>> check_unlimited(Session& s, std::string response) {
  NARAD_CO_TRY(const StartBody started, read_started(std::move(response)));
  if (started.outcome != "on_its_way" || !started.id) co_return ok();
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::get,
                                                   cat("/v1/cluster/moves/", *started.id)));
  NARAD_CO_TRY(const OneMove move, read_move(std::move(answer.body)));
  if (!move.running || move.running->rate == 0) co_return ok();
  co_return Error(Errc::conflict, cat("move ", *started.id,
                                      " is already taking the partition there, and its rate limit "
                                      "cannot be lifted: abort it and start it again"));
}

Task<Result<int>> start(Session& s) {
  if (refuses_empty(s, {"to", "disk", "replicas", "max-rate"})) co_return kUsage;
  const auto partition = partition_operand(s);
  if (!partition) co_return kUsage;
  const std::string to = s.args.text("to"), disk = s.args.text("disk");
  const std::string replicas = s.args.text("replicas");
  if (!replicas.empty() && !(to.empty() && disk.empty()))
    co_return usage(s, "--replicas cannot be combined with --to or --disk");
  if (to.empty() && disk.empty() && replicas.empty()) {
    co_return usage(s,
                    "--to NODE is required, or --disk DISK for another disk of the same node, or "
                    "--replicas for a replicated partition");
  }
  json::Writer w;
  w.begin_object().member("topic", s.args.operand(0)).member("partition", *partition);
  if (!to.empty()) w.member("to", to);
  if (!disk.empty()) w.member("disk", disk);
  if (!replicas.empty()) {
    w.key("replicas").begin_array();
    for (const std::string& node : items_in(replicas)) w.value(node);
    w.end_array();
  }
  if (const std::string text = s.args.text("max-rate"); !text.empty()) {
    const auto rate = parse_rate(text);
    if (!rate) co_return usage(s, rate.error().text());
    w.member("max_bytes_per_second", rate.value());
  }
  w.end_object();
  auto answer = co_await s.client.call(client::Success{202, 200}, Method::post, "/v1/cluster/moves",
                                       w.take(), "application/json");
  if (!answer) co_return answer.error();
  if (s.args.text("max-rate") == "off") {
    NARAD_CO_TRY(co_await check_unlimited(s, answer.value().body));
  }
  co_return show_response(s, std::move(answer.value().body), read_started, started_text);
}

std::string abort_target(const TopicPartition& id, const std::string& only_to) {
  std::string target =
      cat("/v1/cluster/moves/", http::encode_component(id.topic), '/', id.partition, "/abort");
  if (!only_to.empty()) target += cat("?target=", http::encode_component(only_to));
  return target;
}

// Aborts the moves one at a time. Stops at the first unknown result, because its cause would affect
// the remaining requests too.
Task<Result<std::vector<AbortedMove>>> abort_each(Session& s, std::vector<RunningMove> moves) {
  std::vector<AbortedMove> out;
  for (RunningMove& move : moves) out.push_back({std::move(move), AbortEnd::untried, {}});
  for (AbortedMove& one : out) {
    std::string target = abort_target(one.move.partition, one.move.to);
    auto answer = co_await s.client.call(client::kAccepted, Method::post, std::move(target));
    if (answer) {
      one.end = AbortEnd::aborted;
      continue;
    }
    const Errc code = answer.error().code();
    if (code == Errc::unauthenticated || code == Errc::forbidden) co_return answer.error();
    one.why = std::string(answer.error().text());
    const bool refused = code == Errc::conflict || code == Errc::not_found;
    one.end = refused ? AbortEnd::refused : AbortEnd::unknown;
    if (!refused) break;
  }
  co_return out;
}

int status_of(AbortEnd worst) {
  if (worst == AbortEnd::aborted) return 0;
  return worst == AbortEnd::refused ? kRefused : kUnknown;
}

// Keeps a misspelled node from passing for one without moves.
Task<Result<void>> check_member(Session& s, std::string node) {
  NARAD_CO_TRY(auto answer,
               co_await s.client.call(client::kOk, Method::get, "/v1/cluster/members"));
  NARAD_CO_TRY(const auto members, read_members(std::move(answer.body)));
  if (std::ranges::count(members, node, &MemberView::id) > 0) co_return ok();
  co_return with_member_hint(
      Error(Errc::not_found, cat("member not found: ", printable(node, false))), "");
}

Task<Result<int>> abort_many(Session& s) {
  std::string all = "/v1/cluster/moves";
  if (const std::string node = s.args.text("node"); !node.empty()) {
    all += cat("?node=", http::encode_component(node));
  }
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::get, std::move(all)));
  NARAD_CO_TRY(MovesBody view, read_moves(std::move(answer.body)));
  if (view.moves.empty() && s.args.given("node")) {
    NARAD_CO_TRY(co_await check_member(s, s.args.text("node")));
  }
  print_err(s.terminal, abort_warnings(view.moves));
  if (!view.moves.empty() && !s.args.flag("yes")) {
    const std::string asked = cat(moves_table(view.moves, false), "abort ",
                                  view.moves.size() == 1 ? "this move?" : "all of these moves?");
    if (!confirmed(s, asked)) {
      complain(s.terminal, "nothing was aborted");
      co_return kRefused;
    }
  }
  NARAD_CO_TRY(const auto done, co_await abort_each(s, std::move(view.moves)));
  if (wants_text(s)) {
    print_out(s.terminal, aborts_page(done));
  } else {
    print_json(s.terminal, aborts_json(done));
  }
  const int status = status_of(worst_of(done));
  if (status != 0) complain(s.terminal, "not all moves were aborted; see narad cluster moves");
  co_return status;
}

// Returns the usage error for an invalid combination of arguments, or "" if they are valid.
std::string abort_usage_error(const Arguments& a) {
  const bool all = a.flag("all"), node = !a.text("node").empty();
  const bool many = all || node;
  if (all && node) return "--all and --node cannot be combined";
  if (many && !a.operands().empty())
    return "--all and --node cannot be combined with TOPIC and PARTITION";
  if (many && !a.text("target").empty()) return "--target needs TOPIC and PARTITION";
  if (!many && a.operands().size() != 2) {
    return "no move selected: give TOPIC and PARTITION as two arguments (such as orders 3), or "
           "--node or --all";
  }
  return {};
}

// Warns if the move's source is dead. Returns false if the user then declines. A script is not
// asked, and a failed lookup does not prevent the abort.
Task<bool> may_abort(Session& s, TopicPartition id) {
  std::string target = cat("/v1/cluster/moves?topic=", http::encode_component(id.topic));
  auto answer = co_await s.client.call(client::kOk, Method::get, std::move(target));
  if (!answer) co_return true;
  auto view = read_moves(std::move(answer.value().body));
  if (!view) co_return true;
  std::erase_if(view.value().moves, [&](const RunningMove& m) { return m.partition != id; });
  const std::string warning = abort_warnings(view.value().moves);
  print_err(s.terminal, warning);
  co_return warning.empty() || s.args.flag("yes") || !s.terminal.is_interactive() ||
      confirmed(s, "abort this move?");
}

Task<Result<int>> abort(Session& s) {
  if (refuses_empty(s, {"target", "node"})) co_return kUsage;
  if (const std::string wrong = abort_usage_error(s.args); !wrong.empty())
    co_return usage(s, wrong);
  if (s.args.operands().empty()) co_return co_await abort_many(s);
  const auto partition = partition_operand(s);
  if (!partition) co_return kUsage;
  const std::string& topic = s.args.operand(0);
  const TopicPartition id{topic, PartitionId(*partition)};
  if (!co_await may_abort(s, id)) {
    complain(s.terminal, "nothing was aborted");
    co_return kRefused;
  }
  std::string target = abort_target(id, s.args.text("target"));
  auto answer = co_await s.client.call(client::kAccepted, Method::post, std::move(target));
  if (!answer) co_return with_hint(answer.error(), see_moves_of(topic));
  co_return show_response(s, std::move(answer.value().body), aborted_text, std::identity());
}

// ---- pauses

std::string pause_usage_error(const Arguments& a) {
  const bool all = a.flag("all"), node = !a.text("node").empty();
  if (all && node) return "--all and --node cannot be combined";
  if ((all || node) && !a.operands().empty())
    return "--all and --node cannot be combined with TOPIC and PARTITION";
  if (!all && !node && a.operands().size() != 2) {
    return "no move selected: give TOPIC and PARTITION as two arguments (such as orders 3), or "
           "--node or --all";
  }
  return {};
}

Task<Result<int>> pause_or_resume(Session& s, std::string verb) {
  if (refuses_empty(s, {"node"})) co_return kUsage;
  if (const std::string wrong = pause_usage_error(s.args); !wrong.empty())
    co_return usage(s, wrong);
  std::string target = "/v1/cluster/moves/";
  std::string see = "narad cluster members";
  if (!s.args.operands().empty()) {
    const auto partition = partition_operand(s);
    if (!partition) co_return kUsage;
    target += cat(http::encode_component(s.args.operand(0)), '/', *partition, '/');
    see = see_moves_of(s.args.operand(0));
  }
  target += verb;
  if (const std::string node = s.args.text("node"); !node.empty()) {
    target += cat("?node=", http::encode_component(node));
  }
  auto answer = co_await s.client.call(client::kOk, Method::post, std::move(target));
  if (!answer) co_return with_hint(answer.error(), see);
  co_return show_response(s, std::move(answer.value().body), read_pause, pause_text);
}

Task<Result<int>> pause(Session& s) { return pause_or_resume(s, "pause"); }
Task<Result<int>> resume(Session& s) { return pause_or_resume(s, "resume"); }

// ---- throttle

Task<Result<int>> throttle(Session& s) {
  const std::string target = "/v1/cluster/throttle";
  const std::vector<std::string>& words = s.args.operands();
  if (!words.empty() && (words.front() == "set") != (words.size() == 2)) {
    co_return usage(s, "expected show, set RATE or clear");
  }
  if (words.empty() || words.front() == "show") {
    NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::get, target));
    co_return show_response(s, std::move(answer.body), read_throttle, throttle_text);
  }
  if (words.front() == "clear") {
    NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::delete_, target));
    co_return show_response(s, std::move(answer.body), read_throttle, throttle_text);
  }
  json::Writer w;
  if (words.back() == "gentle") {
    w.begin_object().member("gentle", true).end_object();
  } else {
    const auto rate = parse_rate(words.back());
    if (!rate) co_return usage(s, cat(rate.error().text(), ", or gentle"));
    w.begin_object().member("max_bytes_per_second", rate.value()).end_object();
  }
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::put, target, w.take(),
                                                   "application/json"));
  co_return show_response(s, std::move(answer.body), read_throttle, throttle_text);
}

int cluster_moves_pause(const Arguments& a, Terminal& t) { return run_session(a, t, pause); }
int cluster_moves_resume(const Arguments& a, Terminal& t) { return run_session(a, t, resume); }
int cluster_throttle(const Arguments& a, Terminal& t) { return run_session(a, t, throttle); }
int cluster_moves(const Arguments& a, Terminal& t) {
  return run_session(a, t, moves, {.signals = a.flag("watch")});
}
int cluster_moves_show(const Arguments& a, Terminal& t) { return run_session(a, t, show_move); }
int cluster_moves_start(const Arguments& a, Terminal& t) { return run_session(a, t, start); }
int cluster_moves_abort(const Arguments& a, Terminal& t) { return run_session(a, t, abort); }

CommandSpec moves_start_command() {
  using enum FlagKind;
  return {.name = "start",
          .operands = "TOPIC PARTITION",
          .operands_min = 2,
          .operands_max = 2,
          .summary = "Move a partition to another node or disk",
          .details =
              "Returns once the move has started. The current owner serves the partition until the "
              "move completes. If the partition is already moving to a different destination, the "
              "new move replaces that one.\n\n"
              "Exits 0 also if the partition is already on that node or moving to it. The rate "
              "limit of a running move cannot be changed, so another --max-rate exits 1.\n\n"
              "For a replicated partition, --to names the new owner. If that node is a follower, "
              "nothing is copied. "
              "Otherwise it gets a replica in place of the owner's. --replicas names all replicas "
              "instead, the preferred owner first.\n\n"
              "  narad cluster moves start orders 3 --to n4\n"
              "  narad cluster moves start orders 3 --replicas n2,n3,n4\n"
              "  narad cluster moves start orders 3 --disk /mnt/b",
          .flags = {{"to", 0, text, "", "NODE",
                     "destination node (default with --disk: the current owner)"},
                    {"disk", 0, text, "", "DISK",
                     "destination disk, by path or id (default: the node's emptiest disk)"},
                    {"replicas", 0, text, "", "NODE,...",
                     "the nodes of all replicas of a replicated partition"},
                    {"max-rate", 0, text, "", "RATE",
                     "rate limit for this move, such as 5MB/s; the cluster throttle also applies"},
                    kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_moves_start};
}

CommandSpec moves_abort_command() {
  using enum FlagKind;
  return {
      .name = "abort",
      .operands = "[TOPIC PARTITION]",
      .operands_max = 2,
      .summary = "Abort one or more moves",
      .details =
          "The partition stays on its current owner. If the move has added replicas, they are "
          "removed again.\n\n"
          "Do not abort a move whose source is dead or has lost its disk, because the destination "
          "may hold the only copy. Any other move is safe to abort at any stage. If the source is "
          "dead, the command warns. If its input and output are both terminals, it then asks for "
          "confirmation, unless it has --yes.\n\n"
          "With --all or --node, the command lists the moves in progress, asks for "
          "confirmation, and aborts them one at a time. A move that has ended by then is "
          "reported and is not undone.\n\n"
          "Exit status:\n\n"
          "- 0: every selected move was aborted, or --all or --node matched no moves.\n"
          "- 1: a move was not aborted, --node names no member, or you did not confirm. The output "
          "shows where the "
          "partition is and where it is moving.\n"
          "- 3: the result of an abort is unknown.",
      .flags = {{"target", 0, text, "", "NODE",
                 "abort the move only if this node is its destination"},
                {"all", 0, boolean, "false", "", "abort all moves in progress"},
                {"node", 0, text, "", "NODE", "abort all moves from or to this node"},
                kYes,
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_moves_abort};
}

CommandSpec moves_pause_command() {
  using enum FlagKind;
  return {
      .name = "pause",
      .operands = "[TOPIC PARTITION]",
      .operands_max = 2,
      .summary = "Pause one or more moves",
      .details =
          "A paused move keeps the data that it has copied, and the current owner keeps serving "
          "the partition. If the move has frozen the partition, the partition is unfrozen first. "
          "An ownership change that is already being committed is not interrupted.\n\n"
          "A pause with --node or --all also applies to moves that start later, until you resume "
          "it.\n\n"
          "If the pause was already set, the command reports that and exits 0.",
      .flags = {{"all", 0, boolean, "false", "", "pause all moves"},
                {"node", 0, text, "", "NODE", "pause all moves from or to this node"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_moves_pause};
}

CommandSpec moves_resume_command() {
  using enum FlagKind;
  return {.name = "resume",
          .operands = "[TOPIC PARTITION]",
          .operands_max = 2,
          .summary = "Resume paused moves",
          .details =
              "Removes the pause that was set with the same arguments. For example, --all does not "
              "remove the pause of a single move or of a node. A move stays paused while another "
              "pause applies to it. narad cluster moves shows the pauses of each move.",
          .flags = {{"all", 0, boolean, "false", "", "remove the pause that was set with --all"},
                    {"node", 0, text, "", "NODE", "remove the pause that was set for this node"},
                    kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_moves_resume};
}

}  // namespace

CommandSpec moves_group() {
  using enum FlagKind;
  CommandSpec group = {
      .name = "moves",
      .summary = "List and control partition moves between nodes",
      .details =
          "A move copies a partition from its owner (the source) to another node (the "
          "destination), which then becomes the owner. Near the end, the partition is briefly "
          "frozen while the last records are copied.\n\n"
          "Prints one line per move in progress. The columns include:\n\n"
          "- COPIED and RATE: how much the destination has copied, and how fast.\n"
          "- LEFT: the estimated time left, or \"stalled\" if no data has arrived for 30 seconds.\n"
          "- FROZEN: how long the partition has been frozen.\n"
          "- HELD UP BY: the problem or pause that blocks the move, or the node whose commit "
          "latency slows it.\n\n"
          "On a terminal, --watch redraws the list every second. Otherwise it prints a line for "
          "each change, or with -o json the whole list whenever it changes. Interrupting --watch "
          "exits 130 and does not affect the moves.",
      .flags = {{"watch", 'w', boolean, "false", "", "keep updating until interrupted"},
                {"detail", 0, boolean, "false", "", "show each destination's full progress report"},
                {"history", 0, boolean, "false", "",
                 "list the moves that have ended, newest first"},
                {"limit", 0, integer, "20", "N", "with --history, list at most N moves", 1,
                 kMovesMax},
                {"node", 0, text, "", "NODE", "list only moves from or to this node"},
                {"topic", 0, text, "", "TOPIC",
                 "list only moves of this topic; exits 1 if it is unknown"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_moves};
  group.children = {
      {.name = "show",
       .operands = "ID",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Show the details of one move, in progress or ended",
       .details = "ID is the number of the move, as printed by narad cluster moves with --detail "
                  "or --history.",
       .flags = {kOutput},
       .connects = true,
       .exit_style = ExitCodeStyle::operators,
       .run = cluster_moves_show},
      moves_start_command(),
      moves_abort_command(),
      moves_pause_command(),
      moves_resume_command(),
      moves_promote_command(),
  };
  return group;
}

CommandSpec throttle_command() {
  return {
      .name = "throttle",
      .operands = "[show | set RATE | clear]",
      .operands_max = 2,
      .summary = "Show or set the rate limit for moves",
      .details =
          "- show: print the current limit.\n"
          "- set RATE: set the limit, such as 50MB/s or 8MiB, or off for no limit.\n"
          "- set gentle: copy slowly, at about 10MB/s. A partition with one copy is slowed only "
          "while clients write to its destination.\n"
          "- clear: remove the setting, so that each node uses its configured "
          "moves.max_bytes_per_second again.\n\n"
          "You can omit the words show and set.\n\n"
          "RATE limits the bytes per second that each node receives for all moves together. The "
          "same limit applies separately to what the node sends. It overrides "
          "moves.max_bytes_per_second on every node and takes effect at once, also for moves in "
          "progress.\n\n"
          "Without a throttle, a move runs at full speed. However, the move of a partition with "
          "one copy slows down while commits on its source or destination take longer than "
          "moves.commit_latency_target. Setting a rate, or off, disables that slowdown.\n\n"
          "If the limit already had that value, the command reports that and exits 0.",
      .flags = {kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_throttle};
}

}  // namespace narad::cli
