#include "internal/messages/broker/local_broker.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/disks/store_errors.h"
#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/topics/exact_visibility.h"
#include "internal/storage/deduplication/deduplicator.h"
#include "internal/storage/delivery/journal/stored_leases.h"
#include "internal/storage/partitions/adopted_position.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::broker {

using storage::is_being_rebuilt;
using storage::MoveState;
using storage::Purpose;

namespace {

// A topic counts as attended for this long after a poll.
constexpr Nanos kAttendedFor = std::chrono::milliseconds(100);
// LeaseTerms::takes_exhausted holds for this long, which outlasts a long poll.
constexpr Nanos kTakesExhaustedFor = std::chrono::minutes(1);
// How long a commit waits for an assignment that its sender has applied first. A refusal would make
// the sender pause for a second.
constexpr Nanos kAssignmentWaitMax = std::chrono::milliseconds(200);
// The limit on keys and payloads for take_exhausted(), whose records must fit one commit call.
constexpr std::uint64_t kExhaustedBytes = 4u << 20;

// Whether a commit of the batch would cost hardly more than that of one record.
bool is_small(const CommitBatch& batch) {
  constexpr std::size_t kRecordsMax = 256, kBytesMax = 64u << 10;
  if (batch.records.size() > kRecordsMax) return false;
  std::size_t bytes = 0;
  for (const CommitRecord& record : batch.records) bytes += record.message->bytes();
  return bytes <= kBytesMax;
}

Result<void> check_pinned(const metastore::TopicRow& row, PartitionId partition,
                          const std::string& node) {
  if (partition.value() >= row.assignments.size())
    return Error(Errc::not_found, "no such partition");
  const std::string& owner = row.assignments[partition.value()].owner_node;
  if (owner.empty()) return Error(Errc::not_owner, "the partition has no owner yet");
  if (owner != node) return Error(Errc::not_owner, cat("the partition is owned by node ", owner));
  return ok();
}

// Returns the offset that the record at `index` of a batch has got, unless it was a duplicate.
std::optional<Offset> new_offset(const CommitOutcome& outcome, std::size_t index) {
  if (!outcome.places.empty()) {
    NARAD_ASSERT(index < outcome.places.size(), "a commit places all of its records or none");
    const Placement& place = outcome.places[index];
    return place.duplicate ? std::nullopt : std::optional(place.offset);
  }
  // Duplicates from the same origin are at the start of a batch.
  if (index < outcome.known) return std::nullopt;
  return outcome.first.plus(index - outcome.known);
}

}  // namespace

LocalBroker::LocalBroker(Env& env, std::string node_id, metastore::Proposer& metastore,
                         storage::Partitions& partitions, storage::MoveGate* moves)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(metastore),
      partitions_(partitions),
      moves_(moves) {}

Result<metastore::TopicRowPtr> LocalBroker::row(const std::string& topic,
                                                Incarnation incarnation) const {
  auto found = metastore_.view()->topics.get(topic);
  if (!found || found->topic.incarnation != incarnation) {
    return no_such_topic();
  }
  return found;
}

Result<metastore::TopicRowPtr> LocalBroker::row(const TopicPartition& id,
                                                Incarnation incarnation) const {
  NARAD_TRY(auto found, row(id.topic, incarnation));
  if (id.partition.value() >= found->assignments.size())
    return Error(Errc::not_found, "no such partition");
  return found;
}

// ---- opening ---------------------------------------------------------------------------------

delivery::RetryRules LocalBroker::retry_rules_of(const Topic& topic) {
  delivery::RetryRules rules{topic.max_deliveries, topic.backoff(), has_exact_visibility(topic)};
  if (topic.ordering.ordered && topic.dead_letter_topic_deleted() &&
      env_.clock.mono() <
          rotations_.of(*metastore_.view(), topic.incarnation).takes_exhausted_until)
    rules.deliveries_max = 0;
  return rules;
}

