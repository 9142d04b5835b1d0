// Handlers that list the disks of all nodes, and that begin and cancel the drain of one disk.
#include "internal/operations/interface/disks.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/frontend/api/cluster/findings.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/responses/drains.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

using metastore::Member;

constexpr Nanos kDiskReportDeadline = std::chrono::milliseconds(1500);
// The reason that the planner gives for the moves that empty a draining disk.
constexpr std::string_view kDrainReason = "disk_draining";

// What the metastore and the disk's node say about one disk.
struct DiskRow {
  std::string id;
  metastore::DiskLoad load = {};
  const wire::DiskReport* report = nullptr;
};

// Returns the member's disks in configuration order. The missing ones follow: those that only an
// assignment, a drain or the node's report still names.
std::vector<DiskRow> rows_of(const Member& member, metastore::DiskLoads& loads,
                             const operations::DisksByNode& reports) {
  std::vector<DiskRow> rows;
  const auto row = [&](const std::string& id) -> DiskRow& {
    const auto at = std::ranges::find(rows, id, &DiskRow::id);
    return at == rows.end() || id.empty() ? rows.emplace_back(DiskRow{id}) : *at;
  };
  for (const std::string& id : member.disks) row(id);
  for (const auto& [id, load] : loads[member.id]) row(id).load = load;
  for (const std::string& id : member.draining_disks) row(id);
  if (const auto at = reports.find(member.id); at != reports.end() && at->second) {
    for (const wire::DiskReport& report : at->second.value().disks) row(report.id).report = &report;
  }
  return rows;
}

// The node's own report is newer than the member's row.
std::string_view fault_of(const Member& member, const DiskRow& row) {
  const bool reported = row.report != nullptr && !row.report->fault.empty();
  return reported ? std::string_view(row.report->fault) : member.fault_of(row.id);
}

std::string_view state_of(const Member& member, const DiskRow& row) {
  const bool unusable = row.report != nullptr && !row.report->problem.empty();
  const std::string_view fault = fault_of(member, row);
  if (unusable || !has_disk(member, row.id) || fault == disk_fault::kUnavailable)
    return "unavailable";
  if (!member.is_draining(row.id)) return disk_fault::refuses(fault) ? "faulty" : "active";
  const bool unassigned = row.load == metastore::DiskLoad{};
  return unassigned && row.report != nullptr && row.report->drained ? "drained" : "draining";
}

std::string_view path_of(const Member& member, const DiskRow& row) {
  const std::string_view path = metastore::disk_path(member, row.id);
  return path.empty() && row.report != nullptr ? std::string_view(row.report->path) : path;
}

findings::DiskFacts facts_of(const Member& member, const DiskRow& row) {
  findings::DiskFacts disk{member.id, std::string(path_of(member, row)),
                           std::string(fault_of(member, row))};
  disk.id = row.id;
  if (disk.path.empty()) disk.path = row.id;
  if (disk.fault.empty() && state_of(member, row) == "unavailable")
    disk.fault = disk_fault::kUnavailable;
  if (row.report != nullptr && row.report->problem.empty()) {
    disk.total_bytes = row.report->total_bytes;
    disk.available_bytes = row.report->available_bytes;
  }
  return disk;
}

responses::ListedDisk listed_disk(const Member& member, const DiskRow& row) {
  responses::ListedDisk disk{row.report != nullptr ? *row.report : wire::DiskReport{row.id, {}}};
  disk.path = path_of(member, row);
  disk.fault = fault_of(member, row);
  disk.node = member.id;
  disk.state = state_of(member, row);
  disk.first = row.id == member.disks.front();
  disk.partitions = row.load.partitions;
  disk.moves_out = row.load.outbound;
  disk.moves_in = row.load.inbound;
  disk.measured = row.report != nullptr && disk.problem.empty();
  return disk;
}

// Lists the disks of the nodes in `reports`.
responses::DisksBody disks_of(const metastore::State& state,
                              const operations::DisksByNode& reports) {
  metastore::DiskLoads loads = metastore::disk_loads(state);
  responses::DisksBody body;
  for (const auto& [node, report] : reports) {
    if (!report) body.unanswered.push_back({node, report.error().text()});
    const Member* member = state.members.find(node);
    if (member == nullptr) continue;  // removed while the nodes were asked
    for (const DiskRow& row : rows_of(*member, loads, reports))
      body.disks.push_back(listed_disk(*member, row));
  }
  return body;
}

Error not_supported() { return Error(Errc::unavailable, "this server does not manage disks"); }

Task<operations::DisksByNode> ask(Context& context, std::vector<std::string> nodes) {
  if (context.options.disks != nullptr) {
    co_return co_await context.options.disks->reports(std::move(nodes), kDiskReportDeadline);
  }
  operations::DisksByNode reports;
  for (const std::string& node : nodes) reports.emplace(node, not_supported());
  co_return reports;
}

