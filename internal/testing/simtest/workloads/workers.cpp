// Family: consuming and settling messages.
#include <algorithm>
#include <utility>

#include "internal/testing/simtest/workloads/family.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

constexpr Time kConsumeTime = 700ms;

std::int64_t integer_in(std::string_view text) {
  return parse_number<std::int64_t>(text).value_or(0);
}

void find_number(Sighting& seen, const std::string& tag) {
  seen.tagged = !tag.empty();
  seen.number = static_cast<std::size_t>(
      integer_in(seen.tagged ? tag : seen.id.substr(seen.id.rfind('-') + 1)));
}

// A receipt handle of SQS has the partition and the offset after its first colon.
Sighting sighting_of_sqs(const Json& message) {
  Sighting seen;
  seen.id = message["MessageId"].text();
  seen.key = message["Attributes"]["MessageGroupId"].text();
  if (seen.key == seen.id) seen.key.clear();  // a FIFO queue shows the id for a missing key
  seen.payload = message["Body"].text();
  find_number(seen, message["MessageAttributes"]["tag"]["StringValue"].text());
  seen.lease.handle = message["ReceiptHandle"].text();
  std::string_view rest = seen.lease.handle;
  for (std::int64_t* part : {&seen.place.partition, &seen.place.offset}) {
    rest.remove_prefix(rest.find(':') + 1);
    *part = integer_in(rest.substr(0, rest.find(':')));
  }
  return seen;
}

std::string in_ms(Time length) { return cat(length / 1ms, "ms"); }

}  // namespace

Sighting Family::sighting_of(const Json& message) {
  Sighting seen;
  seen.id = message["id"].text();
  seen.key = message["key"].text();
  seen.payload = message["payload"].raw();
  find_number(seen, message["headers"]["tag"].text());
  seen.place = {message["partition"].number(), message["offset"].number()};
  seen.state = message["state"].text();
  seen.count = message["delivery_count"].number();
  seen.lease.handle = message["receipt_handle"].text();
  return seen;
}

// A node whose process has ended holds up no consume once its partitions have other owners. An
// ordered topic also waits for a follower, because it commits its leases.
void Family::check_latency(Queue& queue, const Reply& reply) {
  const Time since = std::max(reply.span.from, cluster_.has_owners_since(queue.name()));
  if (reply.status == 0 || reply.span.to - since < kConsumeTime || queue.settings().ordered) return;
  unsigned causes = 0;
  for (const Incident& fault : cluster_.judge.incidents) {
    if (fault.span.to >= reply.span.from - (fault.cause == kCrash ? 0s : 10s))
      causes |= fault.cause;
  }
  if (causes == kCrash)
    queue.fail(kProgress, cat("a consume has waited from ", show(since), ": ", reply.text));
}

Task<Family::Received> Family::request_messages(Queue& queue, Poll poll) {
  const bool through_sqs = poll.most <= 10 && uses("sqs", 40);
  Request request{chance(20) ? "POST" : "GET",
                  cat(path(queue), "/consume?max=", poll.most, "&wait=", in_ms(poll.wait))};
  if (request.method == "POST") request.body = R"({"ack":[]})";
  if (poll.visibility) request.target += "&visibility=" + in_ms(*poll.visibility);
  if (through_sqs) {
    Members members{{"MaxNumberOfMessages", cat(poll.most)},
                    {"WaitTimeSeconds", cat(poll.wait / 1s)},
                    {"AttributeNames", R"(["All"])"},
                    {"MessageAttributeNames", R"(["All"])"}};
    if (poll.visibility) members["VisibilityTimeout"] = cat(*poll.visibility / 1s);
    request = sqs(queue, "ReceiveMessage", std::move(members));
  }
  const std::set<std::size_t> waiting =
      poll.wait > 0s ? queue.certainly_ready() : std::set<std::size_t>();
  Received got{co_await client_.once(std::move(request)), {}};
  for (const Json& message : got.reply.body[through_sqs ? "Messages" : "messages"].items()) {
    Sighting& seen =
        got.messages.emplace_back(through_sqs ? sighting_of_sqs(message) : sighting_of(message));
    seen.lease.sqs = through_sqs;
    seen.lease.since = got.reply.span.from;
    seen.lease.ends = got.reply.span.plus(poll.visibility.value_or(queue.settings().visibility));
  }
  if (poll.wait == 0s || (!got.messages.empty() && waiting.contains(got.messages.front().number)))
    check_latency(queue, got.reply);
  if (!got.reply.asks_for_repeat() && got.reply.status != 200 && got.reply.status != 204)
    queue.fail(kTrueResponse, "a consume gets " + got.reply.text);
  co_return got;
}

Task<void> Family::take(Queue& queue, const Received& received, bool is_alone) {
  for (const Lease& stray : queue.delivered(received.messages, received.reply, is_alone))
    (void)co_await send_settlement(queue, stray, {"ack"});
}

Task<bool> Family::receive(Queue& queue, Poll poll) {
  const Received received = co_await request_messages(queue, poll);
  co_await take(queue, received);
  co_return !received.messages.empty();
}

