#include "internal/core/wire/move_messages.h"

#include <algorithm>
#include <span>

#include "internal/core/wire/json_fields.h"
#include "internal/core/wire/member_fields.h"
#include "pkg/base/checksum.h"
#include "pkg/base/shorten.h"
#include "pkg/json/writer.h"

namespace narad::wire {
namespace {

constexpr std::size_t kWordBytesMax = 64;
constexpr std::size_t kCertificateUsesMax = 16;
constexpr std::size_t kLinkEpochDigits = 16;
constexpr std::size_t kNonceDigits = 32;
constexpr std::uint64_t kPartitionMax = UINT32_MAX;
constexpr std::uint64_t kMarkerVersion = 1;
constexpr std::uint64_t kMarkerSeed = 0x316b'726d'766d'616e;  // "namvmrk1"

// ---- writing -----------------------------------------------------------------------------------

// Truncates free text to a length that the decoder accepts. Invalid UTF-8 bytes triple in size.
std::string fitted(std::string_view text) {
  return shortened(text, is_utf8(text) ? kTextBytesMax : kTextBytesMax / 3);
}

void write(json::Writer& w, const MoveRef& m) {
  w.member("topic", m.partition.topic)
      .member("partition", m.partition.partition)
      .member("incarnation", to_hex16(m.incarnation.value()))
      .member("move_id", m.move_id);
}

void write(json::Writer& w, const Receipt& r) {
  w.begin_object()
      .member("records", r.records)
      .member("first", r.first)
      .member("end", r.end)
      .member("bytes", r.bytes)
      .member("digest", to_hex16(r.digest))
      .member("frozen_ms", r.frozen_ms)
      .member("passes", r.passes)
      .member("retries", r.retries)
      .member("damaged_blocks", r.damaged_blocks)
      .member("copy_ms", r.copy_ms)
      .member("drain_ms", r.drain_ms)
      .member("verify_ms", r.verify_ms)
      .member("install_ms", r.install_ms)
      .member("flip_ms", r.flip_ms)
      .end_object();
}

void write(json::Writer& w, const std::vector<ChildLink>& links) {
  w.key("links").begin_array();
  for (const ChildLink& l : links) {
    w.begin_object().member("child", l.child).member("epoch", l.epoch).end_object();
  }
  w.end_array();
}

void write(json::Writer& w, const MoveMarker& m) {
  w.begin_object()
      .member("version", kMarkerVersion)
      .member("move_id", m.move_id)
      .member("epoch", m.epoch)
      .member("source", m.source)
      .member("self", m.self)
      .member("incarnation", to_hex16(m.incarnation.value()))
      .member("promoted_hwm", m.promoted_hwm)
      .member("force_promoted", m.force_promoted)
      .member("installed_at_ms", m.installed_at);
  if (m.durable_at) w.member("durable_at_ms", *m.durable_at);
  write(w, m.links);
  write(w.key("receipt"), m.receipt);
  if (const auto& loss = m.accepted_loss) {
    w.key("accepted_loss").begin_object();
    w.member("dead_mark", loss->dead_mark).member("reason", loss->reason).end_object();
  }
  w.end_object();
}

void write_segments(json::Writer& w, const std::vector<ListedSegment>& segments) {
  w.key("segments").begin_array();
  for (const ListedSegment& s : segments) {
    w.begin_object().member("base", s.base).member("bytes", s.bytes).member("sealed", s.sealed);
    if (s.mtime) w.member("mtime_ms", *s.mtime);
    w.end_object();
  }
  w.end_array();
}

// Each run is two varints: its distance from the end of the one before, and its length.
Bytes pack_runs(std::span<const AckedRun> runs, Offset base) {
  Bytes bytes;
  ByteWriter out(bytes);
  for (const AckedRun& run : runs.first(std::min<std::size_t>(runs.size(), kPackedRunsMax))) {
    if (bytes.size() + 20 > kPackedRunBytesMax) break;
    out.varint(run.begin.minus(base));
    out.varint(run.end.minus(run.begin));
    base = run.end;
  }
  return bytes;
}

void write_positions(json::Writer& w, const Listing& m) {
  w.member("frontier", m.frontier).key("acked_ahead").begin_array();
  const std::size_t runs = std::min<std::size_t>(m.acked_ahead.size(), kAckedRunsMax);
  for (std::size_t i = 0; i < runs; ++i) {
    const AckedRun& r = m.acked_ahead[i];
    w.begin_object().member("begin", r.begin).member("end", r.end).end_object();
  }
  w.end_array();
  if (runs < m.acked_ahead.size()) {
    const auto rest = std::span(m.acked_ahead).subspan(runs);
    w.member("acked_packed", to_base64(pack_runs(rest, m.acked_ahead[runs - 1].end)));
  }
  if (!m.deliveries.empty()) w.member("deliveries", to_base64(as_bytes(m.deliveries)));
  write(w, m.links);
  w.key("cursors").begin_array();
  for (const Sidecar& c : m.cursors) {
    w.begin_object()
        .member("child", c.child)
        .member("base64", to_base64(as_bytes(c.bytes)))
        .end_object();
  }
  w.end_array();
}

void write(json::Writer& w, const Listing& m) {
  w.begin_object()
      .member("move_id", m.move_id)
      .member("incarnation", to_hex16(m.incarnation.value()))
      .member("log", to_hex16(m.log.value()));
  if (m.listed_at) w.member("listed_at_ms", *m.listed_at);
  write_positions(w, m);
  w.member("hwm", m.hwm);
  write_segments(w, m.segments);
  if (m.marker) write(w.key("marker"), *m.marker);
  if (m.marker_age_ms) w.member("marker_age_ms", *m.marker_age_ms);
  w.member("bytes_per_second", m.bytes_per_second);
  if (m.opening != 0) w.member("opening", to_hex16(m.opening));
  if (m.older_left_out) w.member("older_left_out", true);
  w.end_object();
}

void write(json::Writer& w, const FreezeToken& t) {
  w.begin_object().member("epoch", t.epoch).member("nonce", t.nonce).end_object();
}

void write(json::Writer& w, const MoveReport& m) {
  w.begin_object();
  write(w, m.move);
  w.member("source", m.source)
      .member("phase", m.phase)
      .member("bytes_done", m.bytes_done)
      .member("bytes_total", m.bytes_total)
      .member("bytes_per_second", m.bytes_per_second)
      .member("write_bytes_per_second", m.write_bytes_per_second)
      .member("moved_ms_ago", m.moved_ms_ago)
      .member("passes", m.passes)
      .member("attempts", m.attempts)
      .member("frozen_ms", m.frozen_ms)
      .member("blocked", m.blocked)
      .member("last_error", fitted(m.last_error));
  if (!m.slowed_by.empty()) w.member("slowed_by", m.slowed_by);
  w.end_object();
}

// ---- reading -----------------------------------------------------------------------------------

// Fields, with the bounds that apply to move messages.
struct MoveFields : Fields {
  using Fields::Fields;
  MoveFields& span(std::string_view name, std::uint64_t& out) {
    field(name, out, kSpanMsMax);
    return *this;
  }
  MoveFields& count(std::string_view name, std::uint64_t& out) {
    field(name, out, kNumberMax);
    return *this;
  }
  MoveFields& count(std::string_view name, std::uint32_t& out) {
    std::uint64_t n = out;
    field(name, n, UINT32_MAX);
    out = static_cast<std::uint32_t>(n);
    return *this;
  }
  template <class Tag>
  MoveFields& position(std::string_view name, StrongNumber<Tag>& out) {
    std::uint64_t n = out.value();
    field(name, n, kNumberMax);
    out = StrongNumber<Tag>(n);
    return *this;
  }
  MoveFields& wall(std::string_view name, UnixMillis& out) {
    UnixMillis t = out;
    field(name, t);
    if (t.value() > kWallMsMax || t.value() < -kWallMsMax) fail(name, "is not a valid time");
    if (ok()) out = t;
    return *this;
  }
  MoveFields& maybe_wall(std::string_view name, std::optional<UnixMillis>& out) {
    return has(name) ? wall(name, out.emplace()) : *this;
  }
  MoveFields& digits(std::string_view name, std::string& out, std::size_t size) {
    field(name, out, size);
    const auto is_digit = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); };
    if (ok() && (out.size() != size || !std::all_of(out.begin(), out.end(), is_digit))) {
      fail(name, cat("is not ", size, " hex digits"));
    }
    return *this;
  }
  MoveFields& topic(std::string_view name, std::string& out) {
    field(name, out, kIdBytesMax);
    if (ok() && !validate_topic_name(out)) fail(name, "is not a valid topic name");
    return *this;
  }
  MoveFields& node(std::string_view name, std::string& out) {
    field(name, out, kIdBytesMax);
    if (ok() && out.empty()) fail(name, "is empty");
    return *this;
  }
  // Reads a nested object. Its error becomes the error of the outer object.
  template <class F>
  void nested(std::string_view name, std::optional<json::Value> object, F read) {
    if (!ok()) return;
    MoveFields f(object);
    read(f);
    if (!f.ok()) fail(cat(name, ": ", f.problem()));
  }
};

