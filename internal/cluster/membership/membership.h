#pragma once
// The entry point of this directory: owns one node's Formation, MembershipService, Heartbeater,
// Controller and Failover. internal/node creates it and runs it on the node's loop.
//
//   Membership m(env, host, consensus, peers, rules, addresses, drain);
//   m.place_with(balancer);  m.add_routes(server);  server.listen(...);
//   co_await m.form();     // until this node is a member; can wait indefinitely
//   m.start();
//   ...
//   co_await m.hand_over();  co_await m.stop();
#include <map>
#include <memory>

#include "internal/cluster/membership/address_check.h"
#include "internal/cluster/membership/addresses.h"
#include "internal/cluster/membership/controller.h"
#include "internal/cluster/membership/failover.h"
#include "internal/cluster/membership/formation.h"
#include "internal/cluster/membership/heartbeater.h"
#include "internal/cluster/membership/membership_service.h"
#include "internal/core/wire/move_messages.h"

namespace narad::cluster {

struct MembershipOptions {
  FormationOptions formation;
  MembershipServiceOptions service;
  HeartbeatOptions heartbeat;
  ControllerOptions controller;
  FailoverOptions failover;
  LivenessTiming liveness;
  // After this long without a leader, /readyz mentions quorum recovery.
  Nanos long_outage = std::chrono::minutes(1);
};

class Membership {
 public:
  // All references outlive this.
  Membership(Env& env, FormationHost& host, Consensus& consensus, peer::Caller& caller,
             BootstrapRules rules, std::map<std::string, Endpoint> addresses,
             Heartbeater::Drain drain, MembershipOptions options = {});
  ~Membership();

  // Call this before start() or stop().
  void place_with(std::unique_ptr<PartitionPlacer> placer) {
    controller_.place_with(std::move(placer));
  }
  void add_routes(peer::Server& server);
  Task<Result<Formed>> form() { return formation_.run(); }
  // REQUIRES: form() has returned, and not with `removed`.
  void start();
  // Transfers leadership, if this node has it, within half a second. Call it first in a shutdown.
  Task<bool> hand_over();
  Task<void> stop();

  // For a node that waits before form(); see UpgradeWait.
  void add_identity_route(peer::Server& server) { formation_.add_routes(server); }
  // Learns and checks the addresses of the other nodes once, as the loops of start() do.
  Task<void> find_members();
  Task<bool> rejoin() { return formation_.rejoin(); }
  // Returns every other node in cluster.peers, the metastore or the Raft configuration.
  std::vector<std::string> others() const;

  // See Formation.
  void leave_with(std::function<void(std::string why)> leave) {
    formation_.leave_with(std::move(leave));
  }
  void superseded(const peer::Sender& by) { formation_.superseded(by); }
  bool changing_cluster() const { return formation_.changing_cluster(); }

  // Call for each Raft message.
  void heard_from(const std::string& node) { address_check_.heard_from(node); }
  // Returns the node's cluster endpoint, for peer::AddressBook.
  std::optional<Endpoint> address_of(const std::string& node) const;

  // Returns the membership reasons why this node is not ready; empty if there are none.
  std::vector<std::string> why_not_ready() const;
  Standing standing() const;
  const Heartbeater& heartbeats() const { return heartbeater_; }
  Heartbeater& heartbeats() { return heartbeater_; }
  MembershipService& service() { return service_; }
  Leadership& leadership() { return leadership_; }
  const Failover& failover() const { return failover_; }
  Failover& failover() { return failover_; }
  // Returns the time since the member's last heartbeat. Meaningful only on the leader.
  Nanos heartbeat_age(const std::string& node) const {
    return leadership_.liveness.heartbeat_age(node, env_.clock.mono());
  }
  // Returns true if this node is the leader and a member is still alive in the metadata although
  // its heartbeats timed out a while ago.
  bool dead_mark_overdue() const;
  // Returns the time since this leader last heard from `node`, for force-promotion. It first
  // confirms its leadership with a quorum, so a deposed leader fails with not_leader. Fails with
  // unavailable if the quorum does not respond in time.
  Task<Result<wire::HeartbeatAgeAnswer>> confirmed_heartbeat_age(std::string node);

 private:
  Task<void> watch_leader();
  Task<void> keep_in_touch();
  Task<void> learn_addresses();
  Task<void> check_addresses();
  void warn_of_foreign_peers(const std::vector<PeerReport>& reports);

  Env& env_;
  FormationHost& host_;
  Consensus& consensus_;
  const MembershipOptions options_;
  const std::string node_;
  Leadership leadership_;
  const std::vector<std::string> peers_;
  const std::map<std::string, Endpoint> configured_;
  AddressHints hints_;
  AddressCheck address_check_;
  std::map<std::string, std::string> logged_problems_;  // peer -> the problem last logged for it
  Formation formation_;
  MembershipService service_;
  Heartbeater heartbeater_;
  Controller controller_;
  Failover failover_;
  std::optional<Nanos> leaderless_since_;
  TaskGroup tasks_;
};

}  // namespace narad::cluster
