// Family: settling messages.
#include <algorithm>
#include <utility>

#include "internal/testing/simtest/workloads/family.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

// Gives the response of SQS the status that the ack route would have.
Task<Reply> Family::send_settlement(Queue& queue, Lease lease, Settlement how) {
  if (lease.sqs) {
    Members members{{"ReceiptHandle", json::quote(lease.handle)}};
    if (how.mode != "ack") members["VisibilityTimeout"] = cat(how.length.value_or(0s) / 1s);
    Reply reply = co_await client_.insist(
        sqs(queue, how.mode == "ack" ? "DeleteMessage" : "ChangeMessageVisibility", members));
    reply.status = reply.status == 200 ? 204 : reply.status == 400 ? 410 : reply.status;
    co_return reply;
  }
  std::string target = cat(path(queue), "/ack?receipt_handle=", lease.handle, "&mode=", how.mode);
  if (how.length)
    target += cat(how.mode == "extend" ? "&visibility=" : "&delay=", in_ms(*how.length));
  if (how.late) target += "&late=true";
  if (how.mode == "nack" || how.mode == "reject") target += "&reason=why";
  co_return co_await client_.insist({"POST", std::move(target)});
}

Settlement Family::draw_settlement(const Queue& queue, const Lease& lease) {
  std::vector<std::string> modes{"nack", "nack", "extend"};
  if (!lease.sqs) modes.emplace_back("release");
  if (!lease.sqs && queue.dead_letters() != nullptr) modes.emplace_back("reject");
  Settlement how{one_of(modes)};
  if (!uses(how.mode, 70)) how.mode = "ack";
  if (how.mode == "extend") how.length = one_of<Time>({2s, 4s, kLong});
  if (!lease.sqs && (how.mode == "nack" || how.mode == "release") && chance(60))
    how.length = uses("reminders", 20) ? longest_delay(queue) : one_of<Time>({0s, 2s, 6s});
  how.late = (how.mode == "ack" || how.mode == "extend") && (lease.sqs || uses("late", 70));
  return how;
}

Task<void> Family::settle(Queue& queue) {
  Job* job = pick(queue, [](const Job& each) { return each.lease.has_value(); });
  if (job == nullptr) co_return;
  const Settlement how = draw_settlement(queue, *job->lease);
  // Some workers finish just as their lease ends.
  if (job->lease->ends.to < now() + 2s && uses("late", 30))
    co_await client_.wait(job->lease->ends.to - now() + 1ms * random_.below(20) - 5ms);
  queue.settled(*job, how, co_await send_settlement(queue, *job->lease, how));
}

// A handle that the batch does not settle is repeated alone.
Task<void> Family::settle_many(Queue& queue, std::vector<Job*> jobs, Settlement how, int node) {
  jobs.resize(std::min<std::size_t>(jobs.size(), 1000));
  std::vector<std::string> handles;
  for (const Job* job : jobs) {
    if (!job->lease->sqs) handles.push_back(json::quote(job->lease->handle));
  }
  Reply batch;
  const Members body{{"mode", json::quote(how.mode)}, {"handles", to_json(handles)}};
  if (!handles.empty())
    batch = co_await client_.insist({"POST", path(queue) + "/ack:batch", to_json(body), node});
  const std::vector<Json> results = batch.body["results"].items();
  if (results.size() != handles.size())
    co_await client_.give_up("a batch of settlements gets " + batch.text);
  batch.bytes.clear();  // each job gets a copy of the rest
  auto result = results.begin();
  for (Job* job : jobs) {
    Reply response = batch;
    response.status = job->lease->sqs ? 0 : static_cast<int>((*result++)["status"].number());
    if (response.status != 204 && response.status != 410) {
      response = co_await send_settlement(queue, *job->lease, how);
      response.unsure |= !job->lease->sqs;
      if (!job->lease->sqs) response.span.from = batch.span.from;
    }
    queue.settled(*job, how, response);
  }
}

Task<void> Family::ack_all(Queue& queue, int node) {
  std::vector<Job*> jobs = queue.open();
  std::erase_if(jobs, [](const Job* job) { return !job->lease; });
  co_await settle_many(queue, std::move(jobs), {"ack"}, node);
}

Task<void> Family::settle_batch(Queue& queue) {
  std::vector<Job*> jobs = queue.open();
  std::erase_if(jobs,
                [this](const Job* job) { return !job->lease || job->lease->sqs || chance(20); });
  Settlement how{uses("nack", 60) ? "nack" : "ack"};
  co_await settle_many(queue, std::move(jobs), std::move(how));
}

// A worker extends all its leases, also those that have run out meanwhile.
Task<void> Family::heartbeat(Queue& queue) {
  std::vector<Job*> jobs = queue.open();
  std::erase_if(jobs, [](const Job* job) { return !job->lease; });
  std::ranges::sort(jobs, {}, [](const Job* job) {
    return std::pair(job->lease->ends.from, job->content.number);
  });
  jobs.resize(std::min<std::size_t>(jobs.size(), 10));
  for (Job* job : jobs) {
    const Settlement how{"extend", job->is_held(now() + kLong / 2) ? kLong : 2s,
                         job->lease->sqs || has("late")};
    queue.settled(*job, how, co_await send_settlement(queue, *job->lease, how));
  }
}

Task<void> Family::use_old_handle(Queue& queue) {
  Job* job = pick(queue, [&](const Job& each) {
    return each.old_lease && !each.old_lease->sqs && queue.is_steady(each);
  });
  if (job == nullptr) co_return;
  if (!queue.settings().ordered && uses("late", 50)) co_return co_await ack_late(queue, *job);
  const Settlement how{one_of<std::string>({"ack", "nack", "extend", "release"})};
  queue.settled_with_old_handle(*job, how, co_await send_settlement(queue, *job->old_lease, how));
}

// A worker finishes a job that it has given back long ago.
Task<void> Family::ack_late(Queue& queue, Job& job) {
  const Settlement how{"ack", {}, true};
  queue.settled_with_old_handle(job, how, co_await send_settlement(queue, *job.old_lease, how));
}

// A worker dies during the last allowed delivery. The dead letter must arrive although nothing asks
// its source any more.
Task<void> Family::abandon(Queue& queue) {
  Job* job = pick(queue, [&](const Job& each) {
    return each.lease && queue.is_steady(each) &&
           each.failures_min + 1 >= queue.settings().deliveries_max;
  });
  if (job == nullptr || queue.dead_letters() == nullptr || queue.settings().ordered) co_return;
  const Settlement how{"extend", 5s};
  queue.settled(*job, how, co_await send_settlement(queue, *job->lease, how));
  if (choices_.contains("do:move")) co_await move(queue);
  co_await client_.wait(5s);
  Patience patience(cluster_, kSettlingTime);
  do {
    const Time began = now();
    const std::vector<Sighting> listed = co_await peek(*queue.dead_letters());
    if (std::ranges::count(listed, job->content.number, &Sighting::number) > 0 ||
        std::ranges::count(queue.open(), job) == 0 ||
        cluster_.judge.has_failure_in({job->lease->since, began}))
      co_return;
  } while (co_await patience.again());
  queue.broken(kProgress, *job, "its dead letter does not arrive");
}

}  // namespace narad::simtest::swarm
