#include "pkg/objstore/store.h"

namespace narad::objstore {

Task<Result<std::uint64_t>> Store::size_of(std::string key) {
  NARAD_CO_TRY(const Head found, co_await head(std::move(key)));
  co_return found.bytes;
}

Task<Result<Page>> Store::list_first(std::string prefix, std::string after, std::size_t) {
  return list(std::move(prefix), std::move(after));
}

Task<Result<std::vector<LifecycleRule>>> Store::lifecycle_rules() {
  co_return std::vector<LifecycleRule>();
}

Content content_of(std::string text) {
  const Sha256 digest = sha256(as_bytes(text));
  return {std::make_shared<const std::string>(std::move(text)), digest};
}

}  // namespace narad::objstore
