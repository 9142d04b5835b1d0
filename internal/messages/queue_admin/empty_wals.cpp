// The part of Service that waits until the messages that any node has accepted for a topic have
// reached their partitions.
#include <algorithm>
#include <map>
#include <utility>

#include "internal/messages/broker/owner_calls.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/queue_admin/absent_wal.h"
#include "internal/messages/queue_admin/mirror_call.h"
#include "internal/messages/queue_admin/queue_service.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::queue_admin {

Task<Result<std::uint64_t>> Service::wait_for_wal(std::string node, wire::WalWaitCall call) {
  NARAD_CO_TRY(owners_.check_reachable(node));
  if (node == node_id_) co_return co_await uses_.wal.wait(std::move(call));
  const Nanos wait = std::chrono::milliseconds(call.wait_ms);
  const Nanos margin =
      std::clamp<Nanos>(wait / 2, std::chrono::seconds(1), broker::rpc::kReadDeadline);
  co_return co_await uses_.remote->ask(std::move(node), broker::rpc::kWalWait, std::move(call),
                                       wait + margin);
}

Task<Result<wire::MirrorReport>> Service::wait_for_mirror(std::string node,
                                                          wire::MirrorQuery query) {
  NARAD_CO_TRY(owners_.check_reachable(node));
  if (node == node_id_) co_return co_await uses_.wal.wait_for_mirror(std::move(query));
  co_return co_await uses_.remote->ask(std::move(node), kMirrorWait, std::move(query));
}

// Any member can be the one mirror of a message, so every other member must respond.
Task<Result<void>> Service::vouch_for(const Topic& topic, std::string absent,
                                      std::chrono::milliseconds wait) {
  const metastore::ViewPtr view = uses_.metastore.view();
  NARAD_CO_TRY(check_mirrors_cover(*view, topic, absent));
  const auto wait_ms = std::min<std::int64_t>(wait.count(), wire::kMirrorWaitMillisMax);
  const wire::MirrorQuery query{topic.name, topic.incarnation, static_cast<std::uint32_t>(wait_ms),
                                absent};
  ConcurrentTasks calls(env_);
  std::map<std::string, ConcurrentTasks::Slot<Result<wire::MirrorReport>>> answers;
  view->members.for_each([&](const auto& member) {
    if (member->id != absent) answers[member->id] = calls.add(wait_for_mirror(member->id, query));
  });
  co_await calls.run();
  std::map<std::string, wire::MirrorReport> reports;
  for (const auto& [node, answer] : answers) {
    const Result<wire::MirrorReport>& report = answer->value();
    if (!report) co_return report.error().with_context(cat("node ", node, " cannot vouch for it"));
    reports.emplace(node, report.value());
  }
  NARAD_CO_TRY(check_mirror_reports(reports));
  // A mirror may have registered another disk since the first check.
  NARAD_CO_TRY(co_await uses_.broker.catch_up());
  co_return check_mirrors_cover(*uses_.metastore.view(), topic, absent);
}

Task<messages::PurgeReport> Service::empty_wals(const Topic& topic, std::chrono::milliseconds wait,
                                                Absent absent, std::uint64_t* repeats) {
  if (topic.ordering.deduplicates()) co_return messages::PurgeReport();  // it bypasses them
  std::map<std::string, ConcurrentTasks::Slot<Result<std::uint64_t>>> answers{{node_id_, nullptr}};
  uses_.metastore.view()->members.for_each([&](const auto& member) { answers[member->id]; });
  const wire::WalWaitCall call{topic.name, topic.incarnation,
                               static_cast<std::uint32_t>(wait.count()), repeats != nullptr};
  ConcurrentTasks calls(env_);
  for (auto& [node, answer] : answers) answer = calls.add(wait_for_wal(node, call));
  co_await calls.run();
  const auto is_absent = [](const auto& item) { return !item.second->value(); };
  const bool asks_mirrors =
      absent == Absent::mirrors_vouch && std::ranges::count_if(answers, is_absent) == 1;
  messages::PurgeReport report;
  for (const auto& [node, answer] : answers) {
    Result<std::uint64_t> left = answer->value();
    if (!left && asks_mirrors) {
      const Result<void> vouched = co_await vouch_for(topic, node, wait);
      if (vouched) continue;
      left = left.error().with_text(cat(left.error().text(), ", and ", vouched.error().text()));
    }
    if (left && call.asks_for_repeats) {
      constexpr std::uint64_t kBits = wire::kMirrorMayRepeat | wire::kWalMayRepeat;
      *repeats |= left.value() & kBits;
      left.value() &= ~kBits;
    }
    if (!left) {
      report.obstacles.push_back(
          cat("the ingress WAL of node ", node, " may hold messages (", left.error().text(), ")"));
    } else if (left.value() > 0) {
      report.messages += left.value();
      report.obstacles.push_back(cat("the ingress WAL of node ", node, " still holds ",
                                     counted(left.value(), "message"),
                                     " for partitions that take no commits"));
    }
  }
  co_return report;
}

}  // namespace narad::queue_admin
