#include "cmd/narad/moves/moves_view.h"

#include <algorithm>
#include <chrono>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::size_t kBarWidth = 20;
constexpr std::size_t kRecentShown = 5;

// ---- reading

MoveReportView read_report(const Fields& f) {
  MoveReportView r;
  r.phase = f.text("phase");
  r.bytes_done = f.count("bytes_done");
  r.bytes_total = f.count("bytes_total");
  r.bytes_per_second = f.count("bytes_per_second");
  r.write_bytes_per_second = f.count("write_bytes_per_second");
  r.budget_bytes_per_second = f.count("budget_bytes_per_second");
  r.seconds_left = f.maybe("seconds_left");
  r.stalled_seconds = f.maybe("stalled_seconds");
  r.passes = f.count("passes");
  r.attempts = f.count("attempts");
  r.frozen_ms = f.count("frozen_ms");
  r.last_error = f.text("last_error");
  r.slowed_by = f.text("slowed_by");
  return r;
}

// Whether the destination reports a reason whose explanation says what to do about a dead source.
// The general explanation of source_dead would then repeat or contradict it.
bool explains_dead_source(const std::vector<std::string>& blocked) {
  return std::ranges::any_of(blocked, [](const std::string& reason) {
    return reason == "source_dead_copy_behind" || reason == "source_went_back" ||
           reason == "source_data_missing" || reason == "copy_unverifiable";
  });
}

// Returns every reason why the move is blocked. Under contract 3, `blocked` is at most one word,
// and `blocked_details` names the others.
std::vector<std::string> read_blocked(const Fields& f) {
  std::vector<std::string> blocked = f.texts("blocked");
  if (!blocked.empty()) return blocked;
  const auto details = f.objects("blocked_details");
  for (const Fields& d : details.value_or(std::vector<Fields>())) blocked.push_back(d.text("rule"));
  const std::string word = f.text("blocked");
  if (blocked.empty() && !word.empty()) blocked.push_back(word);
  return blocked;
}

MoveView read_running(const Fields& f) {
  MoveView m;
  m.id = f.count("id");
  m.topic = f.text("topic");
  m.partition = f.count("partition");
  m.from = f.text("from");
  m.from_disk = f.text("from_disk");
  m.from_status = f.text("from_status");
  m.to = f.text("to");
  m.to_disk = f.text("to_disk");
  m.to_status = f.text("to_status");
  m.from_disk_path = f.text("from_disk_path");
  m.to_disk_path = f.text("to_disk_path");
  m.reason = f.text("reason");
  m.blocked = read_blocked(f);
  const auto details = f.objects("blocked_details");
  for (const Fields& d : details.value_or(std::vector<Fields>())) {
    if (d.text("rule") == "source_dead" && explains_dead_source(m.blocked)) continue;
    m.blocked_details.push_back(cat(d.text("rule"), ": ", d.text("detail")));
  }
  m.paused_by = f.texts("paused_by");
  m.rate = f.count("max_bytes_per_second");
  m.started_at = f.time("started_at");
  if (const auto report = f.object("report")) m.report = read_report(*report);
  m.report_error = f.text("report_error");
  m.owner = f.text("owner");
  m.replicas = f.texts("replica_nodes");
  m.in_sync = f.texts("in_sync_nodes");
  m.adding = f.texts("adding_nodes");
  m.removing = f.texts("removing_nodes");
  m.to_replicas = f.texts("to_replicas");
  return m;
}

ReceiptView read_receipt(const Fields& f) {
  ReceiptView r;
  r.records = f.count("records");
  r.first = f.count("first");
  r.end = f.count("end");
  r.bytes = f.count("bytes");
  r.frozen_ms = f.count("frozen_ms");
  r.passes = f.count("passes");
  r.retries = f.count("retries");
  r.damaged_blocks = f.count("damaged_blocks");
  r.copy_ms = f.count("copy_ms");
  r.drain_ms = f.count("drain_ms");
  r.verify_ms = f.count("verify_ms");
  r.install_ms = f.count("install_ms");
  r.flip_ms = f.count("flip_ms");
  r.digest = f.text("digest");
  return r;
}

