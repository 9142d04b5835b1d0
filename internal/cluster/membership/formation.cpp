#include "internal/cluster/membership/formation.h"

#include "internal/cluster/membership/addresses.h"
#include "internal/cluster/membership/member_calls.h"
#include "internal/cluster/membership/membership_service.h"
#include "internal/cluster/metastore/rules/features.h"
#include "internal/cluster/peer/server.h"
#include "internal/cluster/peer/shared_calls.h"
#include "pkg/base/text.h"

namespace narad::cluster {

using Phase = Standing::Phase;

// Collects the responses of one round of probes.
struct Formation::Probe {
  std::vector<PeerReport> reports;
  std::size_t open = 0;
};

Formation::Formation(Env& env, FormationHost& host, const Consensus& consensus,
                     peer::Caller& caller, BootstrapRules rules,
                     std::map<std::string, Endpoint> addresses, FormationOptions options)
    : env_(env),
      host_(host),
      consensus_(consensus),
      caller_(caller),
      rules_(std::move(rules)),
      addresses_(std::move(addresses)),
      options_(options),
      probed_(env),
      tasks_(env) {}

wire::WhoAnswer Formation::who() const {
  const OwnDisk own = host_.disk();
  wire::WhoAnswer who;
  who.node = own.node;
  who.replica = own.replica;
  who.cluster_id = own.cluster_id;
  if (own.cluster_id != 0) who.bootstrap_members = own.bootstrap_members;
  who.leader = host_.leader();
  const metastore::ViewPtr view = consensus_.view();
  who.members = known_addresses(*view);
  if (!metastore::awaits_raise(*view))
    who.feature_level = host_.member_info().release.feature_level;
  return who;
}

namespace {

Task<http::Response> serve_who(const Formation* self) {
  co_return http::json_response(200, wire::encode(self->who()) + "\n");
}

}  // namespace

void Formation::add_routes(peer::Server& server) {
  server.route(peer::kWho, [this](peer::Sender, http::Request) { return serve_who(this); });
}

void Formation::set_phase(Phase phase, std::string detail) {
  if (phase_ == Phase::removed) return;
  if (phase != phase_ || detail != detail_) {
    NARAD_LOG_INFO(env_.log, "membership", {"now", detail});
  }
  phase_ = phase;
  detail_ = std::move(detail);
}

void Formation::removed(const wire::MemberRefusal& refusal) {
  const std::string text =
      removed_text(host_.disk().node, refusal.removed_at, refusal.removed_ms, host_.data_dir());
  set_phase(Phase::removed, text);
  leave_(text);
}

Task<void> Formation::probe(std::size_t index, std::shared_ptr<Probe> round) {
  PeerReport report;
  report.id = rules_.peers[index];
  const auto address = addresses_.find(report.id);
  if (address == addresses_.end()) {
    report.kind = PeerReport::Kind::unreachable;
    report.why = "its address is not in cluster.peers";
  } else {
    peer::Call call = peer::kWho.call();
    auto answer = co_await caller_.call_address(address->second, peer::kWho.lane, std::move(call),
                                                options_.probe_deadline);
    report.kind = PeerReport::Kind::refused;
    if (!answer) {
      if (answer.error().code() != Errc::forbidden) report.kind = PeerReport::Kind::unreachable;
      report.why = answer.error().text();
    } else if (answer.value().response.status != 200) {
      report.why =
          wire::decode_refusal(answer.value().response.status, answer.value().response.body).error;
    } else if (auto who = wire::decode_who_answer(answer.value().response.body); !who) {
      report.why = who.error().text();
    } else if (who.value().node != answer.value().who.node_id) {
      report.why = cat(answer.value().who.node_id, " identifies itself as ", who.value().node);
    } else {
      report.kind = PeerReport::Kind::answered;
      report.who = std::move(who.value());
      report.former_clusters = answer.value().who.former_clusters;
    }
  }
  round->reports[index] = std::move(report);
  --round->open;
  probed_.notify_all();
}

Task<std::vector<PeerReport>> Formation::probe_peers() {
  const Nanos asked_at = env_.clock.mono();
  auto round = std::make_shared<Probe>();
  round->reports.resize(rules_.peers.size());
  round->open = rules_.peers.size();
  for (std::size_t i = 0; i < rules_.peers.size(); ++i) {
    tasks_.spawn("ask a peer", probe(i, round));
  }
  while (round->open > 0) co_await probed_.wait();
  reports_ = round->reports;
  reports_asked_at_ = asked_at;
  co_return std::move(round->reports);
}

std::vector<PeerReport> Formation::reports_since(Nanos since) const {
  return reports_asked_at_ >= since ? reports_ : std::vector<PeerReport>();
}

void Formation::superseded(const peer::Sender& by) {
  const OwnDisk own = host_.disk();
  if (phase_ == Phase::removed || !by.replaces(own.cluster_id)) return;
  const bool deciding = phase_ != Phase::bootstrapping && phase_ != Phase::member;
  if (deciding && own.raft_empty && own.term == 0) {
    successor_ = Join{by.cluster_id, {}, by.former_clusters};
    return;
  }
  const std::string text = superseded_text(own.node, by.node_id, host_.data_dir());
  set_phase(Phase::removed, text);
  env_.process.exit(kExitRemoved, text);
}

Task<Result<>> Formation::bootstrap(Bootstrap decision) {
  set_phase(Phase::bootstrapping, "bootstrapping a new cluster");
  const bool draws = decision.cluster_id == 0;
  while (decision.cluster_id == 0) decision.cluster_id = env_.random.next();
  NARAD_CO_TRY(co_await host_.adopt(decision.cluster_id, decision.configuration, {}));
  auto begun = co_await host_.bootstrap(decision.configuration);
  if (!begun && begun.error().code() != Errc::exists) co_return begun.error();
  NARAD_LOG_INFO(
      env_.log, draws ? "cluster bootstrapped" : "bootstrapped with an existing cluster id",
      {"cluster", to_hex16(decision.cluster_id)}, {"members", decision.configuration.size()});
  co_return ok();
}

Task<bool> Formation::try_join(Join decision) {
  const wire::JoinRequest request{decision.cluster_id, host_.member_info()};
  const std::vector<std::string> via = decision.via.empty() ? rules_.peers : decision.via;
  const std::size_t first = first_asked_++;
  std::string last = "no peer is configured";
  for (std::size_t i = 0; i < via.size(); ++i) {
    const std::string& peer = via[(first + i) % via.size()];
    const auto address = addresses_.find(peer);
    if (address == addresses_.end()) continue;
    peer::Call call = rpc::kJoin.call(wire::encode(request));
    auto answer = co_await caller_.call_address(address->second, rpc::kJoin.lane, std::move(call),
                                                options_.join_deadline);
    if (!answer) {
      last = cat(peer, ": ", answer.error().text());
      continue;
    }
    const http::Response& response = answer.value().response;
    if (response.status != 200) {
      const wire::MemberRefusal refusal = wire::decode_refusal(response.status, response.body);
      if (refusal.reason == wire::Refused::removed) {
        removed(refusal);
        co_return true;
      }
      last = cat(peer, ": ", refusal.error);
      continue;
    }
    if (auto admitted = wire::decode_join_answer(response.body); !admitted) {
      last = cat(peer, ": ", admitted.error().text());
    } else if (admitted.value().cluster_id == decision.cluster_id) {
      NARAD_LOG_INFO(env_.log, "admitted to the cluster",
                     {"cluster", to_hex16(decision.cluster_id)},
                     {"leader", admitted.value().leader});
      co_return true;
    }
  }
  set_phase(Phase::joining, last);
  co_return false;
}

Task<bool> Formation::rejoin() {
  const bool admitted = co_await try_join(Join{host_.disk().cluster_id, {}});
  set_phase(Phase::member, "member");
  co_return admitted;
}

Task<Result<Formed>> Formation::run() {
  for (;;) {
    // The peers' reports matter only to a node whose Raft store is empty.
    std::vector<PeerReport> reports(rules_.peers.size());
    if (host_.disk().raft_empty) reports = co_await probe_peers();
    if (phase_ == Phase::removed) co_return Formed::removed;
    Decision decision = successor_ ? *successor_ : decide_bootstrap(rules_, host_.disk(), reports);
    if (std::holds_alternative<Resume>(decision)) {
      set_phase(Phase::member, "resuming as a member");
      co_return Formed::resumed;
    }
    if (auto* bootstraps = std::get_if<Bootstrap>(&decision)) {
      NARAD_CO_TRY(co_await bootstrap(std::move(*bootstraps)));
      set_phase(Phase::member, "member");
      co_return Formed::bootstrapped;
    }
    if (auto* joins = std::get_if<Join>(&decision)) {
      if (host_.disk().cluster_id != joins->cluster_id) {
        NARAD_CO_TRY(co_await host_.adopt(joins->cluster_id, {}, joins->former_clusters));
        successor_.reset();
      }
      if (phase_ != Phase::joining) set_phase(Phase::joining, "requesting to join");
      if (co_await try_join(std::move(*joins))) {
        if (phase_ == Phase::removed) co_return Formed::removed;
        set_phase(Phase::member, "member");
        co_return Formed::joined;
      }
    } else {
      set_phase(Phase::waiting, std::get<Wait>(decision).reason);
    }
    co_await sleep_for(env_, options_.every);
  }
}

}  // namespace narad::cluster
