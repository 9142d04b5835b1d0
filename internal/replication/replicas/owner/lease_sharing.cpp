#include "internal/replication/replicas/owner/lease_sharing.h"

#include "internal/replication/replicas/owner/commits.h"
#include "internal/storage/partitions/replicated_state.h"
#include "pkg/base/assert.h"

namespace narad::replication {

delivery::LeaseVersion LeaseSharing::confirmed_version() const {
  const Row row = owned_.current();
  if (!row) return {};
  return context_.partitions.confirmed_leases().of(owned_.id(),
                                                   {owned_.incarnation(), row->reset_id});
}

bool LeaseSharing::doubt_own_journal() {
  if (leases_.version() < confirmed_version() && !stored_leases_.is_suspect()) {
    // Operator: The partition waits for a follower's copy. Check the disk.
    NARAD_LOG_ERROR(context_.env.log, "stored leases have lost entries that were synced",
                    {"partition", to_string(owned_.id())});
    stored_leases_.set_suspect(true);
    leases_.rewrite();
  }
  return stored_leases_.is_suspect();
}

Completeness LeaseSharing::completeness(const std::vector<MemberAnswer>& others) const {
  if (!stored_leases_.is_ordered() || leases_.has_begun()) return Completeness::proven;
  if (stored_leases_.is_suspect())
    return any_has_sound_leases(others) ? Completeness::unknown : Completeness::suspect;
  const bool has_confirmed = confirmed_version().sequence != 0;
  return has_confirmed ? Completeness::proven : Completeness::unknown;
}

void LeaseSharing::begin_journal() {
  NARAD_ASSERT(owned_.current());
  NARAD_ASSERT(core_.epoch() || !stored_leases_.is_ordered());
  stored_leases_.begin_epoch(core_.epoch().value_or(owned_.current()->owner_epoch).value());
  wakeups_.progress.notify_all();
  // Each owner inherits the changes in the journal, so they would add up.
  if (core_.epoch() && !owned_.is_closing() &&
      stored_leases_.changes().size() >= delivery::StoredLeases::kChangesMax)
    tasks_.of_epoch().spawn("replica owner: store changes", store_changes());
}

Task<void> LeaseSharing::store_changes() {
  (void)co_await storage::store_everything(owned_.delivery(), &role_, 2 * context_.options.silence);
}

void LeaseSharing::add_to_call(std::size_t follower, AppendCall& call) {
  NARAD_ASSERT(core_.epoch() && !call.leases);
  // Without a journal of its own, the owner asks each follower once whether that has one.
  if (!leases_.is_in_use() && core_.has_offered(follower)) return;
  call.asks_leases = !leases_.has_begun() || !leases_.is_in_use();
  call.leases = core_.sends_leases(follower, call.chunk, commits_.own_log())
                    ? leases_.since(core_.follower(follower).leases)
                    : delivery::LeaseUpdate{stored_leases_.latest_version()};
}

void LeaseSharing::take_offer(const PartitionReplica& from, const HeldLeases& held) {
  if (held.offer.empty() && !held.suspect) return;
  // The follower's file must be replaced, or its leases would return with a failover.
  if (!leases_.is_in_use()) leases_.rewrite();
  const Row row = owned_.current();
  if (leases_.has_begun() || !row || !row->is_in_sync(from)) return;
  const delivery::DecodedLeases offer =
      delivery::decode_leases(as_bytes(held.offer), owned_.incarnation().value());
  const Offset reach = delivery::reach_of(offer.state);
  if (offer.version <= stored_leases_.latest_version() || reach > commits_.own_log().end.offset)
    return;
  log_.commit_up_to(reach);  // only committed records are leased
  stored_leases_.take_offer(offer);
}

}  // namespace narad::replication
