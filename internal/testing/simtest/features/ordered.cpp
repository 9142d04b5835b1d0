// The scenario "ordered": a run of "replication" with one more topic, which is ordered. Producers
// on all nodes share its keys and repeat each other's messages. Its consumers work slowly, fail,
// extend and vanish.
#include <algorithm>

#include "internal/core/model/messages/attributes.h"
#include "internal/testing/simtest/features/order_oracle.h"
#include "internal/testing/simtest/world/parts.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t kOrderedKeys = 8;
constexpr std::chrono::milliseconds kOrderedLease = 6s;
// A lease lasts this long at the least, although the clocks have different rates.
constexpr Nanos kCertainLease = kOrderedLease * 7 / 10;

OrderOracle::Answer answer_of(const Result<void>& settled) {
  if (settled) return OrderOracle::Answer::done;
  if (settled.error().code() != Errc::gone) return OrderOracle::Answer::unknown;
  return is_already_acked(settled.error()) ? OrderOracle::Answer::already_acked
                                           : OrderOracle::Answer::lease_lost;
}

OrderOracle::Delivery delivery_of(const api::LeasedMessage& message) {
  const StoredRecord& record = message.record;
  const std::string number = deduplication_id_of(record.attributes, record.id);
  return {{record.key, parse_number<std::size_t>(number).value_or(SIZE_MAX)},
          {record.offset, record.id},
          message.handle.nonce};
}

}  // namespace

