#include "internal/placement/plans/check.h"

#include <algorithm>
#include <map>
#include <set>
#include <unordered_map>
#include <utility>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/cluster/metastore/rules/protection_rules.h"
#include "internal/cluster/metastore/rules/replica_rules.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::plans {
namespace {

using metastore::PlanEntry;
using metastore::State;
using metastore::TopicRow;

static_assert(kEntriesMax == metastore::kPlanEntriesMax);

class Checker {
 public:
  explicit Checker(const State& state) : state_(state) {}

  CheckedPlan run(const PlanRequest& request) {
    out_.fingerprint = fingerprint_of(request.entries);
    if (auto why = metastore::move_rate_problem(request.max_bytes_per_second.value_or(0));
        !why.empty()) {
      note({{}, "invalid_rate", std::move(why)});
    }
    if (request.replica_changes.size() > kReplicaChangesMax) {
      note({{}, "too_many_changes", cat("a plan may change ", kReplicaChangesMax, " replicas")});
      return std::move(out_);
    }
    for (const ReplicaChange& change : request.replica_changes) check_change(change);
    for (const FactorChange& change : request.factor_changes) check_factor(change);
    out_.entries.reserve(request.entries.size());
    for (std::size_t i = 0; i < request.entries.size(); ++i) check_entry(i, request.entries[i]);
    if (auto full = metastore::no_room_for_plan(state_, request.entries.size()); !full.empty()) {
      note({{}, std::string(kTooManyPlans), std::move(full)});
    }
    return std::move(out_);
  }

 private:
  // A topic that the entries name.
  struct Named {
    const TopicRow* row = nullptr;  // null if the plan creates it
    // By partition: the index of its entry, plus one. 0 while it has none.
    std::vector<std::size_t> entry_of;
    std::uint64_t new_factor = 0;  // 0 if the plan does not set it
  };

  void note(Problem problem) {
    if (out_.check.problem_count++ < kProblemsListed) {
      out_.check.problems.push_back(std::move(problem));
    }
  }

  void check_change(const ReplicaChange& change) {
    const auto refuse = [&](std::string rule, std::string_view why) {
      note({{}, std::move(rule), cat("replica ", change.child, " of ", change.parent, ": ", why)});
    };
    const TopicRow* parent = state_.topics.find(change.parent);
    const TopicRow* child = state_.topics.find(change.child);
    const bool linked = child != nullptr && child->topic.parent == change.parent;
    if (parent == nullptr) {
      refuse("no_such_topic", "the parent does not exist");
    } else if (!changed_children_.insert(change.child).second) {
      refuse("duplicate", "the plan changes it twice");
    } else if (linked && !child->topic.replica) {
      refuse("not_a_replica", "it is a child, but not a replica");
    } else if (change.detach && child == nullptr) {
      refuse("no_such_topic", "it does not exist");
    } else if (change.detach && linked) {
      const Result<void> allowed = metastore::check_protection_of_detaching(state_, child->topic);
      if (!allowed) refuse("topic_protected", allowed.error().text());
      if (allowed) out_.to_detach.push_back(change);
    } else if (change.detach || linked) {
      return;  // it is as the plan wants it
    } else if (child != nullptr) {
      refuse("topic_exists", "another topic has that name");
    } else {
      if (const auto can = can_create(*parent, change.child); !can) {
        refuse("cannot_create_replica", can.error().text());
      }
      // Its entries are checked even so, and are not reported as entries of a missing topic.
      named_[change.child].entry_of.resize(parent->topic.partitions);
      out_.to_create.push_back(change);
    }
  }

  void check_factor(const FactorChange& change) {
    const auto refuse = [&](std::string rule, std::string_view why) {
      note({{}, std::move(rule), cat("replication factor of ", change.topic, ": ", why)});
    };
    Named* named = find_topic(change.topic);
    if (named == nullptr || named->row == nullptr)
      return refuse("no_such_topic", "there is no such topic");
    if (std::exchange(named->new_factor, change.replication_factor) != 0)
      return refuse("duplicate", "the plan changes it twice");
    Topic topic = named->row->topic;
    if (change.replication_factor == topic.replication_factor) return;
    metastore::UpdateTopic update;
    update.replication_factor =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(change.replication_factor, UINT32_MAX));
    if (const auto set = set_replication(state_, *named->row, update, topic); !set) {
      return refuse("cannot_change_factor", set.error().text());
    }
    out_.to_set.push_back(change);
  }

