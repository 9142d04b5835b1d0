// `narad cluster members`, `decommission` and `safe-to-stop`.
#include <algorithm>

#include "cmd/narad/cluster/cluster_view.h"
#include "cmd/narad/cluster/cmd_reset.h"
#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/watch.h"
#include "cmd/narad/moves/moves_view.h"
#include "pkg/async/timeout.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"
#include "pkg/json/text.h"

namespace narad::cli {
namespace {

using http::Method;
using std::chrono::seconds;

constexpr const char* kMembersInDetail = "/v1/cluster/members?detail=1";
constexpr Nanos kPollInterval = seconds(1);
constexpr Nanos kNotSeenMax = seconds(10);  // how long the server may take to show the drain

// Returns warnings about the quarantined copies on the `leaving` members, or "" if there are none.
Task<std::string> quarantined(Session& s, std::vector<std::string> leaving) {
  if (leaving.empty()) co_return std::string();
  std::string target = "/v1/cluster/quarantine";
  if (leaving.size() == 1) target += cat("?node=", http::encode_component(leaving.front()));
  auto answer = co_await s.client.call(client::kOk, Method::get, std::move(target));
  // The node has already left.
  if (!answer && answer.error().code() == Errc::not_found) co_return std::string();
  Result<QuarantineBody> seen = QuarantineBody();
  if (answer) {
    seen = read_quarantine(std::move(answer.value().body));
  } else {
    seen = answer.error();
  }
  std::string lines;
  for (const std::string& node : leaving) {
    NodeCopies kept;
    if (seen) kept = copies_on(node, seen.value());
    if (!seen) kept.error = std::string(seen.error().text());
    lines += quarantine_lines(node, kept);
  }
  co_return lines;
}

class WatchedMembers final : public Watched {
 public:
  std::string target() const override { return kMembersInDetail; }
  Task<Result<Update>> take(std::string body) override {
    NARAD_CO_TRY(auto list, read_members(std::move(body)));
    Update update;
    update.changes = member_changes(before_, list);
    before_ = std::move(list);
    co_return update;
  }
  std::vector<std::string> screen(const std::vector<std::string>& recent,
                                  ScreenSize size) const override {
    return members_screen(before_, recent, size);
  }
  std::string_view interrupt_message() const override {
    return "stopped watching. To watch again, run narad cluster members --watch";
  }

 private:
  std::vector<MemberView> before_;
};

Task<Result<int>> members(Session& s) {
  if (s.args.flag("watch")) {
    if (s.args.flag("detail")) co_return usage(s, "--detail and --watch cannot be combined");
    WatchedMembers what;
    co_return co_await watch(s, what);
  }
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::get, kMembersInDetail));
  if (!wants_text(s)) {
    print_json(s.terminal, answer.body);
    co_return 0;
  }
  NARAD_CO_TRY(const auto list, read_members(answer.body));
  std::vector<std::string> leaving;
  for (const MemberView& m : list) {
    if (m.draining) leaving.push_back(m.id);
  }
  const std::string kept = co_await quarantined(s, std::move(leaving));
  print_out(s.terminal, cat(members_table(list), kept.empty() ? "" : "\n", kept));
  if (std::ranges::find(list, "leader", &MemberView::role) == list.end()) {
    complain(s.terminal,
             "notice: this node knows no leader, so members that are shown as alive may be down");
  }
  if (s.args.flag("detail")) {
    NARAD_CO_TRY(const std::string status, member_status_table(std::move(answer.body)));
    print_out(s.terminal, cat("\n", status));
  }
  co_return 0;
}

Task<Result<int>> forget(Session& s) {
  const std::string& id = s.args.operand(0);
  NARAD_CO_TRY(const bool voter, co_await s.client.forget_member(id));
  if (wants_text(s)) {
    print_out(s.terminal, cat("removed the Raft ", voter ? "voter " : "non-voter ", id, "\n"));
  } else {
    print_json(s.terminal,
               cat("{\"id\":", json::quote(id), ",\"voter\":", voter ? "true" : "false", "}"));
  }
  co_return 0;
}

// ---- decommission

// Implements --wait: prints the drain's progress whenever it changes, until the node has left.
class DecommissionWait {
 public:
  explicit DecommissionWait(Session& s) : s_(s), node_(s.args.operand(0)) {}

  // Returns the exit status, or an error that retrying cannot fix.
  Task<Result<int>> run() {
    const Nanos began = s_.env.clock.mono();
    last_response_ = began;
    for (;;) {
      auto answer = co_await s_.client.call(client::kOk, Method::get, "/v1/cluster/members");
      const Nanos now = s_.env.clock.mono();
      if (!answer) {
        NARAD_CO_TRY(tolerate_error(answer.error(), now));
      } else {
        last_response_ = now;
        NARAD_CO_TRY(const auto list, read_members(std::move(answer.value().body)));
        const auto status = check_members(list, now - began);
        if (status) co_return *status;
        if (owned_ > 0 && now >= progress_due_) co_await print_progress();
      }
      if (s_.terminal.out_failed()) co_return 0;  // standard output is closed
      co_await sleep_for(s_.env, kPollInterval);
    }
  }

