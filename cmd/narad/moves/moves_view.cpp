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

using responses::MoveHead;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::size_t kBarWidth = 20;
constexpr std::size_t kRecentShown = 5;

// ---- text helpers

// Whether the destination reports a reason whose explanation says what to do about a dead source.
// The general explanation of source_dead would then repeat or contradict it.
bool explains_dead_source(const std::vector<std::string>& blocked) {
  return std::ranges::any_of(blocked, [](const std::string& reason) {
    return reason == "source_dead_copy_behind" || reason == "source_went_back" ||
           reason == "source_data_missing" || reason == "copy_unverifiable";
  });
}

// Returns one line for each reason why the move is blocked.
std::vector<std::string> block_lines(const RunningMove& m) {
  std::vector<std::string> lines;
  for (const auto& [rule, detail] : m.blocked_details) {
    if (rule != "source_dead" || !explains_dead_source(m.blocked))
      lines.push_back(cat(rule, ": ", detail));
  }
  return lines;
}

std::string name_of(const MoveHead& m) { return to_string(m.partition); }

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
std::string end_of(const MoveHead& m, const std::string& disk, const std::string& node) {
  return m.from == m.to && m.from_disk != m.to_disk ? cat(node, ':', disk) : node;
}
std::string node_list(const std::vector<std::string>& nodes) { return joined(nodes, ","); }

// A move of replicas shows all their nodes, unless it is between two disks.
bool shows_lists(const MoveHead& m) {
  return !m.to_replicas.empty() && (m.from != m.to || m.from_disk == m.to_disk);
}

std::string source_of(const RunningMove& m) {
  if (!shows_lists(m))
    return end_of(m, m.from_disk_path.empty() ? m.from_disk : m.from_disk_path, m.from);
  std::vector<std::string> before = m.replicas.all;
  std::erase_if(before, [&](const std::string& node) {
    return std::ranges::count(m.replicas.adding, node) > 0;
  });
  return node_list(before);
}
std::string destination_of(const RunningMove& m) {
  return shows_lists(m) ? node_list(m.to_replicas)
                        : end_of(m, m.to_disk_path.empty() ? m.to_disk : m.to_disk_path, m.to);
}
std::string source_of(const EndedMove& m) {
  return shows_lists(m) ? node_list(m.from_replicas) : end_of(m, m.from_disk, m.from);
}
std::string destination_of(const EndedMove& m) {
  return shows_lists(m) ? node_list(m.to_replicas) : end_of(m, m.to_disk, m.to);
}

std::string replicas_text(const RunningMove& m) {
  if (m.replicas.all.empty()) return {};
  return cat(node_list(m.replicas.all), "; in sync ", node_list(m.replicas.in_sync), "; owner ",
             m.owner, m.replicas.adding.empty() ? "" : "; adding ", node_list(m.replicas.adding),
             m.replicas.removing.empty() ? "" : "; removing ", node_list(m.replicas.removing));
}

std::string pause_label(const std::string& by, const std::string& from, const std::string& to) {
  if (by == "source") return cat("pause of ", from);
  if (by == "target") return cat("pause of ", to);
  return by == "cluster" ? "pause of all moves" : "pause";
}

std::string phase_of(const RunningMove& m) {
  return m.report && !m.report->phase.empty() ? m.report->phase : "-";
}
std::string copied(const MoveProgress& r) {
  return cat(short_bytes(r.bytes_done), " of ", short_bytes(r.bytes_total));
}
std::string left_of(const MoveProgress& r) {
  if (r.stalled_seconds) return cat("stalled ", seconds_text(*r.stalled_seconds));
  return r.seconds_left ? seconds_text(*r.seconds_left) : "-";
}
// Returns why the move is blocked or paused, or else why it has no report.
std::string blockers(const RunningMove& m) {
  std::vector<std::string> all = m.blocked;
  for (const std::string& by : m.paused_by) all.push_back(pause_label(by, m.from, m.to));
  if (!all.empty()) return joined(all);
  if (m.report && !m.report->slowed_by.empty()) {
    return cat("commit latency on ", m.report->slowed_by);
  }
  return m.report_error.empty() ? "-" : cat("(", m.report_error, ")");
}

// Returns a warning if the move's rate limit does not exceed the partition's write rate, else "".
std::string too_slow(const RunningMove& m) {
  if (!m.report || m.report->budget_bytes_per_second == 0) return {};
  const MoveProgress& r = *m.report;
  if (r.phase == "waiting_for_source" || r.phase == "blocked") return {};  // the rate is old
  if (r.write_bytes_per_second < r.budget_bytes_per_second) return {};
  return slower_than_writes(name_of(m), {r.write_bytes_per_second, r.budget_bytes_per_second},
                            !m.replicas.all.empty());
}