  Result<void> can_create(const TopicRow& parent, const std::string& child) {
    NARAD_TRY(validate_topic_name(child));
    NARAD_TRY(metastore::check_link(state_, parent, nullptr, 0));
    if (parent.topic.children.size() + ++new_children_[parent.topic.name] > kChildrenMax) {
      return Error(Errc::conflict, cat("a topic may have ", kChildrenMax, " children"));
    }
    for (const Assignment& a : parent.assignments) {
      if (!a.used || !metastore::source_is_lost(state_, a)) continue;
      return Error(Errc::conflict,
                   cat("node ", a.owner_node, ", which has a partition of the parent, is dead"));
    }
    return ok();
  }

  Named* find_topic(const std::string& name) {
    if (const auto at = named_.find(name); at != named_.end()) return &at->second;
    const TopicRow* row = state_.topics.find(name);
    if (row == nullptr) return nullptr;
    return &(named_[name] = {row, std::vector<std::size_t>(row->assignments.size())});
  }

  void check_entry(std::size_t index, const Placement& placement) {
    const auto refuse = [&](std::string rule, std::string_view why) {
      note({index, std::move(rule), cat(to_string(placement.partition), ": ", why)});
    };
    Named* topic = find_topic(placement.partition.topic);
    const std::uint32_t p = placement.partition.partition.value();
    if (topic == nullptr) {
      refuse("no_such_topic", "there is no such topic");
    } else if (p >= topic->entry_of.size()) {
      refuse("no_such_partition",
             cat("the topic has ", topic->entry_of.size(), " partitions, numbered from 0"));
    } else if (std::exchange(topic->entry_of[p], index + 1) != 0) {
      refuse("duplicate", "an earlier entry names the same partition");
    } else {
      const Assignment* a = topic->row == nullptr ? nullptr : &topic->row->assignments[p];
      PlanEntry entry = entry_of(state_, placement, a, topic->new_factor);
      std::optional<metastore::MoveRefusal> why = check_copies(entry, *topic);
      if (!why) why = count(entry, a == nullptr ? Assignment{} : *a);
      if (why) {
        refuse(std::move(why->rule), why->detail);
      } else {
        out_.entries.push_back(std::move(entry));
      }
    }
  }

  std::optional<metastore::MoveRefusal> check_copies(const PlanEntry& entry,
                                                     const Named& topic) const {
    const bool replicated = topic.row != nullptr && topic.row->topic.replicated();
    if (!replicated && topic.new_factor <= 1 && entry.to_followers.empty()) return std::nullopt;
    const std::uint64_t factor = topic.new_factor != 0 ? topic.new_factor
                                 : replicated          ? topic.row->topic.replication_factor
                                                       : 1;
    const ReplicaList wanted = destinations_of(entry);
    if (std::string why = metastore::replica_list_problem(wanted); !why.empty())
      return {{Errc::conflict, "invalid_replicas", std::move(why)}};
    if (wanted.size() == factor) return std::nullopt;
    return {{Errc::conflict, "copies_differ",
             cat("it names ", counted(wanted.size(), "node"),
                 ", but the topic's replication factor is ", factor)}};
  }

  // Counts the entry, or returns why a destination cannot take its copy.
  std::optional<metastore::MoveRefusal> count(const PlanEntry& entry, const Assignment& a) {
    const bool there = is_in_place(entry, a);
    const bool arrives = a.moving() ? is_heading_there(entry, a) : there;
    const bool lists_replicas = a.replicated() || !entry.to_followers.empty();
    bool copies = false;
    for (const PartitionReplica& place : destinations_of(entry)) {
      const metastore::Member* target = state_.members.find(place.node);
      if (target == nullptr) {
        return {{Errc::not_found, "no_such_member",
                 cat("no member is called ", place.node, "; narad cluster members lists them")}};
      }
      const std::string* disk = a.disk_on(place.node);
      const bool stays = disk != nullptr && (place.disk.empty() || place.disk == *disk);
      copies = copies || !stays || is_adding(a, place.node);
      // A replica may stay on a node that is down.
      if (arrives ||
          (lists_replicas && stays && !target->draining && !target->is_draining(place.disk)))
        continue;
      if (auto why = metastore::check_receiver(*target, place.disk)) return why;
    }
    const bool planned = metastore::in_running_plan(state_, a);
    if (there) ++out_.check.in_place;
    if (!there) ++(a.used && copies ? out_.check.moves : out_.check.unused);
    if (planned || (a.moving() && !arrives)) ++out_.check.retargets;
    if (!there || a.moving() || planned || a.pinned != entry.pin) out_.settled = false;
    return std::nullopt;
  }

