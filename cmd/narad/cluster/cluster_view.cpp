#include "cmd/narad/cluster/cluster_view.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "cmd/narad/cluster/quarantine_view.h"
#include "cmd/narad/cluster/replica_view.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/view_parts.h"
#include "cmd/narad/moves/moves_view.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

constexpr std::size_t kReplicatedShown = 20;

Error invalid_response(std::string_view what) {
  return Error(Errc::data_loss, cat("the server's response is not a valid ", what));
}

// ---- text helpers

std::string partitions_text(std::uint64_t n) { return counted(n, "partition", "partitions"); }

// Returns text such as "4 partitions left (1 never used), 2 incoming moves". DrainState counts
// only the partitions with one copy.
std::string what_is_left(const DrainState& d, std::uint64_t replicas) {
  std::string out = cat(partitions_text(d.partitions + replicas), " left");
  if (d.unused > 0) out += cat(" (", d.unused, " never used)");
  if (d.inbound > 0) {
    out += cat(", ", counted(d.inbound, "incoming move", "incoming moves"));
  }
  return out;
}

// REQUIRES: the member has a drain.
std::string what_is_left(const MemberView& m) {
  return what_is_left(*m.drain, m.owned_replicated + m.followed);
}

std::string copies_text(const std::vector<PartitionCopy>& copies, PartitionId partition) {
  std::string out;
  for (const PartitionCopy& c : copies) {
    out += cat(out.empty() ? "" : ", ", c.topic, '/', partition, " on ", c.node,
               c.alive ? "" : " (dead)");
  }
  return out;
}

std::string replicated_lines(const ReplicatedPartitions& r) {
  if (r.count == 0) return {};
  std::string out = cat("  ", r.count, " of its partitions ", r.count == 1 ? "has" : "have",
                        " a copy on another node (copies are asynchronous, and consumers do not "
                        "fail over):\n");
  const std::size_t shown = std::min(r.listed.size(), kReplicatedShown);
  for (std::size_t i = 0; i < shown; ++i) {
    const ReplicatedPartition& p = r.listed[i];
    out += cat("    ", to_string(p.partition), ": ", copies_text(p.copies, p.partition.partition),
               "\n");
  }
  if (r.count > shown) out += cat("    and ", r.count - shown, " more: see -o json\n");
  return out;
}

std::string reason_line(const responses::RuleDetail& r) {
  return cat("    ", r.rule, ": ", r.detail, "\n");
}

std::string drain_paragraph(const MemberView& m) {
  if (!m.drain) return cat("\n", m.id, " is being decommissioned\n");
  if (m.drain->leaving) return cat("\n", m.id, " is empty and is leaving the cluster\n");
  std::string out = cat("\n", m.id, " is being decommissioned: ", what_is_left(m), "\n");
  for (const DrainObstacle& r : m.drain->reasons) out += reason_line(r);
  return out;
}

std::string dead_owner_notes(const MemberView& m) {
  std::string out;
  if (m.owned > m.owned_replicated) {
    out += cat("\n", m.id, " is dead and owns ", partitions_text(m.owned - m.owned_replicated),
               m.owned_replicated > 0 ? " with one copy" : "",
               ": no other node takes over. Restart it with its disks. "
               "If they are lost for good, see narad cluster reset-partition\n");
  }
  if (m.owned_replicated > 0) {
    out +=
        cat("\n", m.id, " is dead and owns ", counted(m.owned_replicated, "replicated partition"),
            " that no in-sync replica has taken over. Restart it or another in-sync node. "
            "If those are lost for good, see narad cluster promote-replica\n");
  }
  return out;
}

std::string reasons_of(const DrainState& d, bool hopeless) {
  std::string out;
  for (const DrainObstacle& r : d.reasons) {
    if (r.hopeless == hopeless) out += reason_line(r);
  }
  return out;
}

// Returns the parts of a member's state whose changes --watch reports.
std::string member_line(const MemberView& m) {
  std::string out = cat(m.id, ": ", m.status, ", ", m.role, ", ", partitions_text(m.owned));
  if (m.outbound > 0) out += cat(", ", counted(m.outbound, "outgoing move", "outgoing moves"));
  if (m.out_of_sync > 0) out += ", has replicas out of sync";
  if (m.held_until != 0) out += ", held for a stop";
  if (!m.draining) return out;
  out += m.drain && m.drain->leaving ? "; is leaving the cluster" : "; is being decommissioned";
  if (!m.drain) return out;
  for (const DrainObstacle& r : m.drain->reasons) out += cat("; ", r.rule, ": ", r.detail);
  return out;
}

