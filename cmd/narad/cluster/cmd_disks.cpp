// `narad cluster disks` and `narad cluster disks drain`.
#include <algorithm>

#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "internal/core/model/disk_fault.h"
#include "pkg/async/timeout.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

using http::Method;

constexpr Nanos kDiskPollInterval = std::chrono::milliseconds(500);

struct DiskView {
  std::string node, id, path, state, problem, fault;
  bool first = false;
  std::uint64_t partitions = 0, moves_out = 0, moves_in = 0;
  // Not set if the node did not report on the disk.
  std::optional<std::uint64_t> total_bytes, available_bytes;
  std::uint64_t staged = 0, stale = 0, quarantined = 0;

  std::string name() const { return cat("disk ", path.empty() ? id : path, " of ", node); }
  std::string fault_text() const { return cat(name(), " ", disk_fault::describe(fault)); }
};

// A response of any of the disk routes.
struct DisksView {
  std::vector<DiskView> disks;
  std::vector<std::string> unanswered;  // one line for each node
  // Only from the drain routes.
  std::string subject;  // the id of the disk that the request named
  bool changed = false;
  std::uint64_t aborted_moves = 0;
  std::string obstacle;   // why the drain will not finish
  std::string unchecked;  // what is not known about that

  const DiskView* find(const std::string& id) const {
    const auto at = std::ranges::find(disks, id, &DiskView::id);
    return at == disks.end() ? nullptr : &*at;
  }
};

DiskView read_disk(const Fields& f) {
  return {.node = f.text("node"),
          .id = f.text("id"),
          .path = f.text("path"),
          .state = f.text("state"),
          .problem = f.text("problem"),
          .fault = f.text("fault"),
          .first = f.flag("first"),
          .partitions = f.count("partitions"),
          .moves_out = f.count("moves_out"),
          .moves_in = f.count("moves_in"),
          .total_bytes = f.maybe("total_bytes"),
          .available_bytes = f.maybe("available_bytes"),
          .staged = f.count("staged_copies"),
          .stale = f.count("stale_copies"),
          .quarantined = f.count("quarantined_copies")};
}

Result<DisksView> read_disks(std::string body) {
  const Error unreadable(Errc::unknown_outcome, "the server's response is not a list of disks");
  NARAD_TRY(const json::Document document, read_object(std::move(body), unreadable));
  const Fields root(document.root());
  const auto disks = root.objects("disks");
  if (!disks) return unreadable;
  DisksView view;
  for (const Fields& disk : *disks) view.disks.push_back(read_disk(disk));
  for (const Fields& node : root.objects("unanswered").value_or(std::vector<Fields>())) {
    view.unanswered.push_back(
        cat(node.text("node"), " did not report on its disks: ", node.text("error")));
  }
  view.subject = root.text("disk");
  view.changed = root.flag("changed");
  view.aborted_moves = root.count("aborted_moves");
  view.obstacle = root.text("obstacle");
  view.unchecked = root.text("unchecked");
  return view;
}

// ---- text

// Returns the moves and leftover copies of a disk, such as "1 moving out, 2 stale copies".
std::string activity(const DiskView& d) {
  std::string out;
  const auto add = [&](std::uint64_t n, std::string_view one, std::string_view many) {
    if (n > 0) out += cat(out.empty() ? "" : ", ", counted(n, one, many));
  };
  add(d.moves_out, "moving out", "moving out");
  add(d.moves_in, "moving in", "moving in");
  add(d.staged - std::min(d.staged, d.moves_in), "staged copy", "staged copies");
  add(d.stale, "stale copy", "stale copies");
  add(d.quarantined, "quarantined copy", "quarantined copies");
  return out;
}

