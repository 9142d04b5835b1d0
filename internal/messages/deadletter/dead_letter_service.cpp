#include "internal/messages/deadletter/dead_letter_service.h"

#include <algorithm>

#include "internal/messages/broker/local_broker.h"
#include "internal/messages/deadletter/routing.h"
#include "internal/messages/dispatch/direct_commit.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/metrics/registry.h"

namespace narad::deadletter {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kHold = 24h;         // the lease on a batch, which its attempt ends
constexpr Nanos kPassInterval = 1s;  // also how soon a change of the metadata is noticed
constexpr Nanos kPassPause = 10ms;   // after a pass, so that a burst of nacks costs few passes
// A partition that has failed for longer than a failover takes is passed over for a while.
constexpr Nanos kRerouteAfter = 3s;
constexpr Nanos kRerouteFor = 30s;

}  // namespace

// The commits of one batch, which run concurrently.
struct Service::Commits {
  Commits(Env& env, Source s) : source(std::move(s)), finished(env) {}
  const Source source;
  std::map<Offset, ReceiptHandle> handles;
  std::size_t left = 0;
  Result<void> outcome = ok();  // the latest error
  Event finished;
};

Service::Service(Env& env, std::string node_id, Uses uses, const TargetWrapper& wrap_target)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(uses.metastore),
      local_(uses.local),
      registry_(uses.registry),
      wrapped_target_(wrap_target ? wrap_target(uses.target) : nullptr),
      target_(wrapped_target_ ? *wrapped_target_ : uses.target),
      followed_(RaftIndex(0), RaftIndex(0)),
      wake_(env),
      tasks_(env) {
  local_.on_exhausted([this](const TopicPartition& id) {
    changed_.insert(id);
    wake();
  });
  tasks_.spawn("dead letters: schedule", schedule_loop());
}

Task<void> Service::stop() {
  if (!std::exchange(stopping_, true)) local_.on_exhausted({});
  co_await tasks_.stop();
}

// ---- scheduling --------------------------------------------------------------------------------

void Service::wake() {
  woken_ = true;
  wake_.notify_all();
}

Task<void> Service::schedule_loop() {
  while (!stopping_) {
    woken_ = false;
    refresh_schedule();
    for (Source& source : schedule_.start(env_.clock.mono())) {
      tasks_.spawn("dead letters: attempt", attempt(std::move(source)));
    }
    if (std::exchange(blocked_changed_, false)) publish_blocked();
    if (!schedule_.empty()) co_await sleep_for(env_, kPassPause);
    const Nanos now = env_.clock.mono();
    const Nanos wait =
        std::min(schedule_.next_start().value_or(Nanos::max()), full_pass_due_) - now;
    if (!woken_ && wait > 0ns) (void)co_await wake_.wait_for(wait);
  }
}

void Service::refresh_schedule() {
  const metastore::ViewPtr view = metastore_.view();
  const std::pair versions(view->versions.topics, view->versions.assignments);
  // The state of a node that has just started may name partitions that have moved or were deleted.
  const bool has_changed = followed_ != versions && metastore_.caught_up();
  if (has_changed) {
    followed_ = versions;
    schedule_.follow(*view, node_id_);
    full_pass_due_ = 0ns;
  }
  const Nanos now = env_.clock.mono();
  for (const TopicPartition& id : std::exchange(changed_, {}))
    schedule_.set_waiting(id, local_.exhausted_in(id));
  if (now < full_pass_due_) return;
  full_pass_due_ = now + kPassInterval;
  blocked_changed_ = true;
  std::erase_if(failing_, [now](const auto& item) { return now - item.second.last > kRerouteFor; });
  // The pass also gives each open partition its rules, which may no longer exhaust any message.
  if (schedule_.empty() && !has_changed) return;
  std::map<Source, std::uint64_t> waiting;
  for (const auto& partition : local_.exhausted()) {
    waiting.emplace(Source{partition.id, partition.incarnation}, partition.records);
  }
  schedule_.set_waiting(waiting);
}

void Service::publish_blocked() {
  std::map<std::string, std::uint64_t> blocked = schedule_.blocked();
  if (blocked == published_) return;
  registry_.clear("narad_dead_letter_blocked_messages");
  for (const auto& [topic, messages] : blocked) {
    registry_.gauge("narad_dead_letter_blocked_messages", {topic})
        .set(static_cast<double>(messages));
    // The counters exist from now on, so that their first increase shows in a rate.
    registry_.counter("narad_dead_letter_messages_total", {topic}).add(0);
    registry_.counter("narad_dead_letter_failures_total", {topic}).add(0);
  }
  published_ = std::move(blocked);
}

// ---- one attempt -------------------------------------------------------------------------------

Task<void> Service::attempt(Source source) {
  const Result<bool> moved = co_await move_batch(source);
  changed_.insert(source.id);
  const auto shown = published_.find(source.id.topic);
  if (!moved || (shown != published_.end() && shown->second > 0)) blocked_changed_ = true;
  wake();
  if (moved) co_return schedule_.succeeded(source, moved.value(), env_.clock.mono());
  refresh_schedule();  // the failure may be due to a move, a deletion or new settings
  const Schedule::Report report = schedule_.failed(source, env_.clock.mono());
  if (report == Schedule::Report::nothing) co_return;
  registry_.counter("narad_dead_letter_failures_total", {source.id.topic}).add(1);
  if (report != Schedule::Report::warn) co_return;
  // Operator: The attempts have failed for 10 seconds. Fix the
  // [cause](retries.md#when-the-dead-letter-topic-cannot-take-a-message). Logged once a minute for
  // each topic.
  NARAD_LOG_WARN(env_.log, "cannot move messages to the dead-letter topic; they are kept",
                 {"partition", to_string(source.id)}, {"error", moved.error()});
}

