#pragma once
// The server side of membership: handles join requests and heartbeats. Every node has one, on its
// loop. A node that is not the leader forwards join requests, and responds to heartbeats with the
// leader's id.
//
// The leader acknowledges a heartbeat only after a read-index round that began after the heartbeat
// arrived, and the response carries that index. If the member is marked dead or reports changed
// details, the leader also waits until the entry that updates its row is applied. An
// acknowledgement therefore proves that the cluster counted the member as alive at that index, at a
// time after the heartbeat was sent.
#include <functional>
#include <string>
#include <variant>

#include "internal/cluster/membership/consensus.h"
#include "internal/cluster/membership/leadership.h"
#include "internal/cluster/membership/read_index_batcher.h"
#include "internal/cluster/peer/peers.h"
#include "internal/core/wire/member_messages.h"

namespace narad::peer {
class Server;
}

namespace narad::cluster {

using JoinOutcome = std::variant<wire::JoinAnswer, wire::MemberRefusal>;
using HeartbeatOutcome = std::variant<wire::HeartbeatAnswer, wire::MemberRefusal>;

struct MembershipServiceOptions {
  Nanos round_deadline = std::chrono::seconds(3);
  Nanos forward_deadline = std::chrono::seconds(8);
};

class MembershipService {
 public:
  MembershipService(Env& env, Consensus& consensus, Leadership& leadership, peer::Caller& caller,
                    std::string node, MembershipServiceOptions options = {});

  void add_routes(peer::Server& server);
  // Called for every heartbeat from another node, whether or not this node is the leader.
  using OnHeard = std::function<void(const peer::Sender&, const wire::MemberInfo&)>;
  void on_heard(OnHeard heard) { on_heard_ = std::move(heard); }
  Task<void> stop() { return rounds_.stop(); }

  Task<HeartbeatOutcome> heartbeat(wire::HeartbeatRequest request);
  Task<JoinOutcome> join(wire::JoinRequest request);
  std::uint64_t rounds() const { return rounds_.rounds(); }

 private:
  // Like join(), but forwards the request if another node is the leader.
  Task<JoinOutcome> join_anywhere(wire::JoinRequest request);
  // Brings the member's row up to date and waits until it is applied.
  Task<Result<metastore::Member>> registered(const wire::MemberInfo& info);
  bool wal_accounted_for(const std::string& id) const;
  Task<Result<>> admit(const wire::MemberInfo& info);
  std::optional<wire::MemberRefusal> refuse_if_not_leader() const;
  std::optional<wire::MemberRefusal> refuse_removed(const std::string& id) const;
  std::optional<wire::MemberRefusal> refuse_too_old(const wire::MemberInfo& info) const;

  static Task<http::Response> serve_heartbeat(MembershipService* self, peer::Sender sender,
                                              http::Request r);
  static Task<http::Response> serve_join(MembershipService* self, peer::Sender sender,
                                         http::Request r);
  static Task<http::Response> serve_forwarded(MembershipService* self, http::Request r);

  Env& env_;
  Consensus& consensus_;
  Leadership& leadership_;
  peer::Caller& caller_;
  const std::string node_;
  const MembershipServiceOptions options_;
  ReadIndexBatcher rounds_;
  OnHeard on_heard_;
};

}  // namespace narad::cluster
