// The part of Broker that collects the statistics of a topic's partitions from their owners.
#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "internal/messages/broker/broker.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"

namespace narad::broker {
namespace {

// A caller that accepts partial statistics waits less for an owner than one that needs them all.
constexpr Nanos kPartialTimeout = std::chrono::seconds(2);
constexpr Nanos kCompleteTimeout = std::chrono::seconds(5);

constexpr std::string_view kDead = "dead", kUnreachable = "unreachable", kUnknown = "unknown",
                           kUnassigned = "unassigned";

PartitionStat unreported(PartitionId partition, const std::string& owner,
                         std::string_view liveness) {
  PartitionStat stat;
  stat.index = partition;
  stat.owner_node = owner;
  stat.owner_liveness = liveness;
  return stat;
}

// Returns why the metadata rules out asking `owner`, or "" if it can be asked.
std::string_view why_not_asked(const metastore::State& state, const std::string& owner) {
  if (owner.empty()) return kUnassigned;
  const metastore::Member* member = state.members.find(owner);
  if (member == nullptr) return kUnknown;
  return member->status == metastore::MemberStatus::dead ? kDead : std::string_view();
}

bool is_unassigned(const PartitionStat& stat) { return stat.owner_liveness == kUnassigned; }

// Returns owner_down, naming each node, if an owner did not report.
Result<void> require_all_owners(const std::string& topic, const std::vector<PartitionStat>& stats) {
  std::map<std::string, std::string> silent;
  for (const PartitionStat& stat : stats) {
    if (stat.owner_liveness.empty() || is_unassigned(stat)) continue;
    silent.emplace(stat.owner_node, stat.owner_liveness);
  }
  if (silent.empty()) return ok();
  std::string nodes;
  for (const auto& [node, liveness] : silent) {
    nodes += cat(nodes.empty() ? "" : ", ", "node ", node,
                 liveness == kUnreachable ? " is not responding" : " is down");
  }
  return Error(Errc::owner_down, cat("not every owner of topic ", topic, " reported: ", nodes));
}

}  // namespace

Task<Result<Broker::PartitionStats>> Broker::partition_stats(std::string topic,
                                                             std::optional<PartitionId> only) {
  NARAD_CO_TRY(PartitionStats stats, co_await gather_stats(topic, only, kCompleteTimeout));
  NARAD_CO_TRY(require_all_owners(topic, stats));
  if (!std::ranges::all_of(stats, is_unassigned)) std::erase_if(stats, is_unassigned);
  co_return stats;
}

Task<Result<Broker::PartitionStats>> Broker::partial_partition_stats(
    std::string topic, std::optional<PartitionId> only) {
  return gather_stats(std::move(topic), only, kPartialTimeout);
}

// Nodes learn of a new topic or a new owner at different times, so an attempt that fails for that
// reason is repeated for a while.
Task<Result<Broker::PartitionStats>> Broker::gather_stats(std::string topic,
                                                          std::optional<PartitionId> only,
                                                          Nanos timeout) {
  const Deadline until = retry_deadline();
  for (;;) {
    const metastore::ViewPtr state = metastore_.view();
    const metastore::TopicRow* found = state->topics.find(topic);
    if (found == nullptr) co_return no_such_topic();
    PartitionStats stats;
    std::map<std::string, std::vector<PartitionId>> by_owner;
    for (std::uint32_t p = 0; p < found->assignments.size(); ++p) {
      if (only && only->value() != p) continue;
      const std::string& owner = found->assignments[p].owner_node;
      const std::string_view why = owner == node_id_ ? "" : why_not_asked(*state, owner);
      if (why.empty()) {
        by_owner[owner].emplace_back(p);
      } else {
        stats.push_back(unreported(PartitionId(p), owner, why));
      }
    }
    ConcurrentTasks calls(env_);
    std::vector<ConcurrentTasks::Slot<Result<PartitionStats>>> answers;
    for (auto& [owner, partitions] : by_owner) {
      wire::StatsCall call{topic, found->topic.incarnation, std::move(partitions)};
      answers.push_back(calls.add(stats_at(owner, std::move(call), timeout)));
    }
    co_await calls.run();
    const auto failed = std::ranges::find_if(answers, [](const auto& a) { return !a->value(); });
    if (failed == answers.end()) {
      for (const auto& answer : answers) {
        std::ranges::move(answer->value().value(), std::back_inserter(stats));
      }
      std::ranges::sort(stats, {}, &PartitionStat::index);
      co_return stats;
    }
    const Error error = (*failed)->value().error();
    const bool view_differs = error.code() == Errc::not_owner || error.code() == Errc::not_found;
    if (!view_differs || !co_await wait_to_retry(until)) co_return error;
  }
}

// An owner that responds with an error, such as a missing disk, fails the whole request, so that
// the client sees that error.
Task<Result<Broker::PartitionStats>> Broker::stats_at(std::string owner, wire::StatsCall call,
                                                      Nanos timeout) {
  if (owner == node_id_) {
    co_return co_await local_.stats(call.topic, call.incarnation, call.partitions);
  }
  if (remote_ != nullptr) {
    auto asking = remote_->stats(owner, call);
    auto answer = co_await with_timeout(env_, timeout, std::move(asking));
    if (answer && (*answer || answer->error().code() != Errc::unreachable)) {
      co_return std::move(*answer);
    }
  }
  PartitionStats stats;
  for (const PartitionId p : call.partitions) stats.push_back(unreported(p, owner, kUnreachable));
  co_return stats;
}

}  // namespace narad::broker
