#include "internal/cluster/membership/heartbeater.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/membership/member_calls.h"
#include "internal/cluster/peer/rpc.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::cluster {

using wire::MemberRefusal;
using wire::Refused;

Heartbeater::Heartbeater(Env& env, Consensus& consensus, peer::Caller& caller,
                         MembershipService& service, Info info, Drain drain, Others others,
                         OnRemoved on_removed, HeartbeatOptions options)
    : env_(env),
      consensus_(consensus),
      caller_(caller),
      service_(service),
      info_(std::move(info)),
      drain_(std::move(drain)),
      others_(std::move(others)),
      on_removed_(std::move(on_removed)),
      options_(options),
      changed_(env),
      tasks_(env) {}

void Heartbeater::start() { tasks_.spawn("heartbeats", run()); }

void Heartbeater::send_soon() {
  due_ = true;
  consensus_.changed().notify_all();  // run() waits for it
}

Task<void> Heartbeater::wait_for_time() {
  const Deadline deadline = Deadline::after(env_, std::chrono::seconds(3));
  while (!clock_->is_confirmed() && !deadline.passed(env_)) {
    // A new leader may not have heard the other members yet.
    if (!co_await changed_.wait_for(std::chrono::milliseconds(50))) send_soon();
  }
}

bool Heartbeater::stop_facts_changed() const {
  const wire::DrainStatus now = drain_();
  return now.hold_id != reported_.hold_id || now.rejoining != reported_.rejoining;
}

// Sends immediately when the leader changes, because a new leader has no heartbeats yet. So it does
// when the feature level rises, because a new cluster registers no member before that.
Task<void> Heartbeater::run() {
  for (;;) {
    const std::string leader = consensus_.leader_node();
    const std::uint64_t level = consensus_.view()->feature_level;
    due_ = false;
    const std::uint64_t term = last_ ? last_->term : 0;
    const bool answered = co_await beat(leader);
    const bool awaited =
        reported_.rejoining || (reported_.hold_id.value() != 0 && !reported_.nothing_left());
    Nanos pause = answered && !awaited ? options_.every : options_.retry;
    // A new leader's first response may lack the clocks of the other members.
    if (clock_ != nullptr && answered && last_->term != term)
      pause = std::min(pause, options_.retry);
    (void)co_await consensus_.changed().wait_until(Deadline::after(env_, pause), [&] {
      return consensus_.leader_node() != leader || stop_facts_changed() || due_ ||
             consensus_.view()->feature_level != level;
    });
  }
}

void Heartbeater::fail(std::string why) {
  // Operator: This node cannot reach a leader, so partitions that are moving away from it refuse
  // commits. That is normal during a start or an election. Otherwise check the network, and that
  // most voters run. If `why` says `registered to another data directory`, two directories have
  // used this node id, for example after a start without the mount, and this node refuses messages.
  // Stop the process with the wrong directory; the other is admitted within seconds. Keep both
  // directories: either may hold the only copy of messages.
  if (why != trouble_) NARAD_LOG_WARN(env_.log, "heartbeat not answered", {"why", why});
  trouble_ = std::move(why);
  ++failures_;
  unknown_ = false;
  changed_.notify_all();
}

// Returns the node to try while no leader is known, or "" if there is none.
std::string Heartbeater::next_other() {
  if (!hint_.empty()) return std::exchange(hint_, {});
  const std::vector<std::string> others = others_();
  return others.empty() ? std::string() : others[asked_++ % others.size()];
}

Task<bool> Heartbeater::beat(std::string leader) {
  wire::HeartbeatRequest request{info_(), drain_(),
                                 capacity_ ? capacity_() : wire::MemberCapacity{},
                                 time_ ? time_() : UnixMillis(0)};
  if (clock_ != nullptr && request.wall == UnixMillis(0))
    request.doubted_wall = clock_->machine().wall_millis();
  if (clock_ != nullptr && clock_->is_confirmed()) request.confirmed_time = clock_->wall_millis();
  reported_ = request.drain;
  // This node would never learn of partitions assigned to it, so it should be marked dead.
  if (consensus_.raft().stopped) {
    fail("not sent, because this node's metadata replica has stopped");
    co_return false;
  }
  const std::string self = request.member.id;
  const bool known = !leader.empty();
  if (!known) leader = next_other();
  if (leader.empty()) {
    fail("no leader is known");
    co_return false;
  }
  Answered answered;
  answered.sent_boot = env_.clock.boot();
  Task<HeartbeatOutcome> asking =
      leader == self ? ask_own(service_, request) : ask(leader, request);
  std::optional<HeartbeatOutcome> outcome =
      co_await with_timeout(env_, options_.deadline, std::move(asking));
  if (!outcome) {
    fail(cat(leader, " did not respond within ", format_duration(options_.deadline)));
    co_return false;
  }
  if (const auto* refused = std::get_if<MemberRefusal>(&*outcome)) {
    if (refused->leader != self && refused->leader != leader) hint_ = refused->leader;
    fail(known || !hint_.empty() ? refused->error : cat("no leader is known; ", refused->error));
    unknown_ = refused->reason == Refused::unknown || refused->reason == Refused::replaced;
    if (refused->reason == Refused::replaced) replaced_ = true;
    if (refused->reason == Refused::removed) on_removed_(*refused);
    co_return false;
  }
  const auto& answer = std::get<wire::HeartbeatAnswer>(*outcome);
  answered.index = answer.index;
  answered.term = answer.term;
  answered.wall = answer.wall;
  answered.latest = answer.latest;
  answered.received_boot = env_.clock.boot();
  if (clock_ != nullptr) clock_->heard(answered.sent_boot, {answer.earliest, answer.latest});
  last_ = answered;
  trouble_.clear();
  failures_ = 0;
  unknown_ = replaced_ = false;
  changed_.notify_all();
  co_return true;
}

Task<HeartbeatOutcome> Heartbeater::ask_own(MembershipService& service,
                                            wire::HeartbeatRequest request) {
  co_return co_await service.heartbeat(std::move(request));
}

Task<HeartbeatOutcome> Heartbeater::ask(std::string leader, wire::HeartbeatRequest request) {
  auto response = co_await peer::send(caller_, leader, rpc::kHeartbeat, wire::encode(request),
                                      options_.deadline);
  MemberRefusal none;
  if (!response) {
    none.error = cat(leader, " did not respond: ", response.error().text());
    co_return none;
  }
  if (response.value().status != 200) {
    co_return wire::decode_refusal(response.value().status, response.value().body);
  }
  auto answer = wire::decode_heartbeat_answer(response.value().body);
  if (!answer) {
    none.error = answer.error().text();
    co_return none;
  }
  co_return std::move(answer.value());
}

}  // namespace narad::cluster
