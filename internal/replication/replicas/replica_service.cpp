#include "internal/replication/replicas/replica_service.h"

#include <algorithm>
#include <array>
#include <utility>

#include "internal/core/model/disks/data_missing.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/status.h"
#include "internal/replication/replicas/owner.h"
#include "internal/replication/replicas/rejoin.h"
#include "internal/replication/replicas/replica_calls.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/seglog/new_log.h"

namespace narad::replication {
namespace {

constexpr Nanos kStateDeadline = std::chrono::seconds(5);
constexpr Nanos kLaggingInterval = std::chrono::milliseconds(500);
constexpr Nanos kResignInterval = std::chrono::seconds(1);
// The successor may not have applied its ownership at the first of these.
constexpr std::array<Nanos, 2> kWakeDelays{std::chrono::milliseconds(250), std::chrono::seconds(2)};
constexpr Nanos kStopDelayMax = std::chrono::milliseconds(500);
// Idle partitions that are opened for one node at a time, and how long each keeps its place.
constexpr std::size_t kOpenedAtOnce = 4;
constexpr Nanos kPlaceKept = std::chrono::seconds(5);

// Returns null unless the partition is open and replicated.
Owner* owner_of(const std::shared_ptr<storage::OpenPartition>& owned) {
  return owned ? dynamic_cast<Owner*>(owned->role.get()) : nullptr;
}

Task<bool> flush_owner(std::shared_ptr<Owner> owner, Deadline deadline) {
  co_await owner->flush(deadline);
  co_return true;
}

http::Response respond(const Result<ReplicaState>& state) {
  if (!state)
    return http::json_response(wire::status_of(state.error().code()),
                               wire::encode_error(state.error()));
  http::Response response;
  response.body = encode(state.value());
  response.content_type = "application/octet-stream";
  return response;
}

Task<http::Response> serve_state(Followers* followers, peer::Sender sender, http::Request request) {
  auto ref = decode_ref(request.body);
  if (!ref) co_return respond(ref.error());
  co_return respond(co_await followers->state(std::move(sender.node_id), std::move(ref).value()));
}

Task<http::Response> serve_append(Followers* followers, peer::Sender sender,
                                  http::Request request) {
  auto call = decode_append(std::exchange(request.body, {}));
  if (!call) co_return respond(call.error());
  co_return respond(co_await followers->append(std::move(sender.node_id), std::move(call).value()));
}

}  // namespace

Service::Service(Env& env, Options options, metastore::Proposer& metastore,
                 storage::Partitions& partitions, peer::Caller& caller)
    : context_(env, options, metastore, partitions, caller),
      followers_(context_),
      hand_overs_(context_),
      tasks_(env),
      departures_(context_, caller, tasks_) {
  partitions.replicate_with(this);
  context_.handing_over = [this](const TopicPartition& id, Incarnation incarnation) {
    tasks_.spawn("replication: wake successor", wake_successor(id, incarnation));
  };
}

void Service::add_routes(peer::Server& server) {
  const auto add = [&](const peer::Procedure& procedure, auto* serve) {
    auto handler = [this, serve](peer::Sender sender, http::Request request) {
      return serve(&followers_, std::move(sender), std::move(request));
    };
    server.route(procedure, handler);
  };
  add(rpc::kState, serve_state);
  add(rpc::kAppend, serve_append);
  departures_.add_route(server);
}

void Service::start() {
  tasks_.spawn("replication: views", follow_views());
  tasks_.spawn("replication: lagging followers", open_lagging());
  tasks_.spawn("replication: rejoin", rejoin_idle_partitions(context_));
  tasks_.spawn("replication: hand-overs", hand_overs_.run());
  tasks_.spawn("replication: hangs", context_.hangs.run([this] {
    for (const auto& owned : context_.partitions.open_now()) {
      if (owner_of(owned) != nullptr) context_.partitions.wake_topic(owned->id.topic);
    }
  }));
}

Task<void> Service::stop() {
  const Deadline deadline = Deadline::after(context_.env, kStopDelayMax);
  ConcurrentTasks flushes(context_.env);
  for (const auto& open : context_.partitions.open_now()) {
    if (auto owner = std::dynamic_pointer_cast<Owner>(open->role))
      flushes.add(flush_owner(std::move(owner), deadline));
  }
  co_await flushes.run();
  co_await departures_.depart();
  context_.partitions.replicate_with(nullptr);
  co_await tasks_.stop();
  // Otherwise an owner would propose to drop its followers once the connections are closed.
  for (const auto& owned : context_.partitions.open_now()) {
    if (const auto role = std::exchange(owned->role, nullptr)) co_await role->stop();
  }
}

Task<Result<ReplicaState>> Service::ask_state(PartitionReplica replica, TopicPartition id,
                                              Incarnation incarnation) {
  ReplicaRef ref{std::move(id), incarnation, std::move(replica.disk)};
  if (replica.node == context_.node_id) return followers_.state(context_.node_id, std::move(ref));
  return context_.call(std::move(replica.node), rpc::kState, encode(ref), kStateDeadline);
}

std::string Service::why_waiting(const TopicPartition& id) const {
  const Owner* owner = owner_of(context_.partitions.find_open(id));
  return owner != nullptr ? owner->why_waiting() : std::string();
}

bool Service::awaits_silent_member(const TopicPartition& id) const {
  const Owner* owner = owner_of(context_.partitions.find_open(id));
  return owner != nullptr && owner->awaits_silent_member();
}

std::size_t Service::count_waiting() const {
  const auto waits = [this](const std::shared_ptr<storage::OpenPartition>& open) {
    const Owner* owner = owner_of(open);
    if (owner == nullptr || owner->why_waiting().empty()) return false;
    const Row row = context_.row(open->id, open->incarnation);
    return row && row->owner_node == context_.node_id;
  };
  return static_cast<std::size_t>(std::ranges::count_if(context_.partitions.open_now(), waits));
}

std::vector<wire::MoveReport> Service::move_reports() const {
  std::vector<wire::MoveReport> reports;
  const metastore::ViewPtr view = context_.metastore.view();
  context_.for_each_unsettled(
      *view, [&](const std::string& topic, PartitionId p, const Assignment& row) {
        if (!row.moving()) return;
        wire::MoveReport& report = reports.emplace_back();
        report.move = {{topic, p}, row.incarnation, row.move_id};
        report.source = context_.node_id;
        const bool copies = std::ranges::any_of(row.goal, [&](const PartitionReplica& wanted) {
          return !wanted.disk.empty() || !row.is_in_sync(*row.replica_on(wanted.node));
        });
        report.phase = view->paused(row) ? "paused" : copies ? "copying" : "caught_up";
        if (const Owner* owner = owner_of(context_.partitions.find_open({topic, p})))
          owner->report_move(report);
      });
  return reports;
}

std::shared_ptr<storage::ReplicaRole> Service::start_role(
    const std::shared_ptr<storage::OpenPartition>& opened) {
  if (opened->follower())
    return std::make_shared<FollowerRole>(context_.env, *opened, context_.partitions);
  auto reopen = [this, weak = std::weak_ptr(opened)] {
    if (auto partition = weak.lock())
      tasks_.spawn("replication: close", context_.partitions.close_vanished(std::move(partition)));
  };
  return std::make_shared<Owner>(context_, opened, std::move(reopen));
}

// The followers store their empty logs while the owner stores its own. The owner's ordinary calls
// then find those logs, or make up for a call that was lost.
void Service::owner_creates(const TopicPartition& id, const Assignment& row, LogId log) {
  for (const PartitionReplica& replica : row.replicas) {
    if (replica.node == context_.node_id || !row.is_in_sync(replica)) continue;
    AppendCall call;
    call.to = {id, row.incarnation, replica.disk, row.owner_epoch};
    call.log = log;
    call.chunk = seglog::empty_beginning(log);
    tasks_.spawn("replication: new log", send_beginning(replica.node, encode(call)));
  }
}

Task<void> Service::send_beginning(std::string node, std::string body) {
  (void)co_await context_.call(std::move(node), rpc::kAppend, std::move(body), kStateDeadline);
}

void Service::owner_cannot_open(const TopicPartition& id, const Error& why) {
  if (!is_data_missing(why)) context_.note_write_failure(id);
  if (resigning_.insert(id).second) tasks_.spawn("replication: resign", resign(id, why.text()));
}

Task<void> Service::resign(TopicPartition id, std::string why) {
  const Assignment* known = context_.metastore.view()->assignment(id.topic, id.partition);
  const Row row = context_.row(id, known != nullptr ? known->incarnation : Incarnation(0));
  if (row && row->owner_node == context_.node_id && context_.started()) {
    (void)co_await context_.resign(id, row, std::move(why));
  }
  co_await sleep_for(context_.env, kResignInterval);
  resigning_.erase(id);
}

// This node has given a partition away because its own log is behind or unusable. The successor of
// an idle partition refills that log only once it has opened the partition, which any question
// makes it do.
Task<void> Service::wake_successor(TopicPartition id, Incarnation incarnation) {
  for (const Nanos delay : kWakeDelays) {
    co_await sleep_for(context_.env, delay);
    const Row row = context_.row(id, incarnation);
    if (row && row->owner_node != context_.node_id)
      (void)co_await ask_state(row->owner(), id, incarnation);
  }
}

Task<void> Service::follow_views() {
  co_await context_.pass_first_barrier();
  for (RaftIndex seen{0};; co_await context_.metastore.changed().wait()) {
    context_.update_rate();
    context_.changed.notify_all();
    const metastore::Versions versions = context_.metastore.view()->versions;
    const RaftIndex latest = std::max({versions.topics, versions.assignments, versions.members});
    if (std::exchange(seen, latest) == latest) continue;
    for (const auto& owned : context_.partitions.open_now()) {
      if (Owner* owner = owner_of(owned)) owner->view_changed();
    }
  }
}

// ---- idle partitions ---------------------------------------------------------------------------

// An open partition keeps calling its followers. A closed one has to be opened for them.
Task<void> Service::open_lagging() {
  for (;;) {
    const metastore::Versions versions = context_.metastore.view()->versions;
    context_.prune();
    auto lagging = find_lagging();
    const bool any = !lagging.empty();
    for (auto& [node, partitions] : lagging) {
      std::erase_if(partitions, [&](const Lagging& one) {
        return context_.partitions.find_open(one.id) != nullptr;
      });
      if (partitions.empty() || !catching_up_.insert(node).second) continue;
      tasks_.spawn("replication: catch up", catch_up_node(node, std::move(partitions)));
    }
    lagging.clear();
    while (!any && context_.metastore.view()->versions == versions)
      co_await context_.changed.wait();
    co_await sleep_for(context_.env, kLaggingInterval);
  }
}

std::map<std::string, std::vector<Service::Lagging>> Service::find_lagging() const {
  std::map<std::string, std::vector<Lagging>> found;
  const metastore::ViewPtr view = context_.metastore.view();
  context_.for_each_unsettled(
      *view, [&](const std::string& topic, PartitionId p, const Assignment& row) {
        for (const PartitionReplica& replica : row.replicas) {
          if (!row.used || row.is_in_sync(replica) || !view->has_disk(replica)) continue;
          if (view->members.find(replica.node)->status != metastore::MemberStatus::alive) continue;
          found[replica.node].push_back({{topic, p}, row.incarnation, replica});
        }
      });
  return found;
}

Task<void> Service::catch_up_node(std::string node, std::vector<Lagging> partitions) {
  // A node is marked dead only half a minute after it has stopped. Any answer shows that it runs.
  const Lagging& first = partitions.front();
  const auto answer = co_await ask_state(first.follower, {}, first.incarnation);
  if (answer || answer.error().code() == Errc::conflict) {
    const auto left = std::make_shared<std::vector<Lagging>>(std::move(partitions));
    ConcurrentTasks workers(context_.env);
    for (std::size_t i = 0; i < kOpenedAtOnce; ++i) workers.add(open_each(left));
    co_await workers.run();
  }
  catching_up_.erase(node);
}

Task<bool> Service::open_each(std::shared_ptr<std::vector<Lagging>> partitions) {
  while (!partitions->empty()) {
    const Lagging next = std::move(partitions->back());
    partitions->pop_back();
    const auto pin =
        co_await context_.partitions.open(next.id, next.incarnation, storage::OpenFor::read);
    if (!pin) continue;
    (void)co_await context_.changed.wait_until(Deadline::after(context_.env, kPlaceKept), [&] {
      const Row row = context_.row(next.id, next.incarnation);
      return !row || row->owner_node != context_.node_id || row->is_in_sync(next.follower);
    });
  }
  co_return true;
}

}  // namespace narad::replication
