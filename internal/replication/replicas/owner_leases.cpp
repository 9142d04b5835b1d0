// The owner's part in the journal of an ordered partition's leases. Every member of the in-sync set
// has all committed entries, so the owner could go on from its own file. It still takes the latest
// that a member has, because its own disk may have been damaged or rolled back.
#include <utility>

#include "internal/replication/replicas/owner.h"

namespace narad::replication {

Task<void> Owner::begin_leases() {
  const RaftIndex epoch = core_.epoch().value_or(RaftIndex(0));
  // The wait must end: commits may be refused until a follower is admitted, which needs the
  // journal.
  const Deadline deadline =
      Deadline::after(context_.env, (lacks_acks_ ? 20 : 2) * context_.options.silence);
  while (!leases_->has_begun() && !deadline.passed(context_.env)) {
    if (const Row row = current(); row && core_.consumers_gathered(*row) && core_.refusal().empty())
      break;
    (void)co_await progress_.wait_for(deadline.left(context_.env));
  }
  if (!lease_offer_.empty()) {
    NARAD_LOG_INFO(context_.env.log, "took over leases that only a follower had",
                   {"partition", to_string(id_)});
  }
  delivery_->begin_lease_epoch(epoch.value(), std::exchange(lease_offer_, {}));
}

void Owner::leases_written() {
  news_.notify_all();
  update();
}

void Owner::add_leases(std::size_t follower, AppendCall& call) {
  call.asks_leases = !leases_->has_begun();
  call.leases = core_.sends_leases(follower, call.chunk, own_log())
                    ? leases_->since(core_.follower(follower).leases)
                    : delivery::LeaseUpdate{leases_->version()};
}

void Owner::take_lease_offer(std::size_t follower, std::string offer) {
  const Row row = current();
  if (leases_->has_begun() || !row || !row->is_in_sync(core_.follower(follower).replica)) return;
  const delivery::DecodedLeases decoded =
      delivery::decode_leases(as_bytes(offer), incarnation_.value());
  const Offset reach = delivery::reach_of(decoded.state);
  if (decoded.version <= lease_offer_version_ || reach > own_log().end.offset) return;
  log_->commit_up_to(reach);  // only committed records are leased
  lease_offer_ = std::move(offer);
  lease_offer_version_ = decoded.version;
}

}  // namespace narad::replication