std::string held_text(const std::string& node, std::int64_t until) {
  return cat(" is held for a stop until ", time_text(until),
             " or until it restarts; to end the hold, run ",
             shell_command("narad cluster safe-to-stop", {node}, "--release"), "\n");
}

std::string copy_name(const ListedCopy& c) {
  std::string name = c.partition ? cat(c.topic, '/', *c.partition) : c.topic;
  if (c.kind_word != "partition") name += cat(" (", c.kind_word, ')');
  return name;
}

std::string next_step(const ListedCopy& c) {
  if (c.salvage_word == "complete") return quarantine_command_line("rm", c.node, c.path);
  if (c.salvage_word == "partial")
    return quarantine_command_line("rm", c.node, c.path) + " --dry-run";
  return quarantine_command_line("salvage", c.node, c.path);
}

std::string place(const std::string& node, const std::string& disk) {
  return disk.empty() ? node : cat(node, " (disk ", disk, ')');
}

}  // namespace

// ---- members

Result<std::vector<MemberView>> read_members(std::string body) {
  NARAD_TRY(const json::Document document,
            read_object(std::move(body), invalid_response("list of members")));
  const auto list = Fields(document.root()).objects("members");
  if (!list) return invalid_response("list of members");
  std::vector<MemberView> out;
  for (const Fields& f : *list) {
    MemberView m;
    m.id = f.text("id");
    m.addr = f.text("addr");
    m.status = f.text("status");
    m.role = f.text("role");
    m.draining = f.flag("draining");
    m.owned = f.count("owned_partitions");
    m.outbound = f.count("outbound_moves");
    m.inbound = f.count("inbound_moves");
    m.data_bytes = f.count("data_bytes");
    m.disk_available = f.count("disk_available_bytes");
    m.disk_total = f.count("disk_total_bytes");
    m.held_until = f.time("held_until");
    m.version = f.text("version");
    m.data_missing = f.count("partitions_data_missing");
    m.fault = f.text("fault");
    m.zone = f.text("zone");
    m.owned_replicated = std::min(m.owned, f.count("owned_replicated_partitions"));
    m.followed = f.count("followed_partitions");
    m.out_of_sync = f.count("out_of_sync_partitions");
    if (const auto drain = f.object("drain")) m.drain = drain->read<DrainState>();
    out.push_back(std::move(m));
  }
  return out;
}

std::string members_table(const std::vector<MemberView>& members) {
  std::vector<Column> columns{{"NODE"},     {"ADDRESS"},          {"STATUS"},         {"ROLE"},
                              {"DRAINING"}, {"PARTITIONS", true}, {"MOVES OUT", true}};
  const bool zones = std::ranges::any_of(members, [](const auto& m) { return !m.zone.empty(); });
  if (zones) columns.push_back({"ZONE"});
  const bool replicas = std::ranges::any_of(members, [](const auto& m) { return m.followed > 0; });
  if (replicas) columns.insert(columns.end(), {{"FOLLOWS", true}, {"OUT OF SYNC", true}});
  const bool detail = std::ranges::any_of(members, [](const auto& m) { return m.disk_total > 0; });
  if (detail) columns.insert(columns.end(), {{"IN", true}, {"DATA", true}, {"DISK FREE", true}});
  const bool versions =
      std::ranges::any_of(members, [](const auto& m) { return !m.version.empty(); });
  if (versions) columns.push_back({"VERSION"});
  const auto or_dash = [](const std::string& text) { return text.empty() ? "-" : text; };
  std::vector<Row> rows;
  for (const MemberView& m : members) {
    rows.push_back({m.id, or_dash(m.addr), or_dash(m.status), or_dash(m.role),
                    m.draining ? "yes" : "no", cat(m.owned), cat(m.outbound)});
    if (zones) rows.back().push_back(or_dash(m.zone));
    if (replicas) rows.back().insert(rows.back().end(), {cat(m.followed), cat(m.out_of_sync)});
    const bool reported = m.disk_total > 0;
    const std::string free = cat(short_bytes(m.disk_available), " of ", short_bytes(m.disk_total));
    if (detail) {
      rows.back().insert(
          rows.back().end(),
          {cat(m.inbound), reported ? short_bytes(m.data_bytes) : "-", reported ? free : "-"});
    }
    if (versions) rows.back().push_back(or_dash(m.version));
  }
  std::string out = together(align(columns, rows));
  for (const MemberView& m : members) {
    if (m.draining) out += drain_paragraph(m);
  }
  for (const MemberView& m : members) {
    if (m.held_until != 0) out += cat("\n", m.id, held_text(m.id, m.held_until));
  }
  for (const MemberView& m : members) {
    if (!m.fault.empty()) out += cat("\n", m.id, " receives no partitions: ", m.fault, "\n");
    if (m.data_missing == 0) continue;
    out +=
        cat("\n", m.id, " is missing the data of ", partitions_text(m.data_missing),
            " (data_missing; its /readyz lists them). Mount the right disk or restore the files. "
            "If they are lost for good, see narad cluster reset-partition\n");
  }
  for (const MemberView& m : members) {
    if (m.status == "dead") out += dead_owner_notes(m);
  }
  return out;
}