delivery::LeaseCaps LocalBroker::caps_of(const Topic& topic) {
  delivery::LeaseCaps caps;
  caps.in_flight_max = static_cast<std::uint64_t>(topic.max_in_flight_per_partition);
  caps.acked_ahead_max = static_cast<std::uint64_t>(topic.max_acked_ahead_per_partition);
  return caps;
}

void LocalBroker::apply_settings(delivery::Delivery& consumers, const Topic& topic) {
  consumers.set_retry_rules(retry_rules_of(topic));
  consumers.set_caps(caps_of(topic));
  // A call that began before a change must not undo it, which would cost a scan.
  const metastore::TopicRow* current = metastore_.view()->topics.find(topic.name);
  if (current != nullptr && current->topic.incarnation == topic.incarnation)
    consumers.set_fair_rules(current->topic.fair_rules());
}

delivery::ConsumeOptions LocalBroker::options_of(const Topic& topic, const LeaseTerms& terms) {
  delivery::ConsumeOptions options;
  options.visibility = lease_length(topic, terms.visibility);
  options.attempt = terms.attempt;
  options.holder = terms.holder;
  options.call = std::max(terms.call, delivery::kUnnamedCall);
  return options;
}

storage::Standing LocalBroker::standing(const metastore::TopicRow& row, const TopicPartition& id,
                                        const storage::OpenPartition* open) const {
  NARAD_ASSERT(id.partition.value() < row.assignments.size());
  const Assignment& asked = row.assignments[id.partition.value()];
  const metastore::ViewPtr view = metastore_.view();
  const metastore::TopicRow* current = view->topics.find(id.topic);
  storage::Standing out = open != nullptr ? open->standing() : storage::Standing();
  if (current == nullptr || current->topic.incarnation != row.topic.incarnation) {
    out.move = MoveState::gone;
    return out;
  }
  if (moves_ != nullptr) out.move = moves_->state_of(id, row.topic.incarnation);
  if (out.move == MoveState::unconfirmed) out.has_leader = metastore_.caught_up();
  // After a move between two disks, this node is still the owner.
  out.replaced = current->assignments[id.partition.value()].owned_by_move !=
                 (open != nullptr ? open->by_move : asked.owned_by_move);
  if (asked.remote.active() && (open != nullptr || !asked.used))
    out.rebuilding = is_being_rebuilt(asked, open != nullptr ? open->log->view()->hwm : Offset(0));
  out.paused = current->topic.paused;
  return out;
}

Result<void> LocalBroker::check(Purpose purpose, const metastore::TopicRow& row,
                                const storage::Pin& pin) const {
  NARAD_TRY(storage::may_serve(purpose, standing(row, pin->id, pin.shared().get())));
  return ok();
}

Task<Result<std::optional<storage::Pin>>> LocalBroker::open_for(Purpose purpose,
                                                                const metastore::TopicRow& row,
                                                                const TopicPartition& id) {
  NARAD_ASSERT(id.partition.value() < row.assignments.size());
  const Assignment& assignment = row.assignments[id.partition.value()];
  const bool leases = purpose == Purpose::lease || purpose == Purpose::dead_letter;
  // Polls are frequent, and must not open a partition that has nothing for them.
  if (leases || !assignment.used) {
    const storage::Standing before = standing(row, id);
    // After a crash, the stored metadata may be from before the partition's first commit.
    if (!assignment.used && !before.has_leader) co_return storage::not_confirmed();
    NARAD_CO_TRY(const bool may, storage::may_serve(purpose, before));
    if (!may || !assignment.used) co_return std::optional<storage::Pin>();
  }
  NARAD_CO_TRY(storage::Pin pin,
               co_await partitions_.open(id, row.topic.incarnation, storage::OpenFor::read));
  NARAD_ASSERT(pin->delivery != nullptr, "a follower serves no consumer");
  storage::Standing now = standing(row, id, pin.shared().get());
  if (storage::awaits_consumers(purpose, now)) {
    const auto role = pin->role;
    co_await role->await_serving();
    now = standing(row, id, pin.shared().get());
  }
  NARAD_CO_TRY(const bool may, storage::may_serve(purpose, now));
  if (!may) co_return std::optional<storage::Pin>();
  if (leases) storage::take_position_of_store(*pin.shared(), assignment.remote);
  if (purpose == Purpose::settle) note_consumer();
  if (purpose != Purpose::read) apply_settings(*pin->delivery, row.topic);
  co_return std::optional(std::move(pin));
}

