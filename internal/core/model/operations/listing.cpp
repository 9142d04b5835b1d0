#include "internal/core/model/operations/listing.h"

#include <algorithm>
#include <functional>
#include <span>

#include "internal/core/model/operations/move_fields.h"
#include "pkg/base/bytes.h"
#include "pkg/base/text.h"

namespace narad {
namespace {

// Each run is two varints: its distance from the end of the one before, and its length.
std::string pack_runs(std::span<const AckedRun> runs, Offset base) {
  Bytes bytes;
  ByteWriter out(bytes);
  for (const AckedRun& run : runs.first(std::min<std::size_t>(runs.size(), kPackedRunsMax))) {
    if (bytes.size() + 20 > kPackedRunBytesMax) break;
    out.varint(run.begin.minus(base));
    out.varint(run.end.minus(run.begin));
    base = run.end;
  }
  return to_text(bytes);
}

// Appends the packed runs to a full list. Returns false if they are malformed.
bool unpack_runs(std::string_view packed, std::vector<AckedRun>& runs) {
  if (runs.size() != kAckedRunsMax) return false;
  ByteReader in(as_bytes(packed));
  while (in.ok() && in.remaining() > 0) {
    const Offset base = runs.back().end;
    const std::uint64_t gap = in.varint(), length = in.varint();
    const std::uint64_t room = kNumberMax - base.value();
    const bool too_many = runs.size() == kAckedRunsMax + kPackedRunsMax;
    if (length == 0 || gap > room || length > room - gap || too_many) return false;
    if (in.ok()) runs.push_back({base.plus(gap), base.plus(gap + length)});
  }
  return in.ok();
}

void describe_run(AckedRun& m, json::Table& t) {
  t("begin", m.begin);
  t("end", m.end);
}

void describe_acked(Listing& m, json::Table& t) {
  const bool packs = !t.reading() && m.acked_ahead.size() > kAckedRunsMax;
  std::vector<AckedRun> listed;
  std::string packed;
  if (packs) {
    listed.assign(m.acked_ahead.begin(), m.acked_ahead.begin() + kAckedRunsMax);
    packed = pack_runs(std::span(m.acked_ahead).subspan(kAckedRunsMax), listed.back().end);
  }
  if (!t.has("acked_ahead", true)) return;
  t.objects("acked_ahead", packs ? listed : m.acked_ahead, describe_run, kAckedRunsMax);
  Offset least = m.frontier;
  for (const AckedRun& run : m.acked_ahead) {
    t.check(least <= run.begin && run.begin < run.end, "acked_ahead", "is out of order");
    least = run.end;
  }
  if (!t.has("acked_packed", packs)) return;
  t.base64("acked_packed", packed, kPackedRunBytesMax);
  if (t.reading()) t.check(unpack_runs(packed, m.acked_ahead), "acked_packed", "is malformed");
}

void describe_cursor(Sidecar& m, json::Table& t) {
  topic_field(t, "child", m.child);
  t.base64("base64", m.bytes, kSidecarBytesMax);
}

void describe_segment(ListedSegment& m, json::Table& t) {
  t("base", m.base);
  t("bytes", m.bytes, kSegmentBytesMax);
  t("sealed", m.sealed);
  time_field(t, "mtime_ms", m.mtime);
}

void describe_epoch(EpochStart& m, json::Table& t) {
  t("epoch", m.epoch);
  t("at", m.at);
}

}  // namespace

void describe_listing(Listing& m, json::Table& t) {
  t("move_id", m.move_id);
  t.hex("incarnation", m.incarnation);
  if (t.has("log", true)) t.hex("log", m.log);
  time_field(t, "listed_at_ms", m.listed_at);
  t("frontier", m.frontier);
  describe_acked(m, t);
  if (t.has("deliveries", !m.deliveries.empty()))
    t.base64("deliveries", m.deliveries, kDeliveriesBytesMax);
  if (t.has("leases", !m.leases.empty())) t.base64("leases", m.leases, kLeasesBytesMax);
  links_field(t, m.links);
  if (t.has("cursors", true)) t.objects("cursors", m.cursors, describe_cursor, kSidecarsMax);
  t("hwm", m.hwm);
  t.objects("segments", m.segments, describe_segment, kListedSegmentsMax);
  const auto unordered =
      std::ranges::adjacent_find(m.segments, std::greater_equal(), &ListedSegment::base);
  t.check(unordered == m.segments.end(), "segments", "is out of order");
  t.optional_object("marker", m.marker, describe_marker);
  t("marker_age_ms", m.marker_age_ms, kSpanMsMax);
  if (t.has("bytes_per_second", true)) t("bytes_per_second", m.bytes_per_second);
  t.optional_hex("opening", m.opening);
  t.optional("older_left_out", m.older_left_out);
  if (t.has("settled_below", m.settled_below != Offset(0))) t("settled_below", m.settled_below);
  if (t.has("stand_ins_end", m.stand_ins_end != Offset(0))) t("stand_ins_end", m.stand_ins_end);
  if (t.has("unreadable", !m.unreadable.empty()))
    t.list("unreadable", m.unreadable, Listing::kUnreadableMarksMax);
  t.optional_objects("epochs", m.epochs, describe_epoch);
  if (t.has("unexplained_below", m.unexplained_below != Offset(0)))
    t("unexplained_below", m.unexplained_below);
}

}  // namespace narad