// Returns the moves that the drain of that disk has started and that can be aborted. If the node or
// the disk is gone, the destination of a move may hold the last copy.
std::vector<metastore::AbortRequest> moves_of_drain(const metastore::State& state,
                                                    const metastore::SetDiskDraining& drain) {
  std::vector<metastore::AbortRequest> moves;
  const Member* member = state.members.find(drain.node);
  if (member == nullptr || member->status == metastore::MemberStatus::dead ||
      !has_disk(*member, drain.disk)) {
    return moves;
  }
  state.moves.for_each([&](const std::shared_ptr<const metastore::MoveRecord>& m) {
    const bool running = m->outcome == metastore::MoveOutcome::running;
    if (running && m->reason == kDrainReason && m->from_node == drain.node &&
        m->from_disk == drain.disk) {
      moves.push_back({{m->topic, m->partition}, m->to_node});
    }
  });
  return moves;
}

// Builds the entry for a request. Errors: not_found (member or disk), conflict.
Result<metastore::SetDiskDraining> entry_for(const metastore::State& state,
                                             metastore::SetDiskDraining request) {
  const Member* member = state.members.find(request.node);
  if (member == nullptr) return Error(Errc::not_found, cat("member not found: ", request.node));
  // A disk that has gone missing during its drain is still known by its id.
  if (member->is_draining(request.disk)) return request;
  NARAD_TRY(request.disk, metastore::find_disk(*member, request.disk));
  if (!request.draining || member->is_draining(request.disk)) return request;
  if (auto why = metastore::why_not_drainable(state, *member, request.disk)) {
    return Error(Errc::conflict, std::move(*why));
  }
  return request;
}

Task<http::Response> change_drain(Context& context, http::Request request, bool draining) {
  const Call& call = call_of(request);
  const std::string_view op = draining ? "drain disk" : "cancel disk drain";
  const auto failed = [&](const Error& error) {
    if (error.code() != Errc::conflict) return fail_operation(context, call, op, error);
    const std::string why(error.text());
    return refuse({why, "cannot_drain", {{"cannot_drain", why}}});
  };
  const auto query = parse_disk_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, op, query.error());
  const bool dry_run = query.value().dry_run;
  const std::string node(request.match.param("id"));
  call.target = cat(node, " ", query.value().disk, dry_run ? " (dry run)" : "");
  if (const auto current = co_await context.broker.catch_up(); !current) {
    co_return failed(current.error());
  }
  const metastore::ViewPtr before = context.broker.view();
  const auto entry = entry_for(*before, {node, query.value().disk, draining});
  if (!entry) co_return failed(entry.error());
  const bool changes = before->members.find(node)->is_draining(entry.value().disk) != draining;
  std::uint64_t aborted = 0;
  if (changes && !dry_run) {
    if (context.options.disks == nullptr) co_return failed(not_supported());
    const auto done = co_await context.options.disks->set_draining(entry.value());
    if (!done) co_return failed(done.error());
  }
  if (!draining) {
    // A move that cannot be aborted runs to its end, which does no harm.
    std::vector<metastore::AbortRequest> moves =
        moves_of_drain(*context.broker.view(), entry.value());
    for (metastore::AbortRequest& move : moves) {
      std::string why = "disk_drain_cancelled";
      const auto answer = co_await context.admin.abort_move(std::move(move), std::move(why));
      if (answer && answer.value().aborted) ++aborted;
    }
  }
  DrainOutlook outlook;
  if (draining) outlook = co_await context.admin.disk_drain_outlook(node, entry.value().disk);
  std::vector<std::string> nodes{node};
  const operations::DisksByNode reports = co_await ask(context, std::move(nodes));
  const responses::DiskDrainBody body{disks_of(*context.broker.view(), reports),
                                      node,
                                      entry.value().disk,
                                      dry_run,
                                      changes,
                                      aborted,
                                      outlook};
  co_return http::json_response(200, to_body(body));
}

}  // namespace

Task<std::vector<findings::DiskFacts>> collect_disk_facts(Context& context) {
  std::vector<std::string> nodes;
  context.broker.view()->members.for_each([&](const auto& m) { nodes.push_back(m->id); });
  const operations::DisksByNode reports = co_await ask(context, std::move(nodes));
  const metastore::ViewPtr view = context.broker.view();
  metastore::DiskLoads loads = metastore::disk_loads(*view);
  std::vector<findings::DiskFacts> all;
  view->members.for_each([&](const auto& m) {
    for (const DiskRow& row : rows_of(*m, loads, reports)) all.push_back(facts_of(*m, row));
  });
  co_return all;
}

Task<http::Response> list_disks(Context& context, http::Request request) {
  auto only = parse_quarantine_query(http::Query(request.query()));
  if (!only) co_return fail(context.env.log, "list disks", only.error());
  std::vector<std::string> nodes;
  context.broker.view()->members.for_each([&](const std::shared_ptr<const Member>& m) {
    if (only.value().value_or(m->id) == m->id) nodes.push_back(m->id);
  });
  if (only.value() && nodes.empty()) {
    co_return http::error_response(404, cat("member not found: ", *only.value()));
  }
  const operations::DisksByNode reports = co_await ask(context, std::move(nodes));
  co_return http::json_response(200, to_body(disks_of(*context.broker.view(), reports)));
}

Task<http::Response> drain_disk(Context& context, http::Request request) {
  return change_drain(context, std::move(request), true);
}

Task<http::Response> cancel_disk_drain(Context& context, http::Request request) {
  return change_drain(context, std::move(request), false);
}

}  // namespace narad::api