// A message that nothing holds back must reach a consumer.
Task<void> Family::consume(Queue& queue) {
  if (queue.settings().paused && (drains_ || (phase_ == Phase::traffic && chance(30)))) {
    Members patch{{"paused", "false"}};
    co_await change(queue, std::move(patch));
  }
  Poll poll{0s, kLong, one_of<std::int64_t>({1, 1, 3, 10})};
  if (queue.open().size() > 50 && (drains_ || chance(20))) poll.most = 200;
  if (!drains_ && uses("short_leases", 40)) poll.visibility = one_of<Time>({1s, 2s, 4s});
  if (!drains_ && choices_.contains("set:visibility_timeout_ms") && chance(20))
    poll.visibility.reset();
  if (!queue.deliverable().empty() && chance(50)) poll.wait = 2s;
  if (co_await receive(queue, poll) || cluster_.healthy_since() > now()) co_return;
  if (!queue.deliverable().empty() && !knows_all(queue)) co_await audit(queue);
  const std::uint64_t doubts = queue.doubts();
  std::vector<Job*> waiting = queue.deliverable();
  poll.wait = 1s;
  Patience patience(cluster_, kDeliveryTime);
  do {
    const std::vector<Job*> ready = queue.deliverable();
    const std::set<Job*> still(ready.begin(), ready.end());
    std::erase_if(waiting, [&](Job* job) { return !still.contains(job); });
    if (waiting.empty() || co_await receive(queue, poll)) co_return;
  } while (co_await patience.again());
  if (co_await was_certain(queue, doubts))
    queue.broken(kProgress, *waiting.front(), "no consume gets it");
}

Task<void> Family::crowd(Queue& queue) {
  ConcurrentTasks all(cluster_.client_env());
  std::vector<ConcurrentTasks::Slot<Received>> results(random_.range(2, 6));
  for (auto& result : results)
    result = all.add(request_messages(queue, {0s, kLong, one_of<std::int64_t>({1, 3})}));
  co_await all.run();
  for (const auto& result : results) co_await take(queue, **result, false);
}

Task<void> Family::make_deliverable(Queue& queue) {
  co_await client_.wait(400ms);
  if (choices_.contains("do:move") && chance(40)) {
    co_await move(queue);
    co_await client_.wait(1ms * random_.below(1000));
  }
  for (int i = 0; i < 8 && !polled_ && queue.deliverable().empty(); ++i) {
    Job* held = pick(queue, [this](const Job& job) { return job.is_held(now() + kLong / 2); });
    if (queue.settings().paused) {
      Members patch{{"paused", "false"}};
      co_await change(queue, std::move(patch));
    } else if (held != nullptr && chance(70)) {
      const Settlement how = draw_settlement(queue, *held->lease);
      queue.settled(*held, how, co_await send_settlement(queue, *held->lease, how));
    } else {
      co_await produce(queue);
    }
    co_await client_.wait(200ms);
  }
}

// A waiting consume must get a message that becomes deliverable, for whatever reason.
Task<void> Family::long_poll(Queue& queue) {
  if (!queue.deliverable().empty() || queue.source() != nullptr) co_return;
  const Time began = now();
  const auto keep = [](Task<Received> request, std::optional<Received>& result) -> Task<void> {
    result = co_await std::move(request);
  };
  cluster_.client_tasks().spawn("poll", keep(request_messages(queue, {9s, kLong, 3}), polled_));
  co_await make_deliverable(queue);
  const std::vector<Job*> ready = queue.deliverable();
  const Time since = now();
  const std::uint64_t doubts = queue.doubts();
  while (!polled_) co_await client_.wait(50ms);
  const Received received = *std::exchange(polled_, std::nullopt);
  co_await take(queue, received);
  if (!received.messages.empty()) co_return cluster_.judge.reach.hit("seen: a woken poll");
  if (!ready.empty() && received.reply.span.to > since + 5s &&
      cluster_.healthy_since() < began - 5s && co_await was_certain(queue, doubts))
    queue.broken(kProgress, *ready.front(), cat("a poll from ", show(began), " did not get it"));
}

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
    how.length = uses("reminders", 20) ? kLong : one_of<Time>({0s, 2s, 6s});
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
Task<void> Family::settle_many(Queue& queue, std::vector<Job*> jobs, Settlement how) {
  jobs.resize(std::min<std::size_t>(jobs.size(), 1000));
  std::vector<std::string> handles;
  for (const Job* job : jobs) {
    if (!job->lease->sqs) handles.push_back(json::quote(job->lease->handle));
  }
  Reply batch;
  const Members body{{"mode", json::quote(how.mode)}, {"handles", to_json(handles)}};
  if (!handles.empty())
    batch = co_await client_.insist({"POST", path(queue) + "/ack:batch", to_json(body)});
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

Task<void> Family::ack_all(Queue& queue) {
  std::vector<Job*> jobs = queue.open();
  std::erase_if(jobs, [](const Job* job) { return !job->lease; });
  co_await settle_many(queue, std::move(jobs), {"ack"});
}

Task<void> Family::settle_batch(Queue& queue) {
  std::vector<Job*> jobs = queue.open();
  std::erase_if(jobs,
                [this](const Job* job) { return !job->lease || job->lease->sqs || chance(20); });
  Settlement how{uses("nack", 30) ? "nack" : "ack"};
  co_await settle_many(queue, std::move(jobs), std::move(how));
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
  // Each change of the owner can delay the lease's end by 30 seconds.
  Patience patience(cluster_, 3 * kSettlingTime);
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

Task<void> Family::idle(Queue& queue) {
  co_await client_.wait(1s * random_.range(4, chance(80) ? 15 : 90));
  co_await counts(queue);
}

}  // namespace narad::simtest::swarm
