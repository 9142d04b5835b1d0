#include "internal/cluster/links/link_watch.h"

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/peer/rpc.h"

namespace narad::links {
namespace {

// The request and the response are each a wire::LinkReport.
constexpr peer::Procedure kProbe{.path = "/peer/v1/link",
                                 .lane = peer::Lane::probe,
                                 .other_lane = peer::Lane::pulse,
                                 .options = {.runs_to_its_end = true, .open_to_excluded = true}};
constexpr peer::Procedure kTellExcluded = kProbe.on_other_lane();
// A little more than an Ethernet frame holds, and than a jumbo frame does.
constexpr std::size_t kProbeBytes = 1600;
constexpr std::size_t kLargeProbeBytes = 9216;
constexpr Nanos kPatienceMin = std::chrono::milliseconds(200);
constexpr int kProbeDeadline = 4;  // in units of the patience
constexpr std::size_t kOffersAtOnce = 4;
constexpr Nanos kOfferKept = std::chrono::seconds(30);

}  // namespace

LinkWatch::LinkWatch(Env& env, std::string self, Nanos failover_after,
                     metastore::Metastore& metastore, peer::Peers& peers, peer::Server& server)
    : env_(env),
      patience_(std::max(failover_after / 3, kPatienceMin)),
      metastore_(metastore),
      peers_(peers),
      server_(server),
      table_(std::move(self), patience_),
      rescheduled_(env),
      tasks_(env) {
  peers_.observe(this);
  server_.observe(this);
  auto handler = [this](peer::Sender sender, http::Request request) {
    return answer(std::move(sender), std::move(request));
  };
  server_.route(kProbe, handler);
}

Task<void> LinkWatch::stop() {
  peers_.observe(nullptr);
  server_.observe(nullptr);
  co_await tasks_.stop();
}

Task<void> LinkWatch::leave_relay(std::string relay) {
  bool has_left = false;
  for (const std::string& node : reachable()) {
    Link& link = *table_.link(node);
    if (tasks_.stopping() || !link.on_stop_of(relay)) continue;
    look(node, link);
    has_left = true;
  }
  if (has_left) co_await sleep_for(env_, patience_);
}

bool LinkWatch::on_calling(const std::string& node) {
  if (Link* link = table_.link(node); link != nullptr && link->on_use()) rescheduled_.notify_all();
  return !table_.excludes(node);
}

bool LinkWatch::on_called_by(const std::string& node) {
  if (Link* link = table_.link(node); link != nullptr && link->on_called(env_.clock.mono()))
    rescheduled_.notify_all();
  return !table_.excludes(node);
}

void LinkWatch::on_answer(const std::string& node) {
  if (Link* link = table_.link(node)) link->on_answer(env_.clock.mono());
}

Task<void> LinkWatch::follow_members() {
  for (;; co_await metastore_.changed().wait()) {
    std::set<std::string> members, voters;
    const raft::Configuration configuration = metastore_.raft_status().configuration;
    if (configuration.members().empty()) continue;  // Raft has stopped after a disk error
    for (const raft::Member& member : configuration.members()) {
      members.insert(member.node);
      if (member.role == raft::MemberRole::voter) voters.insert(member.node);
    }
    for (const std::string& node : table_.set_members(members, std::move(voters))) {
      if (watched_.insert(node).second) {
        tasks_.spawn("links: watch", watch(node));
      } else {
        peers_.set_route(node, {});  // it left and returned before watch() noticed
      }
    }
  }
}

Task<void> LinkWatch::watch(std::string node) {
  while (Link* link = table_.link(node)) {
    const Nanos due = link->next_look();
    if (due <= env_.clock.mono()) {
      look(node, *link);
      continue;
    }
    (void)co_await rescheduled_.wait_for(due - env_.clock.mono());
    link = table_.link(node);
    if (link != nullptr && env_.clock.mono() - due > patience_) link->on_pause(env_.clock.mono());
  }
  peers_.set_route(node, {});
  watched_.erase(node);
}

void LinkWatch::look(const std::string& node, Link& link) {
  const Nanos now = env_.clock.mono();
  // A decommissioned node exits without a stop notice, because it is no member by then.
  const metastore::ViewPtr view = metastore_.view();
  if (const auto* relay = view->members.find(link.route().via); relay != nullptr && relay->draining)
    (void)link.on_stop_of(relay->id);
  if (const Link::Change change = link.look(now); change != Link::Change::none) {
    const Route& route = link.route();
    peers_.set_route(node, route);
    if (change == Link::Change::detour) peers_.cut(node);
    if (route.direct()) {
      NARAD_LOG_INFO(env_.log, "calls to a node take the direct route again", {"node", node});
    } else {
      // Operator: This node calls `node` by way of `through`. [Repair the
      // link](operate/replication.md#broken-links).
      NARAD_LOG_WARN(env_.log, "the link to a node is broken; calls take a detour", {"node", node},
                     {"through", route.via.empty() ? "connections that it opens" : route.via});
    }
  }
  judge(node);
  const std::size_t bytes = table_.probes_are_large(node, now) ? kLargeProbeBytes : kProbeBytes;
  for (const Route& route : table_.routes_to_probe(node, now)) {
    link.on_probe_sent(route, now);
    if (probing_.emplace(node, route).second)
      tasks_.spawn("links: probe", probe(node, route, bytes));
  }
  if (table_.excludes(node) && telling_.insert(node).second)
    tasks_.spawn("links: tell", tell_excluded(node));
}

void LinkWatch::judge(const std::string& node) {
  const bool changed = table_.judge(node, env_.clock.mono());
  // This spares the wait for a timeout before the election or the failover.
  if (table_.excludes(node)) metastore_.node_exited(node);
  if (!changed) return;
  if (!table_.excludes(node)) {
    NARAD_LOG_INFO(env_.log, "a node is no longer excluded", {"node", node});
    return;
  }
  // The connection that carries only Raft's small messages may be the last that reaches it.
  peers_.cut(node, peer::Lane::pulse);
  // Operator: `node` is treated as dead. Check its MTU and its firewall.
  NARAD_LOG_WARN(env_.log, "excluding a node: it runs, but full packets do not pass",
                 {"node", node});
}

Task<void> LinkWatch::probe(std::string node, Route route, std::size_t bytes) {
  peer::Call call = kProbe.call(padded_report(bytes));
  call.route = route;
  const Nanos sent_at = env_.clock.mono();
  const auto response =
      co_await peers_.call(node, kProbe.lane, std::move(call), kProbeDeadline * patience_);
  probing_.erase({node, route});
  Link* const link = table_.link(node);
  if (link == nullptr) co_return;
  // A node that refuses this one does so on every route.
  const bool worked = response || response.error().has(peer::kHandshakeRefused);
  const Nanos planned = link->next_look();
  link->on_probe_ended(route, worked, sent_at, env_.clock.mono());
  if (response && response.value().status == 200) take_report(node, response.value().body);
  judge(node);
  if (link->next_look() < planned) rescheduled_.notify_all();
}

Task<void> LinkWatch::tell_excluded(std::string node) {
  peer::Call call = kTellExcluded.call(padded_report(0));
  call.reaches_excluded = true;
  (void)co_await peers_.call(node, kTellExcluded.lane, std::move(call), kProbeDeadline * patience_);
  telling_.erase(node);
}

Task<void> LinkWatch::offer(std::string node) {
  while (table_.should_offer(node, env_.clock.mono())) {
    std::unique_ptr<Stream> stream = co_await peers_.open_offer(node);
    const bool used = stream && co_await server_.serve_offer(std::move(stream), kOfferKept);
    if (!used) co_await sleep_for(env_, patience_ / 4);
  }
  offering_.erase(offering_.find(node));
}

Task<http::Response> LinkWatch::answer(peer::Sender sender, http::Request request) {
  take_report(sender.node_id, request.body);
  co_return http::json_response(200,
                                padded_report(std::min(request.body.size(), kLargeProbeBytes)));
}

std::string LinkWatch::padded_report(std::size_t bytes) const {
  std::string body = wire::encode(table_.report(env_.clock.mono()));
  body.resize(std::max(body.size(), bytes), ' ');
  return body;
}

void LinkWatch::take_report(const std::string& from, std::string_view body) {
  auto report = wire::decode_link_report(body.substr(0, body.rfind('}') + 1));
  if (!report) return;
  const Nanos now = env_.clock.mono();
  if (table_.on_report(from, std::move(report).value(), now)) rescheduled_.notify_all();
  if (!table_.should_offer(from, now)) return;
  for (std::size_t i = offering_.count(from); i < kOffersAtOnce; ++i) {
    offering_.insert(from);
    tasks_.spawn("links: offer", offer(from));
  }
}

}  // namespace narad::links
