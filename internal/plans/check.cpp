#include "internal/plans/check.h"

#include <algorithm>
#include <map>
#include <set>
#include <unordered_map>
#include <utility>

#include "internal/metastore/rules/disk_rules.h"
#include "internal/metastore/rules/fanout_rules.h"
#include "internal/metastore/rules/move_rules.h"
#include "internal/metastore/rules/plan_rules.h"
#include "internal/metastore/rules/replica_rules.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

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
    } else if (change.detach || linked) {
      if (change.detach && linked) out_.to_detach.push_back(change);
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
    const metastore::Member* target = state_.members.find(placement.to);
    if (topic == nullptr) {
      refuse("no_such_topic", "there is no such topic");
    } else if (p >= topic->entry_of.size()) {
      refuse("no_such_partition",
             cat("the topic has ", topic->entry_of.size(), " partitions, numbered from 0"));
    } else if (std::exchange(topic->entry_of[p], index + 1) != 0) {
      refuse("duplicate", "an earlier entry names the same partition");
    } else if (topic->row != nullptr && topic->row->assignments[p].replicated()) {
      refuse("replicated", metastore::kReplicasCannotMove);
    } else if (target == nullptr) {
      refuse("no_such_member",
             cat("no member is called ", placement.to, "; narad cluster members lists them"));
    } else {
      const Assignment* a = topic->row == nullptr ? nullptr : &topic->row->assignments[p];
      PlanEntry entry = entry_of(state_, placement, a);
      if (auto why = count(entry, a == nullptr ? Assignment{} : *a, *target)) {
        refuse(std::move(why->rule), why->detail);
      } else {
        out_.entries.push_back(std::move(entry));
      }
    }
  }

  // Counts the entry, or returns why its destination cannot take the partition.
  std::optional<metastore::MoveRefusal> count(const PlanEntry& entry, const Assignment& a,
                                              const metastore::Member& target) {
    const bool moves = !a.target_node.empty();
    const bool there = is_destination(entry, a.owner_node, a.owner_disk);
    const bool arrives = moves ? is_destination(entry, a.target_node, a.target_disk) : there;
    if (!arrives) {
      if (auto why = metastore::check_receiver(target, entry.to_disk)) return why;
    }
    const bool planned = metastore::in_running_plan(state_, a);
    if (there) ++out_.check.in_place;
    if (!there) ++(a.used ? out_.check.moves : out_.check.unused);
    if (planned || (moves && !arrives)) ++out_.check.retargets;
    if (!there || moves || planned || a.pinned != entry.pin) out_.settled = false;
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
    sum += hash;
  }
  return sum;
}

PlanEntry entry_of(const State& state, const Placement& placement, const Assignment* assignment) {
  PlanEntry entry{placement.partition.topic,
                  Incarnation(0),
                  placement.partition.partition,
                  placement.to,
                  placement.disk,
                  placement.pin};
  const metastore::Member* target =
      placement.disk.empty() ? nullptr : state.members.find(placement.to);
  if (target != nullptr) {
    if (auto id = metastore::find_disk(*target, placement.disk)) entry.to_disk = id.value();
  }
  if (assignment == nullptr) return entry;
  entry.incarnation = assignment->incarnation;
  entry.from_node = assignment->owner_node;
  entry.from_disk = assignment->owner_disk;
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
    return a->target_node.empty() && !metastore::in_running_plan(state, *a) &&
           is_destination(entry, a->owner_node, a->owner_disk);
  });
  return holds || (*at)->parts_queued < (*at)->parts() ? *at : nullptr;
}

}  // namespace narad::plans
