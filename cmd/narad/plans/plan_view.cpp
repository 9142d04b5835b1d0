#include "cmd/narad/plans/plan_view.h"

#include <algorithm>
#include <chrono>
#include <tuple>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

using plans::EntryState;
using plans::MoveCost;
using plans::MoveKind;

constexpr std::size_t kProblemsShown = 10;
constexpr std::uint64_t kSecondsShownMax = std::uint64_t{1} << 33;  // 270 years

std::string estimate_text(std::uint64_t seconds) {
  return short_duration(std::chrono::seconds(std::min(seconds, kSecondsShownMax)));
}

std::string freeze_text(std::uint64_t ms) {
  return ms < 10'000 ? short_duration(std::chrono::milliseconds(ms)) : estimate_text(ms / 1000);
}

std::string table(const std::vector<Column>& columns, const std::vector<Row>& rows,
                  std::size_t total) {
  std::string out = together(align(columns, rows));
  if (total > rows.size()) out += cat("... and ", total - rows.size(), " more; --all lists them\n");
  return out;
}

std::string place_text(const plans::Layout& layout, const plans::Placement& place) {
  const plans::LayoutMember* member = plans::find_member(layout, place.to);
  if (place.disk.empty() || member == nullptr) return place.to;
  const auto disk = std::ranges::find(member->disks, place.disk, &plans::LayoutDisk::id);
  const bool has_path = disk != member->disks.end() && !disk->path.empty();
  return cat(place.to, ':', has_path ? printable(disk->path, false) : place.disk);
}

std::string_view remark_on(const MoveCost& move) {
  if (move.kind == MoveKind::reassign) return "never used; no copy";
  if (move.kind == MoveKind::new_replica) return "new replica";
  if (move.kind == MoveKind::hand_over) return "hand-over; no copy";
  if (move.kind == MoveKind::removal) return "replica removed";
  return move.converges ? "" : "will not converge";
}

// If not all moves fit, those that will not converge are listed, and then the largest.
std::string moves_section(const PlanPreview& p, std::size_t rows_max) {
  std::vector<const MoveCost*> order;
  for (const MoveCost& move : p.cost.moves) order.push_back(&move);
  if (order.size() > rows_max) {
    std::ranges::sort(order, [](const MoveCost* a, const MoveCost* b) {
      return std::tie(a->converges, b->bytes, a) < std::tie(b->converges, a->bytes, b);
    });
    order.resize(rows_max);
  }
  std::vector<Row> rows;
  for (const MoveCost* move : order) {
    rows.push_back(
        {to_string(move->placement.partition), move->from.empty() ? "-" : move->from,
         move->placement.to.empty() ? "-" : place_text(p.layout, move->placement),
         move->bytes ? short_bytes(*move->bytes) : "?", rate_of(move->write_bytes_per_second),
         move->freeze_ms != 0 ? freeze_text(move->freeze_ms) : "-", std::string(remark_on(*move))});
  }
  return table({{"PARTITION"},
                {"FROM"},
                {"TO"},
                {"SIZE", true},
                {"WRITES", true},
                {"FREEZE", true},
                {"NOTE"}},
               rows, p.cost.moves.size());
}

std::string nodes_section(const plans::Cost& cost) {
  std::vector<Row> rows;
  for (const plans::NodeCost& node : cost.nodes) {
    rows.push_back({node.id, cat(node.partitions_before, " -> ", node.partitions_after),
                    short_bytes(node.bytes_before), short_bytes(node.bytes_after),
                    short_bytes(node.bytes_in), short_bytes(node.bytes_out)});
  }
  return together(align({{"NODE"},
                         {"PARTITIONS", true},
                         {"BEFORE", true},
                         {"AFTER", true},
                         {"IN", true},
                         {"OUT", true}},
                        rows));
}

