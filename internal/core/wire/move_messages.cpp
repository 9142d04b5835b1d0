#include "internal/core/wire/move_messages.h"

#include <algorithm>

#include "internal/core/model/operations/move_fields.h"
#include "internal/core/wire/shared_fields.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::wire {
namespace {

constexpr std::size_t kWordBytesMax = 64;
constexpr std::size_t kCertificateUsesMax = 16;
constexpr std::size_t kNonceDigits = 32;

// Free text is cut to a length that the decoder accepts. Invalid UTF-8 bytes triple in size.
void free_text_field(json::Table& t, std::string_view name, std::string& text) {
  std::string fitted = shortened(text, is_utf8(text) ? kFreeTextBytesMax : kFreeTextBytesMax / 3);
  t(name, t.reading() ? text : fitted, kFreeTextBytesMax);
}

void describe(MoveRef& m, json::Table& t) {
  topic_field(t, "topic", m.partition.topic);
  t("partition", m.partition.partition);
  t.hex("incarnation", m.incarnation);
  t("move_id", m.move_id);
}

void describe(FreezeToken& m, json::Table& t) {
  t("epoch", m.epoch);
  digits_field(t, "nonce", m.nonce, kNonceDigits);
}

void describe(FreezeRequest& m, json::Table& t) {
  describe(m.move, t);
  t.optional_object("token", m.token, describe);
  t("expect_hwm", m.expect_hwm);
  t.check(m.token || !m.expect_hwm, "expect_hwm", "needs a token");
}

void describe(FreezeAnswer& m, json::Table& t) {
  t.optional_object("token", m.token, describe);
  t("ttl_ms", m.ttl_ms, kSpanMsMax);
  t.optional_object("listing", m.listing, describe_listing);
}

void describe(SegmentDigests& m, json::Table& t) {
  t("segment_bytes", m.segment_bytes, kSegmentBytesMax);
  t.hex_list("blocks", m.blocks, kDigestsMax);
}

void describe(MoveReport& m, json::Table& t) {
  describe(m.move, t);
  t("source", m.source);
  t("phase", m.phase, kWordBytesMax);
  t("bytes_done", m.bytes_done);
  t("bytes_total", m.bytes_total);
  t("bytes_per_second", m.bytes_per_second);
  t("write_bytes_per_second", m.write_bytes_per_second);
  t("moved_ms_ago", m.moved_ms_ago, kSpanMsMax);
  t("passes", m.passes);
  t("attempts", m.attempts);
  t("frozen_ms", m.frozen_ms, kSpanMsMax);
  t("blocked", m.blocked, kWordBytesMax);
  free_text_field(t, "last_error", m.last_error);
  t.optional("slowed_by", m.slowed_by);
}

void describe(ExpiringCertificate& m, json::Table& t) {
  t("use", m.use, kWordBytesMax);
  free_text_field(t, "subject", m.subject);
  t("expires_ms", m.expires);
}

void describe(MoveReports& m, json::Table& t) {
  t.objects("moves", m.moves, describe, kMoveReportsMax);
  if (t.has("total_bytes", m.disk != DiskUse{})) {
    t("data_bytes", m.disk.data);
    t("available_bytes", m.disk.available);
    t("total_bytes", m.disk.total);
  }
  release_fields(t, m.release);
  t.optional("partitions_missing", m.partitions_missing);
  if (IngressStatus* ingress = t.engage("dispatch_backlog", m.ingress)) {
    t("draining", ingress->draining);
    t("produce_in_flight", ingress->produce_in_flight);
    t("dispatch_backlog", ingress->dispatch_backlog);
  }
  if (HostStatus* host = t.engage("time_ms", m.host)) {
    t("time_ms", host->time);
    t("previous_secret", host->previous_secret);
    t.objects("certificates", host->certificates, describe, kCertificateUsesMax);
    t.optional("broken_links", host->broken_links, kFreeTextBytesMax);
    t.optional("troubles", host->troubles, kFreeTextBytesMax);
    t.optional("alerts", host->alerts, kFreeTextBytesMax);
    t.optional("settings", host->settings, kFreeTextBytesMax);
  }
  t.optional("lacks_metadata", m.lacks_metadata);
}

void describe(HeartbeatAgeAnswer& m, json::Table& t) {
  t("silent_ms", m.silent_ms, kSpanMsMax);
  t("term", m.term);
}

void describe(SourceStatus& m, json::Table& t) {
  t("bytes", m.bytes);
  t("write_bytes_per_second", m.write_bytes_per_second);
  t("commits", m.commits);
  t("slow_commits", m.slow_commits);
}

void describe(SweepStatus& m, json::Table& t) { t("pending", m.pending); }

}  // namespace

