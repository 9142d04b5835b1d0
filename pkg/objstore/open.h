#pragma once
// Opens the store that the settings describe, and tries it out.
#include <memory>
#include <vector>

#include "pkg/objstore/location.h"
#include "pkg/objstore/store.h"

namespace narad::objstore {

// Returns the errors of validate(), and does no I/O. `env` must outlive the store. If
// s3_target(settings) has `tls`, env.net must be a TlsNet that expects the target's `host`.
// If `env` uses TLS, a metadata service is reached through `plain`.
Result<std::unique_ptr<Store>> open_store(Env& env, const Settings& settings, Env* plain = nullptr);

// Writes, reads, sizes, lists and removes a small object with a random key below "probe/". Returns
// unavailable with the cause of the first failure.
// Sets `announced` to what the bucket announces for the object.
Task<Result<void>> probe(Store& store, Random& random, std::vector<Expiry>* announced = nullptr);

}  // namespace narad::objstore
