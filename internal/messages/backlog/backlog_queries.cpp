#include "internal/messages/backlog/backlog_queries.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "internal/cluster/peer/rpc.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::backlog {
namespace {

constexpr peer::Rpc<wire::BacklogQuery, wire::BacklogReport> kBacklog{
    {.path = "/peer/v1/backlog",
     .lane = peer::Lane::control,
     .deadline = std::chrono::milliseconds(1500)},
    {wire::encode, wire::decode_backlog_query},
    {wire::encode, wire::decode_backlog_report, peer::kJsonBody}};

using Reports = std::map<std::string, Result<wire::BacklogReport>>;  // by node id

const wire::TopicBacklog* find_topic(const Result<wire::BacklogReport>& report,
                                     const Topic& wanted) {
  if (!report) return nullptr;
  const auto& topics = report.value().topics;
  const auto topic = std::ranges::lower_bound(topics, wanted.name, {}, &wire::TopicBacklog::topic);
  const bool same = topic != topics.end() && topic->topic == wanted.name &&
                    topic->incarnation == wanted.incarnation;
  return same ? &*topic : nullptr;
}

std::uint64_t count_consumers(const Reports& reports, const Topic& wanted) {
  std::set<std::uint32_t> distinct;
  for (const auto& [node, report] : reports) {
    if (const wire::TopicBacklog* topic = find_topic(report, wanted))
      distinct.insert(topic->consumers.begin(), topic->consumers.end());
  }
  return distinct.size();
}

// Returns what the owner reported about the partition, or null. A report of any other node is
// ignored, so a partition that is moving counts once.
const wire::PartitionBacklog* find_reported(
    const Reports& reports, const metastore::TopicRow& row, PartitionId partition,
    std::vector<wire::PartitionBacklog> wire::TopicBacklog::* list =
        &wire::TopicBacklog::partitions) {
  const auto owner = reports.find(row.assignments[partition.value()].owner_node);
  const wire::TopicBacklog* topic =
      owner == reports.end() ? nullptr : find_topic(owner->second, row.topic);
  if (topic == nullptr) return nullptr;
  const auto found =
      std::ranges::find((topic->*list), partition, &wire::PartitionBacklog::partition);
  return found == (topic->*list).end() ? nullptr : &*found;
}

void add_to_disks(const Assignment& row, const wire::PartitionBacklog& reported,
                  std::vector<DiskShare>& shares) {
  const DiskShare in_sync{
      {}, {}, reported.finished_bytes, reported.freeable_bytes, reported.growth};
  const DiskShare behind{{}, {}, 0, 0, reported.growth, reported.finished_bytes};
  const auto add = [&](const PartitionReplica& replica, const DiskShare& figures) {
    auto at = std::ranges::find_if(shares, [&](const DiskShare& share) {
      return share.node == replica.node && share.disk == replica.disk;
    });
    if (at == shares.end()) at = shares.insert(at, {replica.node, replica.disk});
    at->add(figures);
  };
  if (!row.replicated()) add(row.owner(), in_sync);
  for (const PartitionReplica& replica : row.replicas)
    add(replica, row.is_in_sync(replica) ? in_sync : behind);
}

// `is_cut_off` says that the other nodes may have gone on without this one.
messages::TopicBacklog add_up(const Reports& reports, const metastore::TopicRow& row,
                              bool is_cut_off) {
  messages::TopicBacklog total;
  const auto add_space = [&](const wire::PartitionBacklog& reported) {
    add_to_disks(row.assignments[reported.partition.value()], reported, total.on_disks);
    if (reported.held.bytes <= total.held.bytes) return;
    total.held = reported.held;
    total.held_in = reported.partition;
  };
  for (std::uint32_t p = 0; p < row.assignments.size(); ++p) {
    const bool is_unused = !storage::may_have_records(row.assignments[p]);
    if (is_cut_off && (is_unused || row.topic.replicated())) {
      ++total.partitions_unavailable;
      continue;
    }
    if (is_unused) continue;  // it is known to be empty, whoever owns it
    const wire::PartitionBacklog* reported = find_reported(reports, row, PartitionId(p));
    if (reported == nullptr) {
      ++total.partitions_unavailable;
      reported = find_reported(reports, row, PartitionId(p), &wire::TopicBacklog::uncounted);
      if (reported != nullptr) add_space(*reported);
      continue;
    }
    total.messages += reported->messages;
    total.in_flight += reported->in_flight;
    total.delayed += reported->delayed;
    total.exhausted += reported->exhausted;
    total.behind_key += reported->behind_key;
    total.size_bytes += reported->size_bytes;
    total.finished_bytes += reported->finished_bytes;
    total.freeable_bytes += reported->freeable_bytes;
    add_space(*reported);
    total.oldest_age_ms = std::max(total.oldest_age_ms, reported->oldest_age_ms);
    total.stored_for_ms = std::max(total.stored_for_ms, reported->stored_for_ms);
    total.partitions_at_ack_limit += reported->at_ack_limit ? 1 : 0;
    total.produced_per_ks += reported->produced_per_ks;
    total.settled_per_ks += reported->settled_per_ks;
    total.failed_per_ks += reported->failed_per_ks;
    total.dead_lettered_per_ks += reported->dead_lettered_per_ks;
    total.ready_age_ms = std::max(total.ready_age_ms, reported->ready_age_ms);
  }
  return total;
}

messages::TopicBacklog::InParent count_in_parent(const Reports& reports, const Topic& child,
                                                 const metastore::TopicRow& parent) {
  messages::TopicBacklog::InParent total;
  for (PartitionId p(0); p.value() < parent.assignments.size(); p = p.next()) {
    const Assignment& row = parent.assignments[p.value()];
    if (!row.used) continue;
    const auto owner = reports.find(row.owner_node);
    const wire::TopicBacklog* topic =
        owner == reports.end() ? nullptr : find_topic(owner->second, child);
    const wire::Uncopied* found = nullptr;
    if (topic != nullptr) {
      const auto at = std::ranges::find(topic->in_parent, p, &wire::Uncopied::partition);
      if (at != topic->in_parent.end()) found = &*at;
    }
    total.complete = total.complete && found != nullptr;
    if (found != nullptr) total.messages += found->messages;
  }
  return total;
}

std::vector<wire::Uncopied> uncopied_to(const Topic& child,
                                        const std::vector<wire::CursorLag>& lags) {
  const std::optional<std::uint64_t> epoch = parse_hex16(child.attach_epoch);
  std::vector<wire::Uncopied> all;
  for (const wire::CursorLag& cursor : lags) {
    if (cursor.epoch == epoch) all.push_back({cursor.partition, cursor.lag});
  }
  return all;
}

}  // namespace