std::string time_line(const PlanPreview& p) {
  std::string basis;
  if (const std::uint64_t limit = p.resolved.request.max_bytes_per_second.value_or(0); limit != 0) {
    basis = cat("at ", rate_of(limit));
  }
  if (p.layout.throttle != 0) {
    basis += cat(basis.empty() ? "at" : " and", " the cluster throttle of ",
                 rate_of(p.layout.throttle), " for each node");
  }
  if (basis.empty()) {
    basis = cat("if each node copies ", rate_of(plans::kAssumedBytesPerSecond),
                " (an assumption, because no rate is set)");
  }
  const std::uint64_t freeze_ms =
      std::ranges::max(p.cost.moves, {}, &MoveCost::freeze_ms).freeze_ms;
  return cat("time: about ", estimate_text(p.cost.seconds), ' ', basis, '\n',
             freeze_ms == 0 ? "" : cat("longest freeze: about ", freeze_text(freeze_ms), '\n'));
}

void write_move(json::Writer& w, const MoveCost& move) {
  const plans::Placement& place = move.placement;
  w.begin_object().member("topic", place.partition.topic);
  w.member("partition", place.partition.partition).member("kind", to_string(move.kind));
  w.member("from", move.from).member("to", place.to).member("disk", place.disk);
  if (move.bytes) w.member("bytes", *move.bytes);
  w.member("write_bytes_per_second", move.write_bytes_per_second);
  w.member("freeze_ms", move.freeze_ms).member("converges", move.converges).end_object();
}

std::string_view state_text(EntryState state) {
  return state == EntryState::not_started ? "not started" : to_string(state);
}

Row verification_row(const plans::EntryStatus& entry) {
  const plans::Placement& place = entry.placement;
  const auto text = [](const PartitionReplica& r) {
    return r.disk.empty() ? r.node : cat(r.node, ':', r.disk);
  };
  std::string planned = text({place.to, place.disk}), on = joined(entry.replica_nodes, ",");
  for (const PartitionReplica& follower : place.followers) planned += cat(',', text(follower));

  if (on.empty()) on = entry.owner.empty() ? "-" : entry.owner;
  std::string why = entry.why;
  if (entry.state == EntryState::moving && !entry.replica_nodes.empty()) {
    why += cat(why.empty() ? "" : "; ", "owner ", entry.owner, "; in sync ",
               joined(entry.in_sync_nodes));
  }
  return {to_string(place.partition), std::string(state_text(entry.state)), on, planned, why};
}

template <class Visit>
void for_each_pin(const plans::Layout& layout, Visit visit) {
  for (const plans::LayoutTopic& topic : layout.topics) {
    for (std::size_t p = 0; p < topic.partitions.size(); ++p) {
      if (topic.partitions[p].pinned) visit(topic.name, p, topic.partitions[p].owner);
    }
  }
}

}  // namespace

std::string moves_line(const plans::Cost& cost) {
  std::uint64_t moves = 0;
  const TopicPartition* last = nullptr;  // the moves of one partition's replicas are adjacent
  for (const MoveCost& move : cost.moves) {
    if (move.kind != MoveKind::new_replica &&
        (last == nullptr || *last != move.placement.partition))
      ++moves;
    last = &move.placement.partition;
  }
  if (moves == 0) return "the plan moves no partition";
  return cat("the plan moves ", counted(moves, "partition"), " and copies ",
             short_bytes(cost.bytes));
}

std::string preview_page(const PlanPreview& p, std::size_t rows_max) {
  std::string out;
  if (!p.cost.moves.empty())
    out = cat(moves_section(p, rows_max), '\n', nodes_section(p.cost), '\n');
  out += cat(moves_line(p.cost), '\n');
  if (p.check.in_place > 0)
    out += cat("already in place: ", counted(p.check.in_place, "partition"), '\n');
  if (p.check.retargets > 0) {
    out += cat("redirected from another move or plan: ", counted(p.check.retargets, "partition"),
               '\n');
  }
  if (p.cost.replica_bytes > 0) {
    out += cat("new replicas: ", short_bytes(p.cost.replica_bytes),
               ", copied in the background and not limited by --max-rate; the table counts only "
               "the partitions in the file\n");
  }
  if (std::ranges::count(p.cost.moves, MoveKind::copy, &MoveCost::kind) > 0) out += time_line(p);
  return out;
}