Task<Result<LocalBroker::Queue>> LocalBroker::open_queue(TopicPartition id, Incarnation incarnation,
                                                         Watermark watermark) {
  NARAD_CO_TRY(auto topic, row(id, incarnation));
  const std::string& owner = topic->assignments[id.partition.value()].owner_node;
  if (owner != node_id_)
    co_return Error(Errc::not_owner, cat("the partition is owned by node ", owner));
  NARAD_CO_TRY(auto pin, co_await open_for(Purpose::inspect, *topic, id));
  if (const auto role = pin ? (*pin)->role : nullptr; role && watermark == Watermark::current) {
    NARAD_CO_TRY(co_await role->wait_until_shared());
  }
  co_return Queue{std::move(topic), std::move(pin)};
}

Task<Result<storage::CopyGuard>> LocalBroker::begin_copy(TopicPartition id,
                                                         Incarnation incarnation) {
  NARAD_CO_TRY(auto queue, co_await open_queue(id, incarnation, Watermark::may_lag));
  if (!queue.pin) co_return storage::changing_owner();
  const storage::Standing now = standing(*queue.row, id, queue.pin->shared().get());
  co_return partitions_.begin_copy(std::move(*queue.pin), now);
}

// ---- reading ---------------------------------------------------------------------------------

struct LocalBroker::Unsent {
  Env& env;
  const LocalBroker& broker;
  const Topic& topic;
  std::vector<LeasedMessage> messages = {};
  PartitionId partition{0};
  std::vector<delivery::Lease> leases = {};  // of that partition

  ~Unsent() {
    if ((messages.empty() && leases.empty()) || env.parking.dead() || !broker.on_stranded_) return;
    std::vector<ReceiptHandle> handles = handles_of(messages);
    for (const delivery::Lease& lease : leases)
      handles.push_back({partition, lease.offset, lease.nonce.value()});
    broker.on_stranded_(topic, std::move(handles));
  }
};