EndedMoveView read_ended(const Fields& f) {
  EndedMoveView m;
  m.id = f.count("id");
  m.topic = f.text("topic");
  m.partition = f.count("partition");
  m.from = f.text("from");
  m.from_disk = f.text("from_disk");
  m.to = f.text("to");
  m.to_disk = f.text("to_disk");
  m.reason = f.text("reason");
  m.outcome = f.text("outcome");
  m.why = f.text("why");
  m.started_at = f.time("started_at");
  m.ended_at = f.time("ended_at");
  m.took_ms = f.maybe("took_ms");
  m.from_replicas = f.texts("from_replicas");
  m.to_replicas = f.texts("to_replicas");
  if (const auto receipt = f.object("receipt")) m.receipt = read_receipt(*receipt);
  return m;
}

Error no_moves() { return Error(Errc::data_loss, "the server's response has no list of moves"); }

// ---- text helpers

template <class Move>
std::string name_of(const Move& m) {
  return cat(m.topic, '/', m.partition);
}

std::string span_text(std::uint64_t ms) {
  constexpr std::uint64_t kMax = std::uint64_t{1} << 43;  // 270 years
  const auto span = milliseconds(static_cast<std::int64_t>(std::min(ms, kMax)));
  // Drop fractions of a second from longer spans.
  if (span < seconds(10)) return short_duration(span);
  return short_duration(std::chrono::duration_cast<seconds>(span));
}
std::string seconds_text(std::uint64_t s) {
  return span_text(std::min(s, std::uint64_t{1} << 33) * 1000);
}

// Describes the limit on the rate at which each node receives moved data.
std::string limit_text(std::uint64_t rate) {
  return rate == 0 ? "no limit" : cat("at most ", rate_of(rate), " into and out of each node");
}

// Rounded down; 100 only when all is done.
std::uint64_t percent(std::uint64_t done, std::uint64_t total) {
  if (total == 0) return 0;
  if (done >= total) return 100;
  const double part = static_cast<double>(done) / static_cast<double>(total);
  return std::min<std::uint64_t>(99, static_cast<std::uint64_t>(part * 100));
}

std::string side(const std::string& node, const std::string& status) {
  return status.empty() || status == "alive" ? node : cat(node, " (", status, ')');
}
// Returns the node, with the disk if the move is between two disks of that node.
template <class Move>
std::string end_of(const Move& m, const std::string& disk, const std::string& node) {
  return m.from == m.to && m.from_disk != m.to_disk ? cat(node, ':', disk) : node;
}
std::string node_list(const std::vector<std::string>& nodes) { return joined(nodes, ","); }

// A move of replicas shows all their nodes, unless it is between two disks.
template <class Move>
bool shows_lists(const Move& m) {
  return !m.to_replicas.empty() && (m.from != m.to || m.from_disk == m.to_disk);
}

std::string source_of(const MoveView& m) {
  if (!shows_lists(m))
    return end_of(m, m.from_disk_path.empty() ? m.from_disk : m.from_disk_path, m.from);
  std::vector<std::string> before = m.replicas;
  std::erase_if(before,
                [&](const std::string& node) { return std::ranges::count(m.adding, node) > 0; });
  return node_list(before);
}
std::string destination_of(const MoveView& m) {
  return shows_lists(m) ? node_list(m.to_replicas)
                        : end_of(m, m.to_disk_path.empty() ? m.to_disk : m.to_disk_path, m.to);
}
std::string source_of(const EndedMoveView& m) {
  return shows_lists(m) ? node_list(m.from_replicas) : end_of(m, m.from_disk, m.from);
}
std::string destination_of(const EndedMoveView& m) {
  return shows_lists(m) ? node_list(m.to_replicas) : end_of(m, m.to_disk, m.to);
}

std::string replicas_text(const MoveView& m) {
  if (m.replicas.empty()) return {};
  return cat(node_list(m.replicas), "; in sync ", node_list(m.in_sync), "; owner ", m.owner,
             m.adding.empty() ? "" : "; adding ", node_list(m.adding),
             m.removing.empty() ? "" : "; removing ", node_list(m.removing));
}

std::string pause_label(const std::string& by, const std::string& from, const std::string& to) {
  if (by == "source") return cat("pause of ", from);
  if (by == "target") return cat("pause of ", to);
  return by == "cluster" ? "pause of all moves" : "pause";
}

std::string phase_of(const MoveView& m) {
  return m.report && !m.report->phase.empty() ? m.report->phase : "-";
}
std::string copied(const MoveReportView& r) {
  return cat(short_bytes(r.bytes_done), " of ", short_bytes(r.bytes_total));
}
std::string left_of(const MoveReportView& r) {
  if (r.stalled_seconds) return cat("stalled ", seconds_text(*r.stalled_seconds));
  return r.seconds_left ? seconds_text(*r.seconds_left) : "-";
}
// Returns why the move is blocked or paused, or else why it has no report.
std::string blockers(const MoveView& m) {
  std::vector<std::string> all = m.blocked;
  for (const std::string& by : m.paused_by) all.push_back(pause_label(by, m.from, m.to));
  if (!all.empty()) return joined(all);
  if (m.report && !m.report->slowed_by.empty()) {
    return cat("commit latency on ", m.report->slowed_by);
  }
  return m.report_error.empty() ? "-" : cat("(", m.report_error, ")");
}

