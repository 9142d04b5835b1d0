#include "internal/cluster/membership/controller.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/features.h"
#include "internal/core/model/feature_level.h"
#include "pkg/base/text.h"

namespace narad::cluster {

VoterInputs inputs_of(const RaftView& raft, std::size_t voters_max) {
  VoterInputs inputs;
  inputs.configuration = raft.configuration;
  inputs.self = raft.self;
  inputs.reachable = raft.reachable;
  inputs.reachable.insert(raft.self);
  inputs.caught_up = raft.caught_up;
  inputs.voters_max = voters_max;
  return inputs;
}

Task<bool> hand_over_leadership(Env& env, Consensus& consensus, Nanos limit) {
  const RaftView raft = consensus.raft();
  if (!raft.leads) co_return true;
  const ReplicaId to = transferee(inputs_of(raft, 5), *consensus.view());
  const raft::Member* member = raft.configuration.find(to);
  if (member == nullptr) co_return false;
  std::string node = member->node;
  auto handed = co_await consensus.transfer_leadership(node, limit);
  if (!handed) {
    // Operator: Metadata changes pause during that election.
    NARAD_LOG_WARN(env.log,
                   "leadership transfer failed; if this node stops, the others will elect a leader",
                   {"to", node}, {"why", handed.error()});
    co_return false;
  }
  NARAD_LOG_INFO(env.log, "leadership transferred", {"to", node});
  co_return true;
}

Controller::Controller(Env& env, Consensus& consensus, Leadership& leadership,
                       std::function<std::uint64_t()> cluster_id, ControllerOptions options)
    : env_(env),
      consensus_(consensus),
      leadership_(leadership),
      cluster_id_(std::move(cluster_id)),
      options_(options),
      tasks_(env) {}

void Controller::start() {
  tasks_.spawn("controller", run());
  placer_->start();
}

Task<void> Controller::stop() {
  co_await tasks_.stop();
  co_await placer_->stop();
}

bool Controller::leads(std::uint64_t term) const {
  const RaftView raft = consensus_.raft();
  return raft.leads && raft.term == term;
}

Task<void> Controller::run() {
  for (;;) {
    while (consensus_.leader_node().empty() || !consensus_.raft().leads) {
      co_await consensus_.changed().wait();
    }
    co_await lead(consensus_.raft().term);
  }
}

// Runs for as long as this node is the leader in `term`.
Task<void> Controller::lead(std::uint64_t term) {
  leadership_.liveness.elected(env_.clock.mono());
  leadership_.drains.clear();
  leadership_.capacities.clear();
  leadership_.releases.clear();
  leadership_.rejoining.clear();
  leadership_.clocks = {};
  leadership_.term = term;
  leadership_.began.notify_all();
  leadership_.mark_resolved.notify_all();
  seen_members_ = seen_assignments_ = RaftIndex(0);
  held_since_.clear();
  NARAD_LOG_INFO(env_.log, "leading the cluster", {"term", term});
  while (leads(term)) {
    if (co_await ensure_first_entries()) {
      co_await mark_dead();
      co_await change_voters();
      co_await placer_->retire();
      co_await depart();
      co_await release();
      co_await assign();
      co_await raise_feature_level();
    }
    co_await sleep_for(env_, options_.look);
    leadership_.liveness.awake(env_.clock.mono());
  }
  leadership_.term = 0;
  NARAD_LOG_INFO(env_.log, "no longer the leader", {"term", term});
}

Task<void> Controller::propose(metastore::Command entry, const char* what) {
  auto result = co_await consensus_.propose(std::move(entry));
  if (!result) {
    NARAD_LOG_INFO(env_.log, "controller: proposal failed", {"what", what},
                   {"why", result.error()});
  } else if (!result.value().done()) {
    NARAD_LOG_INFO(env_.log, "controller: proposal refused", {"what", what},
                   {"why", result.value().text});
  }
}

// Proposes the cluster's first two entries, which store its id and raise it to a level that is
// served. Returns true once both are applied.
Task<bool> Controller::ensure_first_entries() {
  if (consensus_.view()->cluster_id.empty() && cluster_id_() != 0) {
    metastore::Command entry = metastore::BootstrapCluster{to_hex16(cluster_id_())};
    co_await propose(std::move(entry), "bootstrap entry");
  }
  const metastore::ViewPtr view = consensus_.view();
  if (view->cluster_id.empty() || metastore::awaits_raise(*view)) co_return false;
  if (view->feature_level < kOldestServedLevel) {
    metastore::Command entry =
        metastore::RaiseFeatureLevel{kOldestServedLevel, view->versions.members};
    co_await propose(std::move(entry), "raise the feature level");
  }
  co_return consensus_.view()->feature_level >= kOldestServedLevel;
}

Task<void> Controller::mark(metastore::MarkDead entry) {
  const std::string id = entry.id;
  metastore::Command command = std::move(entry);
  auto result = co_await consensus_.propose(std::move(command));
  if (!result && result.error().code() == Errc::unknown_outcome) {
    // The entry may still commit. After a later read barrier, its outcome is visible locally.
    (void)co_await consensus_.barrier(options_.barrier_deadline);
  }
  if (result && result.value().done()) {
    // Operator: The node has been silent for 30 seconds. Its partitions with messages wait for it,
    // unless they can fail over. Restart it with its disks.
    NARAD_LOG_WARN(env_.log, "member marked dead: its heartbeats timed out", {"node", id});
  }
  leadership_.liveness.mark_ended(id);
  leadership_.mark_resolved.notify_all();
}

Task<void> Controller::mark_dead() {
  auto stamps = leadership_.liveness.stamps_due(*consensus_.view(), env_.clock.mono(),
                                                env_.clock.wall_millis());
  if (stamps) {
    metastore::Command command = std::move(*stamps);
    co_await propose(std::move(command), "heartbeat stamps");
  }
  std::vector<metastore::MarkDead> marks =
      leadership_.liveness.overdue(*consensus_.view(), env_.clock.mono());
  for (metastore::MarkDead& entry : marks) {
    // Skip a member whose heartbeat arrived while the others were being marked.
    const bool heard = leadership_.liveness.recently_heard(entry.id, env_.clock.mono());
    if (heard) {
      leadership_.liveness.mark_ended(entry.id);
      leadership_.mark_resolved.notify_all();
      continue;
    }
    // This node's heartbeat ages mean nothing once it has lost leadership.
    if (!consensus_.raft().leads) {
      leadership_.liveness.mark_ended(entry.id);
      leadership_.mark_resolved.notify_all();
      continue;
    }
    co_await mark(std::move(entry));
  }
}

Task<void> Controller::change_voters() {
  const RaftView raft = consensus_.raft();
  const auto change = next_voter_change(inputs_of(raft, options_.voters_max), *consensus_.view());
  if (!change) co_return;
  const std::string node = raft.configuration.find(change->replica)->node;
  if (auto done = co_await consensus_.propose_change(*change); !done) {
    NARAD_LOG_INFO(env_.log, "voters not changed now", {"node", node}, {"why", done.error()});
  } else if (change->kind == raft::ConfigurationChange::Kind::promote) {
    NARAD_LOG_INFO(env_.log, "non-voter promoted", {"node", node},
                   {"replica", to_hex16(change->replica.value())});
  } else {
    NARAD_LOG_INFO(env_.log, "voter demoted, to keep the votes odd and spread over the zones",
                   {"node", node});
  }
}

Task<void> Controller::depart() {
  const Departure next = next_departure(inputs_of(consensus_.raft(), options_.voters_max),
                                        *consensus_.view(), env_.clock.wall_millis());
  if (const auto* replica = std::get_if<RemoveReplica>(&next)) {
    const raft::ConfigurationChange change{raft::ConfigurationChange::Kind::remove,
                                           replica->replica, ""};
    auto done = co_await consensus_.propose_change(change);
    if (!done) {
      NARAD_LOG_INFO(env_.log, "replica not removed now", {"node", replica->node},
                     {"why", done.error()});
    }
  } else if (const auto* member = std::get_if<metastore::RemoveMember>(&next)) {
    metastore::Command command = *member;
    co_await propose(std::move(command), "remove member");
  } else if (std::holds_alternative<HandOver>(next)) {
    (void)co_await hand_over_leadership(env_, consensus_, options_.hand_over_deadline);
  }
}

// Releases expired holds for a stop. A hold's time is counted on this leader's clock from when it
// first saw the hold, so a change of leader can lengthen a hold but never shorten it.
Task<void> Controller::release() {
  std::vector<metastore::ReleaseMember> over;
  std::map<RaftIndex, Nanos> held;
  consensus_.view()->members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    if (!m->held()) return;
    const auto at = held_since_.find(m->hold_id);
    const Nanos since = at == held_since_.end() ? env_.clock.mono() : at->second;
    held.emplace(m->hold_id, since);
    const bool ended = env_.clock.mono() - since >= std::chrono::milliseconds(m->hold_ms);
    if (ended) over.push_back({m->id, m->hold_id});
  });
  held_since_ = std::move(held);
  for (metastore::ReleaseMember& entry : over) {
    NARAD_LOG_INFO(env_.log, "hold for a stop expired; releasing the member", {"node", entry.id});
    metastore::Command command = std::move(entry);
    co_await propose(std::move(command), "release member");
  }
}

