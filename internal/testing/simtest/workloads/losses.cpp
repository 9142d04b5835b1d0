// Family: requests that would end unsettled messages, and waits in which those messages age.
#include <algorithm>
#include <utility>

#include "internal/testing/simtest/workloads/family.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

// ---- protection --------------------------------------------------------------------------------

bool Family::is_forbidden(const Queue& queue, const Members& patch) {
  const auto retention = patch.find("retention_ms"), fanout_only = patch.find("fanout_only");
  const Time wanted = retention != patch.end() ? 1ms * Json(retention->second).number() : 0ms;
  if (wanted > 0s && wanted < queue.settings().retention &&
      queue.is_protected_from(Loss::shorter_retention))
    return true;
  return fanout_only != patch.end() && fanout_only->second == "true" &&
         !queue.settings().fanout_only && queue.is_protected_from(Loss::fanout_only);
}

// A node that hangs, or a broken link, can hold up an attempt until the fault ends.
Task<void> Family::await_late_attempts() {
  while (cluster_.healthy_since() > now() - 2s) co_await client_.wait(200ms);
}

Task<void> Family::expect_refusal(Queue& queue, Request request) {
  const Reply reply = co_await client_.insist(request);
  queue.answered_forbidden(cat(request.method, ' ', request.target, ' ', request.body), reply);
  // Otherwise, an attempt might arrive when the protection has been lifted.
  if (reply.unsure) co_await await_late_attempts();
  co_await await_topic(queue);
}

Task<void> Family::lift_protection(Queue& queue) {
  if (!queue.settings().is_protected) co_return;
  Members patch{{"protected", "false"}};
  co_await change(queue, std::move(patch));
}

// Sends one of the requests that the protection of any topic forbids for this one.
Task<void> Family::try_forbidden(Queue& queue) {
  std::vector<Request> requests;
  const auto add = [&](Loss loss, Request request) {
    if (queue.is_protected_from(loss)) requests.push_back(std::move(request));
  };
  const std::string with_consent = path(queue) + "?accept_loss=1";
  add(Loss::purge, {"POST", path(queue) + "/purge"});
  add(Loss::purge, sqs(queue, "PurgeQueue"));
  add(Loss::discard, {"POST", path(queue) + "/discard?contains=a"});
  add(Loss::deletion, {"DELETE", with_consent});
  add(Loss::deletion, sqs(queue, "DeleteQueue"));
  add(Loss::detach, {"DELETE", cat(path(top()), "/children/", queue.name(), "?accept_loss=1")});
  if (queue.settings().retention > 2 * kLong) {
    add(Loss::shorter_retention, {"PATCH", with_consent, R"({"retention_ms":7200000})"});
    add(Loss::shorter_retention,
        {"PATCH", with_consent, R"({"retention_ms":7200000,"protected":false})"});
  }
  if (!queue.settings().fanout_only)
    add(Loss::fanout_only, {"PATCH", with_consent, R"({"fanout_only":true})"});
  if (requests.empty()) co_return;
  co_await produce(queue);
  co_await expect_refusal(queue, one_of(requests));
  co_await audit(queue);
}

// ---- consent -----------------------------------------------------------------------------------

void Family::note_missing_consent(const Reply& reply) {
  if (reply.headers.get("X-Narad-Reason").value_or("").find("loss_not_accepted") !=
      std::string_view::npos)
    cluster_.judge.reach.hit("seen: a refusal for lack of consent");
}

// Whatever the response, the child must get every message. A replica has only second copies, so
// nothing guards it.
Task<bool> Family::unlink_without_consent(std::string target) {
  if (top().child() == nullptr || reported_[child_]["replica"].is_true() || !uses("no_consent", 80))
    co_return false;
  (void)co_await send();
  const Reply reply = co_await client_.insist({"DELETE", std::move(target)});
  note_missing_consent(reply);
  if (reply.unsure) co_await await_late_attempts();
  co_await come_to_rest(*child_);
  co_return reply.status < 300 || reply.unsure;
}

Task<void> Family::fan_out_without_consent() {
  Members off{{"fanout_only", "false"}, {"protected", "false"}}, on{{"fanout_only", "true"}};
  co_await change(top(), std::move(off));
  co_await produce(top());
  co_await audit(top());
  co_await change(top(), std::move(on), false);
}

// A job first gets a wait that outlasts the new retention. If no job is at stake, the change may
// succeed. It is then taken back, because the family's reminders need a longer retention.
Task<void> Family::shorten_without_consent(Queue& queue) {
  const Time retention = queue.settings().retention;
  if (longest_delay(queue) < kLong) co_return;
  Job* job = pick(queue, [&](const Job& each) { return each.place && queue.is_steady(each); });
  if (job != nullptr) co_await reschedule_job(queue, *job, 2 * kLong);
  Members shorter{{"retention_ms", cat(kLong / 1ms)}};
  co_await change(queue, std::move(shorter), false);
  if (queue.settings().retention == retention) co_return;
  Members former{{"retention_ms", retention == kForever ? "-1" : cat(retention / 1ms)}};
  co_await change(queue, std::move(former));
}

