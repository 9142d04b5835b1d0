// Reports data whose absence leaves every remaining file intact.
#include <algorithm>

#include "internal/offline/fsck/survey.h"
#include "internal/offline/salvage/log_ends.h"
#include "pkg/base/text.h"

namespace narad::fsck {
namespace {

constexpr const char* kEmptyRemedy =
    "check the path, that its volume is mounted, and that a backup was unpacked completely";

void check_log_start(Unit& unit, UnixMillis now) {
  const Copy& copy = unit.copy;
  if (copy.kind != CopyKind::partition || copy.first_offset == Offset(0)) return;
  ReadOnlyFs fs(*unit.fs, unit.report.counters);
  const auto names = fs.list(copy.path);
  const Offset copied_from(copy.marker ? copy.marker->receipt_offsets.from : 0);
  const Offset expected_from = std::max(copied_from, unit.stored_end);
  const auto missing =
      names ? salvage::find_missing_start(fs, copy.path, names.value(), expected_from)
            : std::nullopt;
  if (!names || fs.first_error()) {
    unit.report.unchecked(copy.path, names ? *fs.first_error() : names.error());
    return;
  }
  std::optional<std::int64_t> retention_ms;
  if (unit.topic != nullptr) retention_ms = unit.topic->retention_ms;
  if (!missing || (retention_ms && !missing->is_loss(now, retention_ms))) return;
  const bool acked = copy.consumer_position.value_or(Offset(0)).value() >= missing->offsets.to;
  const bool needed = !acked || (unit.topic != nullptr && !unit.topic->children.empty());
  // Without a record of retention, a shorter retention in the past may explain the offsets. That
  // doubt counts only if nobody is waiting for them.
  const bool lost = missing->is_loss(now, retention_ms) && (needed || missing->contradicted);
  Finding& f = unit.report.add(
      {lost ? Kind::problem : Kind::note, Code::segments_missing, copy.path,
       cat("lacks its oldest segments, and nothing shows that retention removed them",
           acked ? "; their records were acked" : "; their records were not all acked")});
  f.offsets = Span{missing->offsets.from, missing->offsets.to};
  if (lost) {
    f.remedy =
        "take the backup again, or restore the segments from another one. Otherwise start the "
        "node: consumers skip these records";
  } else if (!retention_ms) {
    f.remedy = "check the whole data directory, whose metastore has the topic's retention";
  }
}

bool holds_data(const Unit& unit) {
  const Counters& counters = unit.report.counters;
  // A mirror directory is empty whenever all of its records have been dispatched.
  if (unit.type == Unit::Type::mirror && (unit.named || counters.mirror_files > 0)) return true;
  return unit.type == Unit::Type::metastore || counters.segments + counters.wal_segments > 0 ||
         unit.copy.kind != CopyKind::partition || unit.report.result() != kClean;
}

void report_empty_targets(Survey& survey) {
  const auto report = [](Report& to, const std::string& path) {
    if (to.result() != kClean) return;
    to.unchecked(Code::nothing_checked, path, "holds no partition log, WAL or metastore to check")
        .remedy = kEmptyRemedy;
  };
  for (const auto& node : survey.nodes) {
    const bool any = std::ranges::any_of(survey.units, [&](const Unit& unit) {
      return unit.node == node.get() && holds_data(unit);
    });
    if (!any) report(node->report, node->root());
  }
  if (survey.nodes.empty() && !survey.roots.empty() &&
      std::ranges::none_of(survey.units, holds_data)) {
    report(survey.report, survey.roots.front());
  }
}

}  // namespace

void report_absent_data(Survey& survey, const CheckOptions& options) {
  for (Unit& unit : survey.units) {
    if (options.now && unit.type == Unit::Type::copy) check_log_start(unit, *options.now);
  }
  if (options.require_data) report_empty_targets(survey);
}

}  // namespace narad::fsck
