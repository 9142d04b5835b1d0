#include "internal/cluster/membership/membership.h"

namespace narad::cluster {

Membership::Membership(Env& env, FormationHost& host, Consensus& consensus, peer::Caller& caller,
                       BootstrapRules rules, std::map<std::string, Endpoint> addresses,
                       Heartbeater::Drain drain, MembershipOptions options)
    : env_(env),
      host_(host),
      consensus_(consensus),
      options_(options),
      node_(host.disk().node),
      leadership_(env, options.liveness),
      peers_(rules.peers),
      configured_(addresses),
      address_check_(env, consensus, caller, node_, configured_),
      formation_(env, host, consensus, caller, std::move(rules), std::move(addresses),
                 options.formation),
      service_(env, consensus, leadership_, caller, node_, options.service),
      heartbeater_(
          env, consensus, caller, service_, [this] { return host_.member_info(); },
          std::move(drain), [this] { return others(); },
          [this](const wire::MemberRefusal& r) { formation_.removed(r); }, options.heartbeat),
      controller_(
          env, consensus, leadership_, [this] { return host_.disk().cluster_id; },
          options.controller),
      failover_(env, consensus, leadership_, options.failover),
      leaderless_since_(env.clock.mono()),
      tasks_(env) {}

Membership::~Membership() = default;

std::vector<std::string> Membership::others() const {
  std::set<std::string> ids(peers_.begin(), peers_.end());
  consensus_.view()->members.for_each(
      [&](const std::shared_ptr<const metastore::Member>& m) { ids.insert(m->id); });
  const RaftView raft = consensus_.raft();
  for (const raft::Member& member : raft.configuration.members()) ids.insert(member.node);
  ids.erase(node_);
  return {ids.begin(), ids.end()};
}

void Membership::add_routes(peer::Server& server) {
  formation_.add_routes(server);
  service_.add_routes(server);
  // Learn addresses from heartbeats. A node that joined while this one was down may need its vote,
  // and there may be no configured peer left to ask for that node's address.
  service_.on_heard([this](const peer::Sender& sender, const wire::MemberInfo& info) {
    const metastore::ViewPtr view = consensus_.view();
    if (view->members.contains(info.id) || configured_.contains(info.id)) return;
    auto at = parse_endpoint(info.cluster_addr);
    if (!at || sender.cluster_id != host_.disk().cluster_id) return;
    hints_.put(*view, info.id, std::move(at.value()));
  });
}

void Membership::start() {
  controller_.start();
  failover_.start();
  heartbeater_.start();
  tasks_.spawn("check addresses", check_addresses());
  tasks_.spawn("watch leader", watch_leader());
  if (!peers_.empty()) tasks_.spawn("keep in touch", keep_in_touch());
}

std::optional<Endpoint> Membership::address_of(const std::string& node) const {
  std::optional<Endpoint> at = cluster::address_of(*consensus_.view(), hints_, configured_, node);
  if (!at || !address_check_.doubts(node, *at)) return at;
  const auto named = configured_.find(node);
  return named == configured_.end() ? std::nullopt : std::optional(named->second);
}

Task<void> Membership::find_members() {
  co_await learn_addresses();
  if (!address_check_.pending()) co_return;
  co_await address_check_.run(host_.member_info().cluster_addr, options_.formation.probe_deadline);
}

Task<void> Membership::check_addresses() {
  while (address_check_.pending()) {
    co_await address_check_.run(host_.member_info().cluster_addr,
                                options_.formation.probe_deadline);
    co_await sleep_for(env_, options_.formation.every / 4);
  }
}

// Probes the configured peers for their own addresses and those of the members they know. While the
// metastore is behind, its addresses can be stale or missing: all nodes may have changed address at
// once, or a new node's leader may not be among its configured peers.
Task<void> Membership::learn_addresses() {
  const std::vector<PeerReport> reports = co_await formation_.probe_peers();
  warn_of_foreign_peers(reports);
  const metastore::ViewPtr view = consensus_.view();
  const std::uint64_t cluster = host_.disk().cluster_id;
  for (const PeerReport& r : reports) {
    if (r.kind != PeerReport::Kind::answered || r.who.cluster_id != cluster) continue;
    for (const wire::MemberAddress& m : r.who.members) {
      auto at = parse_endpoint(m.cluster_addr);
      if (at && m.id != node_ && !view->members.contains(m.id)) {
        hints_.put(*view, m.id, std::move(at.value()));
      }
    }
  }
  // An address that this node reached itself overrides one that a peer reported.
  for (const PeerReport& r : reports) {
    if (r.kind != PeerReport::Kind::answered || r.who.cluster_id != cluster) continue;
    hints_.put(*view, r.id, configured_.at(r.id));
  }
}

// Refreshes addresses, and rejoins if the leader does not know this node. That happens when an
// admission reached this node's log but was lost with the leader that proposed it. The node then
// requests to join again with the same replica id.
Task<void> Membership::keep_in_touch() {
  // Always probe once. Otherwise a healthy node that has its own cluster would never notice that
  // its configured peers belong to another.
  for (bool first = true;; first = false) {
    if (first || !consensus_.caught_up()) co_await learn_addresses();
    if (heartbeater_.unknown()) (void)co_await formation_.rejoin();
    co_await sleep_for(env_, options_.formation.every);
  }
}

// Warns of configured peers that are unreachable, refuse this node, or belong to another cluster.
void Membership::warn_of_foreign_peers(const std::vector<PeerReport>& reports) {
  const std::uint64_t cluster = host_.disk().cluster_id;
  for (const PeerReport& r : reports) {
    std::string why;
    if (r.kind != PeerReport::Kind::answered) why = r.why;
    if (r.kind == PeerReport::Kind::answered && r.who.cluster_id != cluster &&
        r.who.cluster_id != 0) {
      why = cat("the peer belongs to cluster ", to_hex16(r.who.cluster_id), ", this node to ",
                to_hex16(cluster));
    }
    std::string& told = logged_problems_[r.id];
    if (told != why && !why.empty()) {
      // Operator: It has another secret or other TLS settings, belongs to another cluster, has an
      // emptied disk, was removed, or is not the node expected at that address. Correct
      // `cluster.peers`, the secret or `security.cluster_tls_*` on the misconfigured node.
      NARAD_LOG_WARN(env_.log, "a configured peer does not answer as a member of this cluster",
                     {"peer", r.id}, {"why", why});
    }
    told = std::move(why);
  }
}

Task<void> Membership::watch_leader() {
  for (;;) {
    const bool known = !consensus_.leader_node().empty();
    if (known) leaderless_since_.reset();
    if (!known && !leaderless_since_) leaderless_since_ = env_.clock.mono();
    (void)co_await consensus_.changed().wait_for(std::chrono::seconds(1));
  }
}

Task<bool> Membership::hand_over() {
  return hand_over_leadership(env_, consensus_, options_.controller.hand_over_deadline);
}

Task<void> Membership::stop() {
  co_await tasks_.stop();
  co_await heartbeater_.stop();
  co_await failover_.stop();
  co_await controller_.stop();
  co_await formation_.stop();
  co_await service_.stop();
}

Standing Membership::standing() const {
  Standing s;
  s.phase = formation_.phase();
  s.detail = formation_.detail();
  s.cluster_id = host_.disk().cluster_id;
  s.leader = consensus_.leader_node();
  s.self_leads = s.leader == node_;
  s.caught_up = consensus_.caught_up();
  const metastore::ViewPtr view = consensus_.view();
  s.bootstrap_entry = !view->cluster_id.empty();
  const metastore::Member* own = view->members.find(node_);
  s.dead = own != nullptr && own->status == metastore::MemberStatus::dead;
  s.is_copy = address_check_.is_copy();
  if (leaderless_since_) s.without_leader = env_.clock.mono() - *leaderless_since_;
  s.heartbeat = heartbeater_.trouble();
  if (!s.leader.empty() || !leaderless_since_) return s;
  const OwnDisk disk = host_.disk();
  const std::vector<PeerReport> reports = formation_.reports_since(*leaderless_since_);
  if (leader_reported(disk, reports)) return s;
  s.long_outage = s.without_leader >= options_.long_outage;
  s.emptied_voters = emptied_majority(disk, consensus_.raft().configuration, reports);
  return s;
}

std::vector<std::string> Membership::why_not_ready() const {
  return cluster::why_not_ready(standing());
}

Task<Result<wire::HeartbeatAgeAnswer>> Membership::confirmed_heartbeat_age(std::string node) {
  constexpr Nanos kHeartbeatAgeRound = std::chrono::seconds(3);
  const auto elsewhere = [this] {
    return Error(Errc::not_leader, cat("this node is not the leader; last known leader: \"",
                                       consensus_.leader_node(), "\""));
  };
  const RaftView before = consensus_.raft();
  if (!before.leads) co_return elsewhere();
  NARAD_CO_TRY(co_await consensus_.barrier(kHeartbeatAgeRound));
  const RaftView after = consensus_.raft();
  if (!after.leads || after.term != before.term) co_return elsewhere();
  const auto silent = std::chrono::duration_cast<std::chrono::milliseconds>(heartbeat_age(node));
  wire::HeartbeatAgeAnswer answer;
  answer.silent_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(0, silent.count()));
  answer.term = after.term;
  co_return answer;
}

bool Membership::dead_mark_overdue() const {
  const RaftView raft = consensus_.raft();
  // Heartbeat ages are valid only once the controller has reset them for this term.
  if (!raft.leads || leadership_.term != raft.term) return false;
  // The margin is the time that a mark may take to be proposed and committed.
  const Nanos limit = options_.liveness.dead_after + options_.liveness.dead_after / 6;
  bool overdue = false;
  consensus_.view()->members.for_each([&](const auto& member) {
    overdue = overdue || (member->status == metastore::MemberStatus::alive &&
                          heartbeat_age(member->id) > limit);
  });
  return overdue;
}

}  // namespace narad::cluster