// Returns a warning if the move's rate limit does not exceed the partition's write rate, else "".
std::string too_slow(const MoveView& m) {
  if (!m.report || m.report->budget_bytes_per_second == 0) return {};
  const MoveReportView& r = *m.report;
  if (r.phase == "waiting_for_source" || r.phase == "blocked") return {};  // the rate is old
  if (r.write_bytes_per_second < r.budget_bytes_per_second) return {};
  return slower_than_writes(name_of(m), r.budget_bytes_per_second, r.write_bytes_per_second,
                            !m.replicas.empty());
}

// Estimates how long the freeze would last if it started now, or returns "". The throttle does not
// apply while a partition is frozen.
std::string freeze_now(const MoveView& m, const MoveReportView& r) {
  if (!m.replicas.empty() || r.phase != "copying" || r.bytes_per_second == 0 ||
      r.bytes_done >= r.bytes_total)
    return {};
  const std::uint64_t whole = (r.bytes_total - r.bytes_done - 1) / r.bytes_per_second + 1;
  return cat("about ", seconds_text(whole), " if it started now",
             r.budget_bytes_per_second != 0
                 ? ", or less, often far less: the rate limit does not apply during a freeze"
                 : "");
}

// ---- tables

const std::vector<Column> kMoveColumns{
    {"PARTITION"}, {"FROM"},       {"TO"},         {"PHASE"},        {"COPIED", true},
    {"%", true},   {"RATE", true}, {"LEFT", true}, {"FROZEN", true}, {"HELD UP BY"}};

Row move_row(const MoveView& m) {
  Row row{name_of(m), side(source_of(m), shows_lists(m) ? "" : m.from_status),
          side(destination_of(m), shows_lists(m) ? "" : m.to_status), phase_of(m)};
  if (!m.report || m.report->bytes_total == 0) {
    row.insert(row.end(), {"-", "-", "-", "-"});
  } else {
    const MoveReportView& r = *m.report;
    row.insert(row.end(), {copied(r), cat(percent(r.bytes_done, r.bytes_total), '%'),
                           rate_of(r.bytes_per_second), left_of(r)});
  }
  row.push_back(m.report && m.report->frozen_ms > 0 ? span_text(m.report->frozen_ms) : "-");
  row.push_back(blockers(m));
  return row;
}

std::vector<std::string> detail_lines(const MoveView& m) {
  std::vector<std::string> lines;
  std::string first = cat("    move ", m.id);
  if (!m.reason.empty()) first += cat(", ", m.reason);
  if (m.started_at != 0) first += cat(", since ", time_text(m.started_at));
  if (m.rate != 0) first += cat(", at most ", rate_of(m.rate));
  first += cat("; ", m.from, " is ", m.from_status, ", ", m.to, " is ", m.to_status);
  lines.push_back(std::move(first));
  if (!m.replicas.empty()) lines.push_back(cat("    replicas ", replicas_text(m)));
  if (!m.report) {
    if (!m.report_error.empty()) lines.push_back(cat("    no report: ", m.report_error));
    return lines;
  }
  const MoveReportView& r = *m.report;
  lines.push_back(
      cat("    ", m.replicas.empty() ? cat("pass ", r.passes, ", attempt ", r.attempts, "; ") : "",
          "producers write ", rate_of(r.write_bytes_per_second)));
  if (const std::string slow = too_slow(m); !slow.empty()) lines.push_back(cat("    ", slow));
  if (const std::string freeze = freeze_now(m, r); !freeze.empty()) {
    lines.push_back(cat("    freeze: ", freeze));
  }
  if (!r.last_error.empty()) lines.push_back(cat("    last error: ", r.last_error));
  return lines;
}

// Explains why moves are blocked. Each explanation appears once, because one dead node may block
// many moves.
std::string blocker_details(const std::vector<MoveView>& moves) {
  std::vector<std::string> shown;
  std::string out;
  for (const MoveView& m : moves) {
    for (const std::string& detail : m.blocked_details) {
      if (std::find(shown.begin(), shown.end(), detail) != shown.end()) continue;
      shown.push_back(detail);
      out += cat(detail, "\n");
    }
  }
  return out;
}

