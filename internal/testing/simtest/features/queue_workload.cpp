// The part of the scenario "retries" that QueueOracle checks: messages with ids, headers and
// delays, consumers that reject them or settle late, and operators who purge, redrive and pause,
// and who delete and reschedule single messages.
#include "internal/testing/simtest/features/queue_oracle.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/async/timeout.h"

namespace narad::simtest {
namespace {

using namespace std::chrono_literals;

// Reports a purge even if its node crashes during it.
struct PurgeInProgress {
  explicit PurgeInProgress(std::shared_ptr<QueueOracle> o) : oracle(std::move(o)) {
    oracle->purge_began();
  }
  PurgeInProgress(const PurgeInProgress&) = delete;
  ~PurgeInProgress() { oracle->purge_ended(began, succeeded); }

  const std::shared_ptr<QueueOracle> oracle;
  const std::uint64_t began = oracle->tick();
  bool succeeded = false;
};

// One message in four is rejected until a redrive has returned it.
Settlement draw_settlement(Rng& random, const Topic& topic, const StoredRecord& record, bool calm) {
  const std::uint64_t id = Oracle::id_of(record.payload).value_or(1);
  if (topic.max_deliveries != 0 && id % 4 == 0 && !is_returned(record.attributes))
    return SettleMode::reject;
  const std::uint64_t dice = calm ? 0 : random.below(8);
  if (dice == 7) return SettleMode::release;
  if (dice == 6) return {SettleMode::nack, 500ms};
  Settlement ack;
  ack.late = dice >= 3;
  return ack;
}

}  // namespace

Task<void> App::make_queue_topics() {
  // With one partition, no message is rerouted, so none is committed again after a purge.
  co_await make_topic(kPurgedTopic, 1);
  co_await make_topic(kRedriveSource, 2);
  metastore::RetryPatch retries{{}, world_.knobs_.max_deliveries, kRedriveSource};
  co_await make_topic(kRedrivenTopic, 2, std::move(retries));
}

Task<void> App::queue_producer() {
  Rng random = stream("queue producer", 0);
  MessageIdSource ids(random.next(), random.next());
  ++producers_;
  while (world_.phase_ == Phase::faults) {
    co_await sleep_for(env_, pause(random, world_.share(100ms)));
    const metastore::ViewPtr view = node_.broker().view();
    const metastore::TopicRow* row =
        view->topics.find(random.below(2) == 0 ? kPurgedTopic : kRedrivenTopic);
    if (row == nullptr || world_.quiet() || view->feature_level < kQueueFeatureLevel) continue;
    const Topic& topic = row->topic;
    const std::uint64_t id = world_.oracle_.sent(topic.name, topic.incarnation);
    const PartitionId partition(static_cast<std::uint32_t>(id % topic.partitions));
    world_.oracle_.belongs_to(id, partition);
    world_.oracle_.linked(topic.incarnation, topic.dead_letter_incarnation);
    const UnixMillis now = env_.clock.wall_millis();
    MessageAttributes attributes;
    if (id % 2 == 0) attributes.headers = {{"number", cat(id)}, {"bytes", cat('\xff', id), true}};
    if (const std::chrono::milliseconds delay(random.range(1, 3'000)); id % 3 == 0) {
      attributes.delay = {now.plus(delay.count()), delay};
    }
    const auto message = std::make_shared<const Message>(
        Message{topic.incarnation, topic.name, partition, "", now, Oracle::payload(id, 30),
                ids.next(now), encode_attributes(attributes)});
    world_.queues_->sent(id, *message);
    const Result<void> result = co_await node_.broker().produce(message);
    if (result) {
      world_.oracle_.accepted(id, world_.sim_.now());
      world_.queues_->accepted(id);
    } else if (result.error().code() != Errc::unknown_outcome) {
      world_.oracle_.refused(id);
    }
  }
  --producers_;
}

Task<void> App::queue_consumer() {
  Rng random = stream("queue consumer", 0);
  while (world_.phase_ == Phase::faults) {
    co_await sleep_for(env_, pause(random, world_.share(400ms)));
    std::string name = random.below(3) == 0 ? kPurgedTopic : kRedrivenTopic;
    co_await consume_some(random, std::move(name), false);
  }
}

Task<bool> App::consume_queue(Rng& random, Topic topic, bool drain) {
  // Nobody consumes the dead letters, so only redrives can empty their topic.
  if (topic.name == kRedriveSource) {
    co_await redrive_dead_letters({});
    co_return false;
  }
  // The operator who paused it may have crashed.
  if (drain && topic.paused) {
    co_await pause_topic(topic.name, false);
    co_return true;
  }
  QueueOracle& oracle = *world_.queues_;
  api::ConsumeRequest request{topic.name, topic.incarnation, std::nullopt};
  request.max = static_cast<std::uint32_t>(random.range(1, 10));
  if (!drain) request.visibility = std::chrono::milliseconds(random.range(100, 1'500));
  const std::uint64_t asked = oracle.tick();
  const auto got = co_await node_.broker().consume(std::move(request));
  if (!got) co_return false;
  world_.look();
  UnixMillis latest{0};
  for (const auto& machine : world_.machines_)
    latest = std::max(latest, machine->clock().wall_millis());
  for (const api::LeasedMessage& message : got.value()) {
    oracle.delivered({{topic.name, message.handle.partition}, topic.incarnation}, message.record,
                     asked, latest);
    if (due_time(message.record.attributes, latest))
      world_.reach_.hit("queue: delayed message delivered");
    if (is_returned(message.record.attributes))
      world_.reach_.hit("queue: redriven message delivered");
  }
  if (!drain && random.below(4) == 0) co_await sleep_for(env_, pause(random, 1s));
  for (const api::LeasedMessage& message : got.value()) {
    const Settlement how = draw_settlement(random, topic, message.record, drain);
    if (how.mode == SettleMode::ack) oracle.ack_sent(message.record);
    const auto settled =
        co_await node_.broker().settle(topic.name, topic.incarnation, message.handle, how);
    if (settled && how.late && env_.clock.wall_millis() > message.lease_ends)
      world_.reach_.hit("queue: late ack");
  }
  co_return !got.value().empty();
}

Task<void> App::redrive_dead_letters(messages::RedriveRequest request) {
  const metastore::TopicRowPtr row = node_.broker().view()->topics.get(kRedriveSource);
  if (!row) co_return;
  if (const std::vector<Redrive>& redrives = row->topic.redrives; !redrives.empty()) {
    const Redrive& last = redrives.back();
    if (last.state == RedriveState::failed || last.tally.refused > 0) {
      world_.oracle_.violation(cat("redrive ", last.id, " has failed or has refused a message"));
    }
    if (last.running()) co_return;
  }
  const auto letters = co_await node_.queues().peek(row, messages::PeekRequest());
  if (!letters || letters.value().messages.empty()) co_return;
  for (const auto& [partition, peeked] : letters.value().messages) {
    world_.queues_->seen({{kRedriveSource, partition}, row->topic.incarnation}, peeked.record);
  }
  (void)co_await node_.queues().start_redrive(row, std::move(request));
}

Task<void> App::pause_topic(std::string topic, bool paused) {
  metastore::TopicPatch patch;
  patch.paused = paused;
  (void)co_await node_.broker().alter_topic(std::move(topic), std::move(patch));
}

Task<void> App::message_operator() {
  Rng random = stream("message operator", 0);
  const std::shared_ptr<QueueOracle> oracle = world_.queues_;
  while (world_.phase_ == Phase::faults) {
    co_await sleep_for(env_, pause(random, world_.share(700ms)));
    const metastore::ViewPtr view = node_.broker().view();
    const metastore::TopicRowPtr row = view->topics.get(kPurgedTopic);
    const std::uint64_t id = oracle->pick(random.below(3));
    if (!row || id == 0 || view->feature_level < kOneMessageFeatureLevel ||
        world_.phase_ != Phase::faults)
      continue;
    const std::uint64_t dice = random.below(8);
    if (dice == 0 || row->topic.paused) co_await pause_topic(kPurgedTopic, !row->topic.paused);
    std::optional<std::chrono::milliseconds> delay;
    if (dice < 4 && oracle->may_reschedule(id)) delay.emplace(random.below(4) * 1'000);
    if (!delay) oracle->delete_sent(id);
    UnixMillis earliest = env_.clock.wall_millis();
    for (const auto& machine : world_.machines_)
      earliest = std::min(earliest, machine->clock().wall_millis());
    const Result<void> changed = co_await node_.queues().change(row, {oracle->id_of(id)}, delay);
    world_.look();
    if (changed && delay) oracle->rescheduled(id, earliest.plus(delay->count()));
    if (changed && !delay) oracle->deleted(id);
    if (changed) world_.reach_.hit(delay ? "queue: message rescheduled" : "queue: message deleted");
    if (!changed && changed.error().code() == Errc::not_found) oracle->not_found(id);
    if (!changed && changed.error().code() == Errc::unavailable)
      world_.reach_.hit("queue: search uncertain");
  }
}

Task<void> App::queue_operator() {
  Rng random = stream("queue operator", 0);
  while (world_.phase_ == Phase::faults) {
    co_await sleep_for(env_, pause(random, world_.share(1s)));
    const metastore::ViewPtr view = node_.broker().view();
    const metastore::TopicRowPtr dead = view->topics.get(kRedriveSource);
    if (!dead || view->feature_level < kQueueFeatureLevel || world_.phase_ != Phase::faults)
      continue;
    const std::uint64_t dice = random.below(8);
    if (dice < 4) {
      messages::RedriveRequest request{
          .to = "", .count = random.below(3) * 4, .rate = random.below(3) * 5};
      co_await redrive_dead_letters(std::move(request));
    } else if (dice == 4 && !dead->topic.redrives.empty()) {
      (void)co_await node_.queues().cancel_redrive(dead, dead->topic.redrives.back().id);
    } else if (dice > 4) {
      PurgeInProgress purge(world_.queues_);
      const auto report =
          co_await node_.queues().purge(view->topics.get(kPurgedTopic), messages::PurgeRequest());
      purge.succeeded = report.has_value();
      world_.reach_.hit(!report                       ? "queue: purge refused"
                        : report.value().messages > 0 ? "queue: purge"
                                                      : "queue: empty purge");
    }
  }
}

}  // namespace narad::simtest
