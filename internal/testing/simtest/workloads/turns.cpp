// Family: the turns of a fair topic's keys and priorities.
#include <algorithm>

#include "internal/testing/simtest/checks/turn_bounds.h"
#include "internal/testing/simtest/workloads/family.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

void Family::add_jobs(std::vector<Content>& contents, std::int64_t count, const std::string& key,
                      int priority) {
  for (; count > 0; --count) {
    contents.push_back(
        {.number = ++last_number_, .id = {}, .key = key, .tagged = true, .priority = priority});
  }
}

// A small tenant has a failed job, whose lease nobody ends. It competes with floods, and so do
// worse priorities.
Task<void> Family::compete(Queue&) {
  Queue& queue = top();
  const Settings topic = queue.settings();
  if (!topic.fair || topic.paused || topic.fanout_only || topic.retention < kLong ||
      topic.key_in_flight_max > 0 || topic.key_rate_max > 0 || topic.in_flight_max < 100 ||
      topic.backlog_max > 0 || topic.bytes_max > 0 || queue.open().size() > 100 ||
      std::exchange(has_competed_, true))
    co_return;
  const Time began = now();
  (void)co_await receive(queue, {0s, kLong, 200});
  co_await ack_all(queue);
  const std::string small = cat("small", last_number_);
  std::vector<Content> contents;
  add_jobs(contents, 1, small, 1);
  if (!co_await send(std::exchange(contents, {}), false)) co_return;
  (void)co_await receive(queue, {2s, kLong, 1});

  Poll poll{0s, kLong, one_of<std::int64_t>({1, 1, 1, 5}), one_of(cluster_.joined())};
  std::set<std::string> keys{"flood0", "flood1", small};
  for (const Job* job : queue.open()) keys.insert(job->content.key);
  TurnBounds bounds(topic.partitions, std::ssize(keys), poll.most);
  const std::size_t first = last_number_ + 1;
  for (const int priority : {5, 3}) add_jobs(contents, 3, chance(50) ? "flood0" : "", priority);
  add_jobs(contents, 3, small, 1);
  const std::size_t first_of_flood = last_number_ + 1;
  for (const char* key : {"flood0", "flood1"})
    add_jobs(contents, std::min<std::int64_t>(bounds.of_key() / 2 + 10, 150), key, 1);
  for (const Content& content : contents) bounds.waits(content);
  if (!co_await send(std::move(contents), false)) co_return;
  co_await client_.wait(500ms);
  co_await come_to_rest(queue);

  const std::uint64_t doubts = queue.doubts();
  // Below level 14, each owner applies the rule to its own partitions alone.
  const auto is_judged = [&] {
    return !cluster_.judge.carries && !cluster_.judge.has_incident_in({began - 10s, now()}) &&
           cluster_.has_owners_since(queue.name()) < began && queue.doubts() == doubts;
  };
  for (std::size_t left = first_of_flood - first; left > 0;) {
    const Received received = co_await request_messages(queue, poll);
    co_await take(queue, received);
    std::vector<Job*> done = queue.open();
    std::erase_if(done, [&](const Job* job) {
      return std::ranges::count(received.messages, job->content.number, &Sighting::number) == 0;
    });
    if (done.empty()) break;
    for (const Job* job : done) {
      const std::size_t number = job->content.number;
      if (number >= first && number < first_of_flood) --left;
      const std::string exceeded = bounds.delivered(job->content, number >= first);
      if (!exceeded.empty() && is_judged()) queue.fail(kProgress, exceeded);
    }
    co_await settle_many(queue, std::move(done), {"ack"});
  }
  if (is_judged()) cluster_.judge.reach.hit("seen: turns within their bounds");
  for (int round = 0; round < 2; ++round) {
    (void)co_await receive(queue, {0s, kLong, 200});
    co_await ack_all(queue);
  }
}

}  // namespace narad::simtest::swarm
