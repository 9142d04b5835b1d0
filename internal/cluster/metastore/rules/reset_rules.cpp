#include "internal/cluster/metastore/rules/reset_rules.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/replica_rules.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

class Planner {
 public:
  Planner(const State& state, const ResetRequest& request, const ResetFacts& facts)
      : state_(state), request_(request), facts_(facts) {
    state.topics.for_each([&](const TopicRowPtr& topic) {
      for (const Assignment& a : topic->assignments) count(a.owner_node, a.owner_disk);
    });
  }

  ResetPlan plan(const TopicPartition& partition) {
    const Assignment& row = *state_.assignment(partition.topic, partition.partition);
    ResetPlan out;
    PartitionReset& r = out.report;
    r.partition = partition;
    r.owner = row.owner_node;
    r.owner_disk = row.owner_disk;
    r.remote = row.remote;
    r.from_store = !request_.gives_up_store && row.remote.active();
    const auto [first, last] = facts_.copies.equal_range(partition);
    for (auto it = first; it != last; ++it) r.copies.push_back(it->second);
    r.unanswered = facts_.unanswered;
    find_cause(r, row);
    // A request for several partitions resets those that are not tiered in the ordinary way.
    if (r.allowed() && request_.partition && request_.from_store && !r.from_store) {
      refuse(r, "nothing_in_store",
             "the object store has none of its records. Leave out --from-store");
    }
    if (r.allowed()) check_move(r, row);
    if (r.allowed()) choose_owner(r, row);
    if (r.allowed()) out.command = command_for(r, row);
    return out;
  }

 private:
  static void refuse(PartitionReset& r, std::string code, std::string_view text) {
    r.refusal = std::move(code);
    r.refusal_text = cat(to_string(r.partition), " cannot be reset: ", text);
  }
  static std::string command_for(std::string_view command, const PartitionReset& r,
                                 std::string_view flags = {}) {
    return shell_command(command, {r.partition.topic, cat(r.partition.partition)}, flags);
  }
  void count(const std::string& node, const std::string& disk) {
    ++on_node_[node];
    ++on_disk_[{node, disk}];
  }

  void find_cause(PartitionReset& r, const Assignment& row) const {
    const Member* owner = state_.members.find(r.owner);
    if (const std::string why = why_replicas_survive(state_, row); !why.empty()) {
      refuse(r, "replica_exists", why);
    } else if (!row.used) {
      refuse(r, "unused",
             cat("it holds no messages. To give it to another node, use ",
                 command_for("narad cluster moves start", r, "--to NODE")));
    } else if (owner == nullptr) {
      r.cause = "owner_not_member";
      r.cause_text = cat(r.owner, " is not a member of the cluster");
    } else if (owner->status == MemberStatus::dead) {
      r.cause = "owner_dead";
      r.cause_text = cat(r.owner, " is marked dead; its last recorded heartbeat was at ",
                         format_rfc3339(owner->last_seen));
    } else if (!has_disk(*owner, r.owner_disk)) {
      r.cause = "data_missing";
      r.cause_text = cat(r.owner, " runs without disk ", r.owner_disk);
    } else if (facts_.owner_missing) {
      r.cause = "data_missing";
      r.cause_text = cat(r.owner, " reports ", *facts_.owner_missing);
    } else if (facts_.owner_error) {
      refuse(r, "owner_unconfirmed",
             cat("its owner ", r.owner, " is not marked dead, and has not reported data_missing (",
                 *facts_.owner_error,
                 "). If it is down, wait until narad cluster members shows it as dead"));
    } else {
      refuse(r, "owner_alive", cat("its owner ", r.owner, " is alive and has its files"));
    }
  }

  // The destination of a running move may have the only copy, staged or already installed.
  void check_move(PartitionReset& r, const Assignment& row) const {
    const std::string& target = row.target_node;
    if (target.empty()) return;
    const std::string abort = command_for("narad cluster moves abort", r);
    const bool has_copy = std::ranges::any_of(r.copies, [&](const UnservedCopy& copy) {
      return copy.node == target && copy.state != "quarantined";
    });
    const Member* member = state_.members.find(target);
    if (has_copy) {
      refuse(r, "staged_copy",
             cat(target, " holds a copy of it for move ", row.move_id, ". Keep that copy with ",
                 command_for("narad cluster moves promote", r), ", or quarantine it with ", abort));
    } else if (member == nullptr || member->status == MemberStatus::dead ||
               std::ranges::find(r.unanswered, target) != r.unanswered.end()) {
      refuse(r, "target_unconfirmed",
             cat(target, " may hold a copy of it for move ", row.move_id,
                 ", and cannot be asked. Start ", target, ", or end the move with ", abort));
    }
  }

