#pragma once
// The Store for an S3 bucket. It uses only PUT, ranged GET, HEAD, DELETE and ListObjectsV2, over
// pooled connections. A call makes up to four attempts, each with a new signature and deadline.
#include <memory>

#include "pkg/objstore/location.h"
#include "pkg/objstore/store.h"

namespace narad::objstore {

// Takes the credentials from `settings`. Does no I/O. `env` must outlive the store.
std::unique_ptr<Store> make_s3_store(Env& env, Env& plain, S3Target target,
                                     const Settings& settings);

}  // namespace narad::objstore
