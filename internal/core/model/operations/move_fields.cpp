#include "internal/core/model/operations/move_fields.h"

#include "internal/core/model/names.h"
#include "internal/core/model/operations/listing.h"
#include "pkg/base/text.h"

namespace narad {
namespace {

constexpr std::int64_t kWallMsMax = std::int64_t{1} << 53;  // before or after 1970
constexpr std::size_t kLinkEpochDigits = 16;

void describe_link(ChildLink& m, json::Table& t) {
  topic_field(t, "child", m.child);
  digits_field(t, "epoch", m.epoch, kLinkEpochDigits);
}

}  // namespace

void topic_field(json::Table& t, std::string_view name, std::string& topic) {
  t(name, topic);
  t.check(!t.reading() || validate_topic_name(topic), name, "is not a valid topic name");
}

void digits_field(json::Table& t, std::string_view name, std::string& digits, std::size_t count) {
  t(name, digits, count);
  if (digits.size() != count || digits.find_first_not_of("0123456789abcdef") != digits.npos) {
    t.check(false, name, cat("must be ", count, " hex digits"));
  }
}

void time_field(json::Table& t, std::string_view name, UnixMillis& time) {
  t(name, time);
  t.check(-kWallMsMax <= time.value() && time.value() <= kWallMsMax, name, "is not a valid time");
}

void time_field(json::Table& t, std::string_view name, std::optional<UnixMillis>& time) {
  if (UnixMillis* present = t.engage(name, time)) time_field(t, name, *present);
}

void links_field(json::Table& t, std::vector<ChildLink>& links) {
  if (t.has("links", true)) t.objects("links", links, describe_link, kSidecarsMax);
}

void describe_receipt(MoveReceipt& m, json::Table& t) {
  t("records", m.records);
  t("first", m.first);
  t("end", m.end);
  t("bytes", m.bytes);
  t.hex("digest", m.digest);
  t("frozen_ms", m.frozen_ms, kSpanMsMax);
  t("passes", m.passes);
  t("retries", m.retries);
  t("damaged_blocks", m.damaged_blocks);
  t("copy_ms", m.copy_ms, kSpanMsMax);
  t("drain_ms", m.drain_ms, kSpanMsMax);
  t("verify_ms", m.verify_ms, kSpanMsMax);
  t("install_ms", m.install_ms, kSpanMsMax);
  t("flip_ms", m.flip_ms, kSpanMsMax);
}

}  // namespace narad