// ---- one move

void add_field(std::string& page, std::string_view name, std::string_view value) {
  if (!value.empty() && value != "-") page += cat("  ", left(name, 12), value, "\n");
}
template <class Move>
std::string heading(const Move& m) {
  if (shows_lists(m))
    return cat("Move ", m.id, ": ", name_of(m), " from ", source_of(m), " to ", destination_of(m),
               "\n");
  const auto place = [](const std::string& node, const std::string& disk) {
    return disk.empty() ? node : cat(node, " (disk ", disk, ")");
  };
  return cat("Move ", m.id, ": ", name_of(m), " from ", place(m.from, m.from_disk), " to ",
             place(m.to, m.to_disk), "\n");
}
void add_phases(std::string& page, const ReceiptView& r) {
  add_field(page, "phases",
            cat("copy ", span_text(r.copy_ms), ", drain ", span_text(r.drain_ms), ", verify ",
                span_text(r.verify_ms), ", install ", span_text(r.install_ms), ", flip ",
                span_text(r.flip_ms)));
}
std::string outcome_text(const EndedMoveView& m) {
  if (m.outcome == "moved") return cat("moved to ", destination_of(m));
  if (m.outcome == "promoted")
    return cat("force-promoted on ", m.to, " because ", m.from, " was dead");
  if (m.outcome == "given")
    return cat("reassigned to ", m.to, " without a copy: it was never used");
  if (m.outcome == "cleared") return cat("aborted; the partition stays on ", source_of(m));
  if (m.outcome == "replaced") return "replaced by a later move";
  if (m.outcome == "reset")
    return cat("reset on ", m.to, "; its messages on ", m.from, " were given up");
  if (m.outcome == "topic_deleted") return "ended: its topic was deleted";
  return m.outcome;
}

// ---- changes

const MoveView* find_move(const std::vector<MoveView>& moves, std::uint64_t id) {
  const auto at =
      std::find_if(moves.begin(), moves.end(), [id](const MoveView& m) { return m.id == id; });
  return at == moves.end() ? nullptr : &*at;
}

std::uint64_t tenth(const MoveView& m) {
  return m.report ? percent(m.report->bytes_done, m.report->bytes_total) / 10 : 0;
}
std::string error_of(const MoveView& m) { return m.report ? m.report->last_error : std::string(); }
bool stalled(const MoveView& m) { return m.report && m.report->stalled_seconds; }

bool changed(const MoveView& a, const MoveView& b) {
  return a.report.has_value() != b.report.has_value() || a.report_error != b.report_error ||
         phase_of(a) != phase_of(b) || tenth(a) != tenth(b) || a.blocked != b.blocked ||
         a.paused_by != b.paused_by || a.in_sync != b.in_sync || a.from_status != b.from_status ||
         a.to_status != b.to_status || stalled(a) != stalled(b) ||
         too_slow(a).empty() != too_slow(b).empty() || error_of(a) != error_of(b);
}

// Returns the state of the move as one line. Details that `before` already had are omitted.
std::string status_line(const MoveView& m, const MoveView* before) {
  std::string out;
  if (m.report) {
    const MoveReportView& r = *m.report;
    out = phase_of(m);
    if (r.bytes_total > 0) {
      out += cat(' ', percent(r.bytes_done, r.bytes_total), "%, ", copied(r), ", ",
                 rate_of(r.bytes_per_second));
      if (r.stalled_seconds) out += cat(", ", left_of(r));
      if (!r.stalled_seconds && r.seconds_left) out += cat(", ", left_of(r), " left");
    }
  } else {
    out = m.report_error.empty() ? "in progress" : cat("no report: ", m.report_error);
  }
  const auto add_status = [&out](const std::string& node, const std::string& status) {
    if (status != "alive" && !status.empty()) out += cat("; ", node, " is ", status);
  };
  add_status(m.from, m.from_status);
  add_status(m.to, m.to_status);
  if (!m.blocked.empty() || !m.paused_by.empty()) out += cat("; held up by ", blockers(m));
  if (before == nullptr || before->blocked != m.blocked) {
    for (const std::string& detail : m.blocked_details) out += cat("; ", detail);
  }
  const std::string slow = too_slow(m);
  if (!slow.empty() && (before == nullptr || too_slow(*before).empty())) out += cat("; ", slow);
  const std::string error = error_of(m);
  if (!error.empty() && (before == nullptr || error_of(*before) != error)) {
    out += cat("; ", error);
  }
  return out;
}