std::string preview_json(const PlanPreview& p) {
  json::Writer w;
  w.begin_object().member("version", 1).member("valid", true);
  write_texts(w, "notices", p.resolved.notices);
  write_texts(w, "warnings", p.cost.warnings);
  w.key("replica_changes").begin_array();
  for (const plans::ReplicaChange& change : p.resolved.request.replica_changes) {
    w.begin_object().member("parent", change.parent).member("child", change.child);
    w.member("detach", change.detach).end_object();
  }
  w.end_array().key("factor_changes").begin_array();
  for (const plans::FactorChange& change : p.resolved.request.factor_changes) {
    w.begin_object()
        .member("topic", change.topic)
        .member("replication_factor", change.replication_factor)
        .end_object();
  }
  w.end_array().member("in_place", p.check.in_place).member("retargets", p.check.retargets);
  w.member("bytes", p.cost.bytes).member("replica_bytes", p.cost.replica_bytes);
  w.member("seconds", p.cost.seconds).key("nodes").begin_array();
  for (const plans::NodeCost& node : p.cost.nodes) {
    w.begin_object().member("id", node.id).member("partitions_before", node.partitions_before);
    w.member("partitions_after", node.partitions_after).member("bytes_before", node.bytes_before);
    w.member("bytes_after", node.bytes_after).member("bytes_in", node.bytes_in);
    w.member("bytes_out", node.bytes_out).end_object();
  }
  w.end_array().key("moves").begin_array();
  for (const MoveCost& move : p.cost.moves) write_move(w, move);
  return w.end_array().end_object().take();
}

std::vector<std::string> problem_lines(const plans::PlanFile& file,
                                       const plans::Resolved& resolved) {
  std::vector<std::string> lines;
  for (const plans::Problem& problem : resolved.problems) {
    if (lines.size() == kProblemsShown) break;
    std::string_view detail = problem.detail;
    std::string entry;
    if (problem.entry) {
      entry = cat(describe_entry(file, *problem.entry), ": ");
      const std::string repeated = cat(to_string(file.entries[*problem.entry].partition), ": ");
      if (detail.starts_with(repeated)) detail.remove_prefix(repeated.size());
    }
    lines.push_back(entry + printable(detail, false));
  }
  if (resolved.problem_count > lines.size()) {
    lines.push_back(cat("and ", counted(resolved.problem_count - lines.size(), "more problem")));
  }
  return lines;
}

std::string problems_json(const plans::PlanFile& file, const plans::Resolved& resolved) {
  json::Writer w;
  w.begin_object().member("version", 1).member("valid", false);
  write_texts(w, "notices", resolved.notices);
  w.member("problem_count", resolved.problem_count).key("problems").begin_array();
  for (const plans::Problem& problem : resolved.problems) {
    w.begin_object();
    if (problem.entry)
      w.member("entry", *problem.entry + 1).member("line", file.entries[*problem.entry].line);
    w.member("rule", problem.rule).member("detail", problem.detail).end_object();
  }
  return w.end_array().end_object().take();
}

std::string replica_changes_text(const std::vector<plans::ReplicaChange>& changes) {
  std::vector<std::string> created, detached;
  for (const plans::ReplicaChange& change : changes) {
    (change.detach ? detached : created).push_back(change.child);
  }
  return cat(created.empty() ? "" : cat("created ", plans::some_of(created), '\n'),
             detached.empty() ? "" : cat("detached ", plans::some_of(detached), '\n'));
}

std::string executed_text(const plans::Executed& executed) {
  if (!executed.plan) return "every partition is already in place, so no plan was started\n";
  const plans::PlanSummary& plan = *executed.plan;
  const std::string limit = plan.max_bytes_per_second == 0
                                ? "no rate limit of its own"
                                : cat("a rate limit of ", rate_of(plan.max_bytes_per_second));
  if (executed.outcome == "repeated") {
    return cat("plan ", plan.id, " was started earlier",
               plan.state == "running" ? cat("; it now has ", limit) : "", '\n');
  }
  const plans::PlanCheck& check = executed.check;
  std::string out =
      cat("started plan ", plan.id, ": ", counted(check.moves, "partition"), " to copy");
  if (check.unused > 0) out += cat(", ", check.unused, " to place without a copy");
  if (check.in_place > 0) out += cat(", ", check.in_place, " already in place");
  if (check.retargets > 0)
    out += cat(", ", check.retargets, " redirected from another move or plan");
  return cat(out, plan.max_bytes_per_second == 0 ? "" : cat(", with ", limit), '\n');
}

