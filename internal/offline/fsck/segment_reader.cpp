#include "internal/offline/fsck/segment_reader.h"

#include <algorithm>

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/seglog/digest.h"
#include "pkg/seglog/file_source.h"
#include "pkg/seglog/segment_age.h"

namespace narad::fsck {
namespace {

constexpr std::uint64_t kReceiptSeed = 0;  // as in Staging::receipt()

// Reads a segment, and digests its first `wanted` bytes as they pass. A scan that verifies payloads
// reads every byte in order, so finish() usually has nothing left to read.
class DigestingSource final : public seglog::ByteSource {
 public:
  DigestingSource(File& file, const Segment& segment, LogId log, std::uint64_t wanted)
      : source_(file, kScanWindowBytes, segment.bytes()), wanted_(wanted) {
    if (wanted > 0) digester_.emplace(log);
  }

  Result<ByteView> at(std::uint64_t at, std::size_t want, bool sequential) override {
    Result<ByteView> view = source_.at(at, want, sequential);
    if (done_ == wanted_ || !view) return view;
    const std::uint64_t end = std::min(at + view.value().size(), wanted_);
    if (at <= done_ && done_ < end) {
      digester_->update(view.value().subspan(done_ - at, end - done_));
      done_ = end;
    }
    return view;
  }

  // Returns the source to scan. With small frames, a call through this class costs measurable time.
  seglog::ByteSource& for_scan() {
    if (wanted_ == 0) return source_;
    return *this;
  }

  Result<std::vector<std::uint64_t>> finish() {
    while (done_ < wanted_) {
      NARAD_TRY(const ByteView view, at(done_, 1, true));
      if (view.empty()) break;
    }
    return digester_ ? digester_->digests() : std::vector<std::uint64_t>();
  }

