#include "internal/replication/replicas/departures.h"

#include <set>
#include <utility>

#include "internal/cluster/peer/rpc.h"
#include "internal/replication/replicas/owner.h"
#include "internal/replication/replicas/replica_calls.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

constexpr Nanos kDepartureLook = std::chrono::milliseconds(10);

}  // namespace

void Departures::add_route(peer::Server& server) {
  server.route(rpc::kDepart, [this](peer::Sender from, const http::Request&) {
    return serve(std::move(from.node_id));
  });
}

Task<void> Departures::depart() {
  std::set<std::string> owners;
  context_.metastore.view()->topics.for_each([&](const metastore::TopicRowPtr& topic) {
    if (!topic->topic.replicated()) return;
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& row = topic->assignments[p];
      const PartitionReplica* own = row.replica_on(context_.node_id);
      if (own != nullptr && row.is_in_sync(*own)) owners.insert(row.owner_node);
    }
  });
  owners.erase(context_.node_id);
  ConcurrentTasks calls(context_.env);
  for (const std::string& owner : owners) {
    calls.add(
        peer::send(caller_, owner, rpc::kDepart, {}, planned_patience(context_.options.silence)));
  }
  co_await calls.run();
  context_.stop = Stop::departed;
}

Task<http::Response> Departures::serve(std::string node) {
  // A node that has departed itself writes nothing more.
  if (context_.stop != Stop::departed) {
    context_.departing.insert(node);
    tasks_.spawn("replication: departure", forget_later(node));
    tell_owners();
    while (context_.departing.contains(node) && remind_waiting_owners())
      co_await sleep_for(context_.env, kDepartureLook);
  }
  http::Response response;
  response.status = 204;
  co_return response;
}

Task<void> Departures::forget_later(std::string node) {
  co_await sleep_for(context_.env, planned_patience(context_.options.silence));
  const auto mark = context_.departing.find(node);
  NARAD_ASSERT(mark != context_.departing.end());
  context_.departing.erase(mark);
  tell_owners();
}

void Departures::tell_owners() {
  for (const auto& open : context_.partitions.open_now()) {
    if (const auto owner = std::dynamic_pointer_cast<Owner>(open->role))
      owner->departures_changed();
  }
}

bool Departures::remind_waiting_owners() {
  bool awaits = false;
  for (const auto& open : context_.partitions.open_now()) {
    const auto owner = std::dynamic_pointer_cast<Owner>(open->role);
    if (!owner || !owner->awaits_departure()) continue;
    owner->departures_changed();
    awaits = true;
  }
  return awaits;
}

}  // namespace narad::replication
