// Family: its work while all disks stay full.
#include <algorithm>
#include <functional>

#include "internal/testing/simtest/checks/last_checks.h"
#include "internal/testing/simtest/workloads/family.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

// What an owner may commit before it learns that another program has filled its followers' disks.
constexpr std::size_t kUnreportedBytesMax = 170'000;

// Producers begin with a burst and keep trying. Consumers must still finish what has been
// committed.
Task<void> Family::work_on_full_disks() {
  drains_ = true;
  for (std::uint64_t left = chance(50) ? 20 : 0; left > 0; --left) (void)co_await send();
  for (const Time until = now() + 18s; now() < until;) {
    (void)co_await send();
    co_await client_.wait(1ms * random_.below(1'000));
  }
  for (Queue& queue : queues_) {
    current_ = &queue;
    if (!queue.settings().ordered || !cluster_.a_full_node_is_down)
      co_await finish_committed(queue);
  }
  check_room_for_freeing();
  if (!cluster_.a_full_node_is_down) co_await await_freeing(top());
  cluster_.judge.reach.hit("seen: work on full disks");
}

// If messages from a WAL or a parent took the last room, no straggler could be copied any more.
void Family::check_room_for_freeing() {
  cluster_.observe();
  for (Queue& queue : queues_) {
    const metastore::TopicRow* row = cluster_.newest()->topics.find(queue.name());
    if (row == nullptr || queue.source() != nullptr) continue;
    const bool may_be_drained_child = !row->topic.parent.empty() && row->topic.freed_after_ms();
    std::vector<Time> scarce_since;
    for (const int node : cluster_.joined()) {
      const Cluster::Member& member = cluster_.member(node);
      scarce_since.push_back(may_be_drained_child ? member.spent_since : member.scarce_since);
    }
    std::ranges::sort(scarce_since, std::greater());
    const std::size_t needed =
        std::clamp<std::size_t>(row->topic.min_in_sync, 1, scarce_since.size());
    std::size_t unreported = 0;
    for (const Job* job : queue.all()) {
      if (!job->place || job->content.was_resent || job->is_salvaged) continue;
      const bool waited_in_parent =
          queue.settings().child_delay > 0s && job->due_is_delay && job->content.delay == 0s;
      const Time earliest_commit = waited_in_parent ? job->due.from : job->born - 1s;
      if (earliest_commit - 1s > scarce_since[needed - 1]) unreported += job->content.bytes;
      if (earliest_commit - 1s > scarce_since.front() || unreported > kUnreportedBytesMax)
        return queue.fail(kLimitsHold, cat("message ", job->content.number,
                                           " has taken the room that freeing needs"));
    }
  }
}

Task<void> Family::finish_committed(Queue& queue) {
  for (std::optional<Patience> patience;;) {
    co_await ack_all(queue);
    std::vector<Job*> jobs = queue.deliverable();
    std::erase_if(jobs, [](const Job* job) { return !job->place; });
    if (jobs.empty() || queue.settings().key_rate_max > 0) co_return;
    if (!patience) patience.emplace(cluster_, kSettlingTime);
    if (co_await receive(queue, {1s, kLong, 200})) {
      patience.reset();
    } else if (!co_await patience->again()) {
      const std::vector<Sighting> listed = co_await peek(queue);
      const bool has_unseen_lease = std::ranges::count(listed, "leased", &Sighting::state) > 0;
      co_return queue.broken(has_unseen_lease ? kNoUnknownLease : kProgress, *jobs.front(),
                             "no consume gets it while the disks are full");
    }
  }
}

// A topic without a backlog gives its space back, unless a child, a window or an upload holds it.
Task<void> Family::await_freeing(Queue& queue) {
  const Settings& settings = queue.settings();
  if (!settings.keep_acked || settings.window > 0s || queue.child() != nullptr ||
      choices_.contains("set:local_retention_ms"))
    co_return;
  for (std::optional<Patience> patience;;) {
    const std::string why = why_it_keeps_space(cluster_, queue);
    if (why.empty())
      co_return cluster_.judge.reach.hit("seen: freeing on full disks", patience ? 1 : 0);
    if (!patience || co_await receive(queue, {0s, kLong, 200}))
      patience.emplace(cluster_, kSettlingTime);
    co_await ack_all(queue);
    if (co_await patience->again()) continue;
    if ((co_await peek(queue)).empty()) queue.fail(kProgress, "while the disks are full, " + why);
    co_return;
  }
}

}  // namespace narad::simtest::swarm
