#pragma once
// Takes over the topics that a lost cluster has left in its object store. Runs on the node's loop.
#include "internal/operations/interface/store.h"

namespace narad::tiering {
struct Context;
}

namespace narad::store_admin {

// Implements operations::Store::adopt_next().
Task<Result<operations::AdoptStep>> adopt_next_topic(tiering::Context& context,
                                                     operations::AdoptRequest request);

}  // namespace narad::store_admin
