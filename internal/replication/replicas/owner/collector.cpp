#include "internal/replication/replicas/owner/collector.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "internal/core/model/topics/holders.h"
#include "internal/replication/replicas/owner/lease_sharing.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::replication {
namespace {

bool awaits_restarts(const Context& context, const Row& row) {
  const auto may_start = [&](const PartitionReplica& replica) {
    return replica.node != context.node_id && row.view->has_disk(replica) &&
           row.view->members.find(replica.node)->status != metastore::MemberStatus::dead;
  };
  return context.awaits_restarts() && std::ranges::any_of(row->in_sync, may_start);
}

}  // namespace

Collector::Collector(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups,
                     OwnerTasks& tasks, LeaseSharing& lease_sharing)
    : owned_(owned), core_(core), wakeups_(wakeups), tasks_(tasks), lease_sharing_(lease_sharing) {
  const bool is_unreadable = owned_.delivery().stats().state_unreadable_total > 0;
  if (is_unreadable) context_.lacking_acks.insert(owned_.id());
  lacks_acks_ = lease_sharing_.doubt_own_journal() || context_.lacking_acks.contains(owned_.id());
  if (lacks_acks_) owned_.delivery().rewrite();
  if (const Row row = owned_.current())
    has_led_before_ = context_.has_written(owned_.id(), row->owner_epoch);
}

// Only an owner writes a marker or a journal in the epochs of its ownership.
Knowledge Collector::knowledge_at_open() const {
  const Row row = owned_.current();
  if (!row || !row->used) return Knowledge::current;
  const ReplicaState own = owned_.log_state();
  const RaftIndex written = std::max(own.last_epoch, RaftIndex(leases_.version().epoch));
  const bool has_served = written != RaftIndex(0) && written >= owned_.ownership();
  const bool is_complete = context_.is_complete(owned_.id(), own);
  if (has_served) return is_complete ? Knowledge::current : Knowledge::served;
  // A node that is leaving may have refused the last flush.
  return is_complete && context_.stop != Stop::leaving ? Knowledge::followed : Knowledge::none;
}

void Collector::start() {
  collection_ = {.knowledge = knowledge_at_open(), .is_damaged = lacks_acks_};
  collection_.missed_last_owner = context_.awaiting_marker.erase(owned_.id()) > 0;
  if (const auto last = context_.interrupted.extract(owned_.id());
      last && last.mapped().incarnation == owned_.incarnation() &&
      last.mapped().ownership == owned_.ownership()) {
    const Collection& before = last.mapped().collection;
    collection_.knowledge = before.knowledge;
    collection_.missed_last_owner = before.missed_last_owner;
    collection_.may_pass = before.may_pass;
    collection_.all_answered_for = before.all_answered_for;
  }
  if (const Row row = owned_.current()) {
    collection_.one_is_silent = std::ranges::any_of(row->in_sync, [this](const auto& member) {
      return context_.was_silent_recently(member.node);
    });
    collection_.awaits_restarts = awaits_restarts(context_, row);
  }
  withholds_ = wait_of_consumers(collection_, context_.options.silence) > Nanos(0);
  if (withholds_) stored_leases_.set_collecting(true);
  tasks_.spawn("replica owner: collect", collect());
}

void Collector::note_answers(const std::vector<MemberAnswer>& others) {
  const Nanos now = context_.env.clock.mono();
  const Nanos before = std::exchange(answers_noted_at_, now);
  if (collection_.all_answer) collection_.all_answered_for += now - before;
  silent_.clear();
  collection_.is_hindered = false;
  for (const MemberAnswer& other : others) {
    if (!other.state && !other.lost) silent_.push_back(other.replica);
    if (other.state ? other.state->failing : other.lost) collection_.is_hindered = true;
  }
  collection_.all_answer = silent_.empty();
  wakeups_.progress.notify_all();
}

bool Collector::expects_members(const Row& row, Nanos asked_at) const {
  return expects_silent_members(collection_now(row, asked_at));
}

Collection Collector::collection_now(const Row& row, Nanos began) const {
  NARAD_ASSERT(row);
  const Nanos now = context_.env.clock.mono();
  Collection c = collection_;
  c.may_pass = c.may_pass || !withholds_ || awaits_promotion(*row);
  c.awaits_restarts = awaits_restarts(context_, row);
  c.age = now - began;
  if (c.all_answer) c.all_answered_for += now - answers_noted_at_;
  c.in_epoch = core_.epoch().has_value();
  c.epoch_age = now - led_since_;
  c.has_working = core_.consumers_gathered(*row, OwnerCore::Members::working);
  c.has_all = core_.consumers_gathered(*row, OwnerCore::Members::all);
  c.refuses_commits = !core_.refusal().empty();
  c.has_leader = !context_.metastore.leader().node.empty();
  c.is_hindered = c.is_hindered || context_.failed_recently(owned_.id());
  return c;
}

