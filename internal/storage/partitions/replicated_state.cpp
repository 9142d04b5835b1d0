#include "internal/storage/partitions/replicated_state.h"

#include "internal/storage/delivery/journal/stored_leases.h"

namespace narad::storage {

Task<Result<void>> store_acks(delivery::Delivery& consumers, ReplicaRole* role, Nanos timeout) {
  NARAD_CO_TRY(co_await consumers.flush());
  if (role == nullptr) co_return ok();
  co_return co_await role->share_consumers(timeout);
}

Task<Result<void>> store_everything(delivery::Delivery& consumers, ReplicaRole* role,
                                    Nanos timeout) {
  delivery::StoredLeases& leases = consumers.stored_leases();
  const std::uint64_t store = leases.begin_full_store();
  NARAD_CO_TRY(co_await consumers.flush_history());
  NARAD_CO_TRY(co_await store_acks(consumers, role, timeout));
  leases.forget_changes(store);
  co_return ok();
}

}  // namespace narad::storage
