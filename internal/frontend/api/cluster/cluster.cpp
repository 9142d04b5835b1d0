// Handler that lists the members from the local replica, with the status of each drain.
#include <algorithm>
#include <map>

#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/frontend/api/cluster/findings.h"
#include "internal/frontend/api/cluster/node_status.h"
#include "internal/frontend/api/cluster/operation_json.h"
#include "internal/frontend/api/cluster/replica_json.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/json/writer.h"

namespace narad::api {

namespace {

constexpr Nanos kStatusDeadline = std::chrono::milliseconds(1500);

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

// What the leader and the members report. Without `detail`, only the drains are queried.
struct Reported {
  std::vector<DrainVerdict> drains;
  operations::ReportsByNode reports;
  operations::QuarantineByNode quarantined;
};

// Runs the queries at the same time, so that the list is returned within two seconds.
Task<Reported> ask_members(Context& context, bool detail) {
  Reported out;
  if (!detail) {
    out.drains = co_await context.admin.drains();
    co_return out;
  }
  std::vector<std::string> alive;
  context.broker.view()->members.for_each([&](const auto& m) {
    if (m->status == metastore::MemberStatus::alive) alive.push_back(m->id);
  });
  ConcurrentTasks queries(context.env);
  const auto drains = queries.add(context.admin.drains());
  const auto reports = queries.add(context.admin.move_reports(alive, kStatusDeadline));
  const auto quarantined = queries.add(context.admin.quarantine(alive, kStatusDeadline));
  co_await queries.run();
  co_return Reported{std::move(drains->value()), std::move(reports->value()),
                     std::move(quarantined->value())};
}

// The leader records heartbeats in the metastore every few seconds. The only member of a cluster is
// the node that serves the request, and it may send no heartbeats at all.
std::int64_t heartbeat_age_seconds(const metastore::State& state, const metastore::Member& member,
                                   UnixMillis now) {
  if (state.members.size() == 1) return 0;
  return std::max<std::int64_t>(now.value() - member.last_seen.value(), 0) / 1000;
}

// Writes the release from the member's live report, or else from its metastore row.
void write_release_of(json::Writer& w, const metastore::Member& member,
                      const operations::ReportsByNode& reports) {
  if (const auto at = reports.find(member.id); at != reports.end() && at->second) {
    const NodeRelease& release = at->second.value().release;
    w.member("version", release.version).member("feature_level", release.feature_level);
  } else if (member.feature_level != 0) {
    w.member("version", member.version).member("feature_level", member.feature_level);
  }
}

void write_disk_of(json::Writer& w, const std::string& node,
                   const operations::ReportsByNode& reports) {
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

// The period, on this node's clock, in which the members made their reports.
struct ReportPeriod {
  UnixMillis begin, end;
};

// A slow response must not look like a wrong clock, so only the distance from the period counts.
std::int64_t clock_offset_ms(const wire::HostStatus& host, ReportPeriod period) {
  const UnixMillis reported = std::clamp(host.time, UnixMillis(0), UnixMillis(INT64_MAX / 4));
  return reported.value() - std::min(std::max(reported, period.begin), period.end).value();
}

void write_host_of(json::Writer& w, const std::string& node,
                   const operations::ReportsByNode& reports, ReportPeriod period) {
  const auto at = reports.find(node);
  if (at == reports.end() || !at->second || !at->second.value().host) return;
  const wire::HostStatus& host = *at->second.value().host;
  w.member("clock_offset_ms", clock_offset_ms(host, period));
  if (host.previous_secret) w.member("previous_secret", true);
  if (!host.broken_links.empty()) {
    w.key("broken_links").begin_array();
    for (const std::string& link : host.broken_links) w.value(link);
    w.end_array();
  }
  w.key("certificates").begin_array();
  for (const wire::ExpiringCertificate& c : host.certificates) {
    w.begin_object().member("use", c.use).member("subject", c.subject);
    w.member("expires_at", c.expires.value() / 1000).end_object();
  }
  w.end_array();
}

// Counts of a member's partitions.
struct MemberLoad {
  std::uint64_t owned = 0, outbound = 0, inbound = 0;
  std::uint64_t owned_replicated = 0, followed = 0, out_of_sync = 0;
};

// The keys point into `state`.
std::map<std::string_view, MemberLoad> member_loads(const metastore::State& state) {
  std::map<std::string_view, MemberLoad> loads;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (const Assignment& a : row->assignments) {
      if (a.owner_node.empty()) continue;
      for (const PartitionReplica& replica : a.replicas) {
        MemberLoad& holder = loads[replica.node];
        ++(replica.node == a.owner_node ? holder.owned_replicated : holder.followed);
        if (!shown_in_sync(state, a, replica)) ++holder.out_of_sync;
      }
      ++loads[a.owner_node].owned;
      for (const PartitionReplica& replica : a.goal.empty() ? a.goal : a.replicas) {
        if (entry_on(a.goal, replica.node) == nullptr) {
          ++loads[replica.node].outbound;
        } else if (is_adding(a, replica.node)) {
          ++loads[replica.node].inbound;
        }
      }
      if (a.target_node.empty()) continue;
      ++loads[a.owner_node].outbound;
      ++loads[a.target_node].inbound;
    }
  });
  return loads;
}

void add_report(findings::MemberFacts& facts, const wire::MoveReports& report,
                ReportPeriod period) {
  facts.version = report.release.version;
  facts.partitions_data_missing = report.partitions_missing;
  if (!report.host) return;
  const wire::HostStatus& host = *report.host;
  facts.clock_offset_ms = clock_offset_ms(host, period);
  for (const wire::ExpiringCertificate& c : host.certificates)
    facts.certificates.push_back({c.subject, c.expires.value() / 1000});
  facts.previous_secret = host.previous_secret;
  facts.broken_links = host.broken_links;
  facts.troubles = host.troubles;
  facts.alerts = host.alerts;
  facts.settings = host.settings;
}

}  // namespace

