// Handler that lists the members from the local replica, with the status of each drain.
#include <map>

#include "internal/api/operation_json.h"
#include "internal/api/query_fields.h"
#include "internal/api/routes.h"
#include "internal/api/status.h"
#include "pkg/json/writer.h"

namespace narad::api {

namespace {

using Drains = std::map<std::string_view, const DrainVerdict*>;

// A leaving member has no remaining reasons. A draining member without a verdict gets no drain
// fields: its drain started after the verdicts were collected.
void write_drain_of(json::Writer& w, const metastore::Member& member, const Drains& drains) {
  const auto at = drains.find(member.id);
  if (member.leaving) {
    DrainVerdict waits_for_nothing;
    waits_for_nothing.leaving = true;
    write_drain(w, waits_for_nothing);
  } else if (member.draining && at != drains.end()) {
    write_drain(w, *at->second);
  }
}

// The deadline is short so that, together with drains(), the list is returned within two seconds.
Task<ReportsByNode> ask_members(Context& context) {
  std::vector<std::string> alive;
  context.broker.view()->members.for_each([&](const auto& m) {
    if (m->status == metastore::MemberStatus::alive) alive.push_back(m->id);
  });
  return context.admin.move_reports(std::move(alive), std::chrono::milliseconds(400));
}

// Writes the release from the member's live report, or else from its metastore row.
void write_release_of(json::Writer& w, const metastore::Member& member,
                      const ReportsByNode& reports) {
  if (const auto at = reports.find(member.id); at != reports.end() && at->second) {
    const NodeRelease& release = at->second.value().release;
    w.member("version", release.version).member("feature_level", release.feature_level);
  } else if (member.feature_level != 0) {
    w.member("version", member.version).member("feature_level", member.feature_level);
  }
}

void write_disk_of(json::Writer& w, const std::string& node, const ReportsByNode& reports) {
  const auto at = reports.find(node);
  if (at == reports.end() || !at->second) return;
  if (const std::uint64_t missing = at->second.value().partitions_missing; missing > 0) {
    w.member("partitions_data_missing", missing);
  }
  const wire::DiskUse& disk = at->second.value().disk;
  if (disk.total == 0) return;
  w.member("data_bytes", disk.data).member("disk_available_bytes", disk.available);
  w.member("disk_total_bytes", disk.total);
}

}  // namespace

Task<http::Response> list_members(Context& context, http::Request request) {
  const auto detail = parse_members_query(http::Query(request.query()));
  if (!detail) co_return fail(context.env.log, "list members", detail.error());
  ReportsByNode reports;
  if (detail.value()) reports = co_await ask_members(context);
  const std::vector<DrainVerdict> verdicts = co_await context.admin.drains();
  Drains drains;
  for (const DrainVerdict& v : verdicts) drains.emplace(v.node, &v);
  const metastore::ViewPtr view = context.broker.view();
  struct Load {
    std::uint64_t owned = 0, outbound = 0, inbound = 0;
  };
  std::map<std::string_view, Load> loads;
  view->topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (const Assignment& a : row->assignments) {
      if (a.owner_node.empty()) continue;
      Load& load = loads[a.owner_node];
      ++load.owned;
      if (a.target_node.empty()) continue;
      ++load.outbound;
      ++loads[a.target_node].inbound;
    }
  });
  const ClusterInfo info = context.admin.cluster_info();
  const auto role_of = [&](const std::string& id) {
    const auto at = info.roles.find(id);
    return at == info.roles.end() ? std::string_view("none") : std::string_view(at->second);
  };
  json::Writer w;
  w.begin_object().key("members").begin_array();
  view->members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    const Load load = loads[m->id];
    w.begin_object()
        .member("id", m->id)
        .member("addr", m->http_addr)
        .member("status", to_string(m->status))
        .member("draining", m->draining)
        .member("owned_partitions", load.owned)
        .member("outbound_moves", load.outbound)
        .member("role", role_of(m->id))
        .member("cluster_addr", m->cluster_addr)
        .member("last_seen_ms", m->last_seen);
    if (m->held()) w.member("held_until", m->held_until().value() / 1000);
    if (detail.value()) w.member("inbound_moves", load.inbound);
    write_disk_of(w, m->id, reports);
    write_release_of(w, *m, reports);
    write_drain_of(w, *m, drains);
    w.end_object();
  });
  w.end_array().member("leader", info.leader).end_object();
  co_return http::json_response(200, w.take() + "\n");
}

}  // namespace narad::api
