#include "internal/messages/broker/broker.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

#include "internal/messages/broker/owner_calls.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::broker {
namespace {

using namespace std::chrono_literals;

// For a commit that must not be repeated, after its owner has been replaced.
constexpr Nanos kLateResponseWait = 1s;
constexpr Nanos kConfirmDeadline = 5s;
constexpr Nanos kCatchUpRound = 500ms;
constexpr Nanos kOwnerRetryInterval = 50ms;

template <class T>
bool is_not_owner(const Result<T>& result) {
  return !result && result.error().code() == Errc::not_owner;
}

}  // namespace

Broker::Broker(Env& env, std::string node_id, Parts parts, std::function<Readiness()> readiness)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(parts.metastore),
      ingress_(parts.ingress),
      partitions_(parts.partitions),
      local_(parts.local),
      remote_(parts.remote),
      notifier_(parts.notifier),
      drain_(parts.drain),
      on_consume_end_(std::move(parts.on_consume_end)),
      readiness_(std::move(readiness)),
      unfit_(std::move(parts.unfit)),
      excluded_(std::move(parts.excluded)),
      read_ranges_(std::move(parts.read_ranges)),
      check_copies_(std::move(parts.check_copies)),
      prepare_tiering_(std::move(parts.prepare_tiering)),
      make_room_(std::move(parts.make_room)),
      on_duplicates_(std::move(parts.on_duplicates)),
      barriers_(
          env, [this](Nanos deadline) { return metastore_.barrier(deadline); }, kCatchUpRound),
      failovers_(env_, metastore_, partitions_),
      tasks_(env) {
  if (remote_ != nullptr) tasks_.spawn("watch failovers", failovers_.run());
}

metastore::ViewPtr Broker::view() const { return metastore_.view(); }

// Concurrent callers share one barrier: clients may ask for thousands of names that do not exist.
Task<Result<void>> Broker::catch_up() {
  if (metastore_.leader().node.empty()) {
    co_return Error(Errc::unavailable, "the metastore has no leader");
  }
  NARAD_CO_TRY(co_await barriers_.confirmed());
  co_return ok();
}

Readiness Broker::readiness() const { return readiness_(); }

Result<metastore::TopicRowPtr> Broker::row(const std::string& topic,
                                           Incarnation incarnation) const {
  auto found = metastore_.view()->topics.get(topic);
  if (!found || found->topic.incarnation != incarnation) {
    return no_such_topic();
  }
  return found;
}

bool Broker::is_alive(const std::string& node) const {
  const auto view = metastore_.view();
  const auto* member = view->members.find(node);
  return member != nullptr && member->status == metastore::MemberStatus::alive;
}

Result<std::string> Broker::owner_of(const metastore::TopicRow& row, PartitionId partition) const {
  if (partition.value() >= row.assignments.size()) {
    return Error(Errc::not_found, "no such partition");
  }
  const std::string& owner = row.assignments[partition.value()].owner_node;
  if (owner.empty()) return Error(Errc::not_owner, "the partition has no owner yet");
  if (owner == node_id_) return owner;
  if (remote_ == nullptr) {
    return Error(Errc::not_owner, cat("the partition is owned by node ", owner));
  }
  if (!is_alive(owner)) {
    return Error(Errc::owner_down, cat("node ", owner, ", which owns the partition, is down"));
  }
  return owner;
}

// Includes owners whose partitions are unused according to this node's view: a partition's first
// message may arrive before this node learns of it.
std::vector<std::string> Broker::owners_elsewhere(const metastore::TopicRow& row) const {
  std::vector<std::string> owners;
  if (remote_ == nullptr) return owners;
  for (const Assignment& a : row.assignments) {
    if (a.owner_node.empty() || a.owner_node == node_id_) continue;
    const auto place = std::lower_bound(owners.begin(), owners.end(), a.owner_node);
    if (place == owners.end() || *place != a.owner_node) owners.insert(place, a.owner_node);
  }
  std::erase_if(owners, [this](const std::string& node) { return !is_alive(node); });
  return owners;
}

// Another node may not know a topic or a partition yet that this node knows. If the owner did not
// answer, another replica will probably take its place.
bool Broker::may_be_elsewhere(const metastore::TopicRow& row, const Error& error) {
  return error.code() == Errc::not_owner || error.code() == Errc::not_found ||
         (error.code() == Errc::unreachable && row.topic.replicated());
}

Deadline Broker::retry_deadline() const { return Deadline::after(env_, kOwnerRetryTimeout); }