template <class T, class F>
Result<T> decode_move(std::string_view what, std::string_view body, F read) {
  return decode_object<T, MoveFields>({what, kMoveMessageBytesMax}, body, read);
}

void read(MoveFields& f, MoveRef& m) {
  std::uint64_t partition = 0;
  f.topic("topic", m.partition.topic)
      .field("partition", partition, kPartitionMax)
      .id("incarnation", m.incarnation);
  f.position("move_id", m.move_id);
  m.partition.partition = PartitionId(static_cast<std::uint32_t>(partition));
}

void read(MoveFields& f, Receipt& r) {
  f.count("records", r.records).position("first", r.first).position("end", r.end);
  f.count("bytes", r.bytes).id("digest", r.digest);
  f.span("frozen_ms", r.frozen_ms)
      .count("passes", r.passes)
      .count("retries", r.retries)
      .count("damaged_blocks", r.damaged_blocks)
      .span("copy_ms", r.copy_ms)
      .span("drain_ms", r.drain_ms)
      .span("verify_ms", r.verify_ms)
      .span("install_ms", r.install_ms)
      .span("flip_ms", r.flip_ms);
}

void read_links(MoveFields& f, std::vector<ChildLink>& links) {
  if (!f.has("links")) return;
  f.each("links", kSidecarsMax, [&](json::Value v) {
    f.nested("links", v, [&](MoveFields& l) {
      ChildLink& link = links.emplace_back();
      l.topic("child", link.child).digits("epoch", link.epoch, kLinkEpochDigits);
    });
  });
}