BacklogQueries::BacklogQueries(Env& env, std::string node_id, const metastore::Proposer& metastore,
                               const BacklogTracker& tracker, const ConsumerTable& consumers,
                               peer::Caller* peers)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(metastore),
      tracker_(tracker),
      consumers_(consumers),
      peers_(peers),
      limits_(env, std::bind_front(&BacklogQueries::call, this)),
      all_(env) {}

Task<void> BacklogQueries::stop() {
  co_await limits_.stop();
  co_await all_.stop();
}

// ---- asking ------------------------------------------------------------------------------------

Task<messages::BacklogSummary> BacklogQueries::summarize(
    std::vector<metastore::TopicRowPtr> topics) {
  messages::BacklogSummary summary;
  if (topics.empty()) co_return summary;
  std::set<std::string> owners;
  for (const metastore::TopicRowPtr& topic : topics) {
    for (const Assignment& row : topic->assignments) {
      if (row.used) owners.insert(row.owner_node);
    }
  }
  const wire::BacklogQuery query{topics.front()->topic.name, topics.back()->topic.name};
  // Any member may have consumers.
  std::set<std::string> asked = owners;
  metastore_.view()->members.for_each([&](const auto& member) { asked.insert(member->id); });
  auto asking =
      all_.ask({asked.begin(), asked.end()}, kBacklog.deadline,
               [this, query](std::string node, Nanos) { return call(std::move(node), query); });
  const Reports reports = co_await std::move(asking);
  for (const std::string& node : owners) {
    if (const auto& report = reports.at(node); !report)
      summary.unavailable_nodes[node] = report.error().text();
  }
  const bool all_answered =
      std::ranges::all_of(reports, [](const auto& item) { return item.second.has_value(); });
  summary.has_all_consumers = all_answered;
  const bool is_cut_off = !all_answered && !metastore_.caught_up();
  const metastore::ViewPtr view = metastore_.view();
  for (const auto& topic : topics) {
    summary.topics.push_back(add_up(reports, *topic, is_cut_off));
    if (const metastore::TopicRow* parent = view->topics.find(topic->topic.parent))
      summary.topics.back().in_parent = count_in_parent(reports, topic->topic, *parent);
    summary.topics.back().consumers = count_consumers(reports, topic->topic);
  }
  co_return summary;
}