 private:
  std::optional<int> check_members(const std::vector<MemberView>& list, Nanos since) {
    if (list.empty()) return std::nullopt;  // the server has not loaded the metadata yet
    const auto at = std::find_if(list.begin(), list.end(),
                                 [this](const MemberView& m) { return m.id == node_; });
    if (at == list.end()) {
      print_line(cat(node_, " has left the cluster"));
      return 0;
    }
    if (at->draining) {
      seen_ = true;
      owned_ = at->owned;
      print_line(drain_line(*at));
      return std::nullopt;
    }
    if (!seen_ && since < kNotSeenMax) return std::nullopt;
    complain(s_.terminal, cat(node_, " stays in the cluster: its decommission was cancelled"));
    return kRefused;
  }

  // Ignores errors: the next poll of the members handles a server that does not respond.
  Task<void> print_progress() {
    std::string target = cat("/v1/cluster/moves?detail=1&node=", http::encode_component(node_));
    auto answer = co_await s_.client.call(client::kOk, Method::get, std::move(target));
    progress_due_ = s_.env.clock.mono() + kProgressEvery;
    if (!answer) co_return;
    const auto view = read_moves(std::move(answer.value().body));
    if (view) print_line(drain_progress(node_, owned_, view.value().moves), last_progress_line_);
  }

  // Tolerates transient errors, but only for a limited time: the server being polled may be the
  // leaving node, which will never come back.
  Result<void> tolerate_error(const Error& error, Nanos now) {
    if (!is_retryable(error)) return error;
    if (now - last_response_ < kRetryTimeout) {
      print_line(cat(error.text(), "; trying again"));
      return ok();
    }
    return Error(Errc::unavailable, cat(error.text(), "; if that server is ", node_,
                                        ", it may have left the cluster: check on another node "
                                        "with narad cluster members --server URL"));
  }

  void print_line(const std::string& line) { print_line(line, last_line_); }
  void print_line(const std::string& line, std::string& last) {
    if (line.empty() || line == last) return;
    last = line;
    print_out(s_.terminal, cat(format_rfc3339(s_.env.clock.wall_millis()), "  ", line, "\n"));
  }

  Session& s_;
  const std::string node_;
  bool seen_ = false;  // draining
  Nanos last_response_{0};
  Nanos progress_due_{0};
  std::uint64_t owned_ = 0;
  std::string last_line_, last_progress_line_;
};

Task<Result<int>> wait_until_gone(Session& s) {
  DecommissionWait wait(s);
  auto waiting = wait.run();
  auto interrupted = interruption(s);
  const auto ended = co_await result_before(std::move(waiting), std::move(interrupted));
  if (!ended) {
    s.terminal.err(cat("narad: stopped waiting; the decommission continues. To wait again, run ",
                       shell_command("narad cluster decommission", {s.args.operand(0)}, "--wait"),
                       "; to stop it, use --cancel\n"));
    co_return kInterrupted;
  }
  co_return *ended;
}

Task<Result<int>> show_verdict(Session& s, std::string target) {
  auto answer = co_await s.client.call(client::kOk, Method::post, std::move(target));
  if (!answer) co_return with_member_hint(answer.error(), "");
  NARAD_CO_TRY(const VerdictBody verdict, read_verdict(answer.value().body));
  if (wants_text(s)) {
    print_out(s.terminal, verdict_page(verdict));
  } else {
    print_json(s.terminal, answer.value().body);
  }
  if (verdict.possible && verdict.outlook.obstacle.empty()) co_return 0;
  complain(s.terminal, cat("a decommission of ", verdict.node,
                           verdict.possible ? " would not finish" : " would be refused"));
  co_return kRefused;
}

// Returns the usage error for an invalid combination of arguments, or "" if they are valid.
std::string decommission_flag_conflict(const Arguments& a) {
  const bool wait = a.flag("wait");
  if (a.flag("cancel") && (wait || a.flag("dry-run") || a.flag("wal-lost"))) {
    return "--cancel cannot be combined with --wait, --dry-run or --wal-lost";
  }
  if (a.flag("cancel") && a.flag("reset-partitions")) {
    return "--cancel and --reset-partitions cannot be combined";
  }
  if (a.flag("accept-loss") && !a.flag("reset-partitions")) {
    return "--accept-loss needs --reset-partitions";
  }
  if (a.flag("dry-run") && wait) return "--dry-run and --wait cannot be combined";
  return {};
}

