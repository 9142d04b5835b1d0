#include "internal/cluster/membership/membership_service.h"

#include <algorithm>

#include "internal/cluster/membership/member_calls.h"
#include "internal/cluster/membership/reasons.h"
#include "internal/cluster/metastore/rules/features.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/server.h"
#include "internal/core/model/feature_level.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::cluster {
namespace {

using wire::MemberRefusal;
using wire::Refused;

constexpr const char* kStillBootstrapping = "the cluster is still being bootstrapped: try again";

MemberRefusal refusal(Refused reason, std::string text) {
  return {reason, std::move(text), {}, RaftIndex(0), UnixMillis(0)};
}

MemberRefusal refusal_of(const Error& error) {
  const bool elsewhere = error.code() == Errc::not_leader;
  return refusal(elsewhere ? Refused::not_leader : Refused::unavailable, error.text());
}

http::Response respond(const MemberRefusal& r) {
  return http::json_response(wire::status_of(r.reason), wire::encode(r) + "\n");
}
template <class Answer>
http::Response respond(const std::variant<Answer, MemberRefusal>& outcome) {
  if (const auto* refused = std::get_if<MemberRefusal>(&outcome)) return respond(*refused);
  return http::json_response(200, wire::encode(std::get<Answer>(outcome)) + "\n");
}

metastore::RegisterMember registration(const metastore::State& state,
                                       const wire::MemberInfo& info) {
  metastore::RegisterMember entry;
  entry.id = info.id;
  entry.http_addr = info.http_addr;
  entry.cluster_addr = info.cluster_addr;
  entry.boot_id = info.boot_id;
  entry.disks = info.disks;
  entry.version = info.release.version;
  entry.feature_level = info.release.feature_level;
  entry.disk_paths = info.disk_paths;
  metastore::set_disk_faults(entry, state, info.disk_faults);
  entry.zone = info.zone;
  entry.outlived = info.outlived;
  entry.store_fault = info.store_fault;
  return entry;
}

bool needs_update(const metastore::Member& m, const metastore::RegisterMember& now) {
  return m.status == metastore::MemberStatus::dead || m.http_addr != now.http_addr ||
         m.cluster_addr != now.cluster_addr || m.boot_id != now.boot_id || m.disks != now.disks ||
         m.version != now.version || m.feature_level != now.feature_level ||
         m.disk_paths != now.disk_paths || m.disk_faults != now.disk_faults || m.zone != now.zone ||
         m.outlived < now.outlived || m.store_fault != now.store_fault;
}

// Returns true if the node still has its first disk, which holds the ingress WAL. That disk may
// have lost only its metastore.
bool has_its_wal(const metastore::State& state, const wire::MemberInfo& info) {
  const metastore::Member* m = state.members.find(info.id);
  return m != nullptr && !m->disks.empty() && !info.disks.empty() && m->disks[0] == info.disks[0];
}

}  // namespace

MembershipService::MembershipService(Env& env, Consensus& consensus, Leadership& leadership,
                                     peer::Caller& caller, std::string node,
                                     MembershipServiceOptions options)
    : env_(env),
      consensus_(consensus),
      leadership_(leadership),
      caller_(caller),
      node_(std::move(node)),
      options_(options),
      rounds_(
          env, [&consensus](Nanos deadline) { return consensus.barrier(deadline); },
          options.round_deadline) {}

void MembershipService::add_routes(peer::Server& server) {
  server.route(rpc::kHeartbeat, [this](peer::Sender sender, http::Request r) {
    return serve_heartbeat(this, std::move(sender), std::move(r));
  });
  server.route(rpc::kJoin, [this](peer::Sender sender, http::Request r) {
    return serve_join(this, std::move(sender), std::move(r));
  });
  server.route(rpc::kJoinForwarded, [this](peer::Sender, http::Request r) {
    return serve_forwarded(this, std::move(r));
  });
}

