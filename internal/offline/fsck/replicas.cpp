// Compares the committed frames of two replicas of a partition. A frame's header holds the checksum
// of its payload, so only headers are read. Damage is left to the check of each replica.
#include <algorithm>
#include <optional>

#include "internal/offline/fsck/survey.h"
#include "pkg/base/text.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/names.h"

namespace narad::fsck {
namespace {

// Iterates over the frames of one segment file that have an intact header.
class HeaderCursor {
 public:
  HeaderCursor(File& file, std::uint64_t bytes, LogId log, Offset base)
      : source_(file, seglog::kScanWindow, bytes),
        scanner_(source_, {.log = log,
                           .expected = base,
                           .bytes = bytes,
                           .verify_from = seglog::kNoOffset,
                           .name = {}}) {}

  // Returns false at the end, and after an error.
  bool next() {
    for (;;) {
      const Result<bool> more = scanner_.next();
      if (!more || !more.value()) return false;
      if (frame().kind == seglog::ScanItem::Kind::frame) return true;
    }
  }
  const seglog::ScanItem& frame() const { return scanner_.item(); }
  std::uint64_t end() const { return scanner_.position(); }

 private:
  seglog::FileSource source_;
  seglog::SegmentScanner scanner_;
};

// Returns the offset of the first frames below `committed` that overlap and are not the same.
std::optional<Offset> first_difference(HeaderCursor& a, HeaderCursor& b, Offset committed) {
  for (bool more = a.next() && b.next(); more;) {
    const Offset from = std::min(a.frame().from, b.frame().from);
    if (from >= committed) break;
    if (a.end() <= b.frame().at) {
      more = a.next();
    } else if (b.end() <= a.frame().at) {
      more = b.next();
    } else if (a.frame().at == b.frame().at && a.frame().header == b.frame().header) {
      more = a.next() && b.next();
    } else {
      return from;
    }
  }
  return std::nullopt;
}

}  // namespace

void compare_replicas(Unit& unit, const Unit& other, bool after_promotion) {
  const std::optional<LogId> log = unit.copy.log;
  if (!log || !other.copy.log) return;
  const auto report = [&](std::string_view what) {
    Finding finding{
        after_promotion ? Kind::note : Kind::problem, Code::replicas_differ, unit.copy.path,
        cat("and the replica on node ", other.copy.node, " are both in sync, but ", what)};
    finding.remedy = after_promotion
                         ? "none needed if a promotion gave those records up: the follower then "
                           "quarantines its log"
                         : "keep a copy of both directories, and compare them with narad fsck "
                           "diff. When the nodes start, they keep one of the two logs";
    unit.report.add(std::move(finding));
  };
  if (log != other.copy.log) return report("they hold different logs");

  Counters counters;
  ReadOnlyFs own_fs(*unit.fs, counters);
  ReadOnlyFs other_fs(*other.fs, counters);
  const Offset committed = std::min(unit.copy.committed_end, other.copy.committed_end);
  const auto names = own_fs.list(unit.copy.path);
  for (const std::string& name : names ? names.value() : std::vector<std::string>()) {
    const auto base = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    if (!base || *base >= committed) continue;
    const auto own_file = own_fs.open(join_path(unit.copy.path, name), OpenMode::read);
    const auto other_file = other_fs.open(join_path(other.copy.path, name), OpenMode::read);
    if (!own_file || !other_file) continue;
    const auto own_bytes = own_file.value()->size();
    const auto other_bytes = other_file.value()->size();
    if (!own_bytes || !other_bytes) continue;
    HeaderCursor ours(*own_file.value(), own_bytes.value(), *log, *base);
    HeaderCursor theirs(*other_file.value(), other_bytes.value(), *log, *base);
    if (const auto offset = first_difference(ours, theirs, committed)) {
      report(cat("their committed records differ from offset ", *offset, " on"));
      break;
    }
  }
  unit.report.counters.bytes_read += counters.bytes_read;
  for (const ReadOnlyFs* fs : {&own_fs, &other_fs}) {
    if (!fs->first_error()) continue;
    unit.report.unchecked(
        Code::unreadable, unit.copy.path,
        cat("could not be compared with another replica: ", fs->first_error()->text()));
  }
}

}  // namespace narad::fsck