Listing page_of(Listing whole, std::optional<Offset> before, std::size_t most) {
  std::vector<ListedSegment>& segments = whole.segments;
  if (before) {
    whole.acked_ahead.clear();
    whole.deliveries.clear();
    whole.leases.clear();
    whole.links.clear();
    whole.cursors.clear();
    whole.marker.reset();
    const auto end =
        std::lower_bound(segments.begin(), segments.end(), *before,
                         [](const ListedSegment& s, Offset wanted) { return s.base < wanted; });
    segments.erase(end, segments.end());
  }
  whole.older_left_out = segments.size() > most;
  if (whole.older_left_out) {
    segments.erase(segments.begin(), segments.end() - static_cast<std::ptrdiff_t>(most));
  }
  return whole;
}

Result<void> put_before(Listing& listing, Listing page) {
  if (page.opening != listing.opening || page.log != listing.log) {
    return Error(Errc::unavailable,
                 "the source reopened the partition's log while it was being listed");
  }
  listing.older_left_out = page.older_left_out;
  listing.segments.insert(listing.segments.begin(), page.segments.begin(), page.segments.end());
  return ok();
}

std::string encode(const Listing& m) { return json::encode(m, describe_listing); }
std::string encode(const FreezeRequest& m) { return json::encode(m, describe); }
std::string encode(const FreezeAnswer& m) { return json::encode(m, describe); }
std::string encode(const SegmentDigests& m) { return json::encode(m, describe); }
std::string encode(const MoveReports& m) { return json::encode(m, describe); }
std::string encode(const HeartbeatAgeAnswer& m) { return json::encode(m, describe); }
std::string encode(const SourceStatus& m) { return json::encode(m, describe); }
std::string encode(const SweepStatus& m) { return json::encode(m, describe); }

Result<Listing> decode_listing(std::string_view body) {
  return json::decode<Listing>(move_format("the listing", kMoveMessageBytesMax), body,
                               describe_listing);
}

Result<FreezeRequest> decode_freeze_request(std::string_view body) {
  return json::decode<FreezeRequest>(move_format("the freeze request", kMoveMessageBytesMax), body,
                                     describe);
}

Result<FreezeAnswer> decode_freeze_answer(std::string_view body) {
  return json::decode<FreezeAnswer>(move_format("the freeze response", kMoveMessageBytesMax), body,
                                    describe);
}

Result<SegmentDigests> decode_segment_digests(std::string_view body) {
  return json::decode<SegmentDigests>(move_format("the digests", kMoveMessageBytesMax), body,
                                      describe);
}

Result<MoveReports> decode_move_reports(std::string_view body) {
  return json::decode<MoveReports>(move_format("the report of moves", kMoveMessageBytesMax), body,
                                   describe);
}

Result<HeartbeatAgeAnswer> decode_heartbeat_age_answer(std::string_view body) {
  return json::decode<HeartbeatAgeAnswer>(
      move_format("the heartbeat age response", kMoveMessageBytesMax), body, describe);
}

Result<SourceStatus> decode_source_status(std::string_view body) {
  return json::decode<SourceStatus>(move_format("the source's status", kMoveMessageBytesMax), body,
                                    describe);
}

Result<SweepStatus> decode_sweep_status(std::string_view body) {
  return json::decode<SweepStatus>(move_format("the sweep's status", kMoveMessageBytesMax), body,
                                   describe);
}

}  // namespace narad::wire