void read(MoveFields& f, MoveMarker& m) {
  std::uint64_t version = 0;
  f.field("version", version);
  if (f.ok() && version != kMarkerVersion) f.fail("version", "is unknown");
  f.position("move_id", m.move_id)
      .count("epoch", m.epoch)
      .node("source", m.source)
      .node("self", m.self)
      .id("incarnation", m.incarnation);
  f.position("promoted_hwm", m.promoted_hwm).field("force_promoted", m.force_promoted);
  f.wall("installed_at_ms", m.installed_at).maybe_wall("durable_at_ms", m.durable_at);
  read_links(f, m.links);
  if (f.has("accepted_loss")) {
    f.nested("accepted_loss", f.object("accepted_loss"), [&](MoveFields& k) {
      AcceptedLoss& loss = m.accepted_loss.emplace();
      k.position("dead_mark", loss.dead_mark);
      k.field("reason", loss.reason, kAcceptedLossBytesMax);
    });
  }
  if (!f.has("receipt")) return;
  f.nested("receipt", f.object("receipt"), [&](MoveFields& r) { read(r, m.receipt); });
}

void read_packed_runs(MoveFields& f, Listing& m) {
  std::string text;
  f.field("acked_packed", text, (kPackedRunBytesMax + 2) / 3 * 4);
  const std::optional<Bytes> bytes = f.ok() ? parse_base64(text) : std::nullopt;
  ByteReader in(bytes ? ByteView(*bytes) : ByteView());
  if (!bytes || m.acked_ahead.size() != kAckedRunsMax) in.fail();
  while (in.ok() && in.remaining() > 0) {
    const Offset base = m.acked_ahead.back().end;
    const std::uint64_t gap = in.varint(), length = in.varint();
    const std::uint64_t room = kNumberMax - base.value();
    const bool too_many = m.acked_ahead.size() == kAckedRunsMax + kPackedRunsMax;
    if (length == 0 || gap > room || length > room - gap || too_many) in.fail();
    if (in.ok()) m.acked_ahead.push_back({base.plus(gap), base.plus(gap + length)});
  }
  if (!in.ok()) f.fail("acked_packed", "is malformed");
}