  const State& state_;
  CheckedPlan out_;
  std::unordered_map<std::string, Named> named_;  // only looked up, so its order does not matter
  std::set<std::string> changed_children_;
  std::map<std::string, std::size_t> new_children_;  // by parent
};

}  // namespace

CheckedPlan check_plan(const State& state, const PlanRequest& request) {
  return Checker(state).run(request);
}

std::uint64_t fingerprint_of(const std::vector<Placement>& entries) {
  std::uint64_t sum = 0;
  for (const Placement& e : entries) {
    std::uint64_t hash = (std::uint64_t{e.partition.partition.value()} << 1) | (e.pin ? 1 : 0);
    for (const std::string* text : {&e.partition.topic, &e.to, &e.disk}) {
      hash = xxh3(as_bytes(*text), hash);
    }
    for (const PartitionReplica& r : e.followers)
      hash = xxh3(as_bytes(r.disk), xxh3(as_bytes(r.node), hash));
    sum += hash;
  }
  return sum;
}

PlanEntry entry_of(const State& state, const Placement& placement, const Assignment* assignment,
                   std::uint64_t factor) {
  const auto with_id = [&](PartitionReplica place) {
    const metastore::Member* member = place.disk.empty() ? nullptr : state.members.find(place.node);
    if (member == nullptr) return place;
    if (auto id = metastore::find_disk(*member, place.disk)) place.disk = id.value();
    return place;
  };
  const PartitionReplica first = with_id({placement.to, placement.disk});
  PlanEntry entry{placement.partition.topic,
                  Incarnation(0),
                  placement.partition.partition,
                  first.node,
                  first.disk,
                  placement.pin};
  for (const PartitionReplica& place : placement.followers)
    entry.to_followers.push_back(with_id(place));
  if (assignment == nullptr) return entry;
  if (assignment->replicated() && placement.followers.empty() &&
      (factor != 0 ? factor : state.topics.find(entry.topic)->topic.replication_factor) > 1) {
    entry.to_followers = replicas_led_by(*assignment, first);
    entry.to_followers.erase(entry.to_followers.begin());
  }
  const ReplicaList origins = original_replicas(*assignment);
  entry.incarnation = assignment->incarnation;
  entry.from_node = origins.front().node;
  entry.from_disk = origins.front().disk;
  entry.from_followers.assign(origins.begin() + 1, origins.end());
  entry.was_pinned = assignment->pinned;
  return entry;
}

const metastore::PlanRow* repeated_plan(const State& state, std::uint64_t request_id,
                                        const CheckedPlan& checked) {
  const metastore::PlanRow* same = metastore::find_plan_by_request(state, request_id);
  if (same != nullptr && same->state != metastore::PlanState::recording) return same;
  const std::vector<const metastore::PlanRow*> running = metastore::running_plans(state);
  const auto at = std::ranges::find_if(running, [&](const metastore::PlanRow* plan) {
    return plan->header.fingerprint == checked.fingerprint && plan->dropped + plan->replaced == 0;
  });
  if (at == running.end()) return nullptr;
  // A partition that the plan has placed may have been moved away since.
  metastore::AssignmentFinder finder(state);
  const bool holds = std::ranges::all_of(checked.entries, [&](const PlanEntry& entry) {
    const Assignment* a = finder.find(entry);
    if (a == nullptr || a->plan == (*at)->id) return true;
    return !a->moving() && !metastore::in_running_plan(state, *a) && is_in_place(entry, *a);
  });
  return holds || (*at)->parts_queued < (*at)->parts() ? *at : nullptr;
}

}  // namespace narad::plans
