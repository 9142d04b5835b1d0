#include "cmd/narad/common/format.h"

#include <cstdio>
#include <ctime>

#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr std::int64_t kDayS = 86'400;

std::string two(std::int64_t n) { return n < 10 ? cat('0', n) : cat(n); }

std::string time_of_day(std::int64_t unix_s) {
  std::int64_t s = ((unix_s % kDayS) + kDayS) % kDayS;
  return cat(two(s / 3600), ':', two(s / 60 % 60), ':', two(s % 60), ".000");
}

std::string fixed(double value, int digits) {
  char buffer[64];
  std::snprintf(buffer, sizeof buffer, "%.*f", digits, value);
  return buffer;
}

}  // namespace

std::string left(std::string_view text, std::size_t width) {
  std::string out(text);
  if (out.size() < width) out.resize(width, ' ');
  return out;
}
std::string right(std::string_view text, std::size_t width) {
  std::size_t pad = text.size() < width ? width - text.size() : 0;
  return std::string(pad, ' ') + std::string(text);
}

std::string hex_dump(std::string_view bytes) {
  constexpr std::size_t kRow = 16;
  std::string out;
  for (std::size_t at = 0; at < bytes.size(); at += kRow) {
    std::string_view row = bytes.substr(at, kRow);
    char offset[16];
    std::snprintf(offset, sizeof offset, "%08zx", at);
    out += offset;
    for (std::size_t i = 0; i < kRow; ++i) {
      if (i % 8 == 0) out += ' ';
      out += i < row.size() ? cat(' ', to_hex(as_bytes(row.substr(i, 1)))) : std::string("   ");
    }
    out += "  |";
    for (char c : row) out += c >= 0x20 && c < 0x7f ? c : '.';
    out += "|\n";
  }
  return out;
}

std::string message_line(const client::Received& m, std::int64_t utc_offset_s, bool for_terminal) {
  auto shown = [&](std::string_view text, bool keep_lines) {
    return for_terminal ? printable(text, keep_lines) : std::string(text);
  };
  std::string line = cat("[p", m.partition, " @", m.offset, "]");
  if (!is_utf8(m.key)) {
    line += cat(" key=", to_hex(as_bytes(m.key)), " (binary)");
  } else if (!m.key.empty()) {
    line += cat(" key=", shown(m.key, false));
  }
  if (m.timestamp_s != 0) line += cat(' ', time_of_day(m.timestamp_s + utc_offset_s));
  if (!is_utf8(m.payload)) {
    return cat(line, " (binary, ", m.payload.size(), " bytes)\n", hex_dump(m.payload));
  }
  line += ' ';
  auto document = json::Document::parse(m.payload, json::kPayloadDepthMax);
  bool quoted = document && document.value().root().is(json::Kind::string);
  std::string_view text =
      quoted ? document.value().root().as_string() : std::string_view(m.payload);
  return cat(line, shown(text, true), "\n");
}

std::string raw_line(const client::Received& m, bool for_terminal) {
  bool text = is_utf8(m.payload) && !json::is_payload(m.payload);
  std::string line = text ? json::quote(m.payload) : m.payload;
  return cat(for_terminal ? printable(line, true) : line, "\n");
}

void write_message_members(json::Writer& w, const client::Received& m, bool with_handle) {
  w.member("topic", m.topic).member("partition", m.partition);
  w.member("offset", m.offset);
  if (!is_utf8(m.key)) {
    w.member("key", to_base64(as_bytes(m.key))).member("key_encoding", "base64");
  } else if (!m.key.empty()) {
    w.member("key", m.key);
  }
  if (json::is_payload(m.payload)) {
    const bool one_line = m.payload.find_first_of("\r\n") == std::string::npos;
    w.key("payload").raw(one_line ? m.payload : json::compact(m.payload).value_or("null"));
  } else if (is_utf8(m.payload)) {
    w.member("payload", m.payload);
  } else {
    w.member("payload", to_base64(as_bytes(m.payload))).member("payload_encoding", "base64");
  }
  w.member("timestamp", m.timestamp_s);
  if (with_handle && !m.receipt_handle.empty()) w.member("receipt_handle", m.receipt_handle);
  if (m.delivery_count != 0) w.member("delivery_count", m.delivery_count);
  if (with_handle && m.lease_expires_at_ms != 0)
    w.member("lease_expires_at_ms", m.lease_expires_at_ms);
  if (!m.id.empty()) w.member("id", m.id.text());
  if (!m.deduplication_id.empty()) w.member("deduplication_id", m.deduplication_id);
  if (!m.headers.empty()) client::write_headers(w.key("headers"), m.headers);
  if (m.dead_letter) client::write_dead_letter(w.key("dead_letter"), *m.dead_letter);
}

std::string json_line(const client::Received& m, bool with_handle) {
  json::Writer w;
  write_message_members(w.begin_object(), m, with_handle);
  return cat(w.end_object().take(), "\n");
}

std::string backlog_text(const client::Backlog& b) {
  std::string text = cat(b.ready, " ready, ", b.in_flight, " leased, ", b.delayed, " delayed");
  if (b.exhausted > 0) text += cat(", ", b.exhausted, " waiting for the dead-letter topic");
  if (b.complete()) return text;
  return cat(text, "; incomplete, because ",
             counted(b.partitions_unavailable, "partition is", "partitions are"), " unavailable");
}

std::string unavailable_text(std::string_view topic, const client::PartitionStats& p) {
  const std::string what = cat("partition ", p.index, " of ", topic, " is unavailable: ");
  if (p.owner_node.empty()) return cat(what, "it has no owner");
  return cat(what, "its owner ", p.owner_node, " is ",
             p.owner_liveness == "unknown" ? "not a member of the cluster" : p.owner_liveness);
}

std::string short_duration(nanoseconds d) {
  if (d >= milliseconds(1)) return format_duration(std::chrono::round<milliseconds>(d));
  return format_duration(std::chrono::round<microseconds>(d));
}

std::string readable_duration(std::chrono::milliseconds d) {
  constexpr std::pair<std::int64_t, std::string_view> kUnits[] = {
      {86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1'000, "s"}, {1, "ms"}};
  std::string text;
  std::int64_t left = d.count();
  for (const auto& [ms, unit] : kUnits) {
    if (left >= ms) text += cat(left / ms, unit);
    left %= ms;
  }
  return text.empty() ? "0s" : text;
}

std::string rate_text(std::uint64_t count, nanoseconds d) {
  if (d.count() <= 0) return "0";
  return fixed(static_cast<double>(count) / (static_cast<double>(d.count()) / 1e9), 0);
}

std::string short_bytes(std::uint64_t bytes) {
  constexpr std::string_view kUnits = "KMGTPE";
  if (bytes < 1024) return cat(bytes, 'B');
  double value = static_cast<double>(bytes) / 1024;
  std::size_t unit = 0;
  while (value >= 1024 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  return cat(fixed(value, 1), kUnits[unit], "iB");
}

std::int64_t local_utc_offset_s() {
  std::time_t now = std::time(nullptr);
  std::tm local{};
  ::localtime_r(&now, &local);
  return local.tm_gmtoff;
}

std::string rate_of(std::uint64_t bytes_per_second) {
  return cat(short_bytes(bytes_per_second), "/s");
}

}  // namespace narad::cli
