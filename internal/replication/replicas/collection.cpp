#include "internal/replication/replicas/collection.h"

namespace narad::replication {
namespace {

// A marker precedes the collection, so the last process may have stopped between the two.
Knowledge trusted_knowledge(const Collection& c) {
  return c.awaits_restarts && c.knowledge == Knowledge::served ? Knowledge::none : c.knowledge;
}

bool passes_silent(const Collection& c) {
  return c.may_pass || trusted_knowledge(c) != Knowledge::none;
}

}  // namespace

bool is_complete(const Collection& c, Collection::Time silence) {
  if (c.in_epoch && c.has_all) return true;
  if (c.is_damaged && c.age < kSilencesForLostState * silence) return false;
  if (!passes_silent(c)) {
    const int silences = c.is_hindered ? 1 : kSilencesForLostState;
    return c.all_answer && c.all_answered_for >= silences * silence &&
           (c.is_hindered || c.has_leader);
  }
  // The wait must end: commits may be refused until a follower is admitted, which needs the
  // journal of leases.
  if (c.in_epoch) return c.has_working || c.epoch_age >= 2 * silence;
  return c.refuses_commits || !c.has_leader;
}

Collection::Time wait_of_consumers(const Collection& c, Collection::Time silence) {
  if (trusted_knowledge(c) == Knowledge::none) return Collection::Time::max();
  if (c.is_damaged) return kSilencesForLostState * silence;
  if (c.missed_last_owner) return silence;
  if (c.knowledge == Knowledge::current || c.one_is_silent) return {};
  // That is enough for one exchange, and adds little to a failover.
  return c.knowledge == Knowledge::followed ? silence / 8 : silence;
}

bool expects_silent_members(const Collection& c) { return c.awaits_restarts && !passes_silent(c); }

bool keeps_failing_members(const Collection& c, Collection::Time silence) {
  return !passes_silent(c) && (c.epoch_age < silence || (c.awaits_restarts && !c.is_hindered));
}

}  // namespace narad::replication