Result<Target> Service::current_target(const Source& source) const {
  // Without a leader, this node would not learn that the dead-letter topic was deleted.
  if (!metastore_.caught_up()) {
    return Error(Errc::unavailable, "this node has no contact with the cluster's leader");
  }
  return target_of(*metastore_.view(), source.id.topic, source.incarnation);
}

std::vector<PartitionId> Service::partitions_away(const Target& target) {
  std::vector<PartitionId> away;
  for (std::uint32_t p = 0; p < target.partitions; ++p) {
    const TopicPartition id{target.topic, PartitionId(p)};
    const auto failing = failing_.find(id);
    if (target_.route(id, target.incarnation).owner == dispatch::OwnerState::dead ||
        (failing != failing_.end() && env_.clock.mono() - failing->second.since >= kRerouteAfter)) {
      away.push_back(id.partition);
    }
  }
  return away;
}

Task<Result<bool>> Service::move_batch(Source source) {
  const auto guard = co_await local_.begin_copy(source.id, source.incarnation);
  if (!guard && guard.error().code() == Errc::not_owner && metastore_.caught_up()) co_return false;
  if (!guard) co_return guard.error();
  // Without a target, one record is taken all the same, so that the attempt fails only if exhausted
  // messages are blocked.
  const std::uint32_t wanted = current_target(source) ? schedule_.batch_of(source) : 1;
  NARAD_CO_TRY(std::vector<broker::LeasedMessage> taken,
               co_await local_.take_exhausted(source.id, source.incarnation, wanted, kHold));
  // A node that is not caught up may refuse to lease, so finding nothing proves nothing there.
  if (taken.empty() && metastore_.caught_up()) co_return false;
  std::vector<delivery::Lease> held;
  held.reserve(taken.size());
  for (const broker::LeasedMessage& message : taken)
    held.push_back({message.handle.offset, delivery::LeaseNonce(message.handle.nonce)});
  const Result<void> moved = co_await move_taken(source, std::move(taken));
  schedule_.note_batch(source, held.size(), moved.has_value());
  (void)guard.value().source->delivery->settle_many(SettleMode::release, held, Nanos(0));
  if (!moved) co_return moved.error();
  co_return true;
}

Task<Result<void>> Service::move_taken(Source source, std::vector<broker::LeasedMessage> taken) {
  if (!taken.empty()) {
    NARAD_CO_TRY(co_await local_.commit_ended_leases(source.id));
  }
  NARAD_CO_TRY(Target target, current_target(source));
  auto commits = std::make_shared<Commits>(env_, std::move(source));
  std::vector<StoredRecord> records;
  for (broker::LeasedMessage& message : taken) {
    commits->handles.emplace(message.record.offset, message.handle);
    const Source& from = commits->source;
    make_dead_letter(message.record,
                     {.topic = from.id.topic,
                      .incarnation = from.incarnation,
                      .partition = from.id.partition,
                      .rejected = message.rejection.has_value(),
                      .detail = message.rejection > "" ? *message.rejection : message.nack_reason,
                      .deliveries = message.delivery_count,
                      .uncounted_receives = message.uncounted_receives},
                     target.deduplicates);
    records.push_back(std::move(message.record));
  }
  if (!target.deduplicates) target.away = partitions_away(target);
  for (Part& part : split(std::move(records), target, env_.clock.wall_millis())) {
    ++commits->left;
    tasks_.spawn("dead letters: commit", move_part(std::move(part), commits));
  }
  while (commits->left > 0) co_await commits->finished.wait();
  co_return commits->outcome;
}

Task<void> Service::move_part(Part part, std::shared_ptr<Commits> commits) {
  const Source& source = commits->source;
  const Nanos began = env_.clock.mono();
  const Result<void> committed =
      co_await dispatch::commit_directly(env_, target_, part.to, std::move(part.commit));
  if (committed) {
    failing_.erase(part.to);
    registry_.counter("narad_dead_letter_messages_total", {source.id.topic})
        .add(static_cast<double>(part.offsets.size()));
    std::vector<ReceiptHandle> handles;
    handles.reserve(part.offsets.size());
    for (const Offset offset : part.offsets) handles.push_back(commits->handles.at(offset));
    // Proof for the ack, after which no consumer gets these messages from the source: the
    // dead-letter topic has committed them. If the ack fails, they become duplicates.
    Settlement ack;
    ack.late = true;
    (void)co_await local_.settle(source.id.topic, source.incarnation, std::move(handles), ack);
  } else {
    failing_.try_emplace(part.to, Failing{began}).first->second.last = env_.clock.mono();
    commits->outcome = committed;
  }
  if (--commits->left == 0) commits->finished.notify_all();
}

}  // namespace narad::deadletter