 private:
  seglog::FileSource source_;
  const std::uint64_t wanted_;
  std::uint64_t done_ = 0;
  std::optional<seglog::BlockDigester> digester_;
};

}  // namespace

seglog::ScanOptions scan_options(const Segment& segment, LogId log) {
  seglog::ScanOptions options;
  options.log = log;
  options.expected = segment.base;
  options.bytes = segment.bytes();
  options.name = segment.path;
  return options;
}

SegmentReader::SegmentReader(Context& in, const std::vector<Segment>& segments,
                             std::optional<MoveReceipt> receipt)
    : in_(in), receipt_(receipt) {
  if (!receipt || receipt->bytes == 0) {
    unverifiable_ = "it covers no bytes";
  } else if (!in.options.payloads) {
    unverifiable_ = "--quick does not read all bytes";
  } else if (!segments.empty() && segments.front().base > receipt->first) {
    unverifiable_ = "retention has removed some of its segments";
  } else {
    receipt_left_ = receipt->bytes;
  }
}

SegmentReader::Outcome SegmentReader::read(const Segment& segment, seglog::ScanOptions options,
                                           const Take& take) {
  Worker& worker = in_.worker;
  Outcome outcome;
  outcome.end = segment.base;
  if (worker.stopped) return outcome;
  const std::uint64_t receipt_bytes = std::min(receipt_left_, segment.bytes());
  receipt_left_ -= receipt_bytes;
  const SegmentKey key{options.log,     segment.base,    options.end,
                       segment.file.id, segment.bytes(), segment.file.mtime};
  IntactSegment summary;
  if (worker.earlier != nullptr) {
    const auto known = worker.earlier->find(key);
    outcome.resumed = known != worker.earlier->end() &&
                      known->second.first_commit >= last_commit_ &&
                      known->second.digests.empty() == (receipt_bytes == 0);
    if (outcome.resumed) summary = known->second;
  }
  if (outcome.resumed) {
    ++in_.report.counters.segments_resumed;
    outcome.whole = true;
    outcome.end = summary.end;
    outcome.records = summary.end.minus(segment.base);
    last_commit_ = summary.last_commit;
  } else if (worker.progressed && worker.monitor.should_stop && worker.monitor.should_stop()) {
    worker.stopped = true;
    return outcome;
  } else {
    flawed_ = false;
    const std::size_t problems = in_.report.count(Kind::problem);
    outcome.whole = scan(segment, std::move(options), take, receipt_bytes, outcome, summary);
    if (!outcome.whole && receipt_bytes > 0) unverifiable_ = "a segment could not be read";
    if (outcome.whole && !flawed_ && in_.report.count(Kind::problem) == problems) {
      worker.progressed = true;
      if (worker.earlier != nullptr) worker.intact[key] = summary;
    }
  }
  worker.advance(segment.bytes(), !outcome.resumed);
  ByteWriter digests(digests_);
  for (const std::uint64_t digest : summary.digests) digests.u64(digest);
  return outcome;
}

bool SegmentReader::scan(const Segment& segment, seglog::ScanOptions options, const Take& take,
                         std::uint64_t receipt_bytes, Outcome& outcome, IntactSegment& summary) {
  const auto failed = [&](const Error& error) {
    // The scanner's own error is the only one that has no errno.
    if (error.code() == Errc::unavailable && error.os_errno() == 0) {
      report_newer_format(in_, segment.path);
    } else {
      in_.report.unchecked(segment.path, error);
    }
    return false;
  };
  auto file = in_.fs.open(segment.path, OpenMode::read);
  if (!file) return failed(file.error());
  DigestingSource source(*file.value(), segment, options.log, receipt_bytes);
  seglog::SegmentScanner scanner(source.for_scan(), std::move(options));
  summary.first_commit = last_commit_;
  for (;;) {
    auto more = scanner.next();
    if (!more) return failed(more.error());
    if (!more.value()) break;
    const seglog::ScanItem& item = scanner.item();
    if (item.kind == seglog::ScanItem::Kind::frame) {
      if (item.at == 0) summary.first_commit = item.header.commit_time;
      check_time(segment, item);
      outcome.end = item.to;
      outcome.records += item.to.minus(item.from);
    } else {
      flawed_ = true;
      damage_in_receipt_ = damage_in_receipt_ || item.at < receipt_bytes || receipt_left_ > 0;
    }
    take(item);
  }
  auto digests = source.finish();
  if (!digests) return failed(digests.error());
  summary.digests = std::move(digests).value();
  summary.end = outcome.end;
  summary.last_commit = last_commit_;
  return true;
}

void SegmentReader::check_time(const Segment& segment, const seglog::ScanItem& item) {
  // A node lowers the time only by more than the tolerance, after its clock was ahead.
  if (item.header.commit_time >= last_commit_ ||
      item.header.commit_time.plus(seglog::kClockToleranceMs) < last_commit_) {
    last_commit_ = item.header.commit_time;
    return;
  }
  Finding& f = in_.report.problem(
      Code::commit_time_backwards, segment.path,
      cat("has a commit time that goes backwards: ", format_rfc3339(item.header.commit_time),
          " after ", format_rfc3339(last_commit_)));
  f.bytes = Span{item.at, item.at + item.bytes};
  f.offsets = Span{item.from.value(), item.to.value()};
}

void SegmentReader::judge_receipt(Copy& copy) {
  if (!copy.marker) return;
  CopyMarker& marker = *copy.marker;
  if (in_.worker.stopped) unverifiable_ = "the check was stopped";
  marker.receipt_why = unverifiable_;
  if (!unverifiable_.empty()) return;
  if (receipt_left_ == 0 && xxh3(digests_, kReceiptSeed) == receipt_->digest) {
    marker.receipt = ReceiptState::matches;
    return;
  }
  marker.receipt = ReceiptState::differs;
  if (damage_in_receipt_) {
    marker.receipt_why = "some of the bytes are damaged";
    return;
  }
  marker.receipt_why = receipt_left_ > 0 ? cat(receipt_left_, " of its bytes are missing")
                                         : std::string("the bytes have another digest");
  // A move that took its copy back continues to copy, and rewrites the marker only at the end.
  if (is_staged(copy.kind)) return;
  Finding& f = in_.report.problem(Code::receipt_mismatch, copy.path,
                                  cat("does not hold the bytes that move ", marker.move_id,
                                      " delivered: ", marker.receipt_why));
  f.offsets = marker.receipt_offsets;
  f.remedy = cat("keep any copy that node ", marker.source,
                 " still has, and compare the two with narad fsck diff");
}

}  // namespace narad::fsck
