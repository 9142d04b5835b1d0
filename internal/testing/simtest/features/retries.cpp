// The scenario "retries": consumers that fail, on topics with a delivery limit and a dead-letter
// topic.
#include "internal/testing/simtest/faults/passing.h"
#include "internal/testing/simtest/features/retry_oracle.h"
#include "internal/testing/simtest/world/parts.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

// What a consumer does with one delivery.
enum class Reaction : std::uint8_t { ack, nack, nack_with_delay, abandon };

// One message in five fails on every delivery. The others fail now and then, but not in the calm.
Reaction draw_reaction(Rng& random, std::uint64_t id, bool calm) {
  const bool fails = id % 5 == 0 || (!calm && random.below(4) == 0);
  if (!fails) return Reaction::ack;
  const std::uint64_t dice = calm ? 0 : random.below(6);
  if (dice < 3) return Reaction::nack;
  return dice < 5 ? Reaction::nack_with_delay : Reaction::abandon;
}

// Planted bugs in the commits to the dead-letter topic.
class DefectiveDeadLetters final : public PassingTarget {
 public:
  DefectiveDeadLetters(Defect defect, dispatch::CommitTarget& inner)
      : PassingTarget(inner), defect_(defect) {}

  Task<Result<CommitOutcome>> commit(TopicPartition partition, CommitBatch batch) override {
    if (defect_ == Defect::dead_letter_left_out && batch.records.size() > 1) {
      batch.records.pop_back();
    }
    if (defect_ == Defect::dead_letter_key_lost) {
      Message message = *batch.records.back().message;
      message.key.clear();
      batch.records.back().message = std::make_shared<const Message>(std::move(message));
    }
    auto outcome = co_await inner_.commit(std::move(partition), std::move(batch));
    if (!outcome && defect_ == Defect::dead_letter_acked_unsent) co_return CommitOutcome{};
    co_return outcome;
  }

 private:
  const Defect defect_;
};

}  // namespace

std::unique_ptr<dispatch::CommitTarget> plant_in_dead_letters(Defect defect,
                                                              dispatch::CommitTarget& inner) {
  if (defect == Defect::none) return nullptr;
  return std::make_unique<DefectiveDeadLetters>(defect, inner);
}

void App::start_retry_workload() {
  if (index_ == 0) {
    clients_.spawn("make topics", make_retry_topics());
    clients_.spawn("make queue topics", make_queue_topics());
  }
  clients_.spawn("queue producer", queue_producer());
  clients_.spawn("queue consumer", queue_consumer());
  clients_.spawn("queue operator", operate(queue_operator()));
  clients_.spawn("message operator", operate(message_operator()));
}

// Creates the dead-letter topic first, because the other topics name it.
Task<void> App::make_retry_topics() {
  co_await make_topic(kDeadLetterTopic, 2);
  metastore::RetryPatch retries;
  retries.max_deliveries = world_.knobs_.max_deliveries;
  retries.dead_letter_topic = kDeadLetterTopic;
  co_await make_topic(kRetryTopics[0], 2, retries);
  retries.redelivery_backoff_ms = 300;
  co_await make_topic(kRetryTopics[1], 1, retries);
}

constexpr Nanos kConsumeAbandonedAfter = 1500ms;
constexpr Nanos kCutMax = std::chrono::seconds(3);  // of the links in this scenario