void read_acked(MoveFields& f, Listing& m) {
  Offset least = m.frontier;
  if (!f.has("acked_ahead")) return;
  f.each("acked_ahead", kAckedRunsMax, [&](json::Value v) {
    f.nested("acked_ahead", v, [&](MoveFields& r) {
      AckedRun& run = m.acked_ahead.emplace_back();
      r.position("begin", run.begin).position("end", run.end);
      if (r.ok() && (run.begin < least || run.end <= run.begin)) r.fail("is out of order");
      least = run.end;
    });
  });
  if (f.has("acked_packed")) read_packed_runs(f, m);
}

void read_deliveries(MoveFields& f, Listing& m) {
  if (!f.has("deliveries")) return;
  std::string text;
  f.field("deliveries", text, (kDeliveriesBytesMax + 2) / 3 * 4);
  if (!f.ok()) return;
  if (const auto bytes = parse_base64(text)) {
    m.deliveries = to_text(*bytes);
  } else {
    f.fail("deliveries", "is not base64");
  }
}

void read_cursors(MoveFields& f, Listing& m) {
  if (!f.has("cursors")) return;
  f.each("cursors", kSidecarsMax, [&](json::Value v) {
    f.nested("cursors", v, [&](MoveFields& c) {
      Sidecar& cursor = m.cursors.emplace_back();
      std::string text;
      c.topic("child", cursor.child).field("base64", text, (kSidecarBytesMax + 2) / 3 * 4);
      if (!c.ok()) return;
      const auto bytes = parse_base64(text);
      if (!bytes || bytes->size() > kSidecarBytesMax) {
        c.fail("base64", "is not a base64-encoded cursor file");
        return;
      }
      cursor.bytes = to_text(*bytes);
    });
  });
}

void read_segments(MoveFields& f, Listing& m) {
  f.each("segments", kListedSegmentsMax, [&](json::Value v) {
    f.nested("segments", v, [&](MoveFields& s) {
      ListedSegment segment;
      s.position("base", segment.base).field("bytes", segment.bytes, kSegmentBytesMax);
      s.field("sealed", segment.sealed);
      s.maybe_wall("mtime_ms", segment.mtime);
      if (s.ok() && !m.segments.empty() && segment.base <= m.segments.back().base) {
        s.fail("base", "is not in ascending order");
      }
      m.segments.push_back(segment);
    });
  });
}

void read(MoveFields& f, Listing& m) {
  f.position("move_id", m.move_id).id("incarnation", m.incarnation);
  if (f.has("log")) f.id("log", m.log);
  f.maybe_wall("listed_at_ms", m.listed_at).position("frontier", m.frontier);
  read_acked(f, m);
  read_deliveries(f, m);
  read_links(f, m.links);
  read_cursors(f, m);
  f.position("hwm", m.hwm);
  read_segments(f, m);
  if (f.has("marker")) {
    f.nested("marker", f.object("marker"), [&](MoveFields& k) { read(k, m.marker.emplace()); });
  }
  if (f.has("marker_age_ms")) f.span("marker_age_ms", m.marker_age_ms.emplace());
  if (f.has("bytes_per_second")) f.count("bytes_per_second", m.bytes_per_second);
  if (f.has("opening")) f.id("opening", m.opening);
  if (f.has("older_left_out")) f.field("older_left_out", m.older_left_out);
}

void read_token(MoveFields& f, std::optional<FreezeToken>& token) {
  if (!f.has("token")) return;
  f.nested("token", f.object("token"), [&](MoveFields& t) {
    t.count("epoch", token.emplace().epoch).digits("nonce", token->nonce, kNonceDigits);
  });
}

void read(MoveFields& f, MoveReport& m) {
  read(f, m.move);
  f.field("source", m.source, kIdBytesMax).field("phase", m.phase, kWordBytesMax);
  f.count("bytes_done", m.bytes_done)
      .count("bytes_total", m.bytes_total)
      .count("bytes_per_second", m.bytes_per_second)
      .count("write_bytes_per_second", m.write_bytes_per_second)
      .span("moved_ms_ago", m.moved_ms_ago)
      .count("passes", m.passes)
      .count("attempts", m.attempts)
      .span("frozen_ms", m.frozen_ms)
      .field("blocked", m.blocked, kWordBytesMax)
      .field("last_error", m.last_error, kTextBytesMax);
  if (f.has("slowed_by")) f.field("slowed_by", m.slowed_by, kIdBytesMax);
}

}  // namespace