Task<bool> Broker::wait_to_retry(Deadline retry_deadline) {
  if (retry_deadline.passed(env_)) co_return false;
  (void)co_await metastore_.changed().wait_for(
      std::min(kOwnerRetryInterval, retry_deadline.left(env_)));
  co_return true;
}

// ---- topics ----------------------------------------------------------------------------------

Task<Result<void>> Broker::prepare_for(std::int64_t local_retention_ms) {
  if (local_retention_ms <= 0 || !prepare_tiering_) co_return ok();
  co_return co_await prepare_tiering_();
}

Task<Result<Topic>> Broker::create_topic(metastore::TopicSpec spec) {
  NARAD_CO_TRY(co_await prepare_for(spec.local_retention_ms));
  co_return co_await metastore::create_topic(env_, metastore_, std::move(spec));
}

Task<Result<Topic>> Broker::alter_topic(std::string name, metastore::TopicPatch patch) {
  NARAD_CO_TRY(co_await prepare_for(patch.local_retention_ms.value_or(0)));
  auto result = co_await metastore::alter_topic(metastore_, name, std::move(patch));
  if (result) {
    // Limits may have grown or partitions been added: let waiting consumers poll again.
    partitions_.topic_waiters(name)->wake_all(false);
  }
  co_return result;
}

Task<Result<void>> Broker::delete_topic(std::string name) {
  NARAD_CO_TRY(Incarnation incarnation, co_await metastore::delete_topic(metastore_, name));
  // Proof for the removal: the metastore has just applied the deletion of this incarnation.
  if (auto removed = co_await partitions_.remove_topic(name, incarnation); !removed) {
    NARAD_LOG_ERROR(env_.log, "cannot remove the data of a deleted topic; will retry",
                    {"topic", name}, {"error", removed.error()});
  }
  co_return ok();
}

Task<Result<void>> Broker::put_schema(metastore::PutSchema version) {
  return metastore::put_schema(metastore_, std::move(version));
}

Task<Result<void>> Broker::check_copies(std::string child, std::optional<Topic> new_child,
                                        metastore::LinkSpec link) {
  if (link.from != metastore::CopyFrom::earliest || !check_copies_) co_return ok();
  NARAD_CO_TRY(co_await catch_up());
  const metastore::TopicRowPtr parent = view()->topics.get(link.parent);
  const metastore::TopicRowPtr old = view()->topics.get(child);
  if (!parent || (old != nullptr) == new_child.has_value()) co_return ok();
  Topic linked = new_child ? std::move(*new_child) : old->topic;
  if (linked.role != TopicRole::standalone) co_return ok();
  linked.name = std::move(child);
  linked.fanout_delay_ms = link.delay_ms;
  co_return co_await check_copies_(parent, std::move(linked));
}

Task<Result<Topic>> Broker::create_child(metastore::ChildSpec spec) {
  Topic child;
  child.retention_ms = spec.topic.retention_ms;
  NARAD_CO_TRY(co_await check_copies(spec.topic.name, std::move(child), spec.link));
  NARAD_CO_TRY(co_await prepare_for(spec.topic.local_retention_ms));
  co_return co_await metastore::create_child(env_, metastore_, read_ranges_, std::move(spec));
}

Task<Result<Topic>> Broker::attach_child(std::string child, Incarnation incarnation,
                                         metastore::LinkSpec link) {
  NARAD_CO_TRY(co_await check_copies(child, std::nullopt, link));
  co_return co_await metastore::attach_child(env_, metastore_, read_ranges_, std::move(child),
                                             incarnation, std::move(link));
}

Task<Result<void>> Broker::detach_child(std::string parent, std::string child) {
  return metastore::detach_child(metastore_, std::move(parent), std::move(child));
}

// ---- messages --------------------------------------------------------------------------------

Result<Drain::Admitted> Broker::admit() {
  if (const std::string why = unfit_ ? unfit_() : std::string(); !why.empty()) {
    return Error(Errc::unavailable, cat(why, ": produce to another node"));
  }
  if (drain_ == nullptr) return Drain::Admitted();
  return drain_->admit();
}

Task<Result<void>> Broker::produce(MessagePtr message) {
  NARAD_CO_TRY(const Drain::Admitted admitted, admit());
  auto sequence = co_await ingress_.accept(message);
  if (sequence) co_return ok();
  std::vector<MessagePtr> messages{std::move(message)};
  co_return co_await produce_again(std::move(messages), sequence.error());
}

Task<Result<void>> Broker::produce_batch(std::vector<MessagePtr> messages) {
  NARAD_CO_TRY(const Drain::Admitted admitted, admit());
  auto first = co_await ingress_.accept_batch(messages);
  if (first) co_return ok();
  co_return co_await produce_again(std::move(messages), first.error());
}