std::string_view abort_outcome(AbortEnd end) {
  switch (end) {
    case AbortEnd::aborted:
      return "aborted";
    case AbortEnd::refused:
      return "refused";
    case AbortEnd::unknown:
      return "unknown";
    case AbortEnd::untried:
      return "untried";
  }
  return "unknown";
}

std::string abort_line(const AbortedMove& m) {
  const std::string name =
      cat(m.move.topic, '/', m.move.partition, ": move ", m.move.id, " to ", m.move.to);
  switch (m.end) {
    case AbortEnd::aborted:
      return cat(name, " was aborted; the partition stays on ",
                 m.move.replicas.empty() ? m.move.from : source_of(m.move));
    case AbortEnd::refused:
      return cat(name, " was not aborted: ", m.why);
    case AbortEnd::unknown:
      return cat(name, ": the result of the abort is unknown: ", m.why);
    case AbortEnd::untried:
      return cat(name, " continues: no abort was sent after the failure above");
  }
  return name;
}

}  // namespace

// The text gives no freeze duration: data copied during a freeze is not rate limited, so the
// duration cannot be derived from `budget`.
std::string slower_than_writes(const std::string& partition, std::uint64_t budget,
                               std::uint64_t written, bool replicated) {
  return cat("will not converge at ", rate_of(budget), ": ", partition, " is written at ",
             rate_of(written),
             replicated ? "; the new replica would never catch up"
                        : "; the rest would be copied while it is frozen");
}

Result<MovesView> read_moves(std::string body) {
  NARAD_TRY(const json::Document document, read_object(std::move(body), no_moves()));
  const Fields fields(document.root());
  const auto list = fields.objects("moves");
  if (!list) return no_moves();
  MovesView out;
  for (const Fields& m : *list) out.moves.push_back(read_running(m));
  out.paused = fields.flag("paused");
  out.rate = fields.maybe("max_bytes_per_second");
  out.gentle = fields.flag("gentle");
  const auto history = fields.objects("history");
  for (const Fields& m : history.value_or(std::vector<Fields>())) {
    out.history.push_back(read_ended(m));
  }
  return out;
}

Result<OneMove> read_move(std::string body) {
  NARAD_TRY(const json::Document document,
            read_object(std::move(body),
                        Error(Errc::data_loss, "the server's response is not a valid move")));
  const Fields fields(document.root());
  OneMove out;
  if (fields.text("outcome") == "running") {
    out.running = read_running(fields);
  } else {
    out.ended = read_ended(fields);
  }
  return out;
}

Result<StartedMove> read_started(std::string body) {
  NARAD_TRY(
      const json::Document document,
      read_object(std::move(body),
                  Error(Errc::data_loss,
                        "the request succeeded, but the server's response is not a JSON object")));
  const Fields f(document.root());
  StartedMove m;
  m.id = f.count("id");
  m.topic = f.text("topic");
  m.partition = f.count("partition");
  m.from = f.text("from");
  m.to = f.text("to");
  m.to_disk = f.text("to_disk");
  m.to_disk_path = f.text("to_disk_path");
  m.outcome = f.text("outcome");
  m.from_replicas = f.texts("from_replicas");
  m.replicas = f.texts(m.from_replicas.empty() ? "replica_nodes" : "to_replicas");
  if (const auto slow = f.object("will_not_converge")) {
    m.written = slow->count("write_bytes_per_second");
    m.budget = slow->count("budget_bytes_per_second");
  }
  return m;
}

std::string started_text(const StartedMove& m) {
  const std::string name = cat(m.topic, '/', m.partition);
  const std::string& disk = m.to_disk_path.empty() ? m.to_disk : m.to_disk_path;
  const bool lists = !m.replicas.empty() &&
                     (m.from != m.to || m.from_replicas != m.replicas || m.outcome == "there");
  const std::string to = lists ? node_list(m.replicas) : m.to,
                    on_disk = lists ? "" : cat(" (disk ", disk, ")");
  if (m.outcome == "there") return cat(name, " is already on ", to, "\n");
  if (m.outcome == "given")
    return cat(name, " is on ", to, " now", on_disk, ": it was never used (move ", m.id, ")\n");
  return cat(
      name, m.outcome == "started" ? " is moving from " : " is already moving from ",
      lists ? node_list(m.from_replicas) : m.from, " to ", to, on_disk, ": move ", m.id, "\n",
      m.budget == 0 ? std::string()
                    : slower_than_writes(name, m.budget, m.written, !m.replicas.empty()) + "\n",
      "see narad cluster moves --watch --topic ", m.topic, "\n");
}