Task<void> Collector::collect() {
  const Nanos silence = context_.options.silence;
  while (!context_.started()) co_await context_.changed.wait();
  const Nanos began = context_.env.clock.mono();
  Nanos next_question = began;
  for (Row row = owned_.current(); row && !leases_.has_begun(); row = owned_.current()) {
    const Collection c = collection_now(row, began);
    const bool complete = is_complete(c, silence);
    const Nanos left = wait_of_consumers(c, silence) - c.age;
    if (withholds_ && (complete || left <= Nanos(0))) begin_serving();
    if (complete && may_begin_journal()) co_return lease_sharing_.begin_journal();
    const bool is_stuck = withholds_ && (c.refuses_commits || !c.has_leader);
    if (std::exchange(is_stuck_, is_stuck) != is_stuck) wakeups_.progress.notify_all();
    // Before the epoch, the comparison of logs asks. A call that fails does not show who is still
    // running.
    if (is_stuck && c.in_epoch && began + c.age >= next_question) {
      next_question = began + c.age + silence;
      note_answers(co_await context_.ask_in_sync(owned_.id(), std::exchange(row, {}), [] {}));
      continue;
    }
    row = {};
    (void)co_await wakeups_.progress.wait_for(withholds_ ? std::min(left, silence) : silence);
  }
}

bool Collector::keeps_failing_member(const Row& row) const {
  for (std::size_t i = 0; withholds_ && i < core_.followers(); ++i) {
    if (core_.follower(i).failing && row->is_in_sync(core_.follower(i).replica))
      return keeps_failing_members(collection_now(row, led_since_), context_.options.silence);
  }
  return false;
}

void Collector::begin_serving() {
  NARAD_ASSERT(withholds_);
  withholds_ = lacks_acks_ = false;
  context_.lacking_acks.erase(owned_.id());
  stored_leases_.set_collecting(false);
  wakeups_.progress.notify_all();
  context_.partitions.wake_topic(owned_.id().topic);
}

// An ordered partition serves only in an epoch, so it has nothing to store before.
bool Collector::may_begin_journal() const {
  return !withholds_ && owned_.current() && (core_.epoch() || !stored_leases_.is_ordered());
}

void Collector::keep_granted_leases() {
  if (!leases_.has_begun() && !stored_leases_.is_ordered() && may_begin_journal())
    lease_sharing_.begin_journal();
}

void Collector::note_closing() {
  const Row row = owned_.current();
  if (row && withholds_)
    context_.interrupted[owned_.id()] = {owned_.incarnation(), owned_.ownership(),
                                         collection_now(row, led_since_)};
  // After a restart, a node may open a partition before it learns of the successor.
  const bool has_counted = !withholds_ && owned_.delivery().changes().consumers > 0;
  if (!row && core_.handing() == Handing::no && has_counted) context_.replaced.insert(owned_.id());
}

std::optional<Error> Collector::why_consumers_wait() const {
  if (!withholds_ || !is_stuck_ || silent_.empty()) return std::nullopt;
  return Error(
      Errc::unavailable,
      cat("partition ", to_string(owned_.id()), " waits for ", nodes_of(silent_),
          ", which does not answer and may know of later leases and acks: ", remedy_for_silence()));
}

std::string Collector::remedy_for_silence() const {
  return cat("start it, or if it is lost for good, run narad cluster promote-replica ",
             owned_.id().topic, ' ', owned_.id().partition,
             "; if it is running, narad cluster explain shows its error");
}

Task<void> Collector::await_serving() {
  (void)co_await wakeups_.progress.wait_until(
      Deadline::after(context_.env, context_.options.silence),
      [this] { return !withholds_ || is_stuck_ || owned_.is_closing() || !owned_.current(); });
}

bool Collector::is_collecting() const {
  return withholds_ || log_.hwm() < owned_.end_at_open() ||
         (!has_led_before_ && !leases_.has_begun());
}

Task<void> Collector::await_collection(Deadline deadline) {
  (void)co_await wakeups_.progress.wait_until(deadline, [this] {
    return !is_collecting() || !owned_.current() || owned_.is_closing() ||
           !core_.refusal().empty() || context_.metastore.leader().node.empty();
  });
}

}  // namespace narad::replication
