#include "internal/messages/backlog/consumer_queries.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "internal/cluster/peer/rpc.h"
#include "internal/messages/backlog/backlog_tracker.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"

namespace narad::backlog {
namespace {

// The request is a topic's id in hexadecimal, and the response is a wire::ConsumerReport.
constexpr peer::Procedure kConsumers{.path = "/peer/v1/consumers",
                                     .lane = peer::Lane::control,
                                     .deadline = std::chrono::milliseconds(1500)};

auto identity_of(const SeenConsumer& c) { return std::tie(c.user, c.client, c.address); }

// A consumer behind a load balancer is seen by several nodes.
std::vector<SeenConsumer> merge_sightings(std::vector<SeenConsumer> all) {
  std::ranges::sort(all, {}, identity_of);
  std::vector<SeenConsumer> merged;
  for (SeenConsumer& next : all) {
    if (merged.empty() || identity_of(merged.back()) != identity_of(next)) {
      merged.push_back(std::move(next));
      continue;
    }
    merged.back().idle_ms = std::min(merged.back().idle_ms, next.idle_ms);
    merged.back().waiting_polls += next.waiting_polls;
    merged.back().deliveries += next.deliveries;
    merged.back().load.add(next.load);
  }
  return merged;
}

metastore::TopicRowPtr topic_with(const metastore::State& state, Incarnation incarnation) {
  metastore::TopicRowPtr found;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    if (row->topic.incarnation == incarnation) found = row;
  });
  return found;
}

// Keeps those that hold the most leases. Returns whether any were left out.
bool limit_list(std::vector<SeenConsumer>& consumers) {
  if (consumers.size() <= kConsumersListedMax) return false;
  std::ranges::sort(consumers, std::greater(),
                    [](const SeenConsumer& c) { return c.load.in_flight; });
  consumers.resize(kConsumersListedMax);
  std::ranges::sort(consumers, {}, identity_of);
  return true;
}

}  // namespace

Task<messages::ConsumerList> ConsumerQueries::list(Incarnation topic) {
  std::map<std::string, ConcurrentTasks::Slot<Result<wire::ConsumerReport>>> reports{
      {node_id_, nullptr}};
  metastore_.view()->members.for_each([&](const auto& member) { reports[member->id]; });
  ConcurrentTasks calls(env_);
  for (auto& [node, answer] : reports) answer = calls.add(ask(node, topic));
  co_await calls.run();
  messages::ConsumerList out;
  std::set<std::pair<std::string, std::uint32_t>> counted;  // by node and partition
  for (const auto& [node, slot] : reports) {
    Result<wire::ConsumerReport>& answer = slot->value();
    if (!answer) {
      out.unavailable_nodes[node] = answer.error().text();
      continue;
    }
    for (const std::uint32_t partition : answer.value().counted) counted.emplace(node, partition);
    out.truncated = out.truncated || answer.value().truncated;
    std::ranges::move(answer.value().consumers, std::back_inserter(out.consumers));
  }
  out.consumers = merge_sightings(std::move(out.consumers));
  out.truncated = limit_list(out.consumers) || out.truncated;
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRowPtr row = topic_with(*view, topic);
  if (!row) co_return out;
  for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
    const Assignment& assignment = row->assignments[p];
    if (assignment.used && !counted.contains({assignment.owner_node, p}))
      ++out.partitions_unavailable;
  }
  co_return out;
}

Task<Result<wire::ConsumerReport>> ConsumerQueries::ask(std::string node, Incarnation topic) {
  if (node == node_id_) co_return report(topic);
  const metastore::ViewPtr view = metastore_.view();
  const metastore::Member* member = view->members.find(node);
  if (peers_ == nullptr || member == nullptr || member->status != metastore::MemberStatus::alive)
    co_return Error(Errc::unavailable, "the node is dead");
  auto sent = peer::send(*peers_, std::move(node), kConsumers, to_hex16(topic.value()));
  NARAD_CO_TRY(const std::string body, peer::body_of(co_await std::move(sent)));
  co_return wire::decode_consumer_report(body);
}

void ConsumerQueries::add_route(peer::Server& server) {
  server.route(kConsumers, [this](peer::Sender, http::Request r) { return serve(std::move(r)); });
}

Task<http::Response> ConsumerQueries::serve(http::Request request) const {
  const std::optional<std::uint64_t> topic = parse_hex16(request.body);
  if (!topic) co_return http::error_response(400, "the body is not the id of a topic");
  co_return http::json_response(200, wire::encode(report(Incarnation(*topic))));
}

wire::ConsumerReport ConsumerQueries::report(Incarnation topic) const {
  const Nanos now = env_.clock.mono();
  std::vector<SeenConsumer> all = table_.of(now, topic);
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRowPtr row = topic_with(*view, topic);
  std::vector<std::uint32_t> counted;
  for (std::uint32_t p = 0; row && p < row->assignments.size(); ++p) {
    if (row->assignments[p].owner_node != node_id_) continue;
    auto holders = tracker_.holders({row->topic.name, PartitionId(p)}, row->assignments[p]);
    if (!holders) continue;
    std::ranges::move(*holders, std::back_inserter(all));
    counted.push_back(p);
  }
  all = merge_sightings(std::move(all));
  const bool truncated = limit_list(all) || table_.is_incomplete(now, topic);
  return {std::move(all), truncated, std::move(counted)};
}

}  // namespace narad::backlog
