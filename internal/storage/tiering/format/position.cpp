#include "internal/storage/tiering/format/position.h"

#include "pkg/base/text.h"

namespace narad::tiering {

std::optional<std::string> position_name(Offset acked_below, const Chain& chain) {
  objstore::Sha256 digest{};
  if (acked_below > Offset(0)) {
    const Offset last(acked_below.value() - 1);
    const RemoteSegment* object = chain.find(last);
    if (object == nullptr) object = chain.find_detached(last);
    if (object == nullptr || object->given_up()) return std::nullopt;
    digest = object->sha256;
  }
  return cat(kPositionNameStart, name_before(acked_below), '-',
             objstore::to_hex(digest).substr(0, 16), '.', kPositionName);
}

std::optional<Offset> offset_in_position_name(std::string_view name) {
  if (!name.starts_with(kPositionNameStart) || !name.ends_with(kPositionName)) return std::nullopt;
  name.remove_prefix(kPositionNameStart.size());
  const auto offset = parse_number<std::uint64_t>(name.substr(0, name.find('-')));
  return offset ? std::optional(Offset(*offset)) : std::nullopt;
}

}  // namespace narad::tiering
