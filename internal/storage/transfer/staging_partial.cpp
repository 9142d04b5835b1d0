// Staging: finding the intact records of an incomplete copy, and cutting the copy after them.
#include "internal/storage/transfer/staging.h"
#include "pkg/base/assert.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/names.h"

namespace narad::transfer {
namespace {

constexpr std::size_t kSurveyWindow = 1u << 20;

// Records that the offsets from the copy's end so far up to `to` are missing.
void add_gap(CopyContents& copy, Offset to) {
  if (to <= copy.end) return;
  copy.missing_records += to.minus(copy.end);
  if (!copy.missing.empty() && copy.missing.back().to == copy.end) {
    copy.missing.back().to = to;
  } else if (copy.missing.size() < kMissingRangesMax) {
    copy.missing.push_back({copy.end, to});
  }
}

}  // namespace

Result<bool> Staging::survey_one(PartialCopy& copy) const {
  const Listing& listing = newest().listing;
  CopyContents& contents = copy.contents;
  if (!copy.scanned) {
    contents.end = listing.segments.empty() ? listing.hwm : listing.segments.front().base;
    contents.first = segments_.empty() ? contents.end : segments_.begin()->first;
    contents.source_hwm = highest_hwm();
    contents.acked_below = listing.frontier;
  }
  const auto next = copy.scanned ? segments_.upper_bound(*copy.scanned) : segments_.begin();
  if (next == segments_.end()) {
    add_gap(contents, contents.source_hwm);
    if (!contents.missing.empty() && contents.missing.front().from < listing.stand_ins_end &&
        listing.frontier < listing.settled_below)
      contents.older_lost_below = listing.settled_below;
    return false;
  }
  const auto& [base, segment] = *next;
  copy.scanned = base;
  NARAD_TRY(seglog::ScanOptions options, scan_of(base, segment));
  options.verify_from = Offset(0);
  NARAD_TRY(auto file, fs_.open(path(base), OpenMode::read));
  seglog::FileSource source(*file, kSurveyWindow, segment.bytes);
  seglog::SegmentScanner scanner(source, options);
  while (true) {
    NARAD_TRY(const bool more, scanner.next());
    if (!more) return true;
    const seglog::ScanItem& item = scanner.item();
    if (item.kind != seglog::ScanItem::Kind::frame) continue;
    if (item.to > listing.hwm) return true;  // a listing may include uncommitted frames
    add_gap(contents, item.from);
    contents.records += item.header.records;
    contents.end = item.to;
    copy.last = base;
    copy.last_bytes = item.at + item.bytes;
  }
}

Result<void> Staging::cut_after(const PartialCopy& copy) {
  NARAD_ASSERT(copy.last && segments_.contains(*copy.last));
  std::vector<Offset> later;
  for (auto s = segments_.upper_bound(*copy.last); s != segments_.end(); ++s) {
    later.push_back(s->first);
  }
  // Proof: these bytes hold no intact committed record, and this function's REQUIRES.
  if (!later.empty()) {
    NARAD_TRY(drop(later));
  }
  Segment& last = segments_.at(*copy.last);
  if (last.bytes > copy.last_bytes) {
    NARAD_TRY(cut(*copy.last, copy.last_bytes));
  }
  // Proof: the segment becomes the active one, so the digests of its sealed form no longer apply.
  last.summed = false;
  const std::string sum = seglog::log_file_name(*copy.last, seglog::kSumSuffix);
  auto removed = fs_.remove(join_path(directory_, sum));
  if (!removed && removed.error().code() != Errc::not_found) return removed.error();
  return ok();
}

}  // namespace narad::transfer