Task<Result<std::vector<LeasedMessage>>> LocalBroker::consume(
    std::string name, Incarnation incarnation, std::optional<PartitionId> pinned, std::uint32_t max,
    std::uint32_t* unavailable, LeaseTerms terms) {
  NARAD_CO_TRY(auto topic, row(name, incarnation));
  note_consumer();
  const auto count = static_cast<std::uint32_t>(topic->assignments.size());
  std::uint32_t begin = 0, to_poll = count;
  if (pinned) {
    begin = pinned->value();
    to_poll = 1;
    NARAD_CO_TRY(check_pinned(*topic, *pinned, node_id_));
  } else {
    Rotation& rotation = rotations_.of(*metastore_.view(), incarnation);
    begin = rotation.next;
    if (terms.takes_exhausted)
      rotation.takes_exhausted_until = env_.clock.mono() + kTakesExhaustedFor;
    if (!terms.for_peer) rotation.attended_at = env_.clock.mono();
  }
  std::optional<Error> trouble;
  std::uint32_t failed = 0;
  Unsent unsent{env_, *this, topic->topic};
  std::vector<LeasedMessage>& messages = unsent.messages;
  if (topic->topic.fair_rules().fair) {
    if (Offers offers = offers_of(*topic, pinned);
        offers.best.has_tenants || !offers.unprepared.empty() || terms.fair != FairTerms())
      co_await consume_by_rank(topic, pinned, max, terms, std::move(offers), messages);
  }
  if (!messages.empty() || terms.fair != FairTerms()) co_return std::exchange(messages, {});
  Nanos first_lease{0};
  std::uint64_t bytes = 0;
  const std::uint64_t bytes_max = answer_bytes_max(terms.bytes_max);
  for (std::uint32_t i = 0; i < to_poll; ++i) {
    // The leases taken so far are already running. A slow disk must not use up their time. But the
    // repeat of an attempt needs all partitions.
    if (!messages.empty() && !terms.attempt.repeats && env_.clock.mono() - first_lease > kFillTime)
      break;
    const std::uint32_t p = (begin + i) % count;
    const Assignment& assignment = topic->assignments[p];
    if (assignment.owner_node != node_id_ || !storage::may_have_records(assignment)) continue;
    if (bytes >= bytes_max) break;
    if (!pinned && !terms.attempt.repeats)
      rotations_.of(*metastore_.view(), incarnation).next = p + 1;
    delivery::ConsumeOptions options = options_of(topic->topic, terms);
    options.records_max = max - messages.size();
    options.bytes_max = bytes_max - bytes;
    auto part = co_await consume_from(TopicPartition{name, PartitionId(p)}, topic,
                                      std::move(options), terms.limits);
    if (!part) {
      // A failing partition does not block the others. One that has just moved is not a failure.
      if (!pinned && !terms.attempt.repeats && part.error().code() == Errc::not_owner) continue;
      // A caller polls again for records that are on their way.
      if (!trouble || !is_store_fetching(*trouble)) trouble = part.error();
      ++failed;
      continue;
    }
    if (messages.empty()) first_lease = env_.clock.mono();
    for (const auto& m : part.value()) bytes += m.record.bytes();
    std::move(part.value().begin(), part.value().end(), std::back_inserter(messages));
    if (messages.size() >= max) break;
  }
  // The caller asks again, to get all of the attempt's leases in one response.
  if (terms.attempt.repeats && trouble && !messages.empty() && messages.size() < max) {
    messages.clear();
    co_return trouble->with_code(Errc::not_owner);
  }
  if (!messages.empty() || !trouble) co_return std::exchange(messages, {});
  if (unavailable != nullptr) *unavailable = failed;
  co_return *trouble;
}

Result<void> LocalBroker::check_owns(const std::string& topic, Incarnation incarnation,
                                     const std::vector<PartitionId>& partitions) const {
  if (partitions.empty()) return ok();
  NARAD_TRY(const auto found, row(topic, incarnation));
  const bool owns_all = std::ranges::all_of(partitions, [&](PartitionId p) {
    return p.value() < found->assignments.size() &&
           found->assignments[p.value()].owner_node == node_id_;
  });
  if (!owns_all) return storage::changing_owner();
  return ok();
}

bool LocalBroker::is_attended(Incarnation topic) {
  const metastore::ViewPtr view = metastore_.view();
  const std::optional<Nanos> at = rotations_.of(*view, topic).attended_at;
  return at && env_.clock.mono() - *at < kAttendedFor;
}