Result<std::string> member_status_table(std::string body) {
  NARAD_TRY(const json::Document document,
            read_object(std::move(body), invalid_response("list of members")));
  const auto list = Fields(document.root()).objects("members");
  if (!list) return invalid_response("list of members");
  const std::vector<Column> columns{{"NODE"},
                                    {"HEARTBEAT", true},
                                    {"PRODUCING", true},
                                    {"TO DISPATCH", true},
                                    {"QUARANTINED", true},
                                    {"COPYING IN", true}};
  std::vector<Row> rows;
  std::string notes;
  for (const Fields& f : *list) {
    const auto age = f.maybe("heartbeat_age_seconds");
    Row& row = rows.emplace_back(Row{f.text("id"), age ? cat(*age, "s ago") : "-"});
    if (const auto status = f.object("node_status")) {
      const auto kept = status->object("quarantine");
      const std::uint64_t copies = kept ? kept->count("copies") : 0;
      row.push_back(cat(status->count("produce_in_flight")));
      row.push_back(cat(status->count("dispatch_backlog")));
      row.push_back(copies == 0 ? "0" : cat(copies, " (", short_bytes(kept->count("bytes")), ')'));
      row.push_back(cat(status->objects("moves").value_or(std::vector<Fields>()).size()));
      for (const std::string& link : f.texts("broken_links")) notes += cat(link, "\n");
    } else {
      notes += cat(f.text("id"), " did not report its status: ", f.text("status_error"), "\n");
    }
    row.resize(columns.size(), "-");
  }
  return cat(together(align(columns, rows)), notes.empty() ? "" : "\n", notes);
}

std::string drain_line(const MemberView& m) {
  if (!m.drain) return cat(m.id, " is being decommissioned");
  if (m.drain->leaving) return cat(m.id, " is empty and is leaving the cluster");
  std::string out = cat(m.id, ": ", what_is_left(m));
  for (const DrainObstacle& r : m.drain->reasons) out += cat("; ", r.rule, ": ", r.detail);
  return out;
}

std::vector<std::string> member_changes(const std::vector<MemberView>& before,
                                        const std::vector<MemberView>& now) {
  const auto find = [](const std::vector<MemberView>& list, const std::string& id) {
    const auto at =
        std::find_if(list.begin(), list.end(), [&](const MemberView& m) { return m.id == id; });
    return at == list.end() ? nullptr : &*at;
  };
  std::vector<std::string> lines;
  for (const MemberView& m : now) {
    const MemberView* was = find(before, m.id);
    std::string line = member_line(m);
    if (was == nullptr || member_line(*was) != line) lines.push_back(std::move(line));
  }
  for (const MemberView& m : before) {
    if (find(now, m.id) == nullptr) lines.push_back(cat(m.id, " has left the cluster"));
  }
  return lines;
}

std::vector<std::string> members_screen(const std::vector<MemberView>& members,
                                        const std::vector<std::string>& recent, ScreenSize size) {
  const std::string table = members_table(members);
  std::vector<std::string> lines;
  for (std::size_t at = 0; at < table.size();) {
    const std::size_t end = table.find('\n', at);  // each line has one
    lines.push_back(table.substr(at, end - at));
    at = end + 1;
  }
  // Leave the last row for the cursor, and always keep the most recent event line.
  const std::size_t rows_left = std::max<std::size_t>(size.rows, 3) - 1 - (recent.empty() ? 0 : 1);
  if (lines.size() > rows_left) {
    lines.resize(rows_left - 1);
    lines.emplace_back("...");
  }
  if (!recent.empty()) lines.push_back(recent.back());
  for (std::string& line : lines) line = cut(printable(line, false), size.columns);
  return lines;
}

// ---- decommission and stop checks