// Returns a refusal unless this node is the leader.
std::optional<MemberRefusal> MembershipService::refuse_if_not_leader() const {
  const RaftView raft = consensus_.raft();
  if (raft.leads) return std::nullopt;
  const bool known = !raft.leader.empty() && raft.leader != node_;
  MemberRefusal r =
      refusal(Refused::not_leader, known ? cat(node_, " is not the leader: ask ", raft.leader)
                                         : cat(node_, " knows no leader at the moment"));
  if (known) r.leader = raft.leader;
  return r;
}

// Tombstones are permanent, so any applied state is enough to refuse; no read barrier is needed.
std::optional<MemberRefusal> MembershipService::refuse_removed(const std::string& id) const {
  const metastore::ViewPtr view = consensus_.view();
  const metastore::Tombstone* t = view->tombstones.find(id);
  if (t == nullptr) return std::nullopt;
  MemberRefusal r = refusal(Refused::removed, removed_text(id, t->removed_at, t->removed_ms, ""));
  r.removed_at = t->removed_at;
  r.removed_ms = t->removed_ms;
  return r;
}

// The level never falls, so any applied state is enough to refuse.
std::optional<MemberRefusal> MembershipService::refuse_too_old(const wire::MemberInfo& info) const {
  const std::uint64_t level = consensus_.view()->feature_level;
  if (info.release.feature_level >= level) return std::nullopt;
  return refusal(Refused::too_old, cat("node ", info.id, " runs version ", info.release.version,
                                       ", which is too old for this cluster (feature level ", level,
                                       "): upgrade it"));
}

Task<Result<metastore::Member>> MembershipService::registered(const wire::MemberInfo& info) {
  // A member below that level would make the cluster look like one that awaits an upgrade.
  if (consensus_.view()->feature_level < kOldestServedLevel)
    co_return Error(Errc::unavailable, kStillBootstrapping);
  metastore::RegisterMember entry = registration(*consensus_.view(), info);
  entry.now = env_.clock.wall_millis();
  metastore::Command command = std::move(entry);
  NARAD_CO_TRY(auto result,
               metastore::require_done(co_await consensus_.propose(std::move(command))));
  co_return std::get<metastore::Member>(std::move(result.row));
}

Task<HeartbeatOutcome> MembershipService::heartbeat(wire::HeartbeatRequest request) {
  const std::string& id = request.member.id;
  if (auto removed = refuse_removed(id)) co_return *removed;
  if (auto old = refuse_too_old(request.member)) co_return *old;
  if (auto elsewhere = refuse_if_not_leader()) co_return *elsewhere;
  const RaftView raft = consensus_.raft();
  const raft::Member* configured = raft.configuration.find_node(id);
  if (configured == nullptr) {
    co_return refusal(Refused::unknown,
                      cat(id, " is not a member of this cluster and must request to join"));
  }
  if (configured->replica != request.member.replica) {
    co_return refusal(Refused::replaced,
                      cat("node id ", id,
                          " is now registered to another data directory: stop the process that has "
                          "the wrong one, and the other will be admitted. Keep both directories: "
                          "either may hold messages that exist nowhere else"));
  }
  leadership_.liveness.heard(id, env_.clock.mono());
  leadership_.drains[id] = request.drain;
  leadership_.releases[id] = request.member.release;
  leadership_.capacities.erase(id);
  if (!request.capacity.disks.empty()) leadership_.capacities.emplace(id, request.capacity);
  leadership_.clocks.set_own(env_.clock.boot(), env_.clock.wall_millis());
  if (request.wall.value() != 0) leadership_.clocks.heard(id, env_.clock.boot(), request.wall);
  if (request.doubted_wall.value() != 0)
    leadership_.clocks.heard_doubted(id, env_.clock.boot(), request.doubted_wall);
  if (request.confirmed_time.value() != 0)
    leadership_.clocks.heard_confirmed(env_.clock.boot(), request.confirmed_time);

  auto round = co_await rounds_.confirmed();
  if (!round) co_return refusal_of(round.error());
  // A dead mark in flight may commit after that round, so wait for its outcome.
  while (leadership_.liveness.marking(id)) co_await leadership_.mark_resolved.wait();
  if (auto removed = refuse_removed(id)) co_return *removed;
  if (auto old = refuse_too_old(request.member)) co_return *old;

  wire::HeartbeatAnswer answer;
  answer.index = round.value();
  const metastore::ViewPtr view = consensus_.view();
  const metastore::Member* member = view->members.find(id);
  if (member == nullptr || needs_update(*member, registration(*view, request.member))) {
    auto row = co_await registered(request.member);
    if (!row) {
      if (auto removed = refuse_removed(id)) co_return *removed;
      co_return refusal_of(row.error());
    }
    answer.index = std::max(answer.index, row.value().stamp);
  }
  leadership_.rejoining.erase(id);
  answer.term = raft.term;
  answer.leader = node_;
  const auto time = leadership_.clocks.reached(raft.configuration.members(), env_.clock.boot());
  answer.wall = time.value_or(UnixMillis(0));
  const TimeBounds bounds = leadership_.clocks.bounds(env_.clock.boot()).value_or(TimeBounds());
  answer.earliest = bounds.earliest;
  answer.latest = bounds.latest;
  co_return answer;
}