Task<Result<void>> Broker::produce_again(std::vector<MessagePtr> messages, Error refusal) {
  const Deadline until = Deadline::after(env_, 5s);
  const auto is_refusing = [this] { return ingress_.stats().state == ingress::State::refusing; };
  // After an unknown outcome, the producer would send the messages again too.
  const auto may_repeat = [](const Error& error) {
    return error.code() == Errc::unavailable || error.code() == Errc::unknown_outcome;
  };
  while (make_room_ && may_repeat(refusal) && is_refusing() && !until.passed(env_)) {
    auto making = make_room_(messages.front()->topic, refusal);
    const auto made = co_await with_timeout(env_, until.left(env_), std::move(making));
    if (!made) break;
    NARAD_CO_TRY(*made);
    // The WAL tries its disk again about once a second.
    co_await ingress_.wait_while_refusing(1500ms);
    const auto first = co_await ingress_.accept_batch(messages);
    if (first) co_return ok();
    // A mirror may still have the messages of an earlier attempt.
    if (refusal.code() != Errc::unknown_outcome) refusal = first.error();
  }
  co_return refusal;
}

Task<Result<std::optional<StoredRecord>>> Broker::replay(ReplayRequest request) {
  Deadline until = retry_deadline();
  for (bool first = true;; first = false) {
    auto record = co_await replay_at_owner(request);
    // The wait for a hung owner may have used up the time for retries.
    if (first && failovers_.is_replicated(request.topic)) until = retry_deadline();
    if (!record.elsewhere || !co_await wait_to_retry(until)) co_return std::move(record.result);
  }
}

Task<Broker::Routed<std::optional<StoredRecord>>> Broker::replay_at_owner(ReplayRequest request) {
  using Answer = Routed<std::optional<StoredRecord>>;
  auto topic = row(request.topic, request.incarnation);
  if (!topic) co_return Answer{topic.error()};
  auto owner = owner_of(*topic.value(), request.partition);
  if (!owner) co_return Answer{owner.error()};
  TopicPartition id{request.topic, request.partition};
  Result<std::optional<StoredRecord>> record = std::optional<StoredRecord>{};
  if (owner.value() == node_id_) {
    record = co_await local_.replay(std::move(id), request.incarnation, request.offset);
  } else {
    wire::ReplayCall call{std::move(id), request.incarnation, request.offset};
    auto asked = remote_->ask(owner.value(), rpc::kReplay, std::move(call));
    record = co_await failovers_.while_owner(std::move(asked), owner.value(), request.topic,
                                             request.partition, Errc::not_owner);
  }
  co_return routed(*topic.value(), std::move(record));
}

Result<void> Broker::check_in_service(const std::string& topic, std::string_view verb) const {
  const std::string why = excluded_ ? excluded_() : std::string();
  if (why.empty() || !failovers_.is_replicated(topic)) return ok();
  return Error(Errc::unavailable, cat(why, ": ", verb, " through another node"));
}

Task<Result<void>> Broker::settle(std::string topic, Incarnation incarnation, ReceiptHandle handle,
                                  Settlement how) {
  const Deadline until = retry_deadline();
  for (;;) {
    NARAD_CO_TRY(auto found, row(topic, incarnation));
    auto owner = owner_of(*found, handle.partition);
    if (!owner && owner.error().code() == Errc::not_found) {  // rare: as one of a batch
      std::vector<ReceiptHandle> one{handle};
      auto outcomes = co_await settle_batch(std::move(topic), incarnation, std::move(one), how);
      co_return std::move(outcomes.front());
    }
    if (!owner) co_return owner.error();
    std::vector<ReceiptHandle> one{handle};
    auto outcomes =
        co_await settle_near(std::move(owner.value()), topic, incarnation, std::move(one), how);
    NARAD_ASSERT(outcomes.size() == 1);
    Result<void>& outcome = outcomes.front();
    if (!is_not_owner(outcome) || !co_await wait_to_retry(until)) co_return std::move(outcome);
  }
}

Task<std::vector<Result<void>>> Broker::settle_batch(std::string topic, Incarnation incarnation,
                                                     std::vector<ReceiptHandle> handles,
                                                     Settlement how) {
  const Deadline until = retry_deadline();
  std::vector<Result<void>> results(handles.size(), ok());
  std::vector<std::size_t> left(handles.size());
  std::iota(left.begin(), left.end(), 0);
  for (;;) {
    std::vector<ReceiptHandle> part;
    part.reserve(left.size());
    for (std::size_t i : left) part.push_back(handles[i]);
    auto settled = co_await settle_some(topic, incarnation, std::move(part), how);
    NARAD_ASSERT(settled.size() == left.size());
    std::vector<std::size_t> again;
    for (std::size_t k = 0; k < left.size(); ++k) {
      results[left[k]] = std::move(settled[k].result);
      if (settled[k].elsewhere) again.push_back(left[k]);
    }
    if (again.empty() || !co_await wait_to_retry(until)) co_return results;
    left = std::move(again);
  }
}

