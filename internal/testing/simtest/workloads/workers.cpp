// Family: consuming messages.
#include <algorithm>
#include <utility>

#include "internal/testing/simtest/workloads/family.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

constexpr Time kConsumeTime = 700ms;
// A restarted node needs this long to compare its logs with those of their owners.
constexpr Time kRejoinTime = 2s;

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
  seen.has_holder = !message["holder"]["client"].text().empty();
  seen.has_reason = !message["reason"].text().empty();
  return seen;
}

// A node whose process has ended holds up no consume once its partitions have other owners. An
// ordered topic also waits for a follower, because it commits its leases. So does an owner that has
// only just restarted, because that follower may know of later acks.
void Family::check_latency(Queue& queue, const Reply& reply) {
  const Time since = std::max(reply.span.from, cluster_.has_owners_since(queue.name()));
  if (reply.status == 0 || reply.span.to - since < kConsumeTime || queue.settings().ordered) return;
  unsigned causes = 0;
  for (const Incident& fault : cluster_.judge.incidents) {
    if (fault.span.to < reply.span.from && fault.span.to >= reply.span.from - kRejoinTime) return;
    if (fault.span.to >= reply.span.from - (fault.cause == kCrash ? 0s : 10s))
      causes |= fault.cause;
  }
  if (causes == kCrash)
    queue.fail(kProgress, cat("a consume has waited from ", show(since), ": ", reply.text));
}

// The client acts as if the response had been lost, and must get the same messages again.
Task<void> Family::repeat_attempt(Queue& queue, Request request, Reply& reply) {
  const auto ids_in = [](const Reply& each) {
    std::set<std::string> ids;
    for (const Json& message : each.body["Messages"].items())
      ids.insert(message["MessageId"].text());
    return ids;
  };
  const Reply first = std::exchange(reply, co_await client_.insist(std::move(request)));
  reply.span.from = first.span.from;
  const bool may_differ = queue.settings().retention < kLong || queue.settings().fanout_only ||
                          cluster_.judge.has_incident_in(reply.span);
  if (!std::ranges::includes(ids_in(reply), ids_in(first))) {
    if (!may_differ)
      queue.fail(kTrueResponse, cat("a repeat of ", first.text, " gets ", reply.text));
    for (const Json& message : first.body["Messages"].items())
      queue.give_up(sighting_of_sqs(message).number);
  }
  cluster_.judge.reach.hit("seen: a repeated attempt");
}

Task<Family::Received> Family::request_messages(Queue& queue, Poll poll) {
  const bool through_sqs = poll.most <= 10 && uses("sqs", 40);
  const bool repeats =
      through_sqs && queue.settings().ordered && poll.visibility == kLong && chance(30);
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
    if (repeats) members["ReceiveRequestAttemptId"] = cat('"', random_.next(), '"');
    request = sqs(queue, "ReceiveMessage", std::move(members));
  }
  request.node = poll.node;
  const std::set<std::size_t> waiting =
      poll.wait > 0s ? queue.certainly_ready() : std::set<std::size_t>();
  Received got{co_await client_.once(request), {}};
  if (repeats && got.reply.body["Messages"]) co_await repeat_attempt(queue, request, got.reply);
  for (const Json& message : got.reply.body[through_sqs ? "Messages" : "messages"].items()) {
    Sighting& seen =
        got.messages.emplace_back(through_sqs ? sighting_of_sqs(message) : sighting_of(message));
    seen.lease.sqs = through_sqs;
    seen.lease.since = got.reply.span.from;
    seen.lease.ends = got.reply.span.plus(poll.visibility.value_or(queue.settings().visibility));
  }
  // A short poll of SQS waits for the commits of recent sends.
  if (!through_sqs &&
      (poll.wait == 0s || (!got.messages.empty() && waiting.contains(got.messages.front().number))))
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

// A consumer that has closed its connection must get no later message.
Task<void> Family::hang_up(Queue& queue) {
  if (&queue != top_ || !queue.open().empty()) co_return;
  const Time began = now();
  const std::optional<Received> got = co_await result_before(
      request_messages(queue, {9s, kLong, 3}), client_.wait(1ms * random_.below(500)));
  if (got) co_return co_await take(queue, *got);
  co_await client_.wait(300ms);
  (void)queue.delivered({}, {.span = {began, now()}, .via = -1, .text = {}});
  (void)co_await send();
}

Task<void> Family::idle(Queue& queue) {
  co_await client_.wait(1s * random_.range(4, chance(80) ? 15 : 90));
  co_await counts(queue);
}

// No worker runs. Jobs arrive during the next stop or fault, and only an autoscaler asks for them.
Task<void> Family::scale_to_zero(Queue& queue) {
  const auto is_calm = [this] { return cluster_.healthy_since() <= now(); };
  for (int left = 100; left > 0 && is_calm(); --left) co_await client_.wait(100ms);
  if (is_calm()) co_return;
  co_await client_.wait(1ms * random_.below(1'500));
  for (std::uint64_t left = random_.range(1, 3); left > 0; --left) (void)co_await send();
  for (std::uint64_t left = random_.range(2, 6); left > 0; --left) {
    co_await client_.wait(1s * random_.range(2, 6));
    co_await counts(queue);
  }
}

}  // namespace narad::simtest::swarm