// Returns false for a draining member whose ingress WAL is neither known to be empty nor given up.
// Admitting a wiped disk then would report an empty WAL, as if every message had been dispatched.
bool MembershipService::wal_accounted_for(const std::string& id) const {
  const metastore::ViewPtr view = consensus_.view();
  const metastore::Member* member = view->members.find(id);
  if (member == nullptr || !member->draining || member->wal_lost) return true;
  const auto reported = leadership_.drains.find(id);
  return reported != leadership_.drains.end() && reported->second.empty_under(member->drain_id);
}

Task<Result<>> MembershipService::admit(const wire::MemberInfo& info) {
  const RaftView raft = consensus_.raft();
  const raft::Member* old = raft.configuration.find_node(info.id);
  if (old != nullptr && old->replica == info.replica) co_return ok();
  if (old != nullptr && raft.reachable.contains(old->replica)) {
    co_return Error(
        Errc::conflict,
        cat("node id ", info.id,
            " is in use: its registered replica still responds. Two processes have the same "
            "cluster.node_id, or the old one has not stopped yet"));
  }
  if (!has_its_wal(*consensus_.view(), info) && !wal_accounted_for(info.id)) {
    co_return Error(Errc::conflict,
                    cat(info.id,
                        " is being decommissioned, and the ingress WAL on its former disk may "
                        "still hold messages: start it with that disk, or give up those messages "
                        "with: ",
                        shell_command("narad cluster decommission", {info.id}, "--wal-lost")));
  }
  raft::ConfigurationChange change;
  change.kind = raft::ConfigurationChange::Kind::add_learner;
  change.replica = info.replica;
  change.node = info.id;
  NARAD_LOG_INFO(env_.log, "member admitted as a non-voter", {"node", info.id},
                 {"replica", to_hex16(info.replica.value())},
                 {"replaces", old == nullptr ? std::string() : to_hex16(old->replica.value())});
  if (old != nullptr) leadership_.rejoining.insert(info.id);
  auto changed = co_await consensus_.propose_change(std::move(change));
  // The WAL status reported from the former disk does not apply to this one, which may have a
  // backlog.
  if (consensus_.raft().configuration.find(info.replica) != nullptr) {
    leadership_.drains.erase(info.id);
  }
  co_return changed;
}