std::string aborted_text(const StartedMove& m) {
  return cat("move ", m.id, " of ", m.topic, '/', m.partition, " to ", m.to,
             " was aborted; the partition stays on ",
             m.replicas.empty() ? m.from : node_list(m.replicas), "\n");
}

Result<PauseView> read_pause(std::string body) {
  NARAD_TRY(
      const json::Document document,
      read_object(std::move(body),
                  Error(Errc::data_loss, "the server's response is not a valid pause state")));
  const Fields f(document.root());
  PauseView out;
  out.topic = f.text("topic");
  out.partition = f.count("partition");
  out.id = f.count("id");
  out.node = f.text("node");
  out.paused = f.flag("paused");
  out.changed = f.flag("changed");
  out.paused_by = f.texts("paused_by");
  return out;
}

std::string pause_text(const PauseView& p) {
  std::string text = "all moves";
  if (!p.node.empty()) text = cat("moves from and to ", p.node);
  if (!p.topic.empty()) text = cat("move ", p.id, " of ", p.topic, '/', p.partition);
  const bool one = !p.topic.empty();
  if (p.paused) {
    text += cat(one ? " is paused" : " are paused", p.changed ? "" : " (no change)");
  } else {
    text = p.changed ? cat("removed the pause of ", text) : cat("no pause was set for ", text);
    if (!one) text += "; narad cluster moves shows any other pauses";
  }
  text += "\n";
  if (p.paused) return text;
  for (const std::string& by : p.paused_by) {
    const std::string node = by == "source" ? "its source node" : "its destination node";
    text +=
        cat("another pause still applies: ", by == "cluster" ? "all moves" : cat("moves of ", node),
            " are paused; see narad cluster moves\n");
  }
  return text;
}

Result<ThrottleView> read_throttle(std::string body) {
  NARAD_TRY(
      const json::Document document,
      read_object(std::move(body),
                  Error(Errc::data_loss, "the server's response is not a valid throttle setting")));
  const Fields f(document.root());
  ThrottleView out;
  out.gentle = f.flag("gentle");
  if (f.flag("set") && !out.gentle) out.rate = f.count("max_bytes_per_second");
  if (document.root().find("changed")) out.changed = f.flag("changed");
  return out;
}

std::string throttle_text(const ThrottleView& t) {
  const bool before = t.changed && !*t.changed;
  std::string text = "moves: no cluster throttle; each node uses its own setting";
  if (t.rate) text = cat("moves: ", limit_text(*t.rate));
  if (t.gentle) text = "moves: gentle; they copy slowly to a node that clients write to";
  return cat(text, before ? " (no change)\n" : "\n");
}

Result<std::uint64_t> parse_rate(std::string_view text) {
  if (text == "off") return 0;
  std::string_view bytes = text;
  if (bytes.ends_with("/s")) bytes.remove_suffix(2);
  const auto rate = parse_bytes(bytes);
  if (rate && rate.value() > 0) return rate.value();
  return Error(Errc::invalid_argument,
               cat("invalid rate \"", text, "\": give bytes per second, such as 50MB/s, or off"));
}

AbortEnd worst_of(const std::vector<AbortedMove>& moves) {
  AbortEnd worst = AbortEnd::aborted;
  for (const AbortedMove& m : moves) worst = std::max(worst, m.end);
  return worst;
}

std::string aborts_page(const std::vector<AbortedMove>& moves) {
  if (moves.empty()) return "no moves\n";
  std::string out;
  for (const AbortedMove& m : moves) out += cat(abort_line(m), "\n");
  return out;
}

std::string aborts_json(const std::vector<AbortedMove>& moves) {
  json::Writer w;
  w.begin_object().key("moves").begin_array();
  for (const AbortedMove& m : moves) {
    w.begin_object().member("topic", m.move.topic).member("partition", m.move.partition);
    w.member("id", m.move.id).member("from", m.move.from).member("to", m.move.to);
    w.member("outcome", abort_outcome(m.end));
    if (!m.why.empty()) w.member("why", m.why);
    w.end_object();
  }
  w.end_array().end_object();
  return w.take();
}