// Returns a note if the node is already draining or has left, else "". The response to a
// decommission request does not distinguish these cases from a new drain.
Task<Result<std::string>> already_leaving_note(Session& s, std::string node) {
  NARAD_CO_TRY(auto answer,
               co_await s.client.call(client::kOk, Method::get, "/v1/cluster/members"));
  NARAD_CO_TRY(const auto list, read_members(std::move(answer.body)));
  const auto at = std::ranges::find(list, node, &MemberView::id);
  if (at == list.end()) co_return cat(node, " has already left the cluster\n");
  co_return at->draining ? cat(node, " is already being decommissioned\n") : std::string();
}

Task<Result<int>> decommission(Session& s) {
  if (const std::string wrong = decommission_flag_conflict(s.args); !wrong.empty())
    co_return usage(s, wrong);
  const std::string& node = s.args.operand(0);
  std::string target = cat("/v1/cluster/members/", http::encode_component(node), "/decommission");
  const bool cancel = s.args.flag("cancel");
  if (s.args.text("output") == "json" && !s.args.flag("dry-run") &&
      !s.args.flag("reset-partitions")) {
    note_ignored(s, "output", "without --dry-run or --reset-partitions");
  }
  std::string dry_run = cat(target, "?dry_run=1", s.args.flag("wal-lost") ? "&wal_lost=1" : "");
  if (s.args.flag("reset-partitions")) {
    NARAD_CO_TRY(const auto ended, co_await reset_for_decommission(s, std::move(dry_run)));
    if (ended) co_return *ended;
  } else if (s.args.flag("dry-run")) {
    co_return co_await show_verdict(s, std::move(dry_run));
  }
  if (s.args.flag("wal-lost")) target += "?wal_lost=1";
  std::string already;
  if (!cancel) {
    if (auto known = co_await already_leaving_note(s, node)) already = std::move(known.value());
  }
  auto answer = co_await s.client.call(client::kNoContent, cancel ? Method::delete_ : Method::post,
                                       std::move(target));
  if (!answer) {
    const std::string next = shell_command("narad cluster decommission", {node}, "--dry-run");
    co_return with_member_hint(answer.error(),
                               cancel ? std::string_view() : std::string_view(next));
  }
  // These notes go to standard error, so that scripts see no extra output.
  if (!cancel) {
    print_err(s.terminal, already);
    std::vector<std::string> leaving{node};
    print_err(s.terminal, co_await quarantined(s, std::move(leaving)));
  }
  if (!s.args.flag("wait")) co_return 0;
  co_return co_await wait_until_gone(s);
}

// ---- safe-to-stop

Task<Result<int>> safe_to_stop(Session& s) {
  std::string target =
      cat("/v1/cluster/members/", http::encode_component(s.args.operand(0)), "/safe-to-stop");
  const bool hold = s.args.given("hold");
  if (s.args.flag("release")) {
    if (hold) co_return usage(s, "--hold and --release cannot be combined");
    if (s.args.given("wait")) co_return usage(s, "--wait and --release cannot be combined");
    auto released = co_await s.client.call(client::kNoContent, Method::delete_, std::move(target));
    if (!released) co_return with_member_hint(released.error(), "");
    co_return 0;
  }
  if (hold) target += cat("?hold_ms=", s.args.duration("hold") / std::chrono::milliseconds(1));
  const Deadline deadline =
      Deadline::after(s.env, s.args.given("wait") ? s.args.duration("wait") : Nanos(0));
  std::string body;
  StopBody verdict;
  for (;;) {
    auto answer = co_await s.client.call(client::kOk, hold ? Method::post : Method::get, target);
    if (answer) {
      body = std::move(answer.value().body);
      NARAD_CO_TRY(verdict, read_stop(body));
      if (verdict.safe || deadline.passed(s.env)) break;
    } else if (!is_retryable(answer.error()) || deadline.passed(s.env)) {
      co_return with_member_hint(answer.error(), "");
    }
    co_await sleep_for(s.env,
                       std::min<Nanos>(deadline.left(s.env), std::chrono::milliseconds(500)));
  }
  NARAD_CO_TRY(show_response(s, std::move(body), read_stop, stop_page));
  if (verdict.safe) co_return 0;
  std::string rules;
  for (const auto& r : verdict.reasons) rules += cat(rules.empty() ? "" : ", ", r.rule);
  complain(s.terminal, cat(verdict.node, " is not known to be safe to stop: ", rules));
  co_return is_inconclusive(verdict) ? kUnknown : kRefused;
}

int cluster_members(const Arguments& a, Terminal& t) {
  return run_session(a, t, members, {.signals = a.flag("watch")});
}
int cluster_members_forget(const Arguments& a, Terminal& t) { return run_session(a, t, forget); }
int cluster_decommission(const Arguments& a, Terminal& t) {
  return run_session(a, t, decommission, {.signals = a.flag("wait")});
}
int cluster_safe_to_stop(const Arguments& a, Terminal& t) {
  return run_session(a, t, safe_to_stop);
}