std::string disks_page(const DisksView& view) {
  const auto or_dash = [](const std::string& text) { return text.empty() ? "-" : text; };
  const auto size = [](std::optional<std::uint64_t> n) { return n ? short_bytes(*n) : "-"; };
  std::vector<Row> rows;
  std::vector<std::string> notes;
  for (const DiskView& d : view.disks) {
    rows.push_back({d.node, or_dash(d.path), or_dash(d.id), size(d.total_bytes),
                    size(d.available_bytes), cat(d.partitions), d.state, activity(d)});
    if (!d.problem.empty()) notes.push_back(cat(d.node, ": ", d.problem));
    if (d.problem.empty() && !d.fault.empty()) notes.push_back(d.fault_text());
  }
  notes.insert(notes.end(), view.unanswered.begin(), view.unanswered.end());
  const std::vector<Column> columns{{"NODE"},       {"PATH"},       {"ID"},
                                    {"SIZE", true}, {"FREE", true}, {"PARTITIONS", true},
                                    {"STATE"},      {"DETAIL"}};
  return cat(together(align(columns, rows)), notes.empty() ? "" : "\n", together(notes));
}

// Says that the disk is empty, and what the operator can do with it.
std::string drained_text(const DiskView& d) {
  if (d.first) {
    return cat(d.name(),
               " is drained: it holds no partition data.\nIt still holds the node's identity, "
               "ingress WAL and metastore. To replace it, stop the node,\ncopy the whole "
               "directory to the new disk, start the node, and cancel the drain.\n");
  }
  const bool keeps_files = disk_fault::is_unwritable(d.fault);
  return cat(d.name(), " is drained: ",
             keeps_files ? cat("it ", disk_fault::describe(d.fault),
                               ", so its files stay, but none is still needed")
                         : "it holds no data",
             ".\nStop the node. Then mount an empty disk in its "
             "place, or remove it from storage.data_dirs,\nand start the node again.\n");
}

std::string progress_text(const DiskView& d) {
  const std::string more = activity(d);
  return cat(d.name(), " is draining: ", counted(d.partitions, "partition", "partitions"), " left",
             more.empty() ? "" : ", ", more,
             disk_fault::refuses(d.fault) ? cat("; it ", disk_fault::describe(d.fault)) : "");
}

std::string drain_wait_command(const Session& s) {
  return shell_command("narad cluster disks drain", {s.args.operand(0), s.args.operand(1)},
                       "--wait");
}

std::string quarantine_advice(const DiskView& d) {
  return cat(d.name(), " holds ", counted(d.quarantined, "quarantined copy", "quarantined copies"),
             ", which a drain never removes. See narad cluster quarantine --node ",
             shell_quote(d.node));
}

std::string dry_run_text(const DisksView& view, const DiskView& d) {
  if (!view.obstacle.empty()) {
    return cat(disks_page(view), "\n", d.name(), " cannot be emptied now.\nNothing was changed.\n");
  }
  std::string out = cat(disks_page(view), "\n", d.name(),
                        view.changed ? " can be drained: " : " is already being drained: ",
                        counted(d.partitions, "partition", "partitions"),
                        " would move to the node's other disks or, if those are full, to other "
                        "nodes.\n");
  if (d.quarantined > 0) out += cat(quarantine_advice(d), "\n");
  if (d.first) out += "The node's identity, ingress WAL and metastore would stay on it.\n";
  return out + "Nothing was changed.\n";
}

std::string drain_outcome_text(const Session& s, const DisksView& view) {
  const DiskView* d = view.find(view.subject);
  const std::string name = d != nullptr ? d->name() : cat("disk ", view.subject);
  if (s.args.flag("cancel")) {
    if (!view.changed) return cat(name, " is not draining\n");
    return cat("the drain of ", name, " was cancelled; ",
               counted(view.aborted_moves, "move was", "moves were"), " aborted\n");
  }
  if (d == nullptr) return cat(name, " is no longer part of its node\n");
  if (s.args.flag("dry-run")) return dry_run_text(view, *d);
  if (d->state == "drained") return drained_text(*d);
  return cat(progress_text(*d), "\nTo wait until it is empty, run ", drain_wait_command(s), "\n");
}

// ---- drain --wait

// Prints the drain's progress whenever it changes, until the disk is empty.
class DiskDrainWait {
 public:
  DiskDrainWait(Session& s, std::string disk) : s_(s), disk_(std::move(disk)) {}