std::string progress_line(const plans::PlanSummary& plan) {
  std::string out =
      cat("plan ", plan.id, " is ", plan.state, ": ", plan.done, " of ", plan.entries, " done");
  const auto add = [&](std::uint64_t count, std::string_view state) {
    if (count > 0) out += cat(", ", count, ' ', state);
  };
  add(plan.moving, "moving");
  add(plan.queued, "queued");
  add(plan.replaced, "replaced by a later plan or move");
  add(plan.dropped, "dropped");
  for (const std::string& reason : plan.waiting_for) out += cat("; ", reason);
  for (const std::string& reason : plan.why_dropped) out += cat("; ", reason);
  return printable(out, false);
}

std::string plans_table(const std::vector<plans::PlanSummary>& list) {
  if (list.empty()) return "no plans\n";
  std::vector<Row> rows;
  std::string reasons;
  for (const plans::PlanSummary& plan : list) {
    rows.push_back({cat(plan.id), plan.state, cat(plan.done, '/', plan.entries), cat(plan.moving),
                    cat(plan.queued), cat(plan.replaced), cat(plan.dropped),
                    plan.max_bytes_per_second == 0 ? "-" : rate_of(plan.max_bytes_per_second),
                    time_text(plan.started_ms / 1000), plan.user.empty() ? "-" : plan.user});
    for (const std::string& reason : plan.waiting_for)
      reasons += cat("plan ", plan.id, ": ", reason, '\n');
  }
  return together(align({{"ID", true},
                         {"STATE"},
                         {"DONE", true},
                         {"MOVING", true},
                         {"QUEUED", true},
                         {"REPLACED", true},
                         {"DROPPED", true},
                         {"LIMIT", true},
                         {"STARTED"},
                         {"USER"}},
                        rows)) +
         reasons;
}

std::string verification_page(const plans::Verification& verification, std::size_t rows_max) {
  std::vector<Row> rows;
  std::string totals;
  for (const EntryState state :
       {EntryState::elsewhere, EntryState::moving, EntryState::not_started, EntryState::done}) {
    std::uint64_t count = 0;
    for (const plans::EntryStatus& entry : verification.entries) {
      if (entry.state != state) continue;
      ++count;
      if (rows.size() == rows_max) continue;
      rows.push_back(verification_row(entry));
    }
    totals = cat(count, ' ', state_text(state), totals.empty() ? "" : ", ", totals);
  }
  if (rows.empty()) return "the plan has no entries\n";
  if (verification.missing_copies > 0) {
    totals += cat("; the file also names ", counted(verification.missing_copies, "place"),
                  " for copies that do not exist");
  }
  return cat(table({{"PARTITION"}, {"STATE"}, {"ON"}, {"PLANNED"}, {"WHY"}}, rows,
                   verification.entries.size()),
             totals, '\n');
}

std::string cancelled_text(const plans::Cancelled& cancelled) {
  std::string out =
      "nothing was cancelled: no running plan has these entries; see narad cluster plan list\n";
  if (!cancelled.plans.empty()) {
    std::vector<std::string> ids;
    for (const std::uint64_t id : cancelled.plans) ids.push_back(cat(id));
    out = cat(ids.size() == 1 ? "plan " : "plans ", plans::some_of(ids), ": stopped ",
              counted(cancelled.stopped, "move"), " and dropped ",
              counted(cancelled.unqueued, "queued entry", "queued entries"),
              "; partitions that have arrived stay where they are\n");
  }
  return out;
}

std::string pins_table(const plans::Layout& layout) {
  std::vector<Row> rows;
  for_each_pin(layout, [&](const std::string& topic, std::size_t number, const std::string& node) {
    rows.push_back({cat(topic, '/', number), node});
  });
  return rows.empty() ? "no pinned partitions\n" : together(align({{"PARTITION"}, {"NODE"}}, rows));
}

std::string pins_json(const plans::Layout& layout) {
  json::Writer w;
  w.begin_object().key("pins").begin_array();
  for_each_pin(layout, [&](const std::string& topic, std::size_t number, const std::string& node) {
    w.begin_object()
        .member("topic", topic)
        .member("partition", number)
        .member("node", node)
        .end_object();
  });
  return w.end_array().end_object().take();
}

}  // namespace narad::cli
