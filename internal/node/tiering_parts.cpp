#include "internal/node/tiering_parts.h"

#include <algorithm>
#include "internal/core/config/store_settings.h"
#include "pkg/objstore/open.h"

namespace narad::node {

Result<std::unique_ptr<tiering::Service>> open_tiering(Env& env, const Config& config,
                                                       const NodeOptions& options,
                                                       tiering::Uses uses) {
  const Config::Tiering& given = config.tiering;
  std::unique_ptr<objstore::Store> store;
  if (!given.store.empty()) {
    NARAD_TRY(store, objstore::open_store(options.store_env != nullptr ? *options.store_env : env,
                                          store_settings(config), &env));
  }
  const tiering::Options how{std::min(given.cache_bytes, options.store_cache_bytes_max),
                             options.store_chunk_bytes,
                             std::min(given.max_uploads, options.uploads_max),
                             given.upload_bytes_per_second,
                             given.roll_after,
                             config.timing.tiering_check,
                             config.timing.tiering_recheck,
                             config.timing.tiering_pulse > Nanos(0)
                                 ? config.timing.tiering_pulse
                                 : 10 * config.timing.tiering_check,
                             given.read_only,
                             given.ignored_rules};
  return std::make_unique<tiering::Service>(env, how, std::move(uses), std::move(store));
}

moves::StoreCheck store_check(tiering::Service& tiering) {
  return [&tiering](const moves::StaleCopy& copy, LogId log, moves::UploadedSegment segment) {
    return tiering.check_copy(copy.partition, copy.directory, log, segment.base, segment.end);
  };
}

}  // namespace narad::node
