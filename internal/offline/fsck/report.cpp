#include "internal/offline/fsck/report.h"

#include <algorithm>

#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::fsck {
namespace {

std::string describe(const Finding& finding) {
  std::string out = cat(to_string(finding.kind), ": ", printable(finding.where, false), ": ",
                        printable(finding.what, false), "\n");
  std::string spans;
  const auto add = [&](std::string_view unit, const std::optional<Span>& span) {
    if (span) spans += cat(spans.empty() ? "    " : ", ", describe(unit, *span));
  };
  add("byte", finding.bytes);
  add("offset", finding.offsets);
  add("record", finding.sequences);
  if (!spans.empty()) out += spans + "\n";
  if (finding.remedy.empty()) return out;
  return cat(out, "    what to do: ", printable(finding.remedy, false), "\n");
}

void write_json(json::Writer& out, const Finding& finding) {
  out.begin_object()
      .member("kind", to_string(finding.kind))
      .member("code", to_string(finding.code))
      .member("where", finding.where)
      .member("what", finding.what);
  if (!finding.remedy.empty()) out.member("remedy", finding.remedy);
  if (finding.in_copy) out.member("in_copy", true);
  if (finding.bytes) write_json(out.key("bytes"), *finding.bytes);
  if (finding.offsets) write_json(out.key("offsets"), *finding.offsets);
  if (finding.sequences) write_json(out.key("sequences"), *finding.sequences);
  out.end_object();
}

constexpr std::pair<std::string_view, std::uint64_t Counters::*> kCounters[] = {
    {"files", &Counters::files},
    {"bytes_read", &Counters::bytes_read},
    {"topics", &Counters::topics},
    {"partitions", &Counters::partitions},
    {"segments", &Counters::segments},
    {"segments_resumed", &Counters::segments_resumed},
    {"remote_segments", &Counters::remote_segments},
    {"remote_bytes", &Counters::remote_bytes},
    {"objects", &Counters::objects},
    {"wal_segments", &Counters::wal_segments},
    {"wal_records", &Counters::wal_records},
    {"wal_records_pending", &Counters::wal_records_pending},
    {"mirror_files", &Counters::mirror_files},
    {"mirror_records", &Counters::mirror_records}};

}  // namespace

std::string_view to_string(Kind kind) {
  switch (kind) {
    case Kind::note:
      return "note";
    case Kind::problem:
      return "problem";
    case Kind::unchecked:
      return "unchecked";
  }
  return "unknown";
}

Finding& Report::add(Finding finding) {
  ++counts_[static_cast<std::size_t>(finding.kind)];
  damaged_ = damaged_ || (finding.kind == Kind::problem && !is_about_copy(finding.code));
  PathCount& path = per_path_[{finding.where, finding.kind}];
  if (++path.seen <= kFindingsPerPathMax) return findings_.emplace_back(std::move(finding));
  const std::size_t omitted = path.seen - kFindingsPerPathMax;
  if (omitted == 1) {
    path.summary = findings_.size();
    findings_.emplace_back(finding.kind, Code::findings_omitted, finding.where, "");
  }
  findings_[path.summary].what =
      cat("has ", counted_with_commas(omitted, "more finding"), " of this kind, not listed");
  return omitted_.emplace(std::move(finding));
}
Finding& Report::note(Code code, std::string where, std::string what) {
  return add({Kind::note, code, std::move(where), std::move(what)});
}
Finding& Report::problem(Code code, std::string where, std::string what) {
  return add({Kind::problem, code, std::move(where), std::move(what)});
}
Finding& Report::unchecked(Code code, std::string where, std::string what) {
  return add({Kind::unchecked, code, std::move(where), std::move(what)});
}
Finding& Report::unchecked(std::string where, const Error& error) {
  return unchecked(Code::unreadable, std::move(where), cat("could not be checked: ", error.text()));
}

void Report::merge(Report other) {
  std::ranges::move(other.findings_, std::back_inserter(findings_));
  std::ranges::move(other.copies, std::back_inserter(copies));
  for (std::size_t n = 0; n < std::size(counts_); ++n) counts_[n] += other.counts_[n];
  for (const auto& [name, counter] : kCounters) counters.*counter += other.counters.*counter;
  damaged_ = damaged_ || other.damaged_;
}

