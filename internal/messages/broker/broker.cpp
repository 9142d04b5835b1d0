#include "internal/messages/broker/broker.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

#include "internal/core/model/feature_level.h"
#include "internal/core/model/store_errors.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::broker {
namespace {

using namespace std::chrono_literals;

// A notification from another node may be lost, so a waiting consume polls again this often.
constexpr Nanos kRepoll = 5s;
constexpr Nanos kRepollUncovered = 1s;  // if registering interest with an owner failed
constexpr Nanos kConfirmDeadline = 5s;
constexpr Nanos kCatchUpRound = 500ms;
constexpr Nanos kAskDeadline = 5s;  // for the messages of one owner
constexpr Nanos kSlowFailure = 1s;  // an owner that fails faster than this is not skipped
constexpr Nanos kProbeInterval = 250ms;
// How long a request is retried while a partition changes its owner.
constexpr Nanos kOwnerRetryTimeout = 2s;
constexpr Nanos kOwnerRetryInterval = 50ms;
// The first and the longest pause between polls for records that come from the object store.
constexpr Nanos kFetchPollMin = 1ms;
constexpr Nanos kFetchPollMax = 50ms;

// Builds the call to another owner, without the fields that the feature level does not allow.
wire::ConsumeCall consume_call(const ConsumeRequest& request, std::uint64_t feature_level) {
  return {request.topic,
          request.incarnation,
          request.partition,
          request.max,
          feature_level >= kClientsFeatureLevel ? request.bytes_max : 0,
          request.visibility,
          request.attempt};
}

LeaseTerms terms_of(const ConsumeRequest& request) {
  return {request.bytes_max, request.visibility, request.limits, false, request.attempt};
}

template <class T>
bool is_not_owner(const Result<T>& result) {
  return !result && result.error().code() == Errc::not_owner;
}

// Also true if the other node does not know a topic or partition yet that this node knows.
template <class T>
bool view_differs(const Result<T>& result) {
  return is_not_owner(result) || (!result && result.error().code() == Errc::not_found);
}

// Whether the owner did not answer, and another replica will probably take its place.
template <class T>
bool awaits_failover(const metastore::TopicRow& row, const Result<T>& result) {
  return !result && result.error().code() == Errc::unreachable && row.topic.replicated();
}

// Whether a poll found nothing, but some records are on their way from the object store.
bool is_fetching(const Result<std::vector<LeasedMessage>>& found,
                 const std::optional<Error>& store) {
  if (!found) return is_store_fetching(found.error());
  return found.value().empty() && store && is_store_fetching(*store);
}

std::optional<UnixMillis> oldest_of(const Result<std::vector<LeasedMessage>>& found) {
  if (!found || found.value().empty()) return std::nullopt;
  return found.value().front().record.commit_time;
}

std::uint32_t owned_by(const metastore::TopicRow& row, const std::string& node) {
  return static_cast<std::uint32_t>(
      std::ranges::count(row.assignments, node, &Assignment::owner_node));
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
      prepare_tiering_(std::move(parts.prepare_tiering)),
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

Task<Result<Topic>> Broker::create_child(metastore::ChildSpec spec) {
  NARAD_CO_TRY(co_await prepare_for(spec.topic.local_retention_ms));
  co_return co_await metastore::create_child(env_, metastore_, read_ranges_, std::move(spec));
}

Task<Result<Topic>> Broker::attach_child(std::string child, Incarnation incarnation,
                                         metastore::LinkSpec link) {
  return metastore::attach_child(env_, metastore_, read_ranges_, std::move(child), incarnation,
                                 std::move(link));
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
  auto sequence = co_await ingress_.accept(std::move(message));
  if (!sequence) co_return sequence.error();
  co_return ok();
}

Task<Result<void>> Broker::produce_batch(std::vector<MessagePtr> messages) {
  NARAD_CO_TRY(const Drain::Admitted admitted, admit());
  auto first = co_await ingress_.accept_batch(std::move(messages));
  if (!first) co_return first.error();
  co_return ok();
}

Task<Result<Broker::Messages>> Broker::consume(ConsumeRequest request) {
  const Deadline deadline = Deadline::after(env_, request.wait);
  // Registered before the first poll, so that a message that arrives meanwhile is not missed.
  delivery::Waiters::Ticket ticket(env_, partitions_.topic_waiters(request.topic),
                                   request.partition);
  const Nanos began = env_.clock.mono();
  const auto count = [&](ConsumeEnd end) {
    if (on_consume_end_) on_consume_end_(request.topic, end, env_.clock.mono() - began);
  };
  std::optional<Deadline> failover_due;  // set while no partition is available
  std::optional<Error> store;            // why the last poll could not read from the object store
  bool attempt_is_new = request.attempt.id == 0;  // or known to hold no lease
  try {
    for (bool first = true;; first = false) {
      Unavailable unavailable;
      if (request.limits != nullptr) *request.limits = 0;
      if (is_paused(*view(), request.topic) && !co_await await_resume(request, ticket, deadline)) {
        store.reset();
        break;
      }
      const UnixMillis asked_at = env_.clock.wall_millis();
      Result<Messages> found = Messages();
      if (!attempt_is_new) found = co_await repeat_attempt(request, attempt_is_new);
      if (found.value().empty()) found = co_await poll(request, ticket, unavailable, first);
      if (is_fetching(found, unavailable.store))
        found = co_await poll_until_fetched(request, ticket, unavailable);
      if (!found && request.outlasts_outage && found.error().code() == Errc::unavailable) break;
      if (!found) co_return found;
      if (!found.value().empty()) {
        count(ConsumeEnd::hit);
        set_lease_ends(request, asked_at, found.value());
        co_return found;
      }
      if (auto available = check_available(request, unavailable); !available) {
        const bool may_wait = !waits_ended_ && !request.local_only && !deadline.passed(env_);
        if (request.outlasts_outage) {
          if (may_wait && co_await wait_to_retry(deadline)) continue;
          break;
        }
        if (!may_wait || !failovers_.is_replicated(request.topic)) co_return available.error();
        if (!failover_due) failover_due = retry_deadline();
        if (!co_await wait_to_retry(*failover_due)) co_return available.error();
        continue;
      }
      failover_due.reset();
      store = unavailable.store;
      if (request.unavailable != nullptr) *request.unavailable = unavailable.partitions;
      if (request.local_only || waits_ended_ || deadline.passed(env_)) break;
      const Next next = co_await prepare_to_wait(request);
      if (next == Next::give_up) break;
      if (next == Next::poll_again) continue;
      Nanos timeout = deadline.left(env_);
      if (unavailable.partitions > 0 || !attempt_is_new) {
        timeout = std::min(timeout, kRepollUncovered);  // nothing announces their return
      } else if (remote_ != nullptr) {
        timeout = std::min(timeout, next == Next::wait ? kRepoll : kRepollUncovered);
      }
      const bool woken = co_await ticket.wait(Deadline::after(env_, timeout));
      if (!woken && deadline.passed(env_)) break;
    }
  } catch (...) {
    count(ConsumeEnd::cancelled);
    throw;
  }
  // An empty response would say that the topic has no message to deliver.
  if (store && !request.outlasts_outage) co_return Error(Errc::unavailable, store->text());
  if (request.wait == Nanos(0)) {
    count(ConsumeEnd::no_wait);
  } else {
    count(deadline.passed(env_) ? ConsumeEnd::timeout : ConsumeEnd::cancelled);
  }
  co_return Messages();
}

// No owner is asked to announce its messages meanwhile, since it would do so without end.
Task<bool> Broker::await_resume(const ConsumeRequest& request, delivery::Waiters::Ticket& ticket,
                                Deadline deadline) {
  while (is_paused(*view(), request.topic)) {
    if (request.local_only || waits_ended_ || deadline.passed(env_)) {
      if (request.limits != nullptr)
        *request.limits = static_cast<DeliveryLimits>(DeliveryLimit::paused);
      co_return false;
    }
    (void)co_await ticket.wait(Deadline::after(env_, std::min(deadline.left(env_), kRepoll)));
    ticket.used();
  }
  co_return true;
}

void Broker::set_lease_ends(const ConsumeRequest& request, UnixMillis began,
                            Messages& found) const {
  const auto topic = row(request.topic, request.incarnation);
  if (!topic) return;
  const UnixMillis end = began.plus(lease_length(topic.value()->topic, request.visibility).count());
  for (LeasedMessage& message : found) message.lease_ends = end;
}

Task<Result<Broker::Messages>> Broker::poll_until_fetched(const ConsumeRequest& request,
                                                          delivery::Waiters::Ticket& ticket,
                                                          Unavailable& unavailable) {
  const Deadline until = Deadline::after(env_, kStoreWaitMax);
  for (Nanos pause = kFetchPollMin;; pause = std::min(pause * 3 / 2, kFetchPollMax)) {
    (void)co_await ticket.wait(Deadline::after(env_, pause));
    unavailable = {};
    auto found = co_await poll(request, ticket, unavailable, false);
    if (!is_fetching(found, unavailable.store)) co_return found;
    if (!until.passed(env_) && !waits_ended_) continue;
    if (!found) co_return found.error().with_code(Errc::unavailable);
    co_return found;
  }
}

void Broker::Unavailable::add(std::uint32_t count, const Error& error) {
  if (error.code() == Errc::not_owner || error.code() == Errc::not_found) return;
  partitions += count;
  if (!first) first = error;
  if (is_store_error(error) && !(store && is_store_fetching(*store))) store = error;
}

// Also counts the partitions of dead owners, which were not polled.
Result<void> Broker::check_available(const ConsumeRequest& request,
                                     Unavailable& unavailable) const {
  const auto topic = view()->topics.get(request.topic);
  if (request.partition || !topic) return ok();
  std::uint32_t readable = owned_by(*topic, node_id_);
  if (!request.local_only) {
    readable = static_cast<std::uint32_t>(topic->assignments.size());
    for (const Assignment& a : topic->assignments) {
      if (a.owner_node.empty() || a.owner_node == node_id_ || is_alive(a.owner_node)) continue;
      unavailable.add(1, Error(Errc::owner_down, cat("node ", a.owner_node, " is down")));
    }
  }
  if (!unavailable.first || unavailable.partitions == 0 || unavailable.partitions < readable)
    return ok();
  return unavailable.first->with_code(Errc::unavailable)
      .with_context(cat("no partition of topic ", request.topic, " is available"));
}

Task<Result<Broker::Messages>> Broker::poll(const ConsumeRequest& request,
                                            delivery::Waiters::Ticket& ticket,
                                            Unavailable& unavailable, bool first) {
  // Other nodes have taken over this one's partitions, and deliver the same messages.
  if (const std::string why = excluded_ ? excluded_() : std::string();
      !why.empty() && failovers_.is_replicated(request.topic)) {
    co_return Error(Errc::unavailable, cat(why, ": consume through another node"));
  }
  if (request.partition) {
    auto found = co_await poll_pinned(request);
    if (found && (!found.value().empty() || ticket.woken_for_its_partition())) ticket.used();
    co_return found;
  }
  if (!first || request.local_only || remote_ == nullptr)
    co_return co_await poll_any(request, ticket, unavailable);
  Messages found = co_await poll_in_turn(request);
  const bool skipped_here = !found.empty();
  if (!skipped_here) {
    NARAD_CO_TRY(found, co_await poll_any(request, ticket, unavailable));
  }
  if (!found.empty() && found.size() < request.max) co_await fill_up(request, found, skipped_here);
  co_return found;
}

Task<Broker::Messages> Broker::repeat_attempt(ConsumeRequest request, bool& complete) {
  Messages found;
  const auto topic = row(request.topic, request.incarnation);
  if (!topic) co_return found;
  std::set<std::string> owners;
  for (const Assignment& assignment : topic.value()->assignments)
    owners.insert(assignment.owner_node);
  request.attempt.repeats = true;
  request.limits = nullptr;
  complete = true;
  for (const std::string& owner : owners) {
    Result<Messages> part = Error(Errc::owner_down, "");
    if (owner == node_id_) {
      part = co_await local_.consume(request.topic, request.incarnation, std::nullopt, request.max,
                                     nullptr, terms_of(request));
    } else if (remote_ != nullptr && answers_soon(owner)) {
      wire::ConsumeCall call = consume_call(request, local_.feature_level());
      auto asked = remote_->consume(owner, std::move(call), kAskDeadline, nullptr, nullptr);
      part = co_await failovers_.while_owner(std::move(asked), owner, request.topic, std::nullopt,
                                             Errc::not_owner);
    }
    complete = complete && part;
    if (!part) continue;
    request.max -= static_cast<std::uint32_t>(part.value().size());
    std::ranges::move(part.value(), std::back_inserter(found));
    if (request.max == 0) break;
  }
  co_return found;
}

Task<Result<Broker::Messages>> Broker::poll_here(const ConsumeRequest& request,
                                                 std::uint32_t* failed) {
  auto here = co_await local_.consume(request.topic, request.incarnation, std::nullopt, request.max,
                                      failed, terms_of(request));
  if (remote_ != nullptr) turns_of(request).on_local(oldest_of(here));
  co_return here;
}

// Polls this node's partitions, and the other owners if those have nothing.
Task<Result<Broker::Messages>> Broker::poll_any(const ConsumeRequest& request,
                                                delivery::Waiters::Ticket& ticket,
                                                Unavailable& unavailable) {
  std::uint32_t failed = 0;
  auto here = co_await poll_here(request, &failed);
  const auto found_here = [&here] { return here && !here.value().empty(); };
  if (!request.local_only && !found_here()) {
    bool all_answered = true;
    Messages there =
        co_await poll_remote_owners(request, ticket.notified_by(), all_answered, unavailable);
    // If no node has messages, the wake-up need not be passed on to other waiters.
    if (!there.empty() || (here && all_answered)) ticket.used();
    if (!there.empty()) co_return there;
    // The last poll must not miss messages that arrived here while other nodes were polled.
    if (ticket.woken()) {
      failed = 0;
      here = co_await poll_here(request, &failed);
    }
  }
  if (found_here()) ticket.used();
  if (here || failed == 0) co_return here;
  unavailable.add(failed, here.error());
  co_return Messages();
}

Task<Result<Broker::Messages>> Broker::poll_pinned(const ConsumeRequest& request) {
  Deadline until = retry_deadline();
  for (bool first = true;; first = false) {
    auto found = co_await poll_owner(request);
    // The wait for a hung owner may have used up the time for retries.
    if (first && failovers_.is_replicated(request.topic)) until = retry_deadline();
    if (!found.elsewhere || request.local_only || !co_await wait_to_retry(until)) {
      co_return std::move(found.result);
    }
  }
}

Task<Broker::Routed<Broker::Messages>> Broker::poll_owner(const ConsumeRequest& request) {
  using Answer = Routed<Messages>;
  auto topic = row(request.topic, request.incarnation);
  if (!topic) co_return Answer{topic.error()};
  auto owner = owner_of(*topic.value(), *request.partition);
  if (!owner) co_return Answer{owner.error()};
  Result<Messages> found = Messages{};
  if (owner.value() == node_id_ || request.local_only) {
    found = co_await local_.consume(request.topic, request.incarnation, request.partition,
                                    request.max, nullptr, terms_of(request));
  } else {
    if (overdue_.contains(owner.value())) co_await await_overdue(owner.value(), kSlowFailure);
    wire::ConsumeCall call = consume_call(request, local_.feature_level());
    auto asked =
        remote_->consume(owner.value(), std::move(call), kAskDeadline, nullptr, request.limits);
    found = co_await failovers_.while_owner(std::move(asked), owner.value(), request.topic,
                                            request.partition, Errc::not_owner);
  }
  const bool elsewhere = view_differs(found) || awaits_failover(*topic.value(), found);
  co_return Answer{std::move(found), elsewhere};
}

// Polls the other owners in turn, starting with `first`, until one has messages. An owner that does
// not respond does not block the messages of the others.
Task<Broker::Messages> Broker::poll_remote_owners(const ConsumeRequest& request, std::string first,
                                                  bool& all_answered, Unavailable& unavailable) {
  auto topic = row(request.topic, request.incarnation);
  if (!topic) co_return Messages{};
  std::vector<std::string> owners = owners_elsewhere(*topic.value());
  if (owners.empty()) co_return Messages{};
  const auto told = std::find(owners.begin(), owners.end(), first);
  const std::size_t begin = told != owners.end() ? static_cast<std::size_t>(told - owners.begin())
                                                 : turns_of(request).next_to_poll;
  for (std::size_t i = 0; i < owners.size(); ++i) {
    const std::string& owner = owners[(begin + i) % owners.size()];
    if (unresponsive_.contains(owner)) {
      all_answered = false;
      unavailable.add(owned_by(*topic.value(), owner),
                      Error(Errc::unreachable, cat("node ", owner, " is not responding")));
      continue;
    }
    turns_of(request).next_to_poll = (begin + i + 1) % owners.size();
    if (overdue_.contains(owner)) co_await await_overdue(owner, kSlowFailure);
    std::uint32_t failed = 0;
    auto part = co_await ask_owner(owner, request, &failed);
    if (part && !part.value().empty()) co_return std::move(part.value());
    if (!part) unavailable.add(failed > 0 ? failed : owned_by(*topic.value(), owner), part.error());
    all_answered = all_answered && part;
  }
  co_return Messages{};
}

Task<Result<Broker::Messages>> Broker::ask_owner(std::string owner, const ConsumeRequest& request,
                                                 std::uint32_t* failed) {
  wire::ConsumeCall call = consume_call(request, local_.feature_level());
  const Nanos began = env_.clock.mono();
  bool attended = false;
  // Use the full deadline: a call that is cut short would leave leases that no client holds.
  auto asked =
      remote_->consume(owner, std::move(call), kAskDeadline, failed, request.limits, &attended);
  auto part = co_await failovers_.while_owner(std::move(asked), owner, request.topic, std::nullopt,
                                              Errc::not_owner);
  const Nanos now = env_.clock.mono();
  const bool full = part && !rest_of(request, part.value());
  turns_of(request).on_answer(owner, {oldest_of(part), full, attended, part ? now - began : 0ns},
                              now, env_.clock.wall_millis());
  if (part) {
    const metastore::ViewPtr current = view();
    // The leases of an ordered topic go with their partition.
    const metastore::TopicRow* topic = current->topics.find(request.topic);
    if (topic == nullptr || topic->topic.ordering.ordered) co_return part;
    for (const LeasedMessage& message : part.value())
      lessors_.note(*current, {request.topic, message.handle.partition}, owner);
  } else if (part.error().code() == Errc::unreachable && now - began >= kSlowFailure &&
             !tasks_.stopping() && unresponsive_.insert(owner).second) {
    tasks_.spawn("listen for an owner", probe_owner(owner));
  }
  co_return part;
}

// Probes the owner with an empty wake call, which uses the consume lane but takes no lease.
Task<void> Broker::probe_owner(std::string owner) {
  while (is_alive(owner)) {
    wire::WakeCall nothing;
    const auto answer = co_await remote_->wake(owner, std::move(nothing));
    if (answer || answer.error().code() != Errc::unreachable) break;
    co_await sleep_for(env_, kProbeInterval);
  }
  unresponsive_.erase(owner);
}

Task<Broker::Next> Broker::prepare_to_wait(const ConsumeRequest& request) {
  auto topic = row(request.topic, request.incarnation);
  if (!topic) co_return Next::poll_again;  // the poll reports the error
  std::vector<std::string> owners;
  if (request.partition) {
    auto owner = owner_of(*topic.value(), *request.partition);
    if (!owner) co_return Next::poll_again;
    if (owner.value() != node_id_) owners.push_back(std::move(owner.value()));
  } else {
    owners = owners_elsewhere(*topic.value());
    const auto& rows = topic.value()->assignments;
    const bool may_come = std::any_of(rows.begin(), rows.end(), [&](const Assignment& a) {
      return a.owner_node == node_id_ || is_alive(a.owner_node);
    });
    if (!may_come) co_return Next::give_up;  // no live owner could deliver a message
  }
  Next next = Next::wait;
  for (std::string& owner : owners) {
    LongPollNotifier::Cover cover = LongPollNotifier::Cover::none;
    if (!unresponsive_.contains(owner))
      cover = co_await notifier_->cover(std::move(owner), request.topic);
    if (cover == LongPollNotifier::Cover::fresh) next = Next::poll_again;
    if (cover == LongPollNotifier::Cover::none && next == Next::wait) next = Next::wait_briefly;
  }
  co_return next;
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
    auto asked = remote_->replay(owner.value(), std::move(call));
    record = co_await failovers_.while_owner(std::move(asked), owner.value(), request.topic,
                                             request.partition, Errc::not_owner);
  }
  const bool elsewhere = view_differs(record) || awaits_failover(*topic.value(), record);
  co_return Answer{std::move(record), elsewhere};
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
    co_return co_await local_.settle(std::move(topic), incarnation, std::move(handles), how);
  }
  const std::size_t count = handles.size();
  if (how.mode == SettleMode::release && local_.feature_level() < kClientsFeatureLevel) {
    how.mode = SettleMode::nack;
  }
  wire::SettleCall call{topic, incarnation, std::move(how), std::move(handles)};
  auto asked = remote_->settle(owner, std::move(call));
  auto answer = co_await failovers_.while_owner(std::move(asked), owner, topic, std::nullopt,
                                                Errc::unreachable);
  if (answer) co_return std::move(answer.value());
  co_return std::vector<Result<void>>(count, Result<void>(answer.error()));
}

// ---- stopping --------------------------------------------------------------------------------

Task<void> Broker::stop() {
  co_await tasks_.stop();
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
  if (owner == node_id_) {
    co_return co_await local_.commit(std::move(partition), std::move(batch));
  }
  wire::CommitCall call{partition, std::move(batch)};
  auto asked = remote_->commit(owner, std::move(call));
  co_return co_await failovers_.while_owner(std::move(asked), owner, partition.topic,
                                            partition.partition, Errc::unreachable);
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