std::string moves_table(const std::vector<MoveView>& moves, bool detail) {
  if (moves.empty()) return "no moves\n";
  std::vector<Row> rows;
  for (const MoveView& m : moves) rows.push_back(move_row(m));
  const std::vector<std::string> lines = align(kMoveColumns, rows);
  if (!detail) return together(lines) + blocker_details(moves);
  std::string out = cat(lines[0], "\n");
  for (std::size_t i = 0; i < moves.size(); ++i) {
    out += cat(lines[i + 1], "\n", together(detail_lines(moves[i])));
  }
  return out + blocker_details(moves);
}

std::string slow_lines(const std::vector<MoveView>& moves) {
  std::string out;
  for (const MoveView& m : moves) {
    if (const std::string slow = too_slow(m); !slow.empty()) out += cat(slow, "\n");
  }
  return out;
}

std::string drain_progress(const std::string& node, std::uint64_t owned,
                           const std::vector<MoveView>& moves) {
  MoveReportView all;
  std::uint64_t moving = 0, longest = 0;
  bool known = true;
  for (const MoveView& m : moves) {
    if (m.from != node) continue;
    ++moving;
    known = known && m.report && m.report->seconds_left && m.blocked.empty();
    if (!m.report) continue;
    all.bytes_done += m.report->bytes_done;
    all.bytes_total += m.report->bytes_total;
    all.bytes_per_second += m.report->bytes_per_second;
    longest = std::max(longest, m.report->seconds_left.value_or(0));
  }
  if (all.bytes_total == 0) return {};
  std::string line =
      cat(node, ": ", moving, " moving, ", copied(all), ", ", rate_of(all.bytes_per_second), ", ");
  line += known ? cat(seconds_text(longest), " left") : "time left unknown";
  if (owned > moving) line += cat("; ", owned - moving, " more not started");
  return line;
}

std::string history_table(const std::vector<EndedMoveView>& moves) {
  if (moves.empty()) return "no moves have ended\n";
  const std::vector<Column> columns{
      {"ENDED"},   {"MOVE", true}, {"PARTITION"},   {"FROM"},         {"TO"},
      {"OUTCOME"}, {"TOOK", true}, {"BYTES", true}, {"FROZEN", true}, {"WHY"}};
  std::vector<Row> rows;
  for (const EndedMoveView& m : moves) {
    rows.push_back({time_text(m.ended_at), cat(m.id), name_of(m), source_of(m), destination_of(m),
                    m.outcome == "cleared" ? "aborted" : m.outcome,
                    m.took_ms ? span_text(*m.took_ms) : "-",
                    m.receipt ? short_bytes(m.receipt->bytes) : "-",
                    m.receipt ? span_text(m.receipt->frozen_ms) : "-",
                    m.why.empty() ? m.reason : cat(m.reason, "; ", m.why)});
  }
  return together(align(columns, rows));
}

std::string move_page(const MoveView& m) {
  std::string page = heading(m);
  add_field(page, "state", m.report ? phase_of(m) : "in progress");
  add_field(page, "trigger", m.reason);
  add_field(page, "started", time_text(m.started_at));
  add_field(page, "from", side(m.from, m.from_status.empty() ? "-" : m.from_status));
  add_field(page, "to", side(m.to, m.to_status.empty() ? "-" : m.to_status));
  add_field(page, "replicas", replicas_text(m));
  if (m.rate != 0) add_field(page, "at most", rate_of(m.rate));
  if (!m.blocked.empty() || !m.paused_by.empty()) add_field(page, "held up by", blockers(m));
  for (const std::string& detail : m.blocked_details) add_field(page, "", detail);
  add_field(page, "no report", m.report_error);
  if (m.report) {
    const MoveReportView& r = *m.report;
    if (r.bytes_total > 0) {
      add_field(page, "copied", cat(copied(r), " (", percent(r.bytes_done, r.bytes_total), "%)"));
    }
    add_field(
        page, "rate",
        cat(rate_of(r.bytes_per_second), "; producers write ", rate_of(r.write_bytes_per_second)));
    if (!r.slowed_by.empty()) add_field(page, "slowed by", cat("commit latency on ", r.slowed_by));
    add_field(page, "left", left_of(r));
    add_field(page, "warning", too_slow(m));
    add_field(page, "freeze", freeze_now(m, r));
    if (m.replicas.empty())
      add_field(page, "work", cat("pass ", r.passes, ", attempt ", r.attempts));
    if (r.frozen_ms > 0) add_field(page, "frozen", span_text(r.frozen_ms));
    add_field(page, "last error", r.last_error);
  }
  return page;
}

