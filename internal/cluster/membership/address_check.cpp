#include "internal/cluster/membership/address_check.h"

#include <algorithm>

#include "internal/cluster/peer/shared_calls.h"
#include "internal/core/wire/member_messages.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::cluster {

AddressCheck::AddressCheck(Env& env, Consensus& consensus, peer::Caller& caller,
                           const std::string& self,
                           const std::map<std::string, Endpoint>& configured)
    : env_(env), caller_(caller), self_(self) {
  consensus.view()->members.for_each([&](const auto& member) {
    if (member->id == self) {
      stored_addr_ = member->cluster_addr;
      return;
    }
    const auto at = parse_endpoint(member->cluster_addr);
    const auto named = configured.find(member->id);
    if (at && (named == configured.end() || named->second != at.value()))
      in_doubt_.emplace(member->id, at.value());
  });
}

bool AddressCheck::doubts(const std::string& node, const Endpoint& at) const {
  const auto found = in_doubt_.find(node);
  return found != in_doubt_.end() && found->second == at;
}

void AddressCheck::heard_from(const std::string& node) {
  if (!is_copy_ && silent_.contains(node)) in_doubt_.erase(node);
}

Task<void> AddressCheck::run(std::string own_addr, Nanos deadline) {
  ConcurrentTasks checks(env_);
  for (const auto& [node, at] : in_doubt_) checks.add(check(node, at, own_addr, deadline));
  co_await checks.run();
}

Task<bool> AddressCheck::check(std::string node, Endpoint at, std::string own_addr,
                               Nanos deadline) {
  const peer::Call ask = peer::kWho.call();
  const auto answer = co_await caller_.call_address(at, peer::kWho.lane, ask, deadline);
  if (!answer || answer.value().who.node_id != node) {
    silent_.insert(node);
    co_return false;
  }
  silent_.erase(node);
  const auto who = wire::decode_who_answer(answer.value().response.body);
  if (!who) co_return false;
  const auto& members = who.value().members;
  const auto listed = std::ranges::find(members, self_, &wire::MemberAddress::id);
  if (listed != members.end() && listed->cluster_addr != own_addr) {
    // This node's own cluster has registered its address, so a node that knows another is behind,
    // or belongs to the original.
    if (stored_addr_ == own_addr && !who.value().leader.empty()) co_return false;
    if (const auto former = parse_endpoint(listed->cluster_addr)) {
      const auto twin =
          co_await caller_.call_address(former.value(), peer::kWho.lane, ask, deadline);
      if (!twin && twin.error().has(peer::kSameNodeId) && !std::exchange(is_copy_, true)) {
        // Operator: A process with this node's id answers at its former address. That is normal in
        // a [rehearsal](operate/stopped-backup.md#rehearse-a-restore). If the node was to move,
        // stop the old process and restart this one.
        NARAD_LOG_WARN(env_.log,
                       "this node is a copy of one that is running; it calls only the addresses "
                       "in cluster.peers",
                       {"original", listed->cluster_addr});
      }
    }
  }
  if (!is_copy_) in_doubt_.erase(node);
  co_return !is_copy_;
}

}  // namespace narad::cluster