std::string encode_marker_file(const MoveMarker& marker) {
  json::Writer w;
  write(w, marker);
  std::string text = w.take();
  const std::uint64_t sum = xxh3(as_bytes(text), kMarkerSeed);
  return cat(text, "\n", to_hex16(sum), "\n");
}

std::optional<MoveMarker> decode_marker_file(std::string_view file) {
  constexpr std::size_t kTail = 18;  // line feed, 16 digits, line feed
  if (file.size() < kTail || file.size() > kMarkerFileBytesMax) return std::nullopt;
  const std::string_view text = file.substr(0, file.size() - kTail);
  const std::string_view tail = file.substr(text.size());
  if (tail.front() != '\n' || tail.back() != '\n') return std::nullopt;
  const auto sum = parse_hex16(tail.substr(1, 16));
  if (!sum || *sum != xxh3(as_bytes(text), kMarkerSeed)) return std::nullopt;
  auto marker =
      decode_move<MoveMarker>("the marker", text, [](MoveFields& f, MoveMarker& m) { read(f, m); });
  if (!marker) return std::nullopt;
  return std::move(marker.value());
}

std::string encode(const Listing& m) {
  json::Writer w;
  write(w, m);
  return w.take();
}

Listing page_of(Listing whole, std::optional<Offset> before, std::size_t most) {
  std::vector<ListedSegment>& segments = whole.segments;
  if (before) {
    whole.acked_ahead.clear();
    whole.deliveries.clear();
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

std::string encode(const FreezeRequest& m) {
  json::Writer w;
  w.begin_object();
  write(w, m.move);
  if (m.token) write(w.key("token"), *m.token);
  if (m.expect_hwm) w.member("expect_hwm", *m.expect_hwm);
  w.end_object();
  return w.take();
}

std::string encode(const FreezeAnswer& m) {
  json::Writer w;
  w.begin_object();
  if (m.token) write(w.key("token"), *m.token);
  w.member("ttl_ms", m.ttl_ms);
  if (m.listing) write(w.key("listing"), *m.listing);
  w.end_object();
  return w.take();
}

std::string encode(const SegmentDigests& m) {
  json::Writer w;
  w.begin_object().member("segment_bytes", m.segment_bytes).key("blocks").begin_array();
  for (const auto& block : m.blocks) {
    if (block) {
      w.value(to_hex16(*block));
    } else {
      w.null();
    }
  }
  w.end_array().end_object();
  return w.take();
}

std::string encode(const MoveReports& m) {
  json::Writer w;
  w.begin_object().key("moves").begin_array();
  for (const MoveReport& report : m.moves) write(w, report);
  w.end_array();
  if (m.disk != DiskUse{}) {
    w.member("data_bytes", m.disk.data).member("available_bytes", m.disk.available);
    w.member("total_bytes", m.disk.total);
  }
  write_release(w, m.release);
  if (m.partitions_missing != 0) w.member("partitions_missing", m.partitions_missing);
  if (m.ingress) {
    w.member("draining", m.ingress->draining);
    w.member("produce_in_flight", m.ingress->produce_in_flight);
    w.member("dispatch_backlog", m.ingress->dispatch_backlog);
  }
  if (m.host) {
    w.member("time_ms", m.host->time).member("previous_secret", m.host->previous_secret);
    w.key("certificates").begin_array();
    for (const ExpiringCertificate& c : m.host->certificates) {
      w.begin_object().member("use", c.use).member("subject", fitted(c.subject));
      w.member("expires_ms", c.expires).end_object();
    }
    w.end_array();
  }
  w.end_object();
  return w.take();
}

std::string encode(const HeartbeatAgeAnswer& m) {
  json::Writer w;
  w.begin_object().member("silent_ms", m.silent_ms).member("term", m.term).end_object();
  return w.take();
}

std::string encode(const SourceStatus& m) {
  json::Writer w;
  w.begin_object()
      .member("bytes", m.bytes)
      .member("write_bytes_per_second", m.write_bytes_per_second)
      .member("commits", m.commits)
      .member("slow_commits", m.slow_commits)
      .end_object();
  return w.take();
}

std::string encode(const SweepStatus& m) {
  json::Writer w;
  w.begin_object().member("pending", m.pending).end_object();
  return w.take();
}

std::string encode(const Receipt& m) {
  json::Writer w;
  write(w, m);
  return w.take();
}

Result<Listing> decode_listing(std::string_view body) {
  return decode_move<Listing>("the listing", body, [](MoveFields& f, Listing& m) { read(f, m); });
}

Result<FreezeRequest> decode_freeze_request(std::string_view body) {
  return decode_move<FreezeRequest>("the freeze request", body,
                                    [](MoveFields& f, FreezeRequest& m) {
                                      read(f, m.move);
                                      read_token(f, m.token);
                                      if (f.has("expect_hwm"))
                                        f.position("expect_hwm", m.expect_hwm.emplace());
                                      if (m.expect_hwm && !m.token)
                                        f.fail("expect_hwm", "without a token");
                                    });
}

Result<FreezeAnswer> decode_freeze_answer(std::string_view body) {
  return decode_move<FreezeAnswer>("the freeze response", body, [](MoveFields& f, FreezeAnswer& m) {
    read_token(f, m.token);
    f.span("ttl_ms", m.ttl_ms);
    if (!f.has("listing")) return;
    f.nested("listing", f.object("listing"), [&](MoveFields& l) { read(l, m.listing.emplace()); });
  });
}

Result<SegmentDigests> decode_segment_digests(std::string_view body) {
  return decode_move<SegmentDigests>("the digests", body, [](MoveFields& f, SegmentDigests& m) {
    f.field("segment_bytes", m.segment_bytes, kSegmentBytesMax);
    f.each("blocks", kDigestsMax, [&](json::Value v) {
      auto& block = m.blocks.emplace_back();
      if (v.is(json::Kind::null)) return;
      if (v.is(json::Kind::string)) block = parse_hex16(v.as_string());
      if (!block) f.fail("blocks", "contains an invalid digest");
    });
  });
}

Result<MoveReports> decode_move_reports(std::string_view body) {
  return decode_move<MoveReports>("the report of moves", body, [](MoveFields& f, MoveReports& m) {
    f.each("moves", kMoveReportsMax, [&](json::Value v) {
      f.nested("moves", v, [&](MoveFields& r) { read(r, m.moves.emplace_back()); });
    });
    read_release(f, m.release);
    if (f.has("partitions_missing")) f.count("partitions_missing", m.partitions_missing);
    if (f.has("dispatch_backlog")) {
      IngressStatus& ingress = m.ingress.emplace();
      f.field("draining", ingress.draining);
      f.count("produce_in_flight", ingress.produce_in_flight);
      f.count("dispatch_backlog", ingress.dispatch_backlog);
    }
    if (f.has("time_ms")) {
      HostStatus& host = m.host.emplace();
      f.field("time_ms", host.time).field("previous_secret", host.previous_secret);
      f.objects("certificates", kCertificateUsesMax, [&](json::Fields& item) {
        ExpiringCertificate& c = host.certificates.emplace_back();
        item.field("use", c.use, kWordBytesMax).field("subject", c.subject, kTextBytesMax);
        item.field("expires_ms", c.expires);
      });
    }
    if (!f.has("total_bytes")) return;
    f.count("data_bytes", m.disk.data).count("available_bytes", m.disk.available);
    f.count("total_bytes", m.disk.total);
  });
}

Result<HeartbeatAgeAnswer> decode_heartbeat_age_answer(std::string_view body) {
  return decode_move<HeartbeatAgeAnswer>("the heartbeat age response", body,
                                         [](MoveFields& f, HeartbeatAgeAnswer& m) {
                                           f.span("silent_ms", m.silent_ms).count("term", m.term);
                                         });
}

Result<SourceStatus> decode_source_status(std::string_view body) {
  return decode_move<SourceStatus>("the source's status", body, [](MoveFields& f, SourceStatus& m) {
    f.count("bytes", m.bytes)
        .count("write_bytes_per_second", m.write_bytes_per_second)
        .count("commits", m.commits)
        .count("slow_commits", m.slow_commits);
  });
}

Result<SweepStatus> decode_sweep_status(std::string_view body) {
  return decode_move<SweepStatus>("the sweep's status", body, [](MoveFields& f, SweepStatus& m) {
    f.field("pending", m.pending);
  });
}

}  // namespace narad::wire
