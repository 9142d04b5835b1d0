#include "internal/offline/fsck/copy.h"

#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::fsck {
namespace {

std::string_view in_words(CopyKind kind) {
  constexpr std::string_view kWords[] = {"partition",
                                         "stale copy of a partition",
                                         "copy that a move has installed, before the flip",
                                         "copy of a replica that is moving to this disk",
                                         "staging directory of a move",
                                         "quarantined partition",
                                         "quarantined staging directory of a move",
                                         "partition of a quarantined topic"};
  return kWords[static_cast<int>(kind)];
}

std::string_view to_string(ReceiptState state) {
  constexpr std::string_view kNames[] = {"matches", "differs", "not_checked"};
  return kNames[static_cast<int>(state)];
}

std::string describe_identity(const Copy& copy) {
  std::string text;
  const auto add = [&](const std::string& part) { text += cat(text.empty() ? "" : ", ", part); };
  if (!copy.topic.empty()) add(cat("topic ", copy.topic));
  if (copy.partition) add(cat("partition ", *copy.partition));
  if (copy.incarnation) add(cat("incarnation ", to_hex16(copy.incarnation->value())));
  if (copy.log) add(cat("log ", to_hex16(copy.log->value())));
  if (copy.replicated) add("replicated");
  if (!copy.node.empty()) add(cat("on node ", copy.node));
  return text;
}

std::string describe_contents(const Copy& copy) {
  std::string text = cat(copy.read_whole ? "" : "at least ", describe_records(copy));
  if (copy.records > 0) {
    text += cat(", ", describe("offset", {copy.first_offset.value(), copy.end_offset.value()}));
  }
  text += cat(", ", format_bytes(copy.bytes));
  if (copy.cut_bytes > 0) text += cat("; ", format_bytes(copy.cut_bytes), " more outside the log");
  return text;
}

std::string describe_consumer(const Copy& copy) {
  if (!copy.consumer_position) return "no position is stored";
  std::string text = cat("at offset ", *copy.consumer_position);
  if (copy.acked_ahead == 0) return text;
  return cat(text, ", with ", counted_with_commas(copy.acked_ahead, "later record"), " acked");
}

std::string describe_receipt(const CopyMarker& marker) {
  const Span offsets = marker.receipt_offsets;
  const std::string text = cat(counted_with_commas(offsets.to - offsets.from, "record"), ", ",
                               format_bytes(marker.receipt_bytes), "; ");
  if (marker.receipt == ReceiptState::matches) return text + "matches the bytes";
  const bool differs = marker.receipt == ReceiptState::differs;
  return cat(text, differs ? "does not match: " : "not checked: ", marker.receipt_why);
}

std::string describe_stranded(const Copy& copy) {
  if (!copy.stranded) {
    return "not known; to find out, give the owner's copy of the partition as another PATH";
  }
  const Stranded& stranded = *copy.stranded;
  if (stranded.records == 0 && stranded.against.empty()) return "none";
  std::string text =
      stranded.records == 0 ? "none" : counted_with_commas(stranded.records, "record");
  std::uint64_t listed = 0;
  for (const Span& span : stranded.offsets) {
    text += cat(", ", describe("offset", span));
    listed += span.to - span.from;
  }
  if (listed < stranded.records) text += " and more";
  if (!stranded.against.empty()) return cat(text, " (compared with ", stranded.against, ")");
  return text + " (by the quarantine note; give the owner's copy as another PATH to verify it)";
}

void write_marker(json::Writer& out, const CopyMarker& marker) {
  out.key("marker")
      .begin_object()
      .member("move_id", marker.move_id)
      .member("source", marker.source)
      .member("destination", marker.destination)
      .member("force_promoted", marker.force_promoted)
      .member("promoted_hwm", marker.promoted_hwm)
      .member("installed_at", format_rfc3339(marker.installed_at));
  out.key("receipt")
      .begin_object()
      .member("first_offset", marker.receipt_offsets.from)
      .member("end_offset", marker.receipt_offsets.to)
      .member("bytes", marker.receipt_bytes)
      .member("state", to_string(marker.receipt));
  if (!marker.receipt_why.empty()) out.member("why", marker.receipt_why);
  out.end_object().end_object();
}

}  // namespace

std::string describe(std::string_view unit, Span span) {
  if (span.to <= span.from + 1) return cat(unit, " ", span.from);
  return cat(unit, "s ", span.from, " to ", span.to - 1);
}

void write_json(json::Writer& out, Span span) {
  out.begin_object().member("from", span.from).member("to", span.to).end_object();
}