Task<std::vector<findings::MemberFacts>> collect_member_facts(Context& context) {
  const UnixMillis asked = context.env.clock.wall_millis();
  const Reported reported = co_await ask_members(context, true);
  const ReportPeriod period{asked, context.env.clock.wall_millis()};
  const operations::ClusterInfo info = context.admin.cluster_info();
  std::vector<findings::MemberFacts> all;
  context.broker.view()->members.for_each([&](const auto& m) {
    findings::MemberFacts facts{m->id, m->status != metastore::MemberStatus::dead,
                                info.is_voter(m->id), m->zone, m->version};
    if (m->held()) facts.held_until_s = m->held_until().value() / 1000;
    const auto report = answer_of(reported.reports, *m);
    const auto kept = answer_of(reported.quarantined, *m);
    if (report) add_report(facts, *report.value(), period);
    if (kept) facts.quarantined_copies = kept.value()->copies.size() + kept.value()->left_out;
    if (!report || !kept) facts.status_error = (report ? kept.error() : report.error()).text();
    all.push_back(std::move(facts));
  });
  co_return all;
}

Task<http::Response> list_members(Context& context, http::Request request) {
  const auto detail = parse_members_query(http::Query(request.query()));
  if (!detail) co_return fail(context.env.log, "list members", detail.error());
  const UnixMillis asked = context.env.clock.wall_millis();
  const Reported reported = co_await ask_members(context, detail.value());
  Drains drains;
  for (const DrainVerdict& v : reported.drains) drains.emplace(v.node, &v);
  const UnixMillis now = context.env.clock.wall_millis();
  const metastore::ViewPtr view = context.broker.view();
  std::map<std::string_view, MemberLoad> loads = member_loads(*view);
  const operations::ClusterInfo info = context.admin.cluster_info();
  const auto role_of = [&](const std::string& id) {
    const auto at = info.roles.find(id);
    return at == info.roles.end() ? std::string_view("none") : std::string_view(at->second);
  };
  json::Writer w;
  w.begin_object().key("members").begin_array();
  view->members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    if (m->id == info.removed) return;
    const MemberLoad load = loads[m->id];
    w.begin_object()
        .member("id", m->id)
        .member("addr", m->http_addr)
        .member("status", to_string(m->status))
        .member("draining", m->draining)
        .member("owned_partitions", load.owned)
        .member("outbound_moves", load.outbound)
        .member("role", role_of(m->id))
        .member("cluster_addr", m->cluster_addr)
        .member("last_seen_ms", m->last_seen)
        .member("voter", info.is_voter(m->id))
        .member("leader", m->id == info.leader)
        .member("heartbeat_age_seconds", heartbeat_age_seconds(*view, *m, now));
    if (load.owned_replicated + load.followed > 0) {
      w.member("owned_replicated_partitions", load.owned_replicated);
      w.member("followed_partitions", load.followed)
          .member("out_of_sync_partitions", load.out_of_sync);
    }
    if (!m->zone.empty()) w.member("zone", m->zone);
    if (m->held()) w.member("held_until", m->held_until().value() / 1000);
    if (m->faulty()) w.member("fault", metastore::why_faulty(*m, ""));
    if (detail.value()) w.member("inbound_moves", load.inbound);
    write_disk_of(w, m->id, reported.reports);
    write_release_of(w, *m, reported.reports);
    write_host_of(w, m->id, reported.reports, {asked, now});
    write_drain_of(w, *m, drains);
    if (detail.value()) write_node_status(w, *view, *m, reported.reports, reported.quarantined);
    w.end_object();
  });
  w.end_array().member("leader", info.leader).end_object();
  co_return http::json_response(200, w.take() + "\n");
}

}  // namespace narad::api
