// The part of LocalBroker that lists and purges the messages of a partition.
#include "internal/messages/broker/local_broker.h"

namespace narad::broker {
namespace {

// After that, a follower that lags gets the acks as it gets any others.
constexpr Nanos kShareTimeout = std::chrono::seconds(4);

Error changing_owner(const TopicPartition& id) {
  return Error(Errc::not_owner, cat("partition ", to_string(id), " is changing its owner"));
}

bool is_handing_over(const storage::Pin& pin) { return pin->role && !pin->role->grants_leases(); }

Task<Result<void>> store_acks_of(const storage::Pin& pin) {
  NARAD_CO_TRY(co_await pin->delivery->flush());
  const auto role = pin->role;
  if (!role) co_return ok();
  co_return co_await role->share_consumers(kShareTimeout);
}

}  // namespace

Task<Result<PeekPage>> LocalBroker::peek(TopicPartition id, Incarnation incarnation,
                                         PeekRange range, bool to_settle) {
  NARAD_CO_TRY(const std::optional<storage::Pin> pin, co_await open_queue(id, incarnation));
  if (!pin) co_return PeekPage();
  if (to_settle && (!may_lease(id, incarnation) || is_handing_over(*pin))) {
    co_return changing_owner(id);
  }
  co_return co_await (*pin)->delivery->peek(range);
}

Task<Result<std::uint64_t>> LocalBroker::purge(wire::PurgeCall call) {
  const TopicPartition& id = call.partition;
  NARAD_CO_TRY(const std::optional<storage::Pin> pin, co_await open_queue(id, call.incarnation));
  // Until its epoch has begun, a new owner's high watermark may be below committed records.
  if (pin && (*pin)->role) {
    NARAD_CO_TRY(co_await (*pin)->role->wait_until_shared());
  }
  // A move that has begun to hand the partition over might not carry the purge along.
  if (!pin || (*pin)->by_move != call.ownership || !may_lease(id, call.incarnation) ||
      is_handing_over(*pin)) {
    co_return changing_owner(id);
  }
  if (!call.end) co_return (*pin)->log->hwm().value();
  // Proof for settling messages that no consumer has had: a user has asked for that, and they were
  // committed under this ownership before the request was answered.
  NARAD_CO_TRY(const std::uint64_t purged, (*pin)->delivery->purge(*call.end));
  NARAD_CO_TRY(co_await store_acks_of(*pin));
  co_return purged;
}

Task<Result<void>> LocalBroker::store_acks(TopicPartition id, Incarnation incarnation) {
  NARAD_CO_TRY(const std::optional<storage::Pin> pin, co_await open_queue(id, incarnation));
  if (!pin) co_return ok();
  co_return co_await store_acks_of(*pin);
}

}  // namespace narad::broker
