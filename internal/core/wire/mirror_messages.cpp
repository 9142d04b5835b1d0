#include "internal/core/wire/mirror_messages.h"

#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

constexpr std::size_t kMirrorBodyBytesMax = 4096;

void describe_mirror_query(MirrorQuery& m, json::Table& t) {
  t("topic", m.topic);
  t.hex("incarnation", m.incarnation);
  t("wait_ms", m.wait_ms, kMirrorWaitMillisMax);
  t("absent", m.absent);
}

void describe_mirror_report(MirrorReport& m, json::Table& t) {
  t("files", m.files);
  t("restarted_at", m.restarted_at);
  t("absent_dispatched_at", m.absent_dispatched_at);
}

}  // namespace

std::string encode(const MirrorQuery& query) { return json::encode(query, describe_mirror_query); }
std::string encode(const MirrorReport& report) {
  return json::encode(report, describe_mirror_report);
}

Result<MirrorQuery> decode_mirror_query(std::string_view body) {
  return json::decode<MirrorQuery>(body_format("the mirror query", kMirrorBodyBytesMax), body,
                                   describe_mirror_query);
}

Result<MirrorReport> decode_mirror_report(std::string_view body) {
  return json::decode<MirrorReport>(body_format("the mirror report", kMirrorBodyBytesMax), body,
                                    describe_mirror_report);
}

}  // namespace narad::wire