std::string_view to_string(CopyKind kind) {
  constexpr std::string_view kNames[] = {"partition",
                                         "stale",
                                         "installed",
                                         "incoming",
                                         "staging",
                                         "quarantined_partition",
                                         "quarantined_staging",
                                         "quarantined_topic"};
  return kNames[static_cast<int>(kind)];
}

std::string describe_records(const Copy& copy) {
  if (!copy.move || !copy.move->records_expected) {
    return counted_with_commas(copy.records, "record");
  }
  return cat(with_commas(copy.records), " of ",
             counted_with_commas(*copy.move->records_expected, "record"));
}

std::string describe(const Copy& copy) {
  constexpr std::size_t kLabelColumns = 14;
  std::string out = cat("copy: ", printable(copy.path, false), "\n");
  const auto line = [&](std::string label, std::string_view text) {
    if (text.empty()) return;
    label.resize(kLabelColumns, ' ');
    out += cat("    ", label, printable(text, false), "\n");
  };
  line("kind:", cat(in_words(copy.kind), copy.unfinished() ? ", unfinished" : ""));
  line("belongs to:", describe_identity(copy));
  if (is_quarantined(copy.kind)) {
    line("quarantined:",
         copy.quarantined_at ? format_rfc3339(*copy.quarantined_at) : "not recorded");
    line("why:", copy.why.empty() ? "not recorded" : copy.why);
  }
  line("holds:", describe_contents(copy));
  if (const auto& remote = copy.remote) {
    line("remote:", cat(counted_with_commas(remote->segments, "segment"), ", ",
                        describe("offset", remote->offsets), ", ", format_bytes(remote->bytes)));
  }
  line("consumer:", describe_consumer(copy));
  if (copy.move) line("staged by:", cat("move ", copy.move->id, " from node ", copy.move->source));
  if (const auto& marker = copy.marker) {
    line("move marker:",
         cat("move ", marker->move_id, " from node ", marker->source, " to node ",
             marker->destination, marker->force_promoted ? ", force-promoted" : ", installed",
             " at high watermark ", marker->promoted_hwm, ", ",
             format_rfc3339(marker->installed_at)));
    line("receipt:", describe_receipt(*marker));
  }
  if (is_quarantined(copy.kind) || copy.kind == CopyKind::stale) {
    line("stranded:", describe_stranded(copy));
  }
  line("salvage:", copy.salvaged);
  line("next:", copy.next_command);
  return out;
}

void write_json(json::Writer& out, const Copy& copy) {
  const auto text = [&](std::string_view name, const std::string& value) {
    if (!value.empty()) out.member(name, value);
  };
  out.begin_object()
      .member("path", copy.path)
      .member("kind", to_string(copy.kind))
      .member("first_offset", copy.first_offset)
      .member("end_offset", copy.end_offset)
      .member("records", copy.records)
      .member("bytes", copy.bytes)
      .member("cut_bytes", copy.cut_bytes)
      .member("read_whole", copy.read_whole)
      .member("unfinished", copy.unfinished());
  text("node", copy.node);
  text("topic", copy.topic);
  if (copy.partition) out.member("partition", *copy.partition);
  if (copy.incarnation) out.member("incarnation", to_hex16(copy.incarnation->value()));
  if (copy.log) out.member("log", to_hex16(copy.log->value()));
  if (copy.replicated) out.member("replicated", true);
  text("why", copy.why);
  if (copy.quarantined_at) out.member("quarantined_at", format_rfc3339(*copy.quarantined_at));
  if (copy.consumer_position) {
    out.member("consumer_position", *copy.consumer_position)
        .member("acked_ahead", copy.acked_ahead);
  }
  if (const auto& remote = copy.remote) {
    out.key("remote").begin_object().member("first_offset", remote->offsets.from);
    out.member("end_offset", remote->offsets.to).member("segments", remote->segments);
    out.member("bytes", remote->bytes).end_object();
  }
  if (const auto& move = copy.move) {
    out.key("move").begin_object().member("id", move->id).member("source", move->source);
    if (move->records_expected) out.member("records_expected", *move->records_expected);
    out.end_object();
  }
  if (copy.marker) write_marker(out, *copy.marker);
  if (const auto& stranded = copy.stranded) {
    out.key("stranded").begin_object().member("records", stranded->records);
    out.key("offsets").begin_array();
    for (const Span& span : stranded->offsets) write_json(out, span);
    out.end_array();
    text("against", stranded->against);
    out.end_object();
  }
  text("salvage", copy.salvaged);
  text("next_command", copy.next_command);
  out.end_object();
}

}  // namespace narad::fsck