Task<std::vector<Broker::Routed<void>>> Broker::settle_some(std::string topic,
                                                            Incarnation incarnation,
                                                            std::vector<ReceiptHandle> handles,
                                                            Settlement how) {
  std::vector<Routed<void>> results(handles.size(), Routed<void>{ok()});
  auto found = row(topic, incarnation);
  // The topic may have grown. Clients do not retry a stale handle, so confirm with the leader
  // first.
  const auto unknown = [&](const ReceiptHandle& handle) {
    return handle.partition.value() >= found.value()->assignments.size();
  };
  Result<void> current = ok();
  if (found && std::ranges::any_of(handles, unknown)) {
    current = co_await catch_up();
    found = row(topic, incarnation);
  }
  if (!found) {
    results.assign(handles.size(), Routed<void>{found.error()});
    co_return results;
  }
  std::map<std::string, std::vector<std::size_t>> by_owner;
  for (std::size_t i = 0; i < handles.size(); ++i) {
    auto owner = owner_of(*found.value(), handles[i].partition);
    if (owner) {
      by_owner[owner.value()].push_back(i);
    } else if (owner.error().code() == Errc::not_found) {
      results[i].result =
          current ? lease_lost()
                  : current.error().with_context("this node does not know the partition");
    } else {
      results[i].result = owner.error();
    }
  }
  for (auto& [owner, indices] : by_owner) {
    std::vector<ReceiptHandle> part;
    part.reserve(indices.size());
    for (std::size_t i : indices) part.push_back(handles[i]);
    auto outcomes = co_await settle_near(owner, topic, incarnation, std::move(part), how);
    NARAD_ASSERT(outcomes.size() == indices.size(), "each handle has one outcome");
    for (std::size_t k = 0; k < indices.size(); ++k) {
      const bool elsewhere = is_not_owner(outcomes[k]);
      results[indices[k]] = {std::move(outcomes[k]), elsewhere};
    }
  }
  co_return results;
}

Task<std::vector<Result<void>>> Broker::settle_near(std::string owner, std::string topic,
                                                    Incarnation incarnation,
                                                    std::vector<ReceiptHandle> handles,
                                                    Settlement how) {
  const auto settle = lessors_.prune(*view()) ? &Broker::settle_at_each : &Broker::settle_at;
  return (this->*settle)(std::move(owner), std::move(topic), incarnation, std::move(handles),
                         std::move(how));
}

Task<std::vector<Result<void>>> Broker::settle_at_each(std::string owner, std::string topic,
                                                       Incarnation incarnation,
                                                       std::vector<ReceiptHandle> handles,
                                                       Settlement how) {
  std::vector<Result<void>> results(handles.size(), Result<void>(lease_lost()));
  for (const bool at_lessors : {true, false}) {
    std::map<std::string, std::vector<std::size_t>> by_node;
    for (std::size_t i = 0; i < handles.size(); ++i) {
      const std::string node = at_lessors ? lessors_.of({topic, handles[i].partition}) : owner;
      if (!node.empty() && !results[i]) by_node[node].push_back(i);
    }
    for (const auto& [node, indices] : by_node) {
      std::vector<ReceiptHandle> part;
      part.reserve(indices.size());
      for (const std::size_t i : indices) part.push_back(handles[i]);
      auto outcomes = co_await settle_at(node, topic, incarnation, std::move(part), how);
      NARAD_ASSERT(outcomes.size() == indices.size(), "each handle has one outcome");
      for (std::size_t k = 0; k < indices.size(); ++k) {
        // The owner's ignorance of a lease says less than whatever the lessor has answered.
        const bool says_less = !outcomes[k] && outcomes[k].error().code() == Errc::gone;
        Result<void>& result = results[indices[k]];
        const bool was_asked = !lessors_.of({topic, handles[indices[k]].partition}).empty();
        if (at_lessors || !was_asked || !says_less || is_not_owner(result))
          result = std::move(outcomes[k]);
      }
    }
  }
  co_return results;
}

