#include "pkg/objstore/open.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/objstore/directory_store.h"
#include "pkg/objstore/s3_store.h"

namespace narad::objstore {
namespace {

std::string random_digits(Random& random) {
  const std::uint64_t bits = random.next();
  return narad::to_hex(std::as_bytes(std::span(&bits, 1)));
}

Error misbehaves(const Store& store, std::string_view how) {
  return {Errc::unavailable, cat("the store ", store.name(), ' ', how,
                                 "; use a store with consistent reads, and no cache before it")};
}

Task<Result<Head>> read_probe_back(Store& store, std::string prefix, std::string key,
                                   std::string text) {
  const ByteRange range{3, text.size() - 5};
  NARAD_CO_TRY(const std::string part, co_await store.get(key, range));
  if (part != text.substr(range.at, range.bytes))
    co_return misbehaves(store, "returned other bytes than were written");
  NARAD_CO_TRY(const Head head, co_await store.head(key));
  const std::uint64_t size = head.bytes;
  if (size != text.size()) co_return misbehaves(store, "reported a wrong size for a new object");
  NARAD_CO_TRY(const Page page, co_await store.list(prefix, ""));
  if (std::ranges::find(page.objects, Object{key, size}) == page.objects.end())
    co_return misbehaves(store, "did not list a new object");
  co_return head;
}

}  // namespace

Result<std::unique_ptr<Store>> open_store(Env& env, const Settings& settings, Env* plain) {
  NARAD_TRY(validate(settings));
  NARAD_TRY(Location location, parse_location(settings.store));
  if (!location.is_s3()) return make_directory_store(env, std::move(location.directory));
  NARAD_TRY(S3Target target, s3_target(settings));
  return make_s3_store(env, plain != nullptr ? *plain : env, std::move(target), settings);
}

Task<Result<void>> probe(Store& store, Random& random, std::vector<Expiry>* announced) {
  const std::string prefix = cat("probe/", random_digits(random), '/');
  const std::string key = prefix + "object";
  const std::string text =
      cat("A test of the store, which may be deleted: ", random_digits(random));
  NARAD_CO_TRY(co_await store.put(key, content_of(text)));
  const auto read = co_await read_probe_back(store, prefix, key, text);
  if (read && announced != nullptr) *announced = read.value().announced;
  // Proof: this call has created the object, under a random key.
  const auto removed = co_await store.remove(key);
  if (!read)
    co_return read.error().code() == Errc::not_found
        ? misbehaves(store, "did not find a new object")
        : read.error();
  if (!removed) co_return removed;
  const auto size = co_await store.size_of(key);
  if (size) co_return misbehaves(store, "still has an object that it has removed");
  if (size.error().code() != Errc::not_found) co_return size.error();
  co_return ok();
}

}  // namespace narad::objstore