Task<Result<std::vector<LeasedMessage>>> LocalBroker::consume_from(TopicPartition id,
                                                                   metastore::TopicRowPtr row,
                                                                   delivery::ConsumeOptions options,
                                                                   DeliveryLimits* limits) {
  const Purpose purpose = options.exhausted ? Purpose::dead_letter : Purpose::lease;
  std::vector<LeasedMessage> messages;
  // An empty result would tell the repeat of an attempt that it holds nothing.
  const bool repeats = options.attempt.repeats;
  // A partition that was closed because it has just moved is not unavailable.
  const auto unless_moved = [&](const Error& error) -> Result<std::vector<LeasedMessage>> {
    const storage::Standing now = standing(*row, id);
    if (now.move == MoveState::gone || (now.replaced && repeats)) return storage::new_owner();
    if (now.replaced) return messages;
    return error;
  };
  const auto opened = co_await open_for(purpose, *row, id);
  if (!opened) co_return unless_moved(opened.error());
  if (!opened.value()) {
    if (repeats) co_return storage::changing_owner();
    if (limits != nullptr && is_paused(*metastore_.view(), id.topic))
      *limits |= static_cast<DeliveryLimits>(DeliveryLimit::paused);
    co_return messages;
  }
  const storage::Pin& pin = *opened.value();
  options.caps = caps_of(row->topic);
  // Checked when leases are taken, so that a freeze that began meanwhile counts.
  options.may_lease = [this, purpose, &row, &pin, call = options.call]() -> Result<bool> {
    if (revoked_calls_.contains(call)) return false;
    return storage::may_serve(purpose, standing(*row, pin->id, pin.shared().get()));
  };
  Unsent unsent{.env = env_, .broker = *this, .topic = row->topic, .partition = id.partition};
  options.stranded = &unsent.leases;
  auto result = co_await pin->delivery->consume(std::move(options));
  if (!result) co_return unless_moved(result.error());
  unsent.leases.clear();
  if (repeats && result.value().records.empty()) {
    NARAD_CO_TRY(const bool serves,
                 storage::may_serve(purpose, standing(*row, id, pin.shared().get())));
    if (!serves) co_return storage::changing_owner();
  }
  if (limits != nullptr) *limits |= result.value().limits;
  messages.reserve(result.value().records.size());
  for (auto& leased : result.value().records) {
    LeasedMessage message;
    message.handle = ReceiptHandle{id.partition, leased.record.offset,
                                   handle_nonce(leased.record, leased.nonce.value())};
    message.rejection = std::move(leased.rejection);
    message.nack_reason = std::move(leased.nack_reason);
    message.record = std::move(leased.record);
    message.delivery_count = leased.deliveries;
    message.uncounted_receives = leased.uncounted;
    messages.push_back(std::move(message));
  }
  co_return messages;
}

Task<Result<std::optional<StoredRecord>>> LocalBroker::replay(TopicPartition id,
                                                              Incarnation incarnation,
                                                              Offset offset) {
  NARAD_CO_TRY(auto topic, row(id, incarnation));
  NARAD_CO_TRY(const auto pin, co_await open_for(Purpose::read, *topic, id));
  if (!pin || offset >= (*pin)->log->hwm()) co_return std::optional<StoredRecord>();
  auto batch = co_await (*pin)->log->read(offset, 1, 0);
  if (!batch) {
    // The partition may have been closed during the read because it moved.
    const storage::Standing now = standing(*topic, id);
    if (now.move == MoveState::gone) co_return storage::new_owner();
    if (!now.replaced) co_return batch.error();
    co_return co_await replay(std::move(id), incarnation, offset);
  }
  for (auto& record : batch.value().records) {
    if (record.offset == offset) co_return std::optional<StoredRecord>(std::move(record));
  }
  if (const auto& absent = batch.value().absent; !absent.empty() && absent.front().from == offset) {
    co_return Error(Errc::gone,
                    cat("offset ", offset, " of partition ", to_string(id),
                        offset < (*pin)->log->first_segment().base
                            ? cat(" was settled and has been freed; the oldest is ",
                                  (*pin)->log->first_segment().base)
                            : std::string(" holds no message, only the copy of an earlier one")));
  }
  co_return Error(Errc::gone, cat("the record at offset ", offset, " is unreadable"));
}

// ---- dead letters ----------------------------------------------------------------------------

std::vector<LocalBroker::Exhausted> LocalBroker::exhausted() {
  std::vector<Exhausted> found;
  for (const auto& open : partitions_.open_now()) {
    const std::uint64_t records = exhausted_in(open->id);
    if (records > 0) found.push_back({open->id, open->incarnation, records});
  }
  return found;
}

std::uint64_t LocalBroker::exhausted_in(const TopicPartition& id) {
  const auto open = partitions_.find_open(id);
  if (!open) return 0;
  const auto topic = row(id.topic, open->incarnation);
  if (!topic) return 0;
  open->delivery->set_retry_rules(retry_rules_of(topic.value()->topic));
  return topic.value()->topic.max_deliveries == 0 ? 0 : open->delivery->stats().exhausted;
}

