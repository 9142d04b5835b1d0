// `narad cluster disks` and `narad cluster disks drain`.
#include <algorithm>

#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "internal/core/model/disks/disk_fault.h"
#include "internal/frontend/responses/drains.h"
#include "pkg/async/timeout.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

using http::Method;
using responses::DiskDrainBody;
using responses::ListedDisk;

constexpr Nanos kDiskPollInterval = std::chrono::milliseconds(500);

// The list of disks is read as a response to a drain that has no other fields.
Result<DiskDrainBody> read_disks(std::string body) {
  const Error unreadable(Errc::unknown_outcome, "the server's response is not a list of disks");
  return read_response<DiskDrainBody>(std::move(body), unreadable, "disks");
}

const ListedDisk* find_disk(const DiskDrainBody& view, const std::string& id) {
  const auto at = std::ranges::find(view.disks, id, &ListedDisk::id);
  return at == view.disks.end() ? nullptr : &*at;
}

// ---- text

std::string disk_name(const ListedDisk& d) {
  return cat("disk ", d.path.empty() ? d.id : d.path, " of ", d.node);
}

std::string fault_text(const ListedDisk& d) {
  return cat(disk_name(d), " ", disk_fault::describe(d.fault));
}

// Returns the moves and leftover copies of a disk, such as "1 moving out, 2 stale copies".
std::string activity(const ListedDisk& d) {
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

std::string disks_page(const DiskDrainBody& view) {
  const auto or_dash = [](const std::string& text) { return text.empty() ? "-" : text; };
  std::vector<Row> rows;
  std::vector<std::string> notes;
  for (const ListedDisk& d : view.disks) {
    const auto size = [&d](std::uint64_t n) { return d.measured ? short_bytes(n) : "-"; };
    rows.push_back({d.node, or_dash(d.path), or_dash(d.id), size(d.total_bytes),
                    size(d.available_bytes), cat(d.partitions), d.state, activity(d)});
    if (!d.problem.empty()) notes.push_back(cat(d.node, ": ", d.problem));
    if (d.problem.empty() && !d.fault.empty()) notes.push_back(fault_text(d));
  }
  for (const auto& [node, error] : view.unanswered)
    notes.push_back(cat(node, " did not report on its disks: ", error));
  const std::vector<Column> columns{{"NODE"},       {"PATH"},       {"ID"},
                                    {"SIZE", true}, {"FREE", true}, {"PARTITIONS", true},
                                    {"STATE"},      {"DETAIL"}};
  return cat(together(align(columns, rows)), notes.empty() ? "" : "\n", together(notes));
}

// Says that the disk is empty, and what the operator can do with it.
std::string drained_text(const ListedDisk& d) {
  if (d.first) {
    return cat(disk_name(d),
               " is drained: it holds no partition data.\nIt still holds the node's identity, "
               "ingress WAL and metastore. To replace it, stop the node,\ncopy the whole "
               "directory to the new disk, start the node, and cancel the drain.\n");
  }
  const bool keeps_files = disk_fault::is_unwritable(d.fault);
  return cat(disk_name(d), " is drained: ",
             keeps_files ? cat("it ", disk_fault::describe(d.fault),
                               ", so its files stay, but none is still needed")
                         : "it holds no data",
             ".\nStop the node. Then mount an empty disk in its "
             "place, or remove it from storage.data_dirs,\nand start the node again.\n");
}

std::string progress_text(const ListedDisk& d) {
  const std::string more = activity(d);
  return cat(disk_name(d), " is draining: ", counted(d.partitions, "partition", "partitions"),
             " left", more.empty() ? "" : ", ", more,
             disk_fault::refuses(d.fault) ? cat("; it ", disk_fault::describe(d.fault)) : "");
}

std::string drain_wait_command(const Session& s) {
  return shell_command("narad cluster disks drain", {s.args.operand(0), s.args.operand(1)},
                       "--wait");
}

std::string quarantine_advice(const ListedDisk& d) {
  return cat(
      disk_name(d), " holds ", counted(d.quarantined, "quarantined copy", "quarantined copies"),
      ", which a drain never removes. See narad cluster quarantine --node ", shell_quote(d.node));
}

std::string dry_run_text(const DiskDrainBody& view, const ListedDisk& d) {
  if (!view.outlook.obstacle.empty()) {
    return cat(disks_page(view), "\n", disk_name(d),
               " cannot be emptied now.\nNothing was changed.\n");
  }
  std::string out = cat(disks_page(view), "\n", disk_name(d),
                        view.changed ? " can be drained: " : " is already being drained: ",
                        counted(d.partitions, "partition", "partitions"),
                        " would move to the node's other disks or, if those are full, to other "
                        "nodes.\n");
  if (d.quarantined > 0) out += cat(quarantine_advice(d), "\n");
  if (d.first) out += "The node's identity, ingress WAL and metastore would stay on it.\n";
  return out + "Nothing was changed.\n";
}

std::string drain_outcome_text(const Session& s, const DiskDrainBody& view) {
  const ListedDisk* d = find_disk(view, view.disk);
  const std::string name = d != nullptr ? disk_name(*d) : cat("disk ", view.disk);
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
      NARAD_CO_TRY(const DiskDrainBody view, read_disks(body));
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
  std::optional<int> check(const DiskDrainBody& view) {
    const ListedDisk* d = find_disk(view, disk_);
    if (d == nullptr) return give_up(cat("disk ", disk_, " is no longer part of its node"));
    if (d->state == "drained") {
      if (as_text()) print_out(s_.terminal, drained_text(*d));
      return 0;
    }
    if (d->state == "active" || d->state == "faulty")
      return give_up(cat("the drain of ", disk_name(*d), " was cancelled"));
    if (d->state != "draining") {
      return give_up(cat(disk_name(*d), " is unavailable, so it cannot be emptied",
                         d->problem.empty() ? "" : ": ", d->problem));
    }
    if (d->fault == disk_fault::kDataMissing) return give_up(fault_text(*d));
    if (disk_fault::is_unwritable(d->fault) && d->partitions + d->moves_in + d->stale == 0 &&
        d->staged + d->quarantined > 0) {
      return give_up(cat(fault_text(*d), " and still has ", activity(*d),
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
  NARAD_CO_TRY(const DiskDrainBody view, read_disks(body));
  DiskDrainWait wait(s, view.disk);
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
  NARAD_CO_TRY(const DiskDrainBody view, read_disks(answer.body));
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
  NARAD_CO_TRY(const DiskDrainBody view, read_disks(answer.body));
  if (!wait) {
    const auto page = [&s](const DiskDrainBody& read) { return drain_outcome_text(s, read); };
    NARAD_CO_TRY(show_response(s, answer.body, read_disks, page));
  }
  if (!view.outlook.unchecked.empty())
    complain(s.terminal, cat("warning: ", view.outlook.unchecked));
  if (!view.outlook.obstacle.empty()) {
    complain(s.terminal,
             cat(dry_run ? "the drain would not finish: " : "warning: ", view.outlook.obstacle));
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
          "example for lack of space. With --wait, the status is also 1 if the drain was "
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