// Every call names its partition and does not wait, so a lost response shows as an error. Outside
// the drain it asks one partition, and prefers those of this node, whose responses cannot be lost.
Task<bool> App::consume_and_fail(Rng& random, Topic topic, bool drain) {
  RetryOracle& oracle = *world_.retries_;
  const std::uint64_t chosen = random.below(topic.partitions);
  // A request that waits in a cut link still arrives, although its caller has given up.
  const auto give_up = [this, &oracle](std::uint64_t call) {
    world_.sim_.after(kCutMax, sim::kWorld, "abandoned consume",
                      [&oracle, call](bool) { oracle.consume_ended(call, false); });
  };
  bool got_any = false;
  for (std::uint32_t p = 0; p < topic.partitions; ++p) {
    const LogName log{{topic.name, PartitionId(p)}, topic.incarnation};
    const auto is_local = [&] {
      const Assignment* row = node_.broker().view()->assignment(topic.name, PartitionId(p));
      return row != nullptr && row->owner_node == node_.node_id();
    };
    const bool local = is_local();
    if (!drain && (p != chosen || (!local && random.below(3) != 0))) continue;
    api::ConsumeRequest request;
    request.topic = topic.name;
    request.incarnation = topic.incarnation;
    request.partition = PartitionId(p);
    request.max = static_cast<std::uint32_t>(random.range(1, 40));
    const World::Moment asked = world_.moment();
    const std::uint64_t call = oracle.consume_began(topic.name);
    const Nanos began = env_.clock.mono();
    auto got = co_await node_.broker().consume(std::move(request));
    // The node may have abandoned a first call, whose leases can run out before they are revoked.
    if (env_.clock.mono() - began >= kConsumeAbandonedAfter)
      give_up(oracle.consume_began(topic.name));
    if (!got && got.error().code() == Errc::unreachable) {
      give_up(call);
      continue;
    }
    if (!got) {
      oracle.consume_ended(call, local && is_local());
      continue;
    }
    for (const api::LeasedMessage& message : got.value()) {
      note_delivery(log, message.record, asked,
                    std::chrono::milliseconds(topic.visibility_timeout_ms));
      // A response that was held up across a move may be the former owner's.
      std::optional<std::uint64_t> tenure;
      if (!world_.ownership_.changed_since(log, asked.changes))
        tenure = world_.ownership_.tenure(log);
      oracle.delivered(log, message.record, message.delivery_count, tenure);
    }
    oracle.consume_ended(call, true);
    for (const api::LeasedMessage& message : got.value()) {
      co_await react(random, log, message, drain);
      got_any = true;
    }
  }
  note_durable_acks();
  co_return got_any;
}

Task<void> App::react(Rng& random, LogName log, api::LeasedMessage message, bool drain) {
  RetryOracle& oracle = *world_.retries_;
  const std::optional<std::uint64_t> id = Oracle::id_of(message.record.payload);
  const World::Moment settled = world_.moment();
  const std::optional<int> owner = world_.owner_of(log);
  if (!id || !owner) co_return;
  const auto at = static_cast<std::size_t>(*owner);
  const Offset offset = message.handle.offset;
  const Reaction reaction = draw_reaction(random, *id, drain);
  if (reaction == Reaction::abandon) co_return world_.reach_.hit("lease left to expire");

  Settlement how(reaction == Reaction::ack ? SettleMode::ack : SettleMode::nack);
  if (reaction == Reaction::nack_with_delay) {
    how.delay = std::chrono::milliseconds(random.range(100, 2'000));
  }
  if (reaction == Reaction::ack) {
    oracle.ack_sent(*id);
  } else {
    world_.oracle_.nacked(log, offset);  // the next delivery may be reported before this response
  }
  const bool sent_to_owner = sees_owner(log);
  const Result<void> result =
      co_await node_.broker().settle(log.partition.topic, log.incarnation, message.handle, how);
  if (!result) {
    if (is_already_acked(result.error())) {
      oracle.reported_as_acked(*id);
    } else if (reaction == Reaction::ack && result.error().code() == Errc::gone) {
      oracle.ack_refused(*id);
    }
    co_return;
  }
  world_.look();
  const int boot = sent_to_owner && sees_owner(log) ? world_.boot_id_since(at, log, settled) : -1;
  if (boot < 0) co_return;
  if (reaction != Reaction::ack)
    oracle.failed(log, offset, message.delivery_count, world_.ownership_.tenure(log));
  if (reaction == Reaction::ack) world_.oracle_.acked(log, offset, boot, world_.mono_of(at));
  if (how.delay && oracle.disks_are_sound()) {
    // Until the delay has passed, a delivery is as wrong as one during a lease. A stored delay is
    // rounded to milliseconds.
    world_.oracle_.extended(log, offset, settled.mono[at], *how.delay - 5ms);
    world_.reach_.hit("retries: nack with a delay");
  }
}

void World::check_dead_letters() {
  if (retries_ == nullptr) return;
  queues_->check_settled();
  const RetryOracle::Totals totals = retries_->check_read_back();
  reach_.hit("retries: dead letter", totals.dead_letters);
  reach_.hit("retries: duplicate dead letter", totals.duplicates);
}

}  // namespace narad::simtest