Result<VerdictBody> read_verdict(std::string body) {
  const Error unreadable = invalid_response("check result");
  NARAD_TRY(VerdictBody v, read_response<VerdictBody>(std::move(body), unreadable));
  if (v.node.empty()) return unreadable;
  std::ranges::copy(v.waiting_for, std::back_inserter(v.drain.reasons));
  return v;
}

std::string verdict_page(const VerdictBody& v) {
  const std::string kept = v.quarantine ? quarantine_lines(v.node, *v.quarantine) : "";
  if (v.drain.leaving) return cat(v.node, " is empty and is leaving the cluster\n", kept);
  const std::string never = reasons_of(v.drain, true);
  const std::string passing = reasons_of(v.drain, false);
  std::string out;
  if (v.draining) {
    // A verdict has no count of replicas. Its reasons name them.
    const bool has_counts = v.drain.partitions > 0;
    out = cat(v.node, " is already being decommissioned",
              has_counts ? ": " + what_is_left(v.drain, 0) : "", "\n");
  } else {
    out = cat(v.node, v.possible && v.outlook.obstacle.empty() ? " can" : " cannot",
              " be decommissioned\n");
  }
  if (!never.empty()) out += cat("  problems that you must fix first:\n", never);
  if (!v.outlook.obstacle.empty())
    out += cat("  its drain would not finish: ", v.outlook.obstacle, "\n");
  if (!v.outlook.unchecked.empty()) out += cat("  ", v.outlook.unchecked, "\n");
  if (!passing.empty()) {
    out += cat("  it ", v.draining ? "is waiting" : "would wait", " for:\n", passing);
  }
  return out + replicated_lines(v.replicated) + kept;
}

Result<StopBody> read_stop(std::string body) {
  const Error unreadable = invalid_response("check result");
  NARAD_TRY(StopBody v, read_response<StopBody>(std::move(body), unreadable));
  if (v.node.empty()) return unreadable;
  return v;
}

bool is_inconclusive(const StopBody& v) {
  return !v.reasons.empty() &&
         std::ranges::all_of(v.reasons, [](const auto& r) { return r.rule == "unreachable"; });
}

std::string stop_page(const StopBody& v) {
  if (v.safe && v.held_until != UnixMillis(0)) {
    return cat(v.node, " is safe to stop, and", held_text(v.node, v.held_until.value() / 1000));
  }
  if (v.safe) return cat(v.node, " is safe to stop now\n");
  std::string out = cat(v.node, is_inconclusive(v) ? " is not known to be safe to stop\n"
                                                   : " is not safe to stop now\n");
  for (const responses::RuleDetail& r : v.reasons) out += reason_line(r);
  return out + replicated_lines(v.replicated);
}

// ---- quarantine

Result<QuarantineBody> read_quarantine(std::string body) {
  return read_response<QuarantineBody>(std::move(body), invalid_response("quarantine list"),
                                       "copies");
}

std::string quarantine_page(const QuarantineBody& q) {
  std::vector<Row> rows;
  std::uint64_t bytes = 0;
  for (const ListedCopy& c : q.copies) {
    bytes += c.bytes;
    rows.push_back({c.node, copy_name(c), short_bytes(c.bytes), time_text(c.since),
                    c.salvage_word.empty() ? "-" : c.salvage_word, c.path,
                    c.why.empty() ? "-" : c.why});
  }
  std::string out;
  if (!rows.empty()) {
    out = together(align(
        {{"NODE"}, {"COPY OF"}, {"BYTES", true}, {"SINCE"}, {"SALVAGE"}, {"PATH"}, {"WHY"}}, rows));
    out += cat("\n", counted(q.copies.size(), "copy", "copies"), ", ", short_bytes(bytes),
               ". Narad does not delete them automatically. The next step for each:\n");
    for (const ListedCopy& c : q.copies) out += cat("  ", next_step(c), "\n");
  } else if (q.unanswered.empty()) {
    out = "nothing is in quarantine\n";
  }
  if (q.left_out > 0) out += cat("and ", q.left_out, " more not listed here\n");
  for (const auto& [node, why] : q.unanswered) {
    out += cat(node, ": cannot list its quarantined copies: ", why, "\n");
  }
  return out;
}