  // Starts with the response to the drain request. Returns the exit status, or an error that
  // retrying did not fix.
  Task<Result<int>> run(std::string body) {
    for (;;) {
      NARAD_CO_TRY(const DisksView view, read_disks(body));
      if (const std::optional<int> status = check(view)) {
        if (!as_text()) print_json(s_.terminal, body);
        co_return *status;
      }
      NARAD_CO_TRY(body, co_await poll());
    }
  }

 private:
  Task<Result<std::string>> poll() {
    const Deadline end = Deadline::after(s_.env, kRetryTimeout);
    for (;;) {
      co_await sleep_for(s_.env, kDiskPollInterval);
      std::string target =
          cat("/v1/cluster/disks?node=", http::encode_component(s_.args.operand(0)));
      auto answer = co_await s_.client.call(client::kOk, Method::get, std::move(target));
      if (answer) co_return std::move(answer.value().body);
      if (!is_retryable(answer.error()) || end.passed(s_.env)) co_return answer.error();
      print_line(cat(answer.error().text(), "; trying again"));
    }
  }

  // Returns the exit status once the drain has finished or cannot finish by itself.
  std::optional<int> check(const DisksView& view) {
    const DiskView* d = view.find(disk_);
    if (d == nullptr) return give_up(cat("disk ", disk_, " is no longer part of its node"));
    if (d->state == "drained") {
      if (as_text()) print_out(s_.terminal, drained_text(*d));
      return 0;
    }
    if (d->state == "active" || d->state == "faulty")
      return give_up(cat("the drain of ", d->name(), " was cancelled"));
    if (d->state != "draining") {
      return give_up(cat(d->name(), " is unavailable, so it cannot be emptied",
                         d->problem.empty() ? "" : ": ", d->problem));
    }
    if (d->fault == disk_fault::kDataMissing) return give_up(d->fault_text());
    if (disk_fault::is_unwritable(d->fault) && d->partitions + d->moves_in + d->stale == 0 &&
        d->staged + d->quarantined > 0) {
      return give_up(cat(d->fault_text(), " and still has ", activity(*d),
                         ", which may hold records that exist nowhere else. The node's log names "
                         "them. Make the disk writable, or see narad fsck salvage"));
    }
    if (d->partitions + d->moves_in + d->staged + d->stale == 0 && d->quarantined > 0) {
      return give_up(quarantine_advice(*d));
    }
    print_line(
        cat(progress_text(*d), view.unanswered.empty() ? "" : "; the node does not respond"));
    return std::nullopt;
  }

  int give_up(const std::string& why) {
    complain(s_.terminal, why);
    return kRefused;
  }

  void print_line(const std::string& line) {
    if (!as_text() || std::exchange(last_line_, line) == line) return;
    print_out(s_.terminal, cat(format_rfc3339(s_.env.clock.wall_millis()), "  ", line, "\n"));
  }

  bool as_text() const { return s_.args.text("output") != "json"; }

  Session& s_;
  const std::string disk_;
  std::string last_line_;
};

Task<Result<int>> wait_until_drained(Session& s, std::string body) {
  NARAD_CO_TRY(const DisksView view, read_disks(body));
  DiskDrainWait wait(s, view.subject);
  auto waiting = wait.run(std::move(body));
  auto interrupted = interruption(s);
  const auto ended = co_await result_before(std::move(waiting), std::move(interrupted));
  if (ended) co_return *ended;
  complain(s.terminal, cat("stopped waiting; the drain continues. To wait again, run ",
                           drain_wait_command(s), "; to stop it, use --cancel"));
  co_return kInterrupted;
}

// ---- commands

Task<Result<int>> list_disks(Session& s) {
  std::string target = "/v1/cluster/disks";
  if (const std::string node = s.args.text("node"); !node.empty()) {
    target += cat("?node=", http::encode_component(node));
  }
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::get, std::move(target)));
  NARAD_CO_TRY(const DisksView view, read_disks(answer.body));
  NARAD_CO_TRY(show_response(s, std::move(answer.body), read_disks, disks_page));
  if (view.unanswered.empty()) co_return 0;
  complain(s.terminal, "the list is incomplete: some nodes did not report on their disks");
  co_return kUnknown;
}