Task<std::vector<Result<void>>> Broker::settle_at(std::string owner, std::string topic,
                                                  Incarnation incarnation,
                                                  std::vector<ReceiptHandle> handles,
                                                  Settlement how) {
  if (owner == node_id_) {
    if (const Result<void> serves = check_in_service(topic, "settle"); !serves)
      co_return std::vector(handles.size(), serves);
    co_return co_await local_.settle(std::move(topic), incarnation, std::move(handles), how);
  }
  const std::size_t count = handles.size();
  const bool ends_leases = how.mode != SettleMode::extend;
  wire::SettleCall call{topic, incarnation, std::move(how), std::move(handles)};
  auto asked = remote_->settle(owner, std::move(call));
  auto answer = co_await failovers_.while_owner(std::move(asked), owner, topic, std::nullopt,
                                                Errc::unreachable);
  if (const auto limited = row(topic, incarnation);
      ends_leases && limited && limited.value()->topic.max_in_flight_per_key > 0)
    turns_.of(*view(), incarnation).on_settled(owner);
  if (answer) co_return std::move(answer.value());
  co_return std::vector<Result<void>>(count, Result<void>(answer.error()));
}

// ---- stopping --------------------------------------------------------------------------------

Task<void> Broker::stop() {
  co_await tasks_.stop();
  co_await revoker_.stop();
  co_await barriers_.stop();
}

void Broker::end_waits() {
  waits_ended_ = true;
  partitions_.wake_all();
}

// ---- dispatch --------------------------------------------------------------------------------

dispatch::Route Broker::route(const TopicPartition& partition, Incarnation incarnation) const {
  dispatch::Route route;
  const auto view = metastore_.view();
  const auto* found = view->topics.find(partition.topic);
  if (found == nullptr || found->topic.incarnation != incarnation) return route;
  route.topic_known = true;
  route.partitions = found->topic.partitions;
  if (partition.partition.value() >= found->assignments.size()) return route;
  const Assignment& assignment = found->assignments[partition.partition.value()];
  route.assignment_index = assignment.changed_at;
  route.replicated = assignment.replicas.size() > 1;
  route.frozen = assignment.freeze_armed;
  if (assignment.owner_node.empty()) return route;
  route.node = assignment.owner_node;
  const bool alive = assignment.owner_node == node_id_ || is_alive(assignment.owner_node);
  route.owner = alive ? dispatch::OwnerState::alive : dispatch::OwnerState::dead;
  return route;
}

Task<Result<CommitOutcome>> Broker::commit(TopicPartition partition, CommitBatch batch) {
  NARAD_CO_TRY(auto topic, row(partition.topic, batch.incarnation));
  NARAD_CO_TRY(std::string owner, owner_of(*topic, partition.partition));
  PossibleDuplicates duplicates(on_duplicates_, topic->topic, batch);
  // A replicated partition that cannot commit says so or fails over, so a late answer means load.
  const Nanos usual_deadline = topic->topic.replication_factor > 1 ? 60s : 10s;
  const auto send = [&] {
    // A batch that the partition would store twice waits for as long as the owner works.
    const bool waits = PossibleDuplicates::is_stored_again(topic->topic, batch);
    auto call =
        failovers_.while_owner(remote_->ask(owner, rpc::kCommit, {partition, std::move(batch)},
                                            waits ? OwnerWatch::kDeadline : usual_deadline),
                               owner, partition.topic, partition.partition, Errc::unreachable,
                               waits ? kLateResponseWait : Nanos(0));
    return waits ? owners_.while_working(std::move(call), owner) : std::move(call);
  };
  auto committing = owner == node_id_ ? local_.commit(partition, std::move(batch)) : send();
  Result<CommitOutcome> outcome = co_await std::move(committing);
  duplicates.on_outcome(outcome);
  co_return outcome;
}

Task<Result<bool>> Broker::confirm_gone(std::string topic, Incarnation incarnation) {
  // The barrier makes sure that this node has every committed row. Only a recorded deletion is
  // proof, never the topic's absence: a metastore restored from a backup lacks newer topics.
  NARAD_CO_TRY(co_await metastore_.barrier(kConfirmDeadline));
  const auto view = metastore_.view();
  if (view->was_deleted(topic, incarnation)) co_return true;
  const auto* found = view->topics.find(topic);
  if (found != nullptr && found->topic.incarnation == incarnation) co_return false;
  co_return Error(Errc::unavailable,
                  cat("the metastore knows neither topic ", topic, " of incarnation ",
                      to_hex16(incarnation.value()),
                      " nor its deletion (is it a restored, older copy?): its records are kept"));
}

Event& Broker::routing_changed() { return metastore_.changed(); }

}  // namespace narad::broker