// Estimates how long the freeze would last if it started now, or returns "". The throttle does not
// apply while a partition is frozen.
std::string freeze_now(const RunningMove& m, const MoveProgress& r) {
  if (!m.replicas.all.empty() || r.phase != "copying" || r.bytes_per_second == 0 ||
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

Row move_row(const RunningMove& m) {
  Row row{name_of(m), side(source_of(m), shows_lists(m) ? "" : m.from_status),
          side(destination_of(m), shows_lists(m) ? "" : m.to_status), phase_of(m)};
  if (!m.report || m.report->bytes_total == 0) {
    row.insert(row.end(), {"-", "-", "-", "-"});
  } else {
    const MoveProgress& r = *m.report;
    row.insert(row.end(), {copied(r), cat(percent(r.bytes_done, r.bytes_total), '%'),
                           rate_of(r.bytes_per_second), left_of(r)});
  }
  row.push_back(m.report && m.report->frozen_ms > 0 ? span_text(m.report->frozen_ms) : "-");
  row.push_back(blockers(m));
  return row;
}

std::vector<std::string> detail_lines(const RunningMove& m) {
  std::vector<std::string> lines;
  std::string first = cat("    move ", m.id);
  if (!m.reason.empty()) first += cat(", ", m.reason);
  if (m.started != UnixMillis(0)) first += cat(", since ", time_text(m.started));
  if (m.rate != 0) first += cat(", at most ", rate_of(m.rate));
  first += cat("; ", m.from, " is ", m.from_status, ", ", m.to, " is ", m.to_status);
  lines.push_back(std::move(first));
  if (!m.replicas.all.empty()) lines.push_back(cat("    replicas ", replicas_text(m)));
  if (!m.report) {
    if (!m.report_error.empty()) lines.push_back(cat("    no report: ", m.report_error));
    return lines;
  }
  const MoveProgress& r = *m.report;
  lines.push_back(cat(
      "    ", m.replicas.all.empty() ? cat("pass ", r.passes, ", attempt ", r.attempts, "; ") : "",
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
std::string blocker_details(const std::vector<RunningMove>& moves) {
  std::vector<std::string> shown;
  std::string out;
  for (const RunningMove& m : moves) {
    for (const std::string& detail : block_lines(m)) {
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
void add_phases(std::string& page, const MoveReceipt& r) {
  add_field(page, "phases",
            cat("copy ", span_text(r.copy_ms), ", drain ", span_text(r.drain_ms), ", verify ",
                span_text(r.verify_ms), ", install ", span_text(r.install_ms), ", flip ",
                span_text(r.flip_ms)));
}
std::string outcome_text(const EndedMove& m) {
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

const RunningMove* find_move(const std::vector<RunningMove>& moves, RaftIndex id) {
  const auto at =
      std::find_if(moves.begin(), moves.end(), [id](const RunningMove& m) { return m.id == id; });
  return at == moves.end() ? nullptr : &*at;
}

std::uint64_t tenth(const RunningMove& m) {
  return m.report ? percent(m.report->bytes_done, m.report->bytes_total) / 10 : 0;
}
std::string error_of(const RunningMove& m) {
  return m.report ? m.report->last_error : std::string();
}
bool stalled(const RunningMove& m) { return m.report && m.report->stalled_seconds; }

bool changed(const RunningMove& a, const RunningMove& b) {
  return a.report.has_value() != b.report.has_value() || a.report_error != b.report_error ||
         phase_of(a) != phase_of(b) || tenth(a) != tenth(b) || a.blocked != b.blocked ||
         a.paused_by != b.paused_by || a.replicas.in_sync != b.replicas.in_sync ||
         a.from_status != b.from_status || a.to_status != b.to_status || stalled(a) != stalled(b) ||
         too_slow(a).empty() != too_slow(b).empty() || error_of(a) != error_of(b);
}

// Returns the state of the move as one line. Details that `before` already had are omitted.
std::string status_line(const RunningMove& m, const RunningMove* before) {
  std::string out;
  if (m.report) {
    const MoveProgress& r = *m.report;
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
    for (const std::string& detail : block_lines(m)) out += cat("; ", detail);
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
  const std::string name = cat(name_of(m.move), ": move ", m.move.id, " to ", m.move.to);
  switch (m.end) {
    case AbortEnd::aborted:
      return cat(name, " was aborted; the partition stays on ",
                 m.move.replicas.all.empty() ? m.move.from : source_of(m.move));
    case AbortEnd::refused:
      return cat(name, " was not aborted: ", m.why);
    case AbortEnd::unknown:
      return cat(name, ": the result of the abort is unknown: ", m.why);
    case AbortEnd::untried:
      return cat(name, " continues: no abort was sent after the failure above");
  }
  return name;
}

Error unreadable_success() {
  return {Errc::data_loss, "the request succeeded, but the server's response is not a JSON object"};
}

}  // namespace

// The text gives no freeze duration: data copied during a freeze is not rate limited, so the
// duration cannot be derived from the limit.
std::string slower_than_writes(const std::string& partition, responses::TooSlow rates,
                               bool replicated) {
  return cat("will not converge at ", rate_of(rates.budget), ": ", partition, " is written at ",
             rate_of(rates.written),
             replicated ? "; the new replica would never catch up"
                        : "; the rest would be copied while it is frozen");
}

Result<MovesBody> read_moves(std::string body) {
  const Error unreadable(Errc::data_loss, "the server's response has no list of moves");
  return read_response<MovesBody>(std::move(body), unreadable, "moves");
}

Result<OneMove> read_move(std::string body) {
  const Error unreadable(Errc::data_loss, "the server's response is not a valid move");
  NARAD_TRY(const json::Document document, read_object(std::move(body), unreadable));
  const Fields fields(document.root());
  if (fields.text("outcome") == "running") return OneMove{fields.read<RunningMove>(), {}};
  return OneMove{{}, fields.read<EndedMove>()};
}

Result<StartBody> read_started(std::string body) {
  return read_response<StartBody>(std::move(body), unreadable_success());
}

std::string started_text(const StartBody& m) {
  const std::string name = to_string(m.partition);
  const bool replicated = !m.to_replicas.empty();
  const bool lists =
      replicated && (m.from != m.to || m.from_replicas != m.to_replicas || m.outcome == "there");
  const std::string to = lists ? node_list(m.to_replicas) : m.to,
                    on_disk = lists ? "" : cat(" (disk ", m.to_disk, ")");
  if (m.outcome == "there") return cat(name, " is already on ", to, "\n");
  const RaftIndex id = m.id.value_or(RaftIndex(0));
  if (m.outcome == "given")
    return cat(name, " is on ", to, " now", on_disk, ": it was never used (move ", id, ")\n");
  return cat(name, m.outcome == "started" ? " is moving from " : " is already moving from ",
             lists ? node_list(m.from_replicas) : m.from, " to ", to, on_disk, ": move ", id, "\n",
             m.slow ? slower_than_writes(name, *m.slow, replicated) + "\n" : "",
             "see narad cluster moves --watch --topic ", m.partition.topic, "\n");
}

std::string abort_warnings(const std::vector<RunningMove>& moves) {
  std::string out;
  for (const RunningMove& m : moves) {
    if (m.from_status != "dead" && m.from_status != "not_a_member") continue;
    out += cat("warning: ", m.from, ", the source of ", to_string(m.partition), ", is dead. ",
               m.to_replicas.empty()
                   ? cat("The copy on ", m.to,
                         " may be the only one left, and an abort leaves the partition offline. To "
                         "use that copy, see narad cluster moves promote --help.\n")
                   : cat("An abort may remove the replica on ", m.to, " that replaces it.\n"));
  }
  return out;
}

Result<std::string> aborted_text(std::string body) {
  NARAD_TRY(const json::Document document, read_object(std::move(body), unreadable_success()));
  const auto m = Fields(document.root()).read<RunningMove>();
  return cat("move ", m.id, " of ", name_of(m), " to ", m.to,
             " was aborted; the partition stays on ",
             m.replicas.all.empty() ? m.from : node_list(m.replicas.all), "\n");
}

Result<PauseBody> read_pause(std::string body) {
  const Error unreadable(Errc::data_loss, "the server's response is not a valid pause state");
  return read_response<PauseBody>(std::move(body), unreadable);
}

std::string pause_text(const PauseBody& p) {
  std::string text = "all moves";
  if (!p.node.empty()) text = cat("moves from and to ", p.node);
  if (p.partition) text = cat("move ", p.id, " of ", to_string(*p.partition));
  const bool one = p.partition.has_value();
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

Result<Throttle> read_throttle(std::string body) {
  const Error unreadable(Errc::data_loss, "the server's response is not a valid throttle setting");
  return read_response<Throttle>(std::move(body), unreadable);
}

std::string throttle_text(const Throttle& t) {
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
    w.begin_object().member("topic", m.move.partition.topic);
    w.member("partition", m.move.partition.partition);
    w.member("id", m.move.id).member("from", m.move.from).member("to", m.move.to);
    w.member("outcome", abort_outcome(m.end));
    if (!m.why.empty()) w.member("why", m.why);
    w.end_object();
  }
  w.end_array().end_object();
  return w.take();
}

std::string moves_table(const std::vector<RunningMove>& moves, bool detail) {
  if (moves.empty()) return "no moves\n";
  std::vector<Row> rows;
  for (const RunningMove& m : moves) rows.push_back(move_row(m));
  const std::vector<std::string> lines = align(kMoveColumns, rows);
  if (!detail) return together(lines) + blocker_details(moves);
  std::string out = cat(lines[0], "\n");
  for (std::size_t i = 0; i < moves.size(); ++i) {
    out += cat(lines[i + 1], "\n", together(detail_lines(moves[i])));
  }
  return out + blocker_details(moves);
}

std::string slow_lines(const std::vector<RunningMove>& moves) {
  std::string out;
  for (const RunningMove& m : moves) {
    if (const std::string slow = too_slow(m); !slow.empty()) out += cat(slow, "\n");
  }
  return out;
}

std::string drain_progress(const std::string& node, std::uint64_t owned,
                           const std::vector<RunningMove>& moves) {
  MoveProgress all;
  std::uint64_t moving = 0, longest = 0;
  bool known = true;
  for (const RunningMove& m : moves) {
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

std::string history_table(const std::vector<EndedMove>& moves) {
  if (moves.empty()) return "no moves have ended\n";
  const std::vector<Column> columns{
      {"ENDED"},   {"MOVE", true}, {"PARTITION"},   {"FROM"},         {"TO"},
      {"OUTCOME"}, {"TOOK", true}, {"BYTES", true}, {"FROZEN", true}, {"WHY"}};
  std::vector<Row> rows;
  for (const EndedMove& m : moves) {
    rows.push_back({time_text(m.ended), cat(m.id), name_of(m), source_of(m), destination_of(m),
                    m.outcome == "cleared" ? "aborted" : m.outcome,
                    m.took_ms ? span_text(*m.took_ms) : "-",
                    m.receipt ? short_bytes(m.receipt->bytes) : "-",
                    m.receipt ? span_text(m.receipt->frozen_ms) : "-",
                    m.why.empty() ? m.reason : cat(m.reason, "; ", m.why)});
  }
  return together(align(columns, rows));
}

std::string move_page(const RunningMove& m) {
  std::string page = heading(m);
  add_field(page, "state", m.report ? phase_of(m) : "in progress");
  add_field(page, "trigger", m.reason);
  add_field(page, "started", time_text(m.started));
  add_field(page, "from", side(m.from, m.from_status.empty() ? "-" : m.from_status));
  add_field(page, "to", side(m.to, m.to_status.empty() ? "-" : m.to_status));
  add_field(page, "replicas", replicas_text(m));
  if (m.rate != 0) add_field(page, "at most", rate_of(m.rate));
  if (!m.blocked.empty() || !m.paused_by.empty()) add_field(page, "held up by", blockers(m));
  for (const std::string& detail : block_lines(m)) add_field(page, "", detail);
  add_field(page, "no report", m.report_error);
  if (m.report) {
    const MoveProgress& r = *m.report;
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
    if (m.replicas.all.empty())
      add_field(page, "work", cat("pass ", r.passes, ", attempt ", r.attempts));
    if (r.frozen_ms > 0) add_field(page, "frozen", span_text(r.frozen_ms));
    add_field(page, "last error", r.last_error);
  }
  return page;
}

std::string move_page(const EndedMove& m) {
  std::string page = heading(m);
  add_field(page, "outcome", outcome_text(m));
  add_field(page, "end reason", m.why);
  add_field(page, "trigger", m.reason);
  add_field(page, "started", time_text(m.started));
  add_field(page, "ended", time_text(m.ended));
  if (m.took_ms) add_field(page, "took", span_text(*m.took_ms));
  if (!m.receipt) return page;
  const MoveReceipt& r = *m.receipt;
  add_field(page, "records", cat(r.records, ", offsets ", r.first, " to ", r.end, " (exclusive)"));
  add_field(page, "bytes", cat(short_bytes(r.bytes), ", digest ", to_hex16(r.digest)));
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

std::vector<std::string> watch_screen(const std::vector<RunningMove>& moves,
                                      const std::vector<std::string>& recent, ScreenSize size) {
  std::vector<Column> columns = kMoveColumns;
  columns.insert(columns.begin() + 4, {"PROGRESS"});
  std::vector<Row> rows;
  for (const RunningMove& m : moves) {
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

std::vector<std::string> changes(const std::vector<RunningMove>& before,
                                 const std::vector<RunningMove>& now) {
  std::vector<std::string> lines;
  for (const RunningMove& m : now) {
    const RunningMove* was = find_move(before, m.id);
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

std::vector<RunningMove> gone(const std::vector<RunningMove>& before,
                              const std::vector<RunningMove>& now) {
  std::vector<RunningMove> out;
  for (const RunningMove& m : before) {
    if (find_move(now, m.id) == nullptr) out.push_back(m);
  }
  return out;
}

std::string end_line(const EndedMove& m) {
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
