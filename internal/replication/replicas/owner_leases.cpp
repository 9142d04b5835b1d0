// The owner's part in the journal of leases. Every member of the in-sync set
// has all committed entries, so the owner could go on from its own file. It still takes the latest
// that a member has, because its own disk may have been damaged or rolled back.
#include <utility>

#include "internal/replication/replicas/owner.h"

namespace narad::replication {

delivery::LeaseVersion Owner::confirmed_leases() const {
  const Row row = current();
  if (!row) return {};
  return context_.partitions.confirmed_leases().of(id_, {incarnation_, row->reset_id});
}

bool Owner::doubt_leases() {
  if (leases_.version() < confirmed_leases() && !stored_leases_.is_suspect()) {
    // Operator: The partition waits for a follower's copy. Check the disk.
    NARAD_LOG_ERROR(context_.env.log, "stored leases have lost entries that were synced",
                    {"partition", to_string(id_)});
    stored_leases_.set_suspect(true);
    leases_.rewrite();
  }
  return stored_leases_.is_suspect();
}

Completeness Owner::completeness_of_leases(const std::vector<MemberAnswer>& others) const {
  if (!stored_leases_.is_ordered() || leases_.has_begun()) return Completeness::proven;
  if (stored_leases_.is_suspect())
    return any_has_sound_leases(others) ? Completeness::unknown : Completeness::suspect;
  const bool has_confirmed = confirmed_leases().sequence != 0;
  return has_confirmed ? Completeness::proven : Completeness::unknown;
}

void Owner::leases_writing() {
  activity_.notify_all();
  news_.notify_all();
}

void Owner::leases_written() {
  news_.notify_all();
  update();
}

void Owner::add_leases(std::size_t follower, AppendCall& call) {
  // Without a journal of its own, the owner asks each follower once whether that has one.
  if (!leases_.is_in_use() && core_.has_offered(follower)) return;
  call.asks_leases = !leases_.has_begun() || !leases_.is_in_use();
  call.leases = core_.sends_leases(follower, call.chunk, own_log())
                    ? leases_.since(core_.follower(follower).leases)
                    : delivery::LeaseUpdate{stored_leases_.latest_version()};
}

void Owner::take_lease_offer(const PartitionReplica& from, const HeldLeases& held) {
  if (held.offer.empty() && !held.suspect) return;
  // That file must be replaced, or its leases would return with a failover.
  if (!leases_.is_in_use()) leases_.rewrite();
  const Row row = current();
  if (leases_.has_begun() || !row || !row->is_in_sync(from)) return;
  const delivery::DecodedLeases offer =
      delivery::decode_leases(as_bytes(held.offer), incarnation_.value());
  const Offset reach = delivery::reach_of(offer.state);
  if (offer.version <= stored_leases_.latest_version() || reach > own_log().end.offset) return;
  log_->commit_up_to(reach);  // only committed records are leased
  stored_leases_.take_offer(offer);
}

}  // namespace narad::replication