Task<Result<int>> drain(Session& s) {
  const bool cancel = s.args.flag("cancel");
  const bool dry_run = s.args.flag("dry-run");
  const bool wait = s.args.flag("wait");
  if ((cancel && (dry_run || wait)) || (dry_run && wait)) {
    co_return usage(s, "give at most one of --wait, --cancel and --dry-run");
  }
  if (s.args.operand(0).empty() || s.args.operand(1).empty()) {
    co_return usage(s, "NODE and DISK must not be empty");
  }
  std::string target = cat("/v1/cluster/members/", http::encode_component(s.args.operand(0)),
                           "/disks/drain?disk=", http::encode_component(s.args.operand(1)),
                           dry_run ? "&dry_run=1" : "");
  const Method method = cancel ? Method::delete_ : Method::post;
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, method, std::move(target)));
  NARAD_CO_TRY(const DisksView view, read_disks(answer.body));
  if (!wait) {
    const auto page = [&s](const DisksView& read) { return drain_outcome_text(s, read); };
    NARAD_CO_TRY(show_response(s, answer.body, read_disks, page));
  }
  if (!view.unchecked.empty()) complain(s.terminal, cat("warning: ", view.unchecked));
  if (!view.obstacle.empty()) {
    complain(s.terminal,
             cat(dry_run ? "the drain would not finish: " : "warning: ", view.obstacle));
    if (dry_run) co_return kRefused;
  }
  if (wait) co_return co_await wait_until_drained(s, std::move(answer.body));
  co_return 0;
}

int cluster_disks(const Arguments& a, Terminal& t) { return run_session(a, t, list_disks); }

int cluster_disks_drain(const Arguments& a, Terminal& t) {
  return run_session(a, t, drain, {.signals = a.flag("wait")});
}

CommandSpec drain_command() {
  using enum FlagKind;
  return {
      .name = "drain",
      .operands = "NODE DISK",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Move all partitions off one disk, so that it can be replaced",
      .details =
          "DISK is the path or the id of the disk, as narad cluster disks lists it. The command "
          "returns once the drain has started. The disk receives no more partitions, and those on "
          "it move to the other disks of the node or, if those are full, to other nodes. The node "
          "keeps serving throughout.\n\n"
          "The disk is drained when it holds no copy of any partition, including stale, staged "
          "and quarantined copies. The node then starts without it, or with an empty disk in its "
          "place. The first disk of a node (storage.data_dir) still holds the ingress WAL and the "
          "metastore, so it must be copied to its replacement.\n\n"
          "--wait prints its progress as text. With -o json, it prints only the last response.\n\n"
          "Exit status:\n\n"
          "- 0: the drain has started or was already in progress. With --wait, the disk is "
          "drained.\n"
          "- 1: the drain was refused, or with --dry-run would be refused or would not finish, for "
          "example for lack of space. With --wait, also if it was "
          "cancelled, the disk has become unavailable, or only quarantined copies remain.\n"
          "- 3: the result is unknown.\n"
          "- 130: --wait was interrupted. The drain continues.",
      .flags = {{"wait", 0, boolean, "false", "", "show progress until the disk is drained"},
                {"cancel", 0, boolean, "false", "",
                 "cancel the drain and the moves that it started"},
                {"dry-run", 0, boolean, "false", "",
                 "check whether the disk can be drained, and change nothing"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_disks_drain};
}

}  // namespace

CommandSpec disks_command() {
  return {.name = "disks",
          .summary = "List the disks of each node, with their size, free space and partitions",
          .details =
              "The state of a disk is active, draining, drained (empty and ready to be replaced), "
              "unavailable (not mounted, or not readable) or faulty (another fault keeps new "
              "partitions off it).\n\n"
              "Exits 3 if a node did not report on its disks. Those disks are still listed, "
              "without their size and free space.",
          .flags = {{"node", 0, FlagKind::text, "", "NODE", "list only the disks of this node"},
                    kOutput},
          .children = {drain_command()},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_disks};
}

}  // namespace narad::cli
