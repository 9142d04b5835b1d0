// The part of LocalBroker that settles and revokes leases.
#include <algorithm>
#include <map>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/queues/key_scan.h"
#include "internal/messages/broker/carried_copies.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/storage/delivery/journal/stored_leases.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"

namespace narad::broker {

using storage::Purpose;

namespace {

// How long a revocation, or a consumer that gives an ordinary lease back, waits for the journal.
constexpr Nanos kJournalWait = std::chrono::seconds(1);

// How long a refusal waits for the leader, before the followers are asked instead.
constexpr Nanos kLeaderWait = std::chrono::seconds(1);

// The delay of a snooze or a nack ends this long before retention would delete its record.
constexpr std::chrono::milliseconds kSnoozeMargin = std::chrono::minutes(1);
constexpr Nanos kSnoozeReadWait = std::chrono::seconds(1);

using ShorterDelays = std::map<Offset, std::chrono::milliseconds>;

// Returns the records whose wait must be shorter than `delay`. One that cannot be read, or is
// within the margin already, keeps its delay.
Task<ShorterDelays> fit_to_retention(Env& env, const Topic& topic, const storage::Pin& pin,
                                     std::vector<delivery::Lease> leases,
                                     std::chrono::milliseconds delay) {
  std::ranges::sort(leases, {}, &delivery::Lease::offset);
  const Deadline until = Deadline::after(env, kSnoozeReadWait);
  ShorterDelays shorter;
  for (const delivery::Lease& lease : leases) {
    const auto read =
        co_await with_timeout(env, until.left(env), pin->log->read(lease.offset, 1, 0));
    if (!read) break;
    if (!*read || read->value().records.empty()) continue;
    const std::chrono::milliseconds age(env.clock.wall_millis().value() -
                                        read->value().records.front().commit_time.value());
    const auto left =
        std::chrono::milliseconds(topic.retention_ms) - kSnoozeMargin - std::max(age, age.zero());
    if (left >= delay) break;  // the later records are younger
    if (left.count() > 0) shorter.emplace(lease.offset, left);
  }
  co_return shorter;
}

std::vector<delivery::SettleStatus> settle_each(delivery::Delivery& consumers, Settlement how,
                                                const std::vector<delivery::Lease>& leases,
                                                const ShorterDelays& shorter) {
  const auto asked = how.delay;
  std::vector<delivery::SettleStatus> statuses;
  for (const delivery::Lease& lease : leases) {
    how.delay = shorter.contains(lease.offset) ? shorter.at(lease.offset) : asked;
    statuses.push_back(consumers.settle_many(how, {lease}, Nanos(0)).front());
  }
  return statuses;
}

// That a message was acked here stays true, whoever owns its partition now.
bool is_lease_gone(const Result<void>& result) {
  return !result && result.error().code() == Errc::gone && !is_already_acked(result.error());
}

Result<void> outcome_of(delivery::SettleStatus status, const delivery::Delivery& consumers,
                        Offset offset, SettleMode mode) {
  if (status == delivery::SettleStatus::done) return ok();
  if (status == delivery::SettleStatus::stale) {
    return consumers.was_acked(offset) ? already_acked() : lease_lost();
  }
  if (mode == SettleMode::release) {
    return Error(Errc::unavailable,
                 cat(kDelayedMessagesMax,
                     " messages of this partition wait or were rescheduled; the lease is "
                     "unchanged, so try again or release it without a delay"));
  }
  return Error(Errc::unavailable,
               cat(delivery::kRejectionsMax,
                   " rejected messages of this partition wait for the "
                   "dead-letter topic; the lease is unchanged, so try again or nack it"));
}

}  // namespace

Result<void> LocalBroker::check_settling(const metastore::TopicRow& row,
                                         const storage::Pin& pin) const {
  delivery::StoredLeases& leases = pin->delivery->stored_leases();
  // A freeze lists the leases for the next owner once it has waited for them.
  const bool is_listed = leases.is_ordered() || !pin->delivery->waits_for_leases();
  return check(is_listed ? Purpose::settle_stored : Purpose::settle, row, pin);
}

Task<std::vector<Result<void>>> LocalBroker::settle(std::string topic, Incarnation incarnation,
                                                    std::vector<ReceiptHandle> handles,
                                                    Settlement how) {
  const Deadline deadline = Deadline::after(env_, delivery::kLeaseCommitTimeout);
  // A partition that was never used has no leases.
  std::vector<Result<void>> results(handles.size(), Result<void>(lease_lost()));
  auto found = row(topic, incarnation);
  // Leases outlast an owner, whose metadata may be from before their time.
  const auto seems_unused = [&found](const ReceiptHandle& handle) {
    const std::vector<Assignment>& assignments = found.value()->assignments;
    return handle.partition.value() >= assignments.size() ||
           !assignments[handle.partition.value()].used;
  };
  if (found && std::ranges::any_of(handles, seems_unused)) {
    const auto current = co_await metastore_.barrier(delivery::kLeaseCommitTimeout);
    found = current ? row(topic, incarnation) : current.error().with_code(Errc::unavailable);
  }
  if (!found) {
    results.assign(handles.size(), Result<void>(found.error()));
    co_return results;
  }
  if (how.mode == SettleMode::reject && found.value()->topic.max_deliveries == 0) {
    const Error error(Errc::conflict,
                      cat("topic ", topic,
                          " has no dead-letter topic to take a rejected message: set "
                          "max_deliveries and dead_letter_topic, or ack the message to drop it"));
    results.assign(handles.size(), Result<void>(error));
    co_return results;
  }
  std::map<PartitionId, std::vector<std::size_t>> by_partition;
  for (std::size_t i = 0; i < handles.size(); ++i) by_partition[handles[i].partition].push_back(i);
  const auto refuse = [&results](const std::vector<std::size_t>& indices, const Result<void>& why) {
    if (why) return;
    for (const std::size_t i : indices) results[i] = why;
  };
  ConcurrentTasks commits(env_);
  std::map<PartitionId, ConcurrentTasks::Slot<Result<void>>> committed;
  for (const auto& [partition, indices] : by_partition) {
    if (seems_unused(handles[indices.front()])) continue;
    auto settling = settle_in(*found.value(), handles, indices, how, results);
    // Those that may wait for their journals do so together.
    if (by_partition.size() > 1 &&
        (found.value()->topic.ordering.ordered || how.mode != SettleMode::ack)) {
      committed[partition] = commits.add(std::move(settling));
    } else {
      refuse(indices, co_await std::move(settling));
    }
  }
  if (!committed.empty()) co_await commits.run();
  for (const auto& [partition, outcome] : committed)
    refuse(by_partition[partition], outcome->value());
  // In an ordered topic, settle_in() has committed an entry for every outcome.
  if (!found.value()->topic.ordering.ordered && std::ranges::any_of(results, is_lease_gone))
    co_await confirm_refusals(*found.value(), handles, results, deadline);
  co_return results;
}

Task<void> LocalBroker::confirm_refusals(const metastore::TopicRow& row,
                                         const std::vector<ReceiptHandle>& handles,
                                         std::vector<Result<void>>& results, Deadline deadline) {
  std::map<PartitionId, std::vector<std::size_t>> refused;
  for (std::size_t i = 0; i < handles.size(); ++i) {
    const std::size_t partition = handles[i].partition.value();
    if (is_lease_gone(results[i]) && partition < row.assignments.size() &&
        row.assignments[partition].used && row.assignments[partition].replicas.size() > 1)
      refused[handles[i].partition].push_back(i);
  }
  if (refused.empty()) co_return;
  // The leader is asked first, because that needs no write.
  bool is_view_current = false;
  if (!metastore_.leader().node.empty())
    is_view_current = static_cast<bool>(co_await metastore_.barrier(kLeaderWait));
  ConcurrentTasks commits(env_);
  std::map<PartitionId, ConcurrentTasks::Slot<Result<void>>> committed;
  if (!is_view_current) {
    for (const auto& [partition, indices] : refused)
      committed[partition] =
          commits.add(confirm_by_followers(row, {row.topic.name, partition}, deadline));
    co_await commits.run();
  }
  for (const auto& [partition, indices] : refused) {
    const TopicPartition id{row.topic.name, partition};
    Result<void> owns = is_view_current ? Result<void>(ok()) : committed[partition]->value();
    if (standing(row, id).replaced) {
      owns = storage::new_owner();
    } else if (!owns && owns.error().code() != Errc::not_owner) {
      owns = Error(Errc::unavailable,
                   cat("node ", node_id_, " does not know the lease, and cannot confirm that it ",
                       "still owns partition ", to_string(id), ", so try again or through another ",
                       "node: ", owns.error().text()));
    }
    if (owns) continue;
    for (const std::size_t i : indices) results[i] = owns;
  }
}

Task<Result<void>> LocalBroker::confirm_by_followers(const metastore::TopicRow& row,
                                                     TopicPartition id, Deadline deadline) {
  NARAD_CO_TRY(const auto opened, co_await open_for(Purpose::settle, row, id));
  NARAD_ASSERT(opened.has_value(), "a used partition opens for a settlement, or fails");
  delivery::StoredLeases& stored = (*opened)->delivery->stored_leases();
  NARAD_CO_TRY(co_await stored.journal().ready(deadline));
  NARAD_CO_TRY(check_settling(row, *opened));
  stored.journal().entry();
  co_return co_await stored.commit(deadline);
}

Task<Result<void>> LocalBroker::settle_in(const metastore::TopicRow& row,
                                          const std::vector<ReceiptHandle>& handles,
                                          const std::vector<std::size_t>& indices,
                                          const Settlement& how,
                                          std::vector<Result<void>>& results) {
  NARAD_ASSERT(!indices.empty() && results.size() == handles.size());
  const TopicPartition id{row.topic.name, handles[indices.front()].partition};
  const Deadline deadline = Deadline::after(env_, delivery::kLeaseCommitTimeout);
  NARAD_CO_TRY(const auto opened, co_await open_for(Purpose::settle, row, id));
  NARAD_ASSERT(opened.has_value(), "a used partition opens for a settlement, or fails");
  const storage::Pin& pin = *opened;
  delivery::Delivery& consumers = *pin->delivery;
  delivery::StoredLeases& stored = consumers.stored_leases();
  std::vector<delivery::Lease> leases;
  leases.reserve(indices.size());
  for (std::size_t i : indices) {
    leases.push_back({handles[i].offset, delivery::LeaseNonce(handles[i].nonce)});
  }
  ShorterDelays shorter;
  if (how.delay > Nanos(0) && row.topic.retention_ms > 0)
    shorter = co_await fit_to_retention(env_, row.topic, pin, leases, *how.delay);
  if (stored.is_ordered()) {
    const Result<void> ready = co_await stored.journal().ready(deadline);
    NARAD_CO_TRY(check(Purpose::settle, row, pin));
    NARAD_CO_TRY(ready);
  }
  NARAD_CO_TRY(check_settling(row, pin));
  const Nanos visibility = lease_length(row.topic, how.visibility);
  const auto statuses = shorter.empty() ? consumers.settle_many(how, leases, visibility)
                                        : settle_each(consumers, how, leases, shorter);
  NARAD_ASSERT(statuses.size() == leases.size());
  const bool is_urgent = stored.take_urgency();
  for (std::size_t k = 0; k < indices.size(); ++k) {
    Result<void>& result = results[indices[k]];
    result = outcome_of(statuses[k], consumers, leases[k].offset, how.mode);
    if (result || !how.late || is_already_acked(result.error())) continue;
    result = co_await settle_late(row, pin, handles[indices[k]], how.mode, visibility);
    if (!result && result.error().code() == Errc::gone && !is_already_acked(result.error()) &&
        how.mode == SettleMode::ack && may_have_carried(row.topic, pin))
      result = co_await ack_carried(row, pin, handles[indices[k]], deadline);
  }
  if (!stored.is_ordered()) {
    // A crash would otherwise bring the longer lease back. That is no reason to fail.
    if (is_urgent) (void)co_await stored.commit(Deadline::after(env_, kJournalWait));
    co_return ok();
  }
  // Even a stale handle waits for an entry of its own. Followers refuse that of a replaced owner,
  // and "already acked" must not be said of an ack that a failover can still undo.
  stored.journal().entry();
  const Result<void> committed = co_await stored.commit(deadline);
  if (committed) co_return ok();
  co_return Error(Errc::unreachable, cat("the settlement may or may not last, so repeat it: ",
                                         committed.error().text()));
}

Task<Result<void>> LocalBroker::settle_late(const metastore::TopicRow& row, const storage::Pin& pin,
                                            ReceiptHandle handle, SettleMode mode,
                                            Nanos visibility) {
  NARAD_ASSERT(handle.partition == pin->id.partition, "the same offset here is another message");
  const auto read = co_await pin->log->read(handle.offset, 1, 0);
  if (!read && read.error().code() == Errc::gone) co_return lease_lost();
  Result<bool> is_at_limit = false;
  if (mode == SettleMode::extend && read && !read.value().records.empty()) {
    const StoredRecord& record = read.value().records.front();
    is_at_limit =
        co_await pin->delivery->is_at_lease_limit(tenant_of(record.key, record.attributes).key);
  }
  NARAD_CO_TRY(check_settling(row, pin));
  if (!read) co_return read.error();
  // Proof for an ack without a lease: the handle was made for the record that has its offset now.
  const std::vector<StoredRecord>& records = read.value().records;
  if (records.empty() || !is_handle_of(handle, records.front())) co_return lease_lost();
  if (!is_at_limit) co_return is_at_limit.error();
  const delivery::Lease lease{handle.offset, delivery::LeaseNonce(handle.nonce)};
  const delivery::SettleStatus status = is_at_limit.value()
                                            ? delivery::SettleStatus::stale
                                            : pin->delivery->settle_late(mode, lease, visibility);
  co_return outcome_of(status, *pin->delivery, handle.offset, mode);
}

Task<Result<void>> LocalBroker::ack_carried(const metastore::TopicRow& row, const storage::Pin& pin,
                                            ReceiptHandle handle, Deadline deadline) {
  NARAD_ASSERT(handle.partition == pin->id.partition, "the same offset here is another message");
  if (deadline.passed(env_))
    co_return Error(Errc::unavailable, "the search for the message has not begun yet; try again");
  auto read = co_await pin->log->read(handle.offset, 1, 0);
  if (!read && read.error().code() != Errc::gone) co_return read.error();
  std::optional<StoredRecord> record;
  if (read && !read.value().records.empty() && is_handle_of(handle, read.value().records.front())) {
    record = std::move(read.value().records.front());
  } else if (handle.offset < pin->log->freed_below()) {
    NARAD_CO_TRY(record, co_await find_copy(env_, pin, handle, search_turns_, deadline));
  }
  if (!record) co_return lease_lost();
  const Offset first = first_offset(record->attributes, record->offset);
  std::vector<Offset> named{first};
  NARAD_CO_TRY(const PeekPage same,
               co_await find_carried(env_, pin, record->id_at(pin->incarnation, pin->id.partition),
                                     std::move(named), search_turns_));
  NARAD_CO_TRY(check_settling(row, pin));
  Result<void> result = lease_lost();
  for (const PeekedRecord& found : same.records) {
    // Proof: the record has the id and the first offset of the one that the handle was made for.
    if (first_offset(found.record.attributes, found.record.offset) != first) continue;
    const delivery::Lease lease{found.record.offset, delivery::LeaseNonce(handle.nonce)};
    if (pin->delivery->settle_late(SettleMode::ack, lease, Nanos(0)) ==
        delivery::SettleStatus::done)
      result = ok();
  }
  co_return result;
}

Task<Result<void>> LocalBroker::commit_ended_leases(TopicPartition id) {
  const auto open = partitions_.find_open(id);
  if (!open) co_return storage::changing_owner();
  delivery::StoredLeases& leases = open->delivery->stored_leases();
  if (!open->role || !leases.journal().is_awaited()) co_return ok();
  leases.journal().entry();
  co_return co_await leases.commit(Deadline::after(env_, delivery::kLeaseCommitTimeout));
}

Task<std::vector<Result<void>>> LocalBroker::revoke(wire::RevokeCall call) {
  std::erase_if(call.calls, [](std::uint64_t id) { return id <= delivery::kUnnamedCall; });
  std::ranges::sort(call.calls);
  for (auto& [partition, turns] : rotations_.of(*metastore_.view(), call.incarnation).fair) {
    if (!partition || std::ranges::count(call.partitions, *partition) > 0)
      turns.on_cut(call.handles.size());
  }
  for (const std::uint64_t id : call.calls) revoked_calls_.add(id, env_.clock.mono());
  ConcurrentTasks tasks(env_);
  std::vector<ConcurrentTasks::Slot<Result<void>>> slots;
  slots.reserve(call.partitions.size());
  for (const PartitionId partition : call.partitions)
    slots.push_back(tasks.add(revoke_in(partition, call)));
  if (!slots.empty()) co_await tasks.run();
  std::vector<Result<void>> outcomes;
  outcomes.reserve(slots.size());
  for (const auto& slot : slots) outcomes.push_back(slot->value());
  co_return outcomes;
}

Task<Result<void>> LocalBroker::revoke_in(PartitionId partition, const wire::RevokeCall& call) {
  const TopicPartition id{call.topic, partition};
  const Deadline deadline = Deadline::after(env_, kJournalWait);
  NARAD_CO_TRY(const auto topic, row(id, call.incarnation));
  if (topic->assignments[partition.value()].owner_node != node_id_) co_return storage::new_owner();
  NARAD_CO_TRY(const auto pin, co_await open_for(Purpose::settle, *topic, id));
  if (!pin) co_return ok();
  delivery::Revocation unseen{call.calls, {}};
  for (const ReceiptHandle& handle : call.handles) {
    if (handle.partition == partition)
      unseen.leases.push_back({handle.offset, delivery::LeaseNonce(handle.nonce)});
  }
  delivery::StoredLeases& leases = (*pin)->delivery->stored_leases();
  // Until the journal has begun, a follower's copy may bring further leases.
  for (;;) {
    NARAD_CO_TRY(check_settling(*topic, *pin));
    (*pin)->delivery->revoke(unseen);
    if (leases.journal().has_begun()) co_return co_await leases.commit(deadline);
    NARAD_CO_TRY(co_await leases.journal().ready(deadline));
  }
}

}  // namespace narad::broker
