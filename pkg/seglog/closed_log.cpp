#include "pkg/seglog/closed_log.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"

namespace narad::seglog {

Result<ClosedLog> view_closed(FileSystem& fs, const std::string& directory) {
  NARAD_TRY(const std::vector<std::string> names, fs.list(directory));
  std::vector<SegmentInfo> segments;
  Offset settled_below{0}, stand_ins_end{0};
  for (const std::string& name : names) {  // sorted, and so are the bases
    settled_below = parse_log_file_name(name, kSettledSuffix).value_or(settled_below);
    stand_ins_end = parse_log_file_name(name, kStandInsSuffix).value_or(stand_ins_end);
    const std::optional<Offset> base = parse_log_file_name(name, kSegmentSuffix);
    if (!base) continue;
    NARAD_TRY(const FileStat stat, fs.stat(join_path(directory, name)));
    if (!segments.empty()) segments.back().end = *base;
    segments.push_back({*base, *base, stat.size, stat.mtime});
  }
  if (segments.empty()) return Error(Errc::not_found, cat(directory, " has no segment"));
  const auto file = read_file(fs, join_path(directory, kHwmName), two_slot::kFileBytes);
  const HwmValue stored =
      file ? decode_hwm_file(file.value()).value.value_or(HwmValue{}) : HwmValue{};

  ClosedLog log{{}, stored.hwm, stored.clean};
  log.view.log = stored.log;
  log.view.settled_below = settled_below;
  log.view.stand_ins_end = stand_ins_end;
  log.view.active = segments.back();
  log.view.active.end = log.view.hwm = std::max(stored.hwm, segments.back().base);
  segments.pop_back();
  log.view.sealed = std::make_shared<const std::vector<SegmentInfo>>(std::move(segments));
  return log;
}

}  // namespace narad::seglog
