// Family: an operator's changes to messages.
#include <algorithm>
#include <utility>

#include "internal/testing/simtest/workloads/family.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

Task<void> Family::remove(Queue& queue) {
  Job* job = pick(queue, [&](const Job& each) { return queue.is_steady(each); });
  if (job == nullptr) co_return;
  // Only a long payload is that of one job alone.
  constexpr std::size_t kDistinctBytes = 24;
  if (job->content.bytes > kDistinctBytes && chance(50))
    co_return co_await discard(queue, *job, job->content.payload().substr(1, kDistinctBytes));
  queue.deleted(*job, co_await ask_by_id(queue, *job, {"DELETE", ""}));
}

// The model then expects that job to be gone, and all others to stay.
Task<void> Family::discard(Queue& queue, Job& job, std::string text) {
  const Request request{"POST", cat(path(queue), "/discard?contains=", text)};
  if (queue.is_protected_from(Loss::discard)) co_return co_await expect_refusal(queue, request);
  for (Patience patience(cluster_, kSettlingTime);;) {
    Reply reply = co_await client_.insist(request);
    if (reply.status == 200 && reply.body["complete"].is_true()) {
      cluster_.judge.reach.hit("seen: a discard");
      reply.status = 204;
      co_return queue.deleted(job, reply);
    }
    if (!co_await patience.again())
      co_await client_.give_up(
          cat("no progress: a discard of ", queue.name(), " gets ", reply.text));
  }
}

// While a node is down, no node can say that an expired message is not in that node's WAL.
Task<Reply> Family::ask_by_id(const Queue& queue, const Job& job, Request request) {
  request.target = cat(path(queue), "/messages/", job.content.id, request.target);
  return client_.insist(std::move(request), [&queue, &job](const Reply& reply) {
    return queue.is_expiring(job) && reply.text.find("was not found") != std::string::npos;
  });
}

Task<void> Family::reschedule_job(Queue& queue, Job& job, Time delay) {
  const bool force = chance(50);
  const Members body{{"delay_ms", cat(delay / 1ms)}, {"force", force ? "true" : "false"}};
  const Request request{"POST", "/reschedule", to_json(body)};
  queue.rescheduled(job, delay, force, co_await ask_by_id(queue, job, request));
}

Task<void> Family::reschedule(Queue& queue) {
  Job* job = pick(queue, [&](const Job& each) { return queue.is_steady(each); });
  const Time delay = uses("reminders", 20) ? longest_delay(queue) : one_of<Time>({0s, 0s, 2s, 6s});
  if (job != nullptr) co_await reschedule_job(queue, *job, delay);
}

// A purge need not take the copies and dead letters that are on their way.
Task<void> Family::purge(Queue& queue) {
  if (&queue != top_ || queue.dead_letters() != nullptr)
    co_await come_to_rest(queue.source() != nullptr ? *queue.source() : queue);
  const bool through_sqs = uses("sqs", 50);
  const Request request =
      through_sqs ? sqs(queue, "PurgeQueue") : Request{"POST", path(queue) + "/purge"};
  if (queue.is_protected_from(Loss::purge)) co_return co_await expect_refusal(queue, request);
  const Reply reply = co_await client_.insist(request);
  if (reply.status != 200)
    co_await client_.give_up(cat("a purge of ", queue.name(), " gets ", reply.text));
  queue.purged(reply);
  if (!through_sqs) co_return;
  // It forgets the deduplication ids, so an attempt that a fault still holds up is stored again.
  recent_.clear();
  if (&queue != top_ || !cluster_.judge.has_failure_in(reply.span)) co_return;
  for (const Job* job : queue.all()) {
    if (job->content.was_resent) queue.maybe_accepted(Content(job->content));
  }
}

Task<void> Family::redrive(Queue& queue) {
  Queue* dead = queue.source() != nullptr ? &queue : queue.dead_letters();
  if (dead == nullptr) co_return;
  co_await come_to_rest(*dead->source());
  co_await come_to_rest(*dead);
  const Job* one = pick(*dead, [](const Job&) { return true; });
  if (one == nullptr) co_return;
  const std::uint64_t kind = random_.below(5), doubts = dead->doubts();
  const bool by_id = kind == 0, by_key = kind == 1 && !one->content.key.empty();
  const bool is_slow = kind == 2 && dead->open().size() < 30, cancels = is_slow && chance(40);
  Members body;
  if (by_id) body["ids"] = cat('[', json::quote(one->content.id), ']');
  if (by_key) body["filter"] = cat(R"({"key":)", json::quote(one->content.key), '}');
  if (is_slow) body["rate"] = "5";
  std::vector<std::size_t> chosen;
  for (const Job* job : dead->open()) {
    if ((!by_id || job == one) && (!by_key || job->content.key == one->content.key))
      chosen.push_back(job->content.number);
  }
  const Reply causes = co_await client_.insist({"GET", path(*dead) + "/causes"});
  if (causes.status != 200) dead->fail(kTrueResponse, "its causes are " + causes.text);

  const std::string redrives = path(*dead) + "/redrives";
  const Reply started = co_await client_.insist({"POST", redrives, to_json(body)});
  if (started.status != 202 && !started.unsure)
    co_await client_.give_up("a redrive gets " + started.text);
  const std::string own = cat(redrives, '/', started.body["id"].number());
  if (cancels && !started.unsure) (void)co_await client_.insist({"DELETE", own});
  // A cancelled redrive finishes its step, and an unanswered one may have yet to appear in the
  // list.
  if (cancels || started.unsure) co_await client_.wait(3s);
  Json state;
  for (Patience patience(cluster_, kSettlingTime);;) {
    const Reply reply = co_await client_.insist({"GET", started.unsure ? redrives : own});
    state = reply.body;
    if (reply.status == 200 && reply.bytes.find(R"("running")") == std::string::npos) break;
    if (!co_await patience.again())
      co_await client_.give_up("no progress: a redrive stays " + reply.text);
  }
  const std::vector<Sighting> left = co_await peek(*dead);
  const Span span{started.span.from, now()};
  const bool is_whole =
      state["state"].text() == "done" && state["unavailable_partitions"].items().empty();
  const std::int64_t moved = dead->redriven(chosen, is_whole, left, span);
  const bool lost_quorum = std::ranges::any_of(cluster_.judge.incidents, [&](const Incident& stop) {
    return stop.nodes.size() > 2 && stop.span.to >= span.from;
  });
  if (is_whole && state["moved"].number() != moved && dead->doubts() == doubts &&
      !cluster_.judge.has_failure_in(span) && !lost_quorum)
    dead->fail(kTrueCounts, cat("a redrive has moved ", moved, ", and reports ", state.raw()));
}

}  // namespace narad::simtest::swarm