std::string move_page(const EndedMoveView& m) {
  std::string page = heading(m);
  add_field(page, "outcome", outcome_text(m));
  add_field(page, "end reason", m.why);
  add_field(page, "trigger", m.reason);
  add_field(page, "started", time_text(m.started_at));
  add_field(page, "ended", time_text(m.ended_at));
  if (m.took_ms) add_field(page, "took", span_text(*m.took_ms));
  if (!m.receipt) return page;
  const ReceiptView& r = *m.receipt;
  add_field(page, "records", cat(r.records, ", offsets ", r.first, " to ", r.end, " (exclusive)"));
  add_field(page, "bytes", cat(short_bytes(r.bytes), ", digest ", r.digest));
  add_field(page, "frozen", span_text(r.frozen_ms));
  add_field(page, "work", cat("passes ", r.passes, ", retries ", r.retries));
  add_phases(page, r);
  if (r.damaged_blocks > 0) {
    add_field(page, "damage",
              cat(r.damaged_blocks, " damaged blocks were found on ", m.from,
                  "; check its disk with narad fsck"));
  }
  return page;
}

std::string bar(std::uint64_t done, std::uint64_t total, std::size_t width) {
  const std::size_t full = total == 0 ? 0 : percent(done, total) * width / 100;
  return cat('[', std::string(full, '#'), std::string(width - full, '.'), ']');
}

std::vector<std::string> watch_screen(const std::vector<MoveView>& moves,
                                      const std::vector<std::string>& recent, ScreenSize size) {
  std::vector<Column> columns = kMoveColumns;
  columns.insert(columns.begin() + 4, {"PROGRESS"});
  std::vector<Row> rows;
  for (const MoveView& m : moves) {
    Row row = move_row(m);
    const std::string progress =
        m.report ? bar(m.report->bytes_done, m.report->bytes_total, kBarWidth) : "-";
    row.insert(row.begin() + 4, progress);
    rows.push_back(std::move(row));
  }
  std::vector<std::string> lines{"no moves"};
  if (!moves.empty()) lines = align(columns, rows);
  // Leave the last row for the cursor. Keep the recent event lines, and replace the moves that do
  // not fit with a count.
  const std::size_t most = std::max<std::size_t>(size.rows, 3) - 1;
  const std::size_t shown = std::min({kRecentShown, recent.size(), most / 3});
  const std::size_t rows_left = shown == 0 ? most : most - shown - 1;
  if (lines.size() > rows_left) {
    const std::size_t moves_shown = rows_left > 2 ? rows_left - 2 : 0;
    lines.resize(rows_left - 1);
    lines.push_back(cat("... and ", moves.size() - moves_shown, " more"));
  }
  if (shown > 0) lines.emplace_back();
  lines.insert(lines.end(), recent.end() - static_cast<std::ptrdiff_t>(shown), recent.end());
  for (std::string& line : lines) line = cut(printable(line, false), size.columns);
  return lines;
}

std::vector<std::string> changes(const std::vector<MoveView>& before,
                                 const std::vector<MoveView>& now) {
  std::vector<std::string> lines;
  for (const MoveView& m : now) {
    const MoveView* was = find_move(before, m.id);
    if (was != nullptr && !changed(*was, m)) continue;
    std::string line = cat(name_of(m), ": ");
    if (was == nullptr) {
      line += cat("move ", m.id, " from ", source_of(m), " to ", destination_of(m));
      if (!m.reason.empty()) line += cat(" (", m.reason, ')');
      line += "; ";
    }
    lines.push_back(line + status_line(m, was));
  }
  return lines;
}

std::vector<MoveView> gone(const std::vector<MoveView>& before, const std::vector<MoveView>& now) {
  std::vector<MoveView> out;
  for (const MoveView& m : before) {
    if (find_move(now, m.id) == nullptr) out.push_back(m);
  }
  return out;
}

std::string end_line(const EndedMoveView& m) {
  std::string line = cat(name_of(m), ": move ", m.id, ": ", outcome_text(m));
  if (!m.why.empty()) line += cat(" (", m.why, ')');
  if (m.took_ms) line += cat(", after ", span_text(*m.took_ms));
  if (m.receipt) {
    line += cat(", ", short_bytes(m.receipt->bytes), ", frozen ", span_text(m.receipt->frozen_ms));
  }
  return line;
}

std::vector<std::string> items_in(const std::string& list) {
  std::vector<std::string> items;
  for (std::size_t at = 0; (at = list.find_first_not_of(", ", at)) != std::string::npos;) {
    const std::size_t end = list.find_first_of(", ", at);
    items.push_back(list.substr(at, end - at));
    at = end;
  }
  return items;
}

}  // namespace narad::cli
