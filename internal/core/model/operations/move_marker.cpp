#include "internal/core/model/operations/move_marker.h"

#include "internal/core/model/operations/move_fields.h"
#include "pkg/base/checksum.h"

namespace narad {
namespace {

constexpr std::uint64_t kMarkerVersion = 1;
constexpr std::uint64_t kMarkerSeed = 0x316b'726d'766d'616e;  // "namvmrk1"

void describe_loss(AcceptedLoss& m, json::Table& t) {
  t("dead_mark", m.dead_mark);
  t("reason", m.reason, kAcceptedLossBytesMax);
}

}  // namespace

void describe_marker(MoveMarker& m, json::Table& t) {
  std::uint64_t version = kMarkerVersion;
  t("version", version);
  t.check(version == kMarkerVersion, "version", "is unknown");
  t("move_id", m.move_id);
  t("epoch", m.epoch);
  t("source", m.source);
  t.check(!m.source.empty(), "source", "is empty");
  t("self", m.self);
  t.check(!m.self.empty(), "self", "is empty");
  t.hex("incarnation", m.incarnation);
  t("promoted_hwm", m.promoted_hwm);
  t("force_promoted", m.force_promoted);
  time_field(t, "installed_at_ms", m.installed_at);
  time_field(t, "durable_at_ms", m.durable_at);
  links_field(t, m.links);
  if (t.has("receipt", true)) t.object("receipt", m.receipt, describe_receipt);
  t.optional_object("accepted_loss", m.accepted_loss, describe_loss);
}

std::string encode_receipt(const MoveReceipt& receipt) {
  return json::encode(receipt, describe_receipt);
}

std::string encode_marker_file(const MoveMarker& marker) {
  return with_checksum_line(json::encode(marker, describe_marker), kMarkerSeed);
}

std::optional<MoveMarker> decode_marker_file(std::string_view file) {
  const auto text = without_checksum_line(file, kMarkerSeed);
  if (!text || file.size() > kMarkerFileBytesMax) return std::nullopt;
  auto marker = json::decode<MoveMarker>(move_format("the marker", kMarkerFileBytesMax), *text,
                                         describe_marker);
  if (!marker) return std::nullopt;
  return std::move(marker.value());
}

}  // namespace narad