CommandSpec forget_command() {
  return {.name = "forget",
          .operands = "ID",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Remove a Raft server that is not a member",
          .details =
              "A node that was added to Raft but never registered, such as a peer that was never "
              "started, may still count towards the quorum. This command removes it. It refuses a "
              "member; remove a member with narad cluster decommission.",
          .flags = {kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_members_forget};
}

}  // namespace

CommandSpec members_command() {
  using enum FlagKind;
  return {
      .name = "members",
      .summary = "List the nodes of the cluster",
      .details =
          "Shows each node's status, role, partition count, disk usage and version. DATA "
          "can be up to 30 seconds old. For a "
          "node that is being decommissioned, it also shows the remaining work and "
          "anything that blocks it.",
      .flags = {{"watch", 'w', boolean, "false", "", "keep updating until interrupted"},
                {"detail", 0, boolean, "false", "",
                 "also show what each node reports about itself; JSON output always includes this"},
                kOutput},
      .children = {forget_command()},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_members};
}

CommandSpec decommission_command() {
  using enum FlagKind;
  return {
      .name = "decommission",
      .operands = "NODE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Drain a node and remove it from the cluster",
      .details =
          "Returns once draining has started; the cluster does the rest in the background. A "
          "draining node accepts no new messages or partitions. It leaves the cluster when its "
          "partitions and replicas have moved to other nodes and every message in its ingress WAL "
          "(the log of "
          "accepted messages) has reached its partition.\n\n"
          "With --wait, the command shows the remaining work and anything that blocks it, until "
          "the node has left.\n\n"
          "A dead node that owns partitions with messages cannot leave. If its disks are lost for "
          "good, give --reset-partitions to list those partitions. Add --accept-loss to reset them "
          "all before the drain starts (see narad help cluster reset-partition). For a live node, "
          "--reset-partitions covers the partitions on disks that the node no longer has. Tiered "
          "partitions keep the messages that are in the object store.\n\n"
          "Exit status:\n\n"
          "- 0: draining has started or was already in progress. With --wait, the node has left.\n"
          "- 1: the decommission was refused, or with --dry-run would be refused or would not "
          "finish for lack of space; all reasons are listed. With --wait, the status is also 1 if "
          "the decommission was cancelled.\n"
          "- 3: the result is unknown.\n"
          "- 130: --wait was interrupted. The decommission continues.",
      .flags = {{"dry-run", 0, boolean, "false", "",
                 "check whether the node can be decommissioned, and change nothing"},
                {"wait", 0, boolean, "false", "", "show progress until the node has left"},
                {"cancel", 0, boolean, "false", "",
                 "cancel the decommission and the moves that it started"},
                {"wal-lost", 0, boolean, "false", "",
                 "for a dead node: accept the loss of messages in its ingress WAL that have not "
                 "reached their partitions"},
                {"reset-partitions", 0, boolean, "false", "",
                 "first reset the partitions whose messages are lost with the node or its disks"},
                {"accept-loss", 0, boolean, "false", "",
                 "with --reset-partitions: give up the messages of those partitions"},
                {"output", 'o', choice, "", "text|json",
                 "output format of --dry-run (default: text on a terminal, otherwise json)"}},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_decommission};
}

CommandSpec safe_to_stop_command() {
  using enum FlagKind;
  return {.name = "safe-to-stop",
          .operands = "NODE",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Check whether a node can be stopped temporarily",
          .details =
              "Run this before you restart a node. A node is not safe to stop if:\n\n"
              "- it has the only copy of a partition with messages,\n"
              "- a replicated partition would have fewer than min_in_sync replicas without it,\n"
              "- no other node can use the object store of tiered topics,\n"
              "- it is the source or destination of a move,\n"
              "- it has accepted messages that have not reached their partitions yet, or\n"
              "- the cluster would lose its quorum without the node's vote.\n\n"
              "The result describes only the present moment. With --hold, a node that is safe to "
              "stop is reserved for the stop until it restarts or the hold expires. A held node "
              "receives no partitions and accepts no messages from clients, and checks of other "
              "nodes count it as stopped.\n\n"
              "Exit status:\n\n"
              "- 0: the node is safe to stop.\n"
              "- 1: the node is not safe to stop; all reasons are listed.\n"
              "- 3: the check could not be completed.",
          .flags = {{"hold", 0, duration, "", "DURATION",
                     "if the node is safe to stop, reserve the stop for this long, such as 10m"},
                    {"wait", 0, duration, "", "DURATION",
                     "repeat the check until the node is safe to stop, for at most this long"},
                    {"release", 0, boolean, "false", "", "end the hold without stopping the node"},
                    kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_safe_to_stop};
}

}  // namespace narad::cli