void Report::edit(const std::function<void(Finding&)>& change) {
  for (Finding& finding : findings_) change(finding);
}

void Report::turn_into_notes(const std::function<bool(Finding&)>& is_harmless) {
  damaged_ = false;
  for (Finding& finding : findings_) {
    if (finding.kind != Kind::problem) continue;
    if (is_harmless(finding)) {
      finding.kind = Kind::note;
      --counts_[static_cast<std::size_t>(Kind::problem)];
      ++counts_[static_cast<std::size_t>(Kind::note)];
    } else if (!is_about_copy(finding.code)) {
      damaged_ = true;
    }
  }
}

int Report::result() const {
  return (count(Kind::problem) > 0 ? kProblems : kClean) |
         (count(Kind::unchecked) > 0 ? kUnchecked : kClean) | (repaired ? kRepaired : kClean) |
         (interrupted ? kInterrupted : kClean);
}

std::string Report::verdict() const {
  const std::size_t problems = count(Kind::problem);
  const std::size_t unchecked = count(Kind::unchecked);
  std::string out;
  const auto add = [&](const std::string& part) { out += cat(out.empty() ? "" : "; ", part); };
  if (problems > 0) add(counted_with_commas(problems, "problem"));
  if (unchecked > 0) add(cat(counted_with_commas(unchecked, "thing"), " could not be checked"));
  if (!out.empty()) return out;
  const auto others = static_cast<std::size_t>(std::ranges::count_if(
      copies, [](const Copy& copy) { return copy.kind != CopyKind::partition; }));
  if (others == 0 && counters.segments_resumed == 0) return "clean";
  add("no problems");
  if (others > 0) add(cat(counted_with_commas(others, "copy", "copies"), " that no node serves"));
  if (counters.segments_resumed > 0) {
    add(cat(counted_with_commas(counters.segments_resumed, "segment was", "segments were"),
            " verified by an earlier run and not read again"));
  }
  return out;
}

std::string Report::text() const {
  std::string out;
  for (const Copy& copy : copies) out += describe(copy);
  for (const Finding& finding : findings_) out += describe(finding);
  std::string checked = counted_with_commas(counters.partitions, "partition");
  checked += cat(" with ", counted_with_commas(counters.segments, "segment"));
  if (counters.remote_segments > 0) {
    checked += cat(" and ", counted_with_commas(counters.remote_segments, "remote segment"), " (",
                   format_bytes(counters.remote_bytes), ")");
  }
  if (counters.objects > 0) {
    checked += cat(", ", counted_with_commas(counters.objects, "object"), " in the store");
  }
  checked += cat(", ", counted_with_commas(counters.wal_segments, "WAL segment"));
  if (counters.wal_segments > 0) {
    checked += cat(" with ", counted_with_commas(counters.wal_records, "intact record"), ", ",
                   counters.wal_records_pending, " of them not yet dispatched");
  }
  if (counters.mirror_files > 0) {
    checked += cat(", ", counted_with_commas(counters.mirror_files, "mirror file"), " with ",
                   counted_with_commas(counters.mirror_records, "intact record"));
  }
  return cat(out, "checked: ", checked, "; ", counted_with_commas(counters.files, "file"), ", ",
             format_bytes(counters.bytes_read), " read\n", verdict(), "\n");
}

std::string Report::json() const {
  json::Writer out;
  out.begin_object().member("version", 1).member("result", result());
  out.member("clean", (result() & ~kRepaired) == kClean).member("damaged", damaged_);
  out.key("findings").begin_array();
  for (const Finding& finding : findings_) write_json(out, finding);
  out.end_array().key("copies").begin_array();
  for (const Copy& copy : copies) write_json(out, copy);
  out.end_array().key("checked").begin_object();
  for (const auto& [name, counter] : kCounters) out.member(name, counters.*counter);
  return out.end_object().end_object().take();
}

}  // namespace narad::fsck