Task<void> Family::endanger(Queue& queue) {
  const bool is_parent = queue.child() != nullptr;
  if (&queue == top_ && uses("reminders", 20)) {
    co_await add_child_that_expires();
  } else if (choices_.contains("set:protected") && chance(60)) {
    // The backlog of such a parent is what its child has yet to get.
    if (is_parent && choices_.contains("set:fanout_only") && !queue.settings().is_protected) {
      Members patch{{"fanout_only", "true"}, {"protected", "true"}};
      co_await change(queue, std::move(patch));
    }
    co_await try_forbidden(is_parent && chance(50) ? *child_ : queue);
  } else if (is_parent && uses("no_consent", 70)) {
    co_await (chance(30) ? relink(queue) : fan_out_without_consent());
  } else if (uses("no_consent", 50)) {
    co_await shorten_without_consent(queue);
  }
}

// ---- age ---------------------------------------------------------------------------------------

// The model reports the message if the topic accepts it. A node that is only just returning may not
// know the retention.
Task<void> Family::send_overlong_delay() {
  if (longest_delay(top()) == kLong || cluster_.healthy_since() > now() - 5s) co_return;
  Content content = draw_content(false);
  content.delay = 10min;
  const Reply reply = co_await client_.once(produce_request({content}, false));
  if (reply.status == 202) top().accepted(content, reply);
  if (reply.unsure) top().maybe_accepted(content);
  if (reply.status == 400) cluster_.judge.reach.hit("seen: a refused delay");
}

// A new child must not take a delayed message that it would delete before it is due. To a single
// node with a wrong clock, the message may be due already.
Task<void> Family::add_child_that_expires() {
  if (longest_delay(top()) < kLong || top().settings().fanout_only || reminders_left_ == 0 ||
      (cluster_.joined().size() == 1 &&
       std::ranges::count(cluster_.plan.faults, "wrong_clock", &sim::Fault::kind) > 0))
    co_return;
  --reminders_left_;
  std::vector<Content> contents{draw_content(false)};
  contents.front().delay = 2 * kLong;
  const std::size_t number = contents.front().number;
  if (!co_await send(std::move(contents), false)) co_return;
  co_await audit(top());
  Job* job = pick(top(), [&](const Job& each) { return each.content.number == number; });
  if (job == nullptr) co_return;
  const Members child{{"name", json::quote(name_ + "-brief")},
                      {"parent", json::quote(name_)},
                      {"from", R"("earliest")"},
                      {"retention_ms", cat(kLong / 1ms)}};
  const Reply reply = co_await client_.insist({"POST", "/v1/topics", to_json(child)});
  if (reply.status == 201) top().broken(kNotLost, *job, "a new child expires it before it is due");
  if (reply.unsure) co_await await_late_attempts();
  if (reply.status == 409) cluster_.judge.reach.hit("seen: a refused child");
}

// The workers are away for longer than a retention. One job is due shortly before its end.
Task<void> Family::outlive(Queue&) {
  Time retention = kLong;
  for (const Queue* queue : {top_, top().child()}) {
    if (queue != nullptr) retention = std::min(retention, queue->settings().retention);
  }
  if (retention == kLong || std::exchange(has_outlived_, true)) co_return;
  co_await send_overlong_delay();
  const Time began = now();
  std::vector<Content> contents{draw_content(false), draw_content(false)};
  contents.back().delay = retention - 15s;
  (void)co_await send(std::move(contents), false);
  // The first audit finds the places, the second all jobs, and the third none.
  for (const Time age : {Time(0), retention - 2 * kAgeError, retention + 15s}) {
    co_await client_.wait(began + age - now());
    for (Queue& queue : queues_) co_await audit(queue);
    judge_observations();
  }
}

// It leaves ready and delayed jobs, their copies and dead letters, and no lease.
Task<void> Family::leave_backlog() {
  for (Queue& queue : queues_) queue.forget_former_retentions();
  for (int left = 3; left > 0; --left) (void)co_await send();
  co_await audit(top());
  if (top().dead_letters() != nullptr) {
    (void)co_await receive(top(), {0s, kLong, 1});
    std::vector<Job*> held = top().open();
    std::erase_if(held, [](const Job* job) { return !job->lease || job->lease->sqs; });
    Settlement reject{"reject"};
    co_await settle_many(top(), std::move(held), std::move(reject));
    co_await ack_all(top());
  }
  for (Queue& queue : queues_) co_await come_to_rest(queue);
  judge_observations();
  finished_ = Phase::before_pause;
}

Task<void> Family::find_backlog() {
  judge_observations();
  for (Queue& queue : queues_) co_await audit(queue);
  co_await drain();
  finished_ = Phase::after_pause;
}

}  // namespace narad::simtest::swarm
