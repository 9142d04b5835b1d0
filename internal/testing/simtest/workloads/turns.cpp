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

bool Family::suits_turns(Queue& queue) {
  const Settings& topic = queue.settings();
  return topic.fair && !topic.paused && !topic.fanout_only && topic.retention >= kLong &&
         topic.key_rate_max == 0 && topic.backlog_max == 0 && topic.bytes_max == 0 &&
         queue.open().size() <= 100;
}

Task<void> Family::finish_all(Queue& queue) {
  for (int round = 0; round < 100; ++round) {
    co_await ack_all(queue);
    if (!co_await receive(queue, {0s, kLong, 200})) break;
  }
  co_await ack_all(queue);
}

std::function<bool()> Family::watch_turns(Queue& queue, Time began) {
  return [this, &queue, began, doubts = queue.doubts()] {
    return !cluster_.judge.has_incident_in({began - 10s, now()}) &&
           cluster_.has_owners_since(queue.name()) < began && queue.doubts() == doubts;
  };
}

// A small tenant has a failed job, whose lease nobody ends. It competes with floods, and so do
// worse priorities.
Task<void> Family::compete(Queue&) {
  Queue& queue = top();
  const Settings topic = queue.settings();
  if (!suits_turns(queue) || topic.key_in_flight_max > 0 || topic.in_flight_max < 100 ||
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

  const auto is_judged = watch_turns(queue, began);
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
  co_await finish_all(queue);
}

Task<void> Family::limit_keys(Queue& queue, std::string setting, std::int64_t limit) {
  Members patch{{std::move(setting), cat(limit)}, {"fair", "true"}};
  co_await change(queue, std::move(patch));
}

// A key may run few jobs at a time. Its urgent jobs must not wait for the normal ones of other
// keys, and its own normal jobs must get a tenth of its deliveries. One fast worker takes batches.
Task<void> Family::share_limit(Queue&) {
  constexpr std::int64_t kRounds = 24;
  Queue& queue = top();
  const Settings topic = queue.settings();
  if (!suits_turns(queue) || topic.in_flight_max < 100 || std::exchange(has_shared_limit_, true))
    co_return;
  const Time began = now();
  co_await finish_all(queue);
  const auto limit = one_of<std::int64_t>({1, 2, 5});
  co_await limit_keys(queue, "max_in_flight_per_key", limit);
  const std::string key = cat("limited", last_number_);
  const std::int64_t normal_min = kRounds * limit / 10 - 1;
  std::vector<Content> contents;
  add_jobs(contents, normal_min, key, 3);
  add_jobs(contents, kRounds * limit, key, 1);
  for (int other = 0; other < 4; ++other) add_jobs(contents, kRounds, cat("other", other), 3);
  if (!co_await send(std::move(contents), false)) co_return;
  co_await client_.wait(500ms);
  co_await come_to_rest(queue);

  const auto is_judged = watch_turns(queue, began);
  const Poll poll{1s, kLong, 10, one_of(cluster_.joined())};
  std::int64_t urgent = 0, normal = 0, without_debt = 0;
  for (int round = 0; round < kRounds; ++round) {
    const Received received = co_await request_messages(queue, poll);
    co_await take(queue, received);
    const std::vector<Job*> open = queue.open();
    // Another key's job that comes earlier in the batch has had a spare turn. It is a debt of its
    // priority, which postpones the limited key's own spare turns.
    bool has_debt = false;
    for (const Sighting& message : received.messages) {
      const auto job =
          std::ranges::find(open, message.number, [](const Job* j) { return j->content.number; });
      if (job == open.end() || (*job)->content.key != key) {
        has_debt = true;
        continue;
      }
      ++((*job)->content.priority == 1 ? urgent : normal);
      if (!has_debt) ++without_debt;
    }
    co_await ack_all(queue, poll.node);
  }
  if (is_judged()) {
    if (urgent < (kRounds - 2) * limit - normal_min)
      queue.fail(kProgress, cat("an urgent key has ", urgent, " jobs in ", kRounds, " batches"));
    if (normal < without_debt / 10 - 1)
      queue.fail(kProgress, cat("a key has had ", normal, " normal and ", urgent, " urgent jobs"));
    cluster_.judge.reach.hit("seen: priorities within a key's limit");
  }
  co_await limit_keys(queue, "max_in_flight_per_key", topic.key_in_flight_max);
  co_await finish_all(queue);
}

// Each key may run one job at a time, and has a slow one of a worse priority. Those must not take
// the workers from the urgent jobs.
Task<void> Family::hold_slow_jobs(Queue&) {
  constexpr int kKeys = 10, kLeases = 110;
  Queue& queue = top();
  const Settings topic = queue.settings();
  if (!suits_turns(queue) || topic.in_flight_max < 100 || std::exchange(has_held_slow_jobs_, true))
    co_return;
  const Time began = now();
  co_await finish_all(queue);
  co_await limit_keys(queue, "max_in_flight_per_key", 1);
  const std::size_t first = last_number_ + 1;
  std::vector<Content> contents;
  for (const auto& [count, priority] : {std::pair(1, 5), std::pair(20, 1)}) {
    for (int key = 0; key < kKeys; ++key) add_jobs(contents, count, cat("mixed", key), priority);
  }
  if (!co_await send(std::move(contents), false)) co_return;
  co_await client_.wait(500ms);
  co_await come_to_rest(queue);

  const auto is_judged = watch_turns(queue, began);
  const Poll poll{0s, kLong, 1, one_of(cluster_.joined())};
  const auto is_slow = [first](const Job* job) {
    return job->lease && job->content.number >= first && job->content.priority == 5;
  };
  for (int left = kLeases; left > 0 && co_await receive(queue, poll); --left) {
    std::vector<Job*> done = queue.open();
    std::erase_if(done, [&](const Job* job) { return !job->lease || is_slow(job); });
    if (!done.empty()) co_await settle_many(queue, std::move(done), {"ack"}, poll.node);
  }
  if (is_judged()) {
    // Two spare turns of the worker's node are due, and one of the keys of each owner.
    const std::int64_t owners =
        std::min<std::int64_t>(topic.partitions, std::ssize(cluster_.joined()));
    if (const auto slow = std::ranges::count_if(queue.open(), is_slow); slow > 2 + owners)
      queue.fail(kProgress, cat("slow jobs have got ", slow, " of ", kLeases, " leases"));
    cluster_.judge.reach.hit("seen: slow jobs within a key's limit");
  }
  co_await limit_keys(queue, "max_in_flight_per_key", topic.key_in_flight_max);
  co_await finish_all(queue);
}

// A worker calls so rarely that its partition may be closed in between. The key's rate must not
// hold its job back.
Task<void> Family::poll_rarely(Queue&) {
  Queue& queue = top();
  if (!suits_turns(queue)) co_return;
  const Time began = now();
  co_await finish_all(queue);
  co_await limit_keys(queue, "max_rate_per_key", 1);
  std::vector<Content> contents;
  add_jobs(contents, 2, "rare", 3);
  if (co_await send(std::move(contents), false)) {
    (void)co_await receive(queue, {2s, kLong, 1});
    co_await ack_all(queue);
    const auto is_judged = watch_turns(queue, began);
    co_await client_.wait(8s);
    const Received received = co_await request_messages(queue, {0s, kLong, 1});
    co_await take(queue, received);
    if (received.reply.headers.get("X-Narad-Limit-Reached") == "max_rate_per_key" && is_judged())
      queue.fail(kProgress, "its rate holds back a key that has been idle");
  }
  co_await limit_keys(queue, "max_rate_per_key", 0);
  co_await finish_all(queue);
}

// One key's workers miss the ends of their leases, others take its next jobs, and then the first
// ones extend late.
Task<void> Family::overrun(Queue&) {
  Queue& queue = top();
  const std::int64_t most = queue.settings().in_flight_max;
  if (!suits_turns(queue) || most > 10) co_return;
  co_await finish_all(queue);
  std::vector<Content> contents;
  add_jobs(contents, 2 * most, "slow", 3);
  if (!co_await send(std::move(contents), false)) co_return;
  co_await come_to_rest(queue);
  (void)co_await receive(queue, {1s, 1s, most});
  co_await client_.wait(1100ms);
  (void)co_await receive(queue, {0s, kLong, most});
  for (Job* job : queue.open()) {
    if (!job->lease) continue;
    const Settlement how{"extend", kLong, true};
    queue.settled(*job, how, co_await send_settlement(queue, *job->lease, how));
  }
  co_await finish_all(queue);
}

}  // namespace narad::simtest::swarm