Task<Result<std::vector<LeasedMessage>>> LocalBroker::take_exhausted(TopicPartition id,
                                                                     Incarnation incarnation,
                                                                     std::uint32_t max,
                                                                     Nanos hold) {
  NARAD_CO_TRY(auto topic, row(id, incarnation));
  delivery::ConsumeOptions options;
  options.exhausted = true;
  options.records_max = max;
  options.bytes_max = kExhaustedBytes;
  options.visibility = hold;
  for (const Deadline until = Deadline::after(env_, kStoreWaitMax);;) {
    auto taken = co_await consume_from(id, topic, options);
    if (taken || !is_store_fetching(taken.error()) || until.passed(env_)) co_return taken;
    if (const auto open = partitions_.find_open(id)) co_await open->delivery->wait_for_fetch(until);
  }
}

// ---- dispatch --------------------------------------------------------------------------------

Task<Result<CommitOutcome>> LocalBroker::commit(TopicPartition id, CommitBatch batch) {
  const Nanos delay = commit_delay_ ? commit_delay_() : Nanos(0);
  if (delay > Nanos(0) && is_small(batch) && !co_await step_.wait_for(delay)) {
    step_.notify_all();  // so that all are queued before a partition begins to write
    co_await yield(env_);
  }
  for (const Deadline until = Deadline::after(env_, kAssignmentWaitMax);
       metastore_.view()->applied < batch.assignment_index;) {
    if (until.passed(env_))
      co_return Error(Errc::unavailable, "this node has not applied the sender's assignment yet");
    (void)co_await metastore_.changed().wait_for(until.left(env_));
  }
  NARAD_CO_TRY(storage::Pin pin,
               co_await partitions_.open(id, batch.incarnation, storage::OpenFor::commit));
  NARAD_ASSERT(pin->delivery != nullptr, "a follower takes no commit");
  NARAD_CO_TRY(const auto target, row(id.topic, batch.incarnation));
  CommitRoom::Claim claim(room_, batch);
  if (!claim.is_known_to_fit(*pin.shared())) {
    NARAD_CO_TRY(co_await claim.measure(pin.shared(), target->topic.freed_after_ms().has_value()));
  }
  // Nothing may suspend until the batch is queued: a deletion waits only for queued batches.
  metastore_.view()->deletions.drop_covered(batch);
  std::vector<std::pair<std::size_t, MessagePtr>> delayed;  // by their indices
  delivery::IdSummary ids;
  for (std::size_t i = 0; i < batch.records.size(); ++i) {
    const Message& message = *batch.records[i].message;
    ids.add(message.id, message.bytes());
    if (!message.attributes.empty() && due_time(message.attributes, UnixMillis(0)))
      delayed.emplace_back(i, batch.records[i].message);
  }
  if (const metastore::TopicRow* topic = metastore_.view()->topics.find(id.topic);
      topic != nullptr && topic->topic.incarnation == batch.incarnation)
    pin->delivery->set_fair_rules(topic->topic.fair_rules());
  deduplication::WindowRules rules;
  if (pin->deduplicator) {
    NARAD_CO_TRY(const auto topic, row(id.topic, batch.incarnation));
    rules = {topic->topic.ordering, topic->topic.kept_ms()};
  }
  const Offset committed = pin->log->hwm();
  auto committing = pin->deduplicator ? pin->deduplicator->commit(std::move(batch), rules)
                                      : pin->log->commit(std::move(batch));
  Result<CommitOutcome> result = co_await std::move(committing);
  if (!result && !delayed.empty()) pin->delivery->expect_unknown_due_times(committed);
  NARAD_CO_TRY(CommitOutcome outcome, std::move(result));
  if (outcome.appended > 0)
    pin->delivery->note_committed({outcome.first, outcome.first.plus(outcome.appended)}, ids);
  // A time from before the commit could be that of a fast clock which has been corrected since.
  for (const auto& [index, message] : delayed) {
    const auto due = due_time(message->attributes, env_.clock.wall_millis());
    const auto offset = new_offset(outcome, index);
    if (due && offset) pin->delivery->note_due_time(*offset, *due);
  }
  co_return outcome;
}

}  // namespace narad::broker