Task<Result<void>> BacklogQueries::admit(metastore::TopicRowPtr topic, Nanos interval) {
  limits_.forget_deleted(*metastore_.view());
  return limits_.admit(std::move(topic), interval);
}

Task<Result<wire::BacklogReport>> BacklogQueries::call(std::string node, wire::BacklogQuery query) {
  if (node == node_id_) co_return report(query);
  const metastore::ViewPtr view = metastore_.view();
  const metastore::Member* member = view->members.find(node);
  if (peers_ == nullptr || member == nullptr || member->status != metastore::MemberStatus::alive) {
    co_return Error(Errc::unavailable, "the node is dead");
  }
  co_return co_await peer::ask(*peers_, std::move(node), kBacklog, std::move(query));
}

// ---- responding --------------------------------------------------------------------------------

void BacklogQueries::add_route(peer::Server& server) {
  peer::serve(server, kBacklog, std::bind_front(&BacklogQueries::report, this));
}

wire::BacklogReport BacklogQueries::report(const wire::BacklogQuery& query) const {
  const metastore::ViewPtr view = metastore_.view();
  auto topics = view->topics.after(query.first, wire::kBacklogTopicsMax - 1);
  if (auto first = view->topics.get(query.first)) topics.insert(topics.begin(), std::move(first));
  wire::BacklogReport report;
  std::map<std::string, std::vector<wire::CursorLag>> lags;  // by parent
  for (const metastore::TopicRowPtr& topic : topics) {
    const std::string& name = topic->topic.name;
    if (name > query.last) break;
    wire::TopicBacklog own{name, topic->topic.incarnation, {}};
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& row = topic->assignments[p];
      if (!row.used || row.owner_node != node_id_) continue;
      const auto found = tracker_.find({name, PartitionId(p)}, row);
      if (!found) {
        if (const HeldSpace held = tracker_.held({name, PartitionId(p)}); held.bytes > 0)
          own.uncounted.push_back(
              {.partition = PartitionId(p), .size_bytes = held.bytes, .held = held});
        continue;
      }
      const BacklogFigures& figures = found->figures;
      // Acks behind a message that waits do not count against the limit.
      const bool at_limit =
          found->oldest_is_due && figures.exhausted == 0 && found->ready() > 0 &&
          std::cmp_greater_equal(figures.acked_ahead, topic->topic.max_acked_ahead_per_partition);
      own.partitions.push_back(
          {PartitionId(p), figures.backlog, figures.in_flight, figures.size_bytes,
           found->oldest_age_ms, figures.delayed, figures.exhausted, found->stored_for_ms, at_limit,
           found->per_ks.produced, found->per_ks.settled, found->ready_age_ms, figures.behind_key,
           figures.finished_bytes, figures.size_bytes - found->counted_bytes, found->held,
           found->growth, found->per_ks.failed, found->per_ks.dead_lettered});
    }
    for (const ConsumerTable::Key key : consumers_.keys_of(env_.clock.mono(), own.incarnation))
      own.consumers.push_back(static_cast<std::uint32_t>(key >> 32));
    if (const std::string& parent = topic->topic.parent; !parent.empty() && lags_) {
      if (!lags.contains(parent)) lags[parent] = lags_(parent);
      own.in_parent = uncopied_to(topic->topic, lags[parent]);
    }
    if (!own.partitions.empty() || !own.consumers.empty() || !own.in_parent.empty() ||
        !own.uncounted.empty())
      report.topics.push_back(std::move(own));
  }
  return report;
}

}  // namespace narad::backlog