std::string quarantine_lines(const std::string& node, const NodeCopies& kept) {
  const std::string see = cat("narad cluster quarantine --node ", shell_quote(node));
  if (!kept.error.empty()) {
    return cat("cannot list the quarantined copies that would leave with ", node, ": ", kept.error,
               "\n    if its disks survive, run narad fsck on them before you discard them\n");
  }
  if (kept.count == 0) return {};
  std::string out = cat(node, " has ", counted(kept.count, "copy", "copies"), " in quarantine (",
                        short_bytes(kept.bytes),
                        "); quarantined data stays on its disks and may exist nowhere else\n");
  for (const ListedCopy& c : kept.copies) {
    out += cat("    ", copy_name(c), ": ", short_bytes(c.bytes), " in ", c.path, "\n");
  }
  if (kept.count > kept.copies.size()) {
    out += cat("    and ", kept.count - kept.copies.size(), " more\n");
  }
  return out + cat("    save any data you need before you discard its disks; for details run ", see,
                   "\n");
}

// ---- plans

Result<RebalanceBody> read_rebalance(std::string body) {
  return read_response<RebalanceBody>(std::move(body), invalid_response("plan"), "moves");
}

std::string rebalance_page(const RebalanceBody& plan) {
  std::string out;
  for (const ClearedTarget& c : plan.cleared) {
    out += cat("the move of ", to_string(c.partition), " to ", c.to,
               plan.dry_run ? " would be" : " was", " cancelled: ", c.reason, "\n");
  }
  if (plan.moves.empty()) {
    if (!plan.obstacle.empty()) return cat(out, plan.obstacle, "\n");
    if (plan.wanted == 0) return cat(out, "no partitions need to move\n");
    return cat(out, "no more moves can start now; ", counted(plan.wanted, "move", "moves"),
               " still needed\n");
  }
  std::vector<Row> rows;
  for (const PlannedMove& m : plan.moves) {
    std::string why = m.reason;
    if (m.at_once) {
      why += ", without a copy: it was never used";
    } else if (m.from == m.to && m.to_disk.empty()) {
      why += ", without a copy: only its preferred owner changes";
    }
    rows.push_back({to_string(m.partition), m.from, m.to, m.to_disk, std::move(why)});
  }
  out += cat(counted(plan.moves.size(), "partition", "partitions"),
             plan.dry_run ? " would be moved now\n" : " to move\n");
  out += together(align({{"PARTITION"}, {"FROM"}, {"TO"}, {"DISK"}, {"WHY"}}, rows));
  if (plan.wanted > plan.moves.size()) {
    out += cat(plan.wanted - plan.moves.size(), " more will start as running moves finish\n");
  }
  return out;
}

// ---- explanations

Result<ExplanationView> read_explanation(std::string body) {
  NARAD_TRY(const json::Document document,
            read_object(std::move(body), invalid_response("explanation")));
  const Fields f(document.root());
  ExplanationView e{f.read<responses::ExplanationBody>(), replication_lines(f)};
  if (e.partition.topic.empty()) return invalid_response("explanation");
  return e;
}

std::string explanation_page(const ExplanationView& e) {
  const std::string name = to_string(e.partition);
  std::string out =
      e.place.owner.empty()
          ? cat(name, " has no owner yet\n")
          : cat(name, " is on ", place(e.place.owner, e.place.owner_disk),
                e.used ? "" : " and was never used", e.pinned ? "; it is pinned" : "", "\n");
  if (!e.place.target.empty()) {
    out += cat("moving to ", place(e.place.target, e.place.target_disk),
               ": see narad cluster moves show ", e.place.move_id, "\n");
  }
  if (e.queued_plan != RaftIndex(0)) {
    out += cat("plan ", e.queued_plan, " has queued a move to ",
               e.queued_disk.empty() ? e.queued_to : place(e.queued_to, e.queued_disk), "\n");
  }
  out += cat(e.verdict, ": ", e.text, "\n");
  if (!e.copies.empty()) out += cat("copies: ", copies_text(e.copies, e.partition.partition), "\n");
  if (!e.colocated.empty()) out += cat("colocated: ", e.colocated, "\n");
  if (e.slow) out += cat(slower_than_writes(name, *e.slow, !e.replication.empty()), "\n");
  // The shares count only partitions with one copy.
  if (!e.replication.empty()) return out + e.replication;
  out += "\n";
  std::vector<Row> rows;
  for (const ReceiverShare& m : e.members) {
    rows.push_back({m.node, cat(m.owned), cat(m.share),
                    m.standing.empty() ? std::string("yes") : cat("no: it is ", m.standing)});
  }
  return out +
         together(align({{"NODE"}, {"PARTITIONS", true}, {"SHARE", true}, {"CAN RECEIVE"}}, rows));
}

}  // namespace narad::cli
