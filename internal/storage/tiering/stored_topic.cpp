#include "internal/storage/tiering/stored_topic.h"

#include "internal/storage/tiering/format/position.h"
#include "internal/storage/tiering/manifest.h"

namespace narad::tiering {

Task<Result<std::string>> read_manifest_text(ClusterStore& store, std::string prefix) {
  const std::string key = cat(prefix, kManifestName);
  const auto found = co_await store.head(key);
  if (!found && found.error().code() != Errc::not_found) co_return found.error();
  if (!found || found.value().bytes > kManifestBytesMax) co_return std::string();
  auto text = co_await store.get(key, {0, found.value().bytes});
  if (!text && found.value().is_archived()) co_return std::string();
  co_return text;
}

Task<Result<void>> write_position(Context& context, std::string prefix, Offset acked_below,
                                  ChainPtr chain) {
  const std::optional<std::string> name = position_name(acked_below, *chain);
  if (!name) co_return Error(Errc::conflict, "the object of the last acked record is not known");
  NARAD_CO_TRY(co_await context.store.check());
  // Each new owner comes to the same position again.
  if (co_await context.store.size_of(prefix + *name)) co_return ok();
  co_return co_await context.store.put(prefix + *name,
                                       objstore::content_of(encode_position(acked_below)));
}

Task<Result<void>> remove_replaced_positions(Context& context, std::string prefix,
                                             Offset acked_below) {
  NARAD_CO_TRY(const objstore::Page page,
               co_await context.store.list(prefix, cat(prefix, kPositionNameStart)));
  bool has_digest = false;  // some position has; those sort first
  for (const objstore::Object& object : page.objects) {
    const std::string_view name = std::string_view(object.key).substr(prefix.size());
    const std::optional<Offset> offset = offset_in_position_name(name);
    has_digest = has_digest || offset.has_value();
    const bool is_replaced = offset ? *offset < acked_below : has_digest && name == kPositionName;
    if (!is_replaced) continue;
    // Proof: the store has a position that an adoption prefers to this one.
    NARAD_CO_TRY(co_await context.store.remove(object.key));
  }
  co_return ok();
}

}  // namespace narad::tiering
