#pragma once
// LogView is an immutable snapshot of a log's committed state, which jobs and threads may share
// freely. Every commit creates a new view. An old view stays correct, except that retention may
// have removed some of its files.
#include <memory>
#include <optional>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/seglog/marker.h"

namespace narad::seglog {

struct SegmentInfo {
  Offset base{0};
  Offset end{0};            // the next segment's base; the HWM for the active one
  std::uint64_t bytes = 0;  // committed; of a sealed segment, its file's size
  UnixMillis mtime{0};      // of a sealed segment, as last seen
  // Changes when the file is replaced by a fresh copy, or damaged bytes of it are restored.
  std::uint32_t generation = 0;
};

struct LogView {
  LogId log{0};
  std::shared_ptr<const std::vector<SegmentInfo>> sealed;  // ascending base; never null
  SegmentInfo active;
  // The high watermark: the exclusive end of the visible offsets. In a replicated log it is the end
  // of this replica's synced records, of which the last may not be committed yet.
  Offset hwm{0};
  std::shared_ptr<const Markers> markers = nullptr;  // null only in a view that no log made
  bool may_lack_markers = false;                     // damage may hide the last ones
  // The records below it are gone because they were freed, and not because they expired. A crash
  // may leave some of them in the log, and those count as any other.
  Offset settled_below{0};
  // The last frame of stand-ins, unless damage hides it. Its segment may have been removed.
  std::optional<Position> last_stand_ins = {};
  Offset stand_ins_end{0};  // by the file with kStandInsSuffix (names.h), or 0

  // Whether unsettled records were freed whose stand-ins have not arrived, or were cut off.
  bool lacks_stand_ins() const { return stand_ins_end > hwm; }
  // The base of the first segment. Stand-ins may keep earlier records readable.
  Offset oldest() const { return sealed->empty() ? active.base : sealed->front().base; }
  Position start() const { return {oldest(), 0, oldest()}; }
  Position end() const { return {active.base, active.bytes, hwm}; }
  std::size_t segments() const { return sealed->size() + 1; }
  // Returns the size of the records from `from` on. Within a segment, it is an estimate.
  std::uint64_t bytes_from(Offset from) const;
};
using LogViewPtr = std::shared_ptr<const LogView>;

}  // namespace narad::seglog
