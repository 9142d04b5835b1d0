// An owner collects the consumer state of the other replicas before it serves, and begins its
// journal of leases afterwards. collection.h decides how long that takes.
#include <algorithm>

#include "internal/core/model/topics/holders.h"
#include "internal/replication/replicas/owner.h"
#include "internal/storage/partitions/replicated_state.h"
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

// Only an owner writes a marker or a journal in the epochs of its ownership.
Knowledge Owner::knowledge_at_open() const {
  const Row row = current();
  if (!row || !row->used) return Knowledge::current;
  const ReplicaState own = own_state();
  const RaftIndex written = std::max(own.last_epoch, RaftIndex(leases_.version().epoch));
  const bool has_served = written != RaftIndex(0) && written >= ownership_;
  const bool is_complete = context_.is_complete(id_, own);
  if (has_served) return is_complete ? Knowledge::current : Knowledge::served;
  // A node that is leaving may have refused the last flush.
  return is_complete && context_.stop != Stop::leaving ? Knowledge::followed : Knowledge::none;
}

void Owner::begin_collection() {
  collection_ = {.knowledge = knowledge_at_open(), .is_damaged = lacks_acks_};
  collection_.missed_last_owner = context_.awaiting_marker.erase(id_) > 0;
  if (const auto last = context_.interrupted.extract(id_);
      last && last.mapped().incarnation == incarnation_ && last.mapped().ownership == ownership_) {
    const Collection& before = last.mapped().collection;
    collection_.knowledge = before.knowledge;
    collection_.missed_last_owner = before.missed_last_owner;
    collection_.may_pass = before.may_pass;
    collection_.all_answered_for = before.all_answered_for;
  }
  if (const Row row = current()) {
    collection_.one_is_silent = std::ranges::any_of(row->in_sync, [this](const auto& member) {
      return context_.was_silent_recently(member.node);
    });
    collection_.awaits_restarts = awaits_restarts(context_, row);
  }
  withholds_ = wait_of_consumers(collection_, context_.options.silence) > Nanos(0);
  if (withholds_) stored_leases_.set_collecting(true);
  tasks_.spawn("replica owner: collect", collect());
}

void Owner::note_answers(const std::vector<MemberAnswer>& others) {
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
  progress_.notify_all();
}

Collection Owner::collection_now(const Row& row, Nanos began) const {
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
  c.is_hindered = c.is_hindered || context_.failed_recently(id_);
  return c;
}

Task<void> Owner::collect() {
  const Nanos silence = context_.options.silence;
  while (!context_.started()) co_await context_.changed.wait();
  const Nanos began = context_.env.clock.mono();
  Nanos next_question = began;
  for (Row row = current(); row && !leases_.has_begun(); row = current()) {
    const Collection c = collection_now(row, began);
    const bool complete = is_complete(c, silence);
    const Nanos left = wait_of_consumers(c, silence) - c.age;
    if (withholds_ && (complete || left <= Nanos(0))) begin_serving();
    if (complete && may_begin_journal()) co_return begin_journal();
    const bool is_stuck = withholds_ && (c.refuses_commits || !c.has_leader);
    if (std::exchange(is_stuck_, is_stuck) != is_stuck) progress_.notify_all();
    // Before the epoch, compare_logs() asks. A call that fails does not show who is still running.
    if (is_stuck && c.in_epoch && began + c.age >= next_question) {
      next_question = began + c.age + silence;
      note_answers(co_await context_.ask_in_sync(id_, std::exchange(row, {}), [] {}));
      continue;
    }
    row = {};
    (void)co_await progress_.wait_for(withholds_ ? std::min(left, silence) : silence);
  }
}

bool Owner::keeps_failing_member(const Row& row) const {
  for (std::size_t i = 0; withholds_ && i < core_.followers(); ++i) {
    if (core_.follower(i).failing && row->is_in_sync(core_.follower(i).replica))
      return keeps_failing_members(collection_now(row, led_since_), context_.options.silence);
  }
  return false;
}

void Owner::begin_serving() {
  withholds_ = lacks_acks_ = false;
  context_.lacking_acks.erase(id_);
  stored_leases_.set_collecting(false);
  progress_.notify_all();
  context_.partitions.wake_topic(id_.topic);
}

// An ordered partition serves only in an epoch, so it has nothing to store before.
bool Owner::may_begin_journal() const {
  return !withholds_ && current() && (core_.epoch() || !stored_leases_.is_ordered());
}

void Owner::begin_journal() {
  stored_leases_.begin_epoch(core_.epoch().value_or(current()->owner_epoch).value());
  progress_.notify_all();
  // Each owner inherits the changes in the journal, so they would add up.
  if (core_.epoch() && !stopped_ &&
      stored_leases_.changes().size() >= delivery::StoredLeases::kChangesMax)
    senders_->spawn("replica owner: store changes", store_changes());
}

Task<void> Owner::store_changes() {
  (void)co_await storage::store_everything(*delivery_, this, 2 * context_.options.silence);
}

void Owner::keep_granted_leases() {
  if (!leases_.has_begun() && !stored_leases_.is_ordered() && may_begin_journal()) begin_journal();
}

std::optional<Error> Owner::why_consumers_wait() const {
  if (!withholds_ || !is_stuck_ || silent_.empty()) return std::nullopt;
  return Error(
      Errc::unavailable,
      cat("partition ", to_string(id_), " waits for ", nodes_of(silent_),
          ", which does not answer and may know of later leases and acks: ", remedy_for_silence()));
}

std::string Owner::remedy_for_silence() const {
  return cat("start it, or if it is lost for good, run narad cluster promote-replica ", id_.topic,
             ' ', id_.partition, "; if it is running, narad cluster explain shows its error");
}

Task<void> Owner::await_serving() {
  (void)co_await progress_.wait_until(
      Deadline::after(context_.env, context_.options.silence),
      [this] { return !withholds_ || is_stuck_ || stopped_ || !current(); });
}

bool Owner::is_collecting() const {
  return withholds_ || log_->hwm() < end_at_open_ || (!has_led_before_ && !leases_.has_begun());
}

Task<void> Owner::await_collection(Deadline deadline) {
  (void)co_await progress_.wait_until(deadline, [this] {
    return !is_collecting() || !current() || stopped_ || !core_.refusal().empty() ||
           context_.metastore.leader().node.empty();
  });
}

}  // namespace narad::replication