// Raises the level once every member is alive and has reported, in this term, that it supports this
// release's level.
Task<void> Controller::raise_feature_level() {
  const metastore::ViewPtr view = consensus_.view();
  if (view->feature_level >= kSupportedFeatureLevel) co_return;
  const RaftView raft = consensus_.raft();
  std::vector<std::string> configured;
  for (const raft::Member& member : raft.configuration.members()) configured.push_back(member.node);
  const auto members = metastore::member_support(*view, configured, leadership_.releases);
  if (std::ranges::any_of(members, &metastore::MemberSupport::dead) ||
      !metastore::lacking(members, kSupportedFeatureLevel, false).empty())
    co_return;
  metastore::Command entry =
      metastore::RaiseFeatureLevel{kSupportedFeatureLevel, view->versions.members};
  co_await propose(std::move(entry), "raise the feature level");
  if (consensus_.view()->feature_level == kSupportedFeatureLevel)
    NARAD_LOG_INFO(env_.log, "feature level raised", {"level", kSupportedFeatureLevel});
}

// Assigns the partitions that need an owner. Scans only if members or assignments have changed.
Task<void> Controller::assign() {
  const metastore::ViewPtr view = consensus_.view();
  if (view->versions.members == seen_members_ && view->versions.assignments == seen_assignments_) {
    co_return;
  }
  std::vector<metastore::AssignPartition> entries =
      placer_->find_owners(*view, options_.assignments_max);
  if (entries.empty()) {
    seen_members_ = view->versions.members;
    seen_assignments_ = view->versions.assignments;
    co_return;
  }
  for (metastore::AssignPartition& entry : entries) {
    if (!consensus_.raft().leads) co_return;
    metastore::Command command = std::move(entry);
    co_await propose(std::move(command), "assign partition");
  }
}

}  // namespace narad::cluster