  // Prefers a disk that lacks no data, then any other place to the one that lost the data, then a
  // disk with room, then the node and the disk with the fewest partitions.
  void choose_owner(PartitionReset& r, const Assignment& row) {
    const auto room = check_room_for_replicas(state_, state_.topics.find(r.partition.topic)->topic);
    if (!room) return refuse(r, "no_receiver", room.error().text());
    std::optional<std::tuple<bool, bool, bool, bool, std::size_t, std::size_t>> best;
    state_.members.for_each([&](const std::shared_ptr<const Member>& m) {
      if (!request_.to.empty() && m->id != request_.to) return;
      const bool silent = std::ranges::find(r.unanswered, m->id) != r.unanswered.end();
      for (const std::string& disk : m->disks) {
        if (!receives_reset(*m, disk, row)) continue;
        const bool doubtful = silent || (m->id == r.owner && disk == r.owner_disk);
        const std::tuple rank(!m->receives_on(disk), !row.remote.empty() && m->lacks_store(),
                              doubtful, !m->fault_of(disk).empty(), on_node_[m->id],
                              on_disk_[{m->id, disk}]);
        if (best && *best <= rank) continue;
        best = rank;
        r.to = m->id;
        r.to_disk = disk;
      }
    });
    if (best) {
      count(r.to, r.to_disk);
    } else if (request_.to.empty()) {
      refuse(r, "no_receiver",
             "every member is dead, draining, faulty or held for a stop. Add a node");
    } else {
      refuse(
          r, "no_receiver",
          cat(request_.to, " is dead, draining, faulty or held for a stop. Choose another node"));
    }
  }

  ResetPartition command_for(const PartitionReset& r, const Assignment& row) const {
    ResetPartition c;
    c.name = r.partition.topic;
    c.incarnation = row.incarnation;
    c.partition = r.partition.partition;
    c.version = row.changed_at;
    if (const Member* owner = state_.members.find(r.owner)) {
      c.dead_mark = owner->dead_mark;
      c.boot_id = owner->boot_id;
    }
    c.target_node = r.to;
    c.target_disk = r.to_disk;
    c.from_store = r.from_store;
    c.reason = request_.to.empty() ? "reset" : kByOperator;
    c.why = cat("reset by ", request_.user.empty() ? "an operator" : request_.user, ": ", r.cause);
    return c;
  }

  const State& state_;
  const ResetRequest& request_;
  const ResetFacts& facts_;
  std::map<std::string, std::size_t> on_node_;  // partitions, including those planned so far
  std::map<std::pair<std::string, std::string>, std::size_t> on_disk_;
};

Error no_member(const std::string& id) { return {Errc::not_found, cat("member not found: ", id)}; }

}  // namespace

Result<std::vector<TopicPartition>> covered_by(const State& state, const ResetRequest& request) {
  if (!request.to.empty() && !state.members.contains(request.to)) return no_member(request.to);
  if (request.partition) {
    const TopicPartition& tp = *request.partition;
    if (!state.topics.contains(tp.topic)) return no_such_topic();
    if (state.assignment(tp.topic, tp.partition) == nullptr) {
      return Error(Errc::not_found, cat("no such partition: ", to_string(tp)));
    }
    return std::vector{tp};
  }
  if (!state.members.contains(request.owner)) return no_member(request.owner);
  std::vector<TopicPartition> out;
  state.topics.for_each([&](const TopicRowPtr& topic) {
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& a = topic->assignments[p];
      if (a.used && a.owner_node == request.owner && !must_ask_owner(state, a)) {
        out.push_back({topic->topic.name, PartitionId(p)});
      }
    }
  });
  return out;
}

bool must_ask_owner(const State& state, const Assignment& row) {
  const Member* owner = state.members.find(row.owner_node);
  return row.used && owner != nullptr && owner->status == MemberStatus::alive &&
         has_disk(*owner, row.owner_disk);
}

std::vector<ResetPlan> plan_resets(const State& state, const ResetRequest& request,
                                   const std::vector<TopicPartition>& partitions,
                                   const ResetFacts& facts) {
  Planner planner(state, request, facts);
  std::vector<ResetPlan> plans;
  plans.reserve(partitions.size());
  for (const TopicPartition& partition : partitions) plans.push_back(planner.plan(partition));
  return plans;
}

}  // namespace narad::metastore