sim::Plan ordered_plan_of(std::uint64_t seed) {
  if (seed % 4 == 1) return order_edges_plan_of(seed);
  sim::Plan plan = replication_plan_of(seed);
  plan.options["ordered"] = 1;
  if (Rng random(sim::derive(seed, "torn leases")); random.below(2) == 0) {
    const sim::Fault tear{static_cast<std::int64_t>(random.below(3'000)), "tear_leases",
                          static_cast<int>(random.below(5)),
                          static_cast<std::int64_t>(random.range(30, 150))};
    plan.faults.insert(std::ranges::upper_bound(plan.faults, tear.at_ms, {}, &sim::Fault::at_ms),
                       tear);
  }
  return plan;
}

std::vector<std::string> ordered_marks() {
  return {"order: duplicate",
          "order: unknown outcome of a send",
          "order: batch of one key",
          "order: repeated ack",
          "order: repeated attempt",
          "order: lease outlived its owner",
          "order: lease left to expire",
          "order: failing batch",
          "order: original committed after an outage",
          "order: redrive beside a lease",
          "order: retention within the window",
          "order: ids forgotten",
          "torn lease write with an intact later entry",
          "log: took over leases that only a follower had"};
}

void World::check_order(const std::string& why) {
  if (!why.empty()) oracle_.violation(cat("order: ", why));
}

void App::start_ordered_workload() {
  for (std::uint32_t i = 0; i < 2; ++i) {
    clients_.spawn("ordered producer", ordered_producer(i));
    clients_.spawn("ordered consumer", ordered_consumer(i));
  }
}

Task<metastore::TopicRowPtr> App::ordered_topic() {
  for (; world_.phase_ == Phase::faults; co_await sleep_for(env_, 200ms)) {
    if (auto row = node_.broker().view()->topics.get(kOrderedTopic)) co_return row;
    metastore::TopicSpec spec;
    spec.name = kOrderedTopic;
    spec.partitions = 2;
    spec.visibility_timeout_ms = kOrderedLease.count();
    spec.max_in_flight_per_partition = 20;
    spec.max_acked_ahead_per_partition = 1;  // which has no effect
    spec.replication_factor =
        world_.plan_.option("one_copy_first", 0) != 0 ? 1 : world_.knobs_.replication_factor;
    spec.min_in_sync = world_.knobs_.min_in_sync;
    spec.ordering = {.window_ms = kWindowMillisMax, .ordered = true};
    if (index_ == 0) (void)co_await node_.broker().create_topic(std::move(spec));
  }
  co_return nullptr;
}

// ---- producers ---------------------------------------------------------------------------------

Task<void> App::ordered_producer(std::uint32_t index) {
  Rng random = stream("ordered producer", index);
  const metastore::TopicRowPtr row = co_await ordered_topic();
  for (; world_.phase_ == Phase::faults;
       co_await sleep_for(env_, pause(random, world_.share(60ms)))) {
    std::vector<OrderOracle::Name> names;
    for (std::uint64_t n = random.range(1, 3); n > 0; --n) {
      OrderOracle::Name name = world_.order_->next(cat('k', random.below(kOrderedKeys)));
      if (random.below(8) == 0) name.number = random.below(name.number + 1);
      names.push_back(std::move(name));
    }
    co_await send_ordered(random, row->topic, std::move(names));
  }
}

// Each attempt has another message id, as if its sender had crashed since the last.
Task<void> App::send_ordered(Rng& random, Topic topic, std::vector<OrderOracle::Name> names) {
  const UnixMillis now = env_.clock.wall_millis();
  MessageIdSource ids(random.next(), random.next());
  std::vector<MessagePtr> messages;
  for (const OrderOracle::Name& name : names) {
    MessageAttributes attributes;
    attributes.deduplication_id = cat(name.number);
    if (random.below(20) == 0) attributes.delay = {now.plus(200), 200ms};
    messages.push_back(std::make_shared<const Message>(Message{
        topic.incarnation, topic.name, partition_of_key(name.key, topic.partitions), name.key, now,
        Oracle::payload(world_.oracle_.sent(topic.name, topic.incarnation), 0), ids.next(now),
        encode_attributes(attributes)}));
  }
  const auto places = co_await node_.broker().send(std::move(messages));
  if (!places) {
    const Errc code = places.error().code();
    world_.reach_.hit("order: unknown outcome of a send", code == Errc::unknown_outcome);
    // A node whose metadata was lost or rolled back may not know the topic yet.
    if (code != Errc::unknown_outcome && code != Errc::unavailable && code != Errc::not_found)
      world_.check_order(cat("a send failed with: ", places.error().text()));
    co_return;
  }
  for (std::size_t i = 0; i < names.size(); ++i) {
    world_.reach_.hit("order: duplicate", places.value()[i].duplicate);
    world_.check_order(world_.order_->confirmed(names[i], places.value()[i]));
  }
}

// ---- consumers ---------------------------------------------------------------------------------

Task<void> App::ordered_consumer(std::uint32_t index) {
  Rng random = stream("ordered consumer", index);
  const metastore::TopicRowPtr row = co_await ordered_topic();
  for (; world_.phase_ == Phase::faults; co_await sleep_for(env_, pause(random, 50ms)))
    co_await consume_ordered(random, row->topic);
}

Task<void> App::consume_ordered(Rng& random, Topic topic) {
  const Nanos asked = world_.sim_.now();
  const auto max = static_cast<std::uint32_t>(random.range(1, 6));
  api::ConsumeRequest request{topic.name, topic.incarnation, {}, max, 300ms};
  if (random.below(2) == 0) request.attempt.id = random.next();
  auto got = co_await node_.broker().consume(request);
  if (request.attempt.id != 0 && (!got || random.below(8) == 0)) {  // the response is lost
    const auto lost = std::exchange(got, co_await node_.broker().consume(request));
    world_.reach_.hit("order: repeated attempt",
                      lost && got && !lost.value().empty() && !got.value().empty() &&
                          lost.value()[0].handle == got.value()[0].handle);
  }
  if (!got) co_return;
  // The leases of an attempt are given back as SQS does it.
  const Settlement give_back =
      request.attempt.id != 0 ? Settlement(SettleMode::nack, 0ms) : SettleMode::release;
  std::vector<OrderOracle::Delivery> batch;
  std::set<std::string> keys;
  for (const api::LeasedMessage& message : got.value()) {
    batch.push_back(delivery_of(message));
    world_.reach_.hit("order: batch of one key", !keys.insert(message.record.key).second);
    if (message.handle.partition != partition_of_key(message.record.key, topic.partitions))
      world_.check_order(cat("key ", message.record.key, " has left its partition"));
  }
  world_.check_order(
      world_.order_->delivered(batch, asked, world_.sim_.now(), asked + kCertainLease));
  const metastore::TopicRowPtr before = node_.broker().view()->topics.get(topic.name);
  std::set<std::string> failed;  // a consumer keeps the order within its batch
  for (const api::LeasedMessage& message : got.value()) {
    const std::uint64_t dice = world_.phase_ == Phase::faults ? random.below(200) : 199;
    if (dice == 0) {
      world_.reach_.hit("order: lease left to expire");
      co_return;
    }
    if (dice < 6) co_await sleep_for(env_, pause(random, 3s));
    if (dice < 20 && dice % 2 == 0)
      (void)co_await settle_ordered(topic, message, SettleMode::extend);
    Settlement how(SettleMode::ack);
    if (dice >= 20 && dice < 35)
      how = {SettleMode::nack, std::chrono::milliseconds(dice % 3 * 100)};
    if (failed.contains(message.record.key) || dice == 35) how = give_back;
    const bool done = co_await settle_ordered(topic, message, how);
    if (!done || how.mode != SettleMode::ack) failed.insert(message.record.key);
    if (how.mode == SettleMode::ack && (!done || dice == 36)) {
      world_.reach_.hit("order: repeated ack");
      (void)co_await settle_ordered(topic, message, how);
    }
    const Assignment* now = node_.broker().view()->assignment(topic.name, message.handle.partition);
    world_.reach_.hit(
        "order: lease outlived its owner",
        done && before && now != nullptr &&
            now->owner_node != before->assignments[message.handle.partition.value()].owner_node);
  }
}

Task<bool> App::settle_ordered(Topic topic, api::LeasedMessage message, Settlement how) {
  OrderOracle& oracle = *world_.order_;
  const OrderOracle::Delivery lease = delivery_of(message);
  const bool extends = how.mode == SettleMode::extend, acks = how.mode == SettleMode::ack;
  const Nanos asked = world_.sim_.now();
  const Nanos live_until = extends ? asked + kCertainLease : oracle.ending(lease, acks);
  const Result<void> settled =
      co_await node_.broker().settle(topic.name, topic.incarnation, message.handle, how);
  const Nanos now = world_.sim_.now();
  world_.check_order(extends ? oracle.extended(lease, answer_of(settled), now, live_until)
                             : oracle.ended(lease, acks, answer_of(settled), live_until, now));
  co_return settled.has_value();
}

// ---- the end -----------------------------------------------------------------------------------

Task<bool> App::finish_ordered() {
  Rng random = stream("ordered finish", 0);
  for (;; co_await sleep_for(env_, 10ms)) {
    const metastore::TopicRowPtr row = node_.broker().view()->topics.get(kOrderedTopic);
    if (row == nullptr) co_return true;
    if (auto names = world_.order_->unconfirmed(); !names.empty()) {
      co_await send_ordered(random, row->topic, std::move(names));
      continue;
    }
    co_await consume_ordered(random, row->topic);
    const auto stats = co_await node_.broker().partition_stats(kOrderedTopic, std::nullopt);
    const auto is_empty = [](const api::PartitionStat& s) {
      return s.consumers && s.consumers->backlog == 0;
    };
    if (stats && std::ranges::all_of(stats.value(), is_empty)) co_return true;
  }
}

bool World::await_ordered() {
  if (!order_) return true;
  const auto finished = std::make_shared<std::optional<bool>>();
  App& app = present_.front()->component<App>();
  app.start_command(app.finish_ordered(), finished);
  if (!settle("the ordered topic", [&] { return finished->has_value(); })) return false;
  check_order(order_->check_end());
  return true;
}

}  // namespace narad::simtest
