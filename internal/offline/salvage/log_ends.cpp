#include "internal/offline/salvage/log_ends.h"

#include <algorithm>

#include "internal/core/model/topics/topic.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/names.h"

namespace narad::salvage {
namespace {

// Returns the offsets in the names with this suffix, ascending.
std::vector<Offset> offsets_in(const std::vector<std::string>& names, std::string_view suffix) {
  std::vector<Offset> offsets;
  for (const std::string& name : names) {
    if (const auto base = seglog::parse_log_file_name(name, suffix)) offsets.push_back(*base);
  }
  std::ranges::sort(offsets);
  return offsets;
}

}  // namespace

bool MissingStart::is_loss(UnixMillis now, std::optional<std::int64_t> retention_ms) const {
  if (retention_ms ? *retention_ms == 0 : contradicted) return true;
  if (last_commit <= UnixMillis(0)) return contradicted;
  return now.value() - last_commit.value() <= retention_ms.value_or(kRetentionMillisMin);
}

std::optional<MissingStart> find_missing_start(FileSystem& fs, const std::string& directory,
                                               const std::vector<std::string>& names,
                                               Offset copied_from) {
  const std::vector<Offset> segments = offsets_in(names, seglog::kSegmentSuffix);
  const std::vector<Offset> starts = offsets_in(names, seglog::kStartSuffix);
  const Offset from = std::max(copied_from, starts.empty() ? Offset(0) : starts.back());
  if (segments.empty() || segments.front() <= from) return std::nullopt;
  const Offset first = segments.front();
  MissingStart missing;
  missing.offsets = {from.value(), first.value()};
  missing.contradicted =
      !starts.empty() ||
      std::ranges::any_of(offsets_in(names, seglog::kSumSuffix),
                          [&](Offset sum) { return sum >= from && sum < first; });
  // The caller's own pass over the segment reports a control frame that cannot be read.
  const auto check = seglog::read_control(fs, join_path(directory, seglog::segment_name(first)));
  if (check && check.value().status == seglog::HeaderStatus::good) {
    missing.last_commit = check.value().control.commit_time;
  }
  return missing;
}

bool ends_with_sealed_segment(const std::vector<std::string>& names) {
  const std::vector<Offset> segments = offsets_in(names, seglog::kSegmentSuffix);
  const std::vector<Offset> sums = offsets_in(names, seglog::kSumSuffix);
  return !segments.empty() && !sums.empty() && sums.back() >= segments.back();
}

}  // namespace narad::salvage