Task<JoinOutcome> MembershipService::join(wire::JoinRequest request) {
  const wire::MemberInfo& info = request.member;
  if (auto removed = refuse_removed(info.id)) co_return *removed;
  if (auto elsewhere = refuse_if_not_leader()) co_return *elsewhere;
  auto round = co_await rounds_.confirmed();
  if (!round) co_return refusal_of(round.error());
  const std::string cluster = consensus_.view()->cluster_id;
  if (cluster.empty()) co_return refusal(Refused::unavailable, kStillBootstrapping);
  if (cluster != to_hex16(request.cluster_id)) {
    co_return refusal(Refused::other_cluster,
                      cat("this is cluster ", cluster, ", not ", to_hex16(request.cluster_id)));
  }
  if (auto removed = refuse_removed(info.id)) co_return *removed;
  if (auto old = refuse_too_old(info)) co_return *old;
  leadership_.releases.erase(info.id);  // until its first heartbeat
  if (auto admitted = co_await admit(info); !admitted) {
    if (admitted.error().code() == Errc::conflict) {
      co_return refusal(Refused::replaced, admitted.error().text());
    }
    co_return refusal_of(admitted.error());
  }
  auto row = co_await registered(info);
  if (!row) {
    if (auto removed = refuse_removed(info.id)) co_return *removed;
    co_return refusal_of(row.error());
  }
  leadership_.rejoining.erase(info.id);
  leadership_.liveness.heard(info.id, env_.clock.mono());
  co_return wire::JoinAnswer{request.cluster_id, node_, row.value().stamp};
}

Task<JoinOutcome> MembershipService::join_anywhere(wire::JoinRequest request) {
  const RaftView raft = consensus_.raft();
  if (raft.leads || raft.leader.empty() || raft.leader == node_) {
    co_return co_await join(std::move(request));
  }
  if (auto removed = refuse_removed(request.member.id)) co_return *removed;
  auto response = co_await peer::send(caller_, raft.leader, rpc::kJoinForwarded,
                                      wire::encode(request), options_.forward_deadline);
  if (!response) {
    co_return refusal(Refused::unavailable, cat("leader ", raft.leader, " did not respond to ",
                                                node_, ": ", response.error().text()));
  }
  if (response.value().status != 200) {
    co_return wire::decode_refusal(response.value().status, response.value().body);
  }
  auto answer = wire::decode_join_answer(response.value().body);
  if (!answer) co_return refusal(Refused::unavailable, answer.error().text());
  co_return std::move(answer.value());
}

Task<http::Response> MembershipService::serve_heartbeat(MembershipService* self,
                                                        peer::Sender sender, http::Request r) {
  auto request = wire::decode_heartbeat_request(r.body);
  if (!request) co_return respond(refusal(Refused::invalid, request.error().text()));
  const wire::MemberInfo& info = request.value().member;
  if (info.id != sender.node_id || info.replica != sender.replica) {
    co_return respond(
        refusal(Refused::invalid,
                cat(sender.node_id,
                    " sent a heartbeat with another node id or replica id, for node ", info.id)));
  }
  if (self->on_heard_) self->on_heard_(sender, info);
  HeartbeatOutcome outcome = co_await self->heartbeat(std::move(request.value()));
  co_return respond(outcome);
}

Task<http::Response> MembershipService::serve_join(MembershipService* self, peer::Sender sender,
                                                   http::Request r) {
  auto request = wire::decode_join_request(r.body);
  if (!request) co_return respond(refusal(Refused::invalid, request.error().text()));
  const wire::MemberInfo& info = request.value().member;
  if (info.id != sender.node_id || info.replica != sender.replica) {
    co_return respond(refusal(
        Refused::invalid,
        cat(sender.node_id, " sent a join request with another node id or replica id, for node ",
            info.id)));
  }
  JoinOutcome outcome = co_await self->join_anywhere(std::move(request.value()));
  co_return respond(outcome);
}

// The forwarding member has already checked the identity of the joining node.
Task<http::Response> MembershipService::serve_forwarded(MembershipService* self, http::Request r) {
  auto request = wire::decode_join_request(r.body);
  if (!request) co_return respond(refusal(Refused::invalid, request.error().text()));
  JoinOutcome outcome = co_await self->join(std::move(request.value()));
  co_return respond(outcome);
}

}  // namespace narad::cluster
