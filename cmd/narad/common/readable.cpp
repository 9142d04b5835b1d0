#include "cmd/narad/common/readable.h"

#include <algorithm>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/outline.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/text.h"
#include "pkg/json/fields.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

using json::Kind;

// The figures of a partition that only a program needs.
constexpr std::string_view kTechnicalFigures[] = {
    "segments",    "oldest_offset",  "next_offset",   "oldest_segment_at", "consumer_offset",
    "owner_epoch", "preferred_node", "replica_nodes", "acked_ahead"};

// Returns a text such as "produce:a,b consume:a".
std::string grant_list_text(json::Value grants) {
  std::string text;
  for (std::size_t i = 0; i < grants.size(); ++i) {
    const Fields grant(grants.element(i));
    text += cat(i == 0 ? "" : " ", grant.text("action"));
    char separator = ':';
    for (const std::string& pattern : grant.texts("patterns"))
      text += cat(std::exchange(separator, ','), pattern);
  }
  return text;
}

// Writes a member whose name has a unit, or that is a time. Returns false for any other.
bool write_quantity(json::Writer& w, std::string_view name, std::int64_t number) {
  constexpr std::int64_t kLastSecond = 253'402'300'799;  // of the year 9999
  const auto write = [&](std::string_view unit, const std::string& text) {
    w.member(name.substr(0, name.size() - unit.size()), text);
    return true;
  };
  if (name.ends_with("_at_ms"))
    return write("_ms", time_text(std::clamp<std::int64_t>(number / 1000, 0, kLastSecond)));
  if (name.ends_with("_at"))
    return write("", time_text(std::clamp<std::int64_t>(number, 0, kLastSecond)));
  if (name == "retention_ms" && number <= 0) return write("_ms", "forever");
  if (number < 0) return false;
  if (name.ends_with("_ms"))
    return write("_ms", readable_duration(std::chrono::milliseconds(number)));
  return name.ends_with("_bytes") &&
         write("_bytes", format_bytes(static_cast<std::uint64_t>(number)));
}

// The parser bounds the depth of the recursion.
// NOLINTNEXTLINE(misc-no-recursion)
void write_readable(json::Writer& w, json::Value value, bool is_partition) {
  if (value.is(Kind::array)) {
    w.begin_array();
    for (std::size_t i = 0; i < value.size(); ++i)
      write_readable(w, value.element(i), is_partition);
    w.end_array();
    return;
  }
  if (!value.is(Kind::object)) {
    w.raw(value.raw());
    return;
  }
  w.begin_object();
  for (std::size_t i = 0; i < value.size(); ++i) {
    const auto [name, member] = value.member(i);
    if (member.is(Kind::null) || member.raw() == R"("")" || name == "warnings" ||
        (is_partition && std::ranges::count(kTechnicalFigures, name) > 0))
      continue;
    const auto number = json::as<std::int64_t>(member);
    if (name == "schema") {
      w.member(name, std::string_view("see narad topic schema"));
    } else if (name == "grants" && member.is(Kind::array)) {
      w.member(name, grant_list_text(member));
    } else if (!number || !write_quantity(w, name, *number)) {
      write_readable(w.key(name), member, name == "partition_stats");
    }
  }
  w.end_object();
}

}  // namespace

std::optional<std::string> readable_outline(std::string body) {
  constexpr std::size_t kDepthMax = 200;
  const auto document = json::Document::parse(std::move(body), kDepthMax);
  if (!document) return std::nullopt;
  json::Writer w;
  write_readable(w, document.value().root(), false);
  return outline(w.take());
}

}  // namespace narad::cli
