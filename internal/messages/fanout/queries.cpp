#include "internal/messages/fanout/queries.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::fanout {
namespace {

using FanoutRpc = peer::Rpc<wire::FanoutQuery, wire::FanoutReport>;

constexpr FanoutRpc query_at(std::string_view path, Nanos deadline) {
  return {{.path = path, .lane = peer::Lane::control, .deadline = deadline, .error_status = 503},
          {wire::encode, wire::decode_fanout_query},
          {wire::encode, wire::decode_fanout_report, peer::kJsonBody}};
}
constexpr FanoutRpc kLagQuery = query_at("/peer/v1/fanout/lag", std::chrono::milliseconds(1500));
// An owner may have to recover a log before it can report its range.
constexpr FanoutRpc kRangesQuery = query_at("/peer/v1/fanout/ranges", std::chrono::seconds(5));

}  // namespace

Queries::Queries(Env& env, std::string node_id, metastore::Proposer& metastore,
                 storage::Partitions& partitions, Engine& engine, peer::Caller* peers)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(metastore),
      partitions_(partitions),
      engine_(engine),
      peers_(peers),
      all_(env) {}

const FanoutRpc& Queries::rpc_of(Kind kind) { return kind == Kind::lag ? kLagQuery : kRangesQuery; }

// ---- asking ------------------------------------------------------------------------------------

Task<std::vector<ChildLag>> Queries::lag(metastore::ViewPtr view, std::string parent) {
  std::vector<ChildLag> children;
  const metastore::TopicRowPtr topic = view->topics.get(parent);
  if (!topic || topic->topic.children.empty()) co_return children;
  const Reports reports = co_await ask_owners(Kind::lag, topic);
  std::map<std::pair<PartitionId, std::uint64_t>, std::uint64_t> lags;  // by partition and epoch
  for (const auto& [node, report] : reports) {
    if (!report) continue;
    for (const wire::CursorLag& cursor : report.value().cursors) {
      const Assignment* row = view->assignment(parent, cursor.partition);
      if (row == nullptr || row->owner_node != node) continue;
      lags[{cursor.partition, cursor.epoch}] = cursor.lag;
    }
  }
  for (const std::string& name : topic->topic.children) {
    const auto* row = view->topics.find(name);
    const auto epoch = row ? parse_hex16(row->topic.attach_epoch) : std::nullopt;
    ChildLag& child = children.emplace_back();
    child.child = name;
    child.partitions.resize(topic->assignments.size());
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const auto at = epoch ? lags.find({PartitionId(p), *epoch}) : lags.end();
      if (at != lags.end()) child.partitions[p] = at->second;
      if (!topic->assignments[p].used) child.partitions[p] = 0;
    }
  }
  co_return children;
}

Task<Result<std::vector<metastore::OffsetRange>>> Queries::ranges(metastore::TopicRowPtr topic) {
  const Reports reports = co_await ask_owners(Kind::ranges, topic);
  std::vector<metastore::OffsetRange> ranges(topic->assignments.size());
  for (std::uint32_t p = 0; p < ranges.size(); ++p) {
    const Assignment& row = topic->assignments[p];
    if (!row.used) continue;
    const auto failed = [&](std::string_view why) {
      return Error(Errc::unavailable, cat("node ", row.owner_node, ", the owner of partition ",
                                          topic->topic.name, "/", p, ": ", why));
    };
    const Result<wire::FanoutReport>& report = reports.at(row.owner_node);
    if (!report) co_return failed(report.error().text());
    const std::vector<wire::PartitionRange>& reported = report.value().ranges;
    const auto at = std::ranges::find(reported, PartitionId(p), &wire::PartitionRange::partition);
    if (at == reported.end() || at->owned_by_move != row.owned_by_move) {
      co_return failed("the partition has just been moved");
    }
    ranges[p] = {at->oldest, at->hwm};
  }
  co_return ranges;
}

Task<Queries::Reports> Queries::ask_owners(Kind kind, metastore::TopicRowPtr topic) {
  std::set<std::string> owners;
  for (const Assignment& row : topic->assignments) {
    if (row.used) owners.insert(row.owner_node);
  }
  wire::FanoutQuery query{topic->topic.name, topic->topic.incarnation, metastore_.view()->applied};
  return all_.ask({owners.begin(), owners.end()}, rpc_of(kind).deadline,
                  [this, kind, query](std::string node, Nanos) {
                    return node == node_id_ ? answer(kind, query)
                                            : call(std::move(node), kind, query);
                  });
}

Task<Result<wire::FanoutReport>> Queries::call(std::string node, Kind kind,
                                               wire::FanoutQuery query) {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::Member* member = view->members.find(node);
  if (peers_ == nullptr || member == nullptr || member->status != metastore::MemberStatus::alive) {
    co_return Error(Errc::unavailable, "the node is dead");
  }
  co_return co_await peer::ask(*peers_, std::move(node), rpc_of(kind), std::move(query));
}

// ---- answering ---------------------------------------------------------------------------------

void Queries::add_routes(peer::Server& server) {
  for (const Kind kind : {Kind::ranges, Kind::lag}) {
    peer::serve(server, rpc_of(kind), std::bind_front(&Queries::answer, this, kind));
  }
}

Task<Result<wire::FanoutReport>> Queries::answer(Kind kind, wire::FanoutQuery query) {
  wire::FanoutReport report;
  if (kind == Kind::lag) {
    report.cursors = engine_.lags(query.topic);
    co_return report;
  }
  // A cursor of an earlier attachment must not copy the records past the watermark that is reported
  // here: the new attachment may delay them.
  const Deadline end = Deadline::after(env_, rpc_of(kind).deadline);
  const auto has_applied = [&] { return metastore_.view()->applied >= query.applied; };
  if (!co_await metastore_.changed().wait_until(end, has_applied))
    co_return Error(Errc::unavailable, "its metadata is behind");
  const metastore::TopicRowPtr topic = metastore_.view()->topics.get(query.topic);
  if (!topic || topic->topic.incarnation != query.incarnation) {
    co_return Error(Errc::not_found, "the topic was deleted");
  }
  for (const OwnedPartition& partition : owned_partitions(*topic, node_id_)) {
    NARAD_CO_TRY(auto range, co_await read_range(env_, partitions_, partition));
    // A new owner learns which of its last records are committed only when its epoch has begun.
    if (const auto open = partitions_.find_open(partition.id);
        open && open->role && range.watermark < open->log->view()->hwm) {
      const std::shared_ptr<storage::ReplicaRole> role = open->role;
      NARAD_CO_TRY(co_await role->wait_until_shared());
      range.watermark = open->log->hwm();
    }
    engine_.reported(partition.id, range.watermark);
    report.ranges.push_back(
        {partition.id.partition, partition.ownership.by_move, range.oldest, range.watermark});
  }
  co_return report;
}

}  // namespace narad::fanout
