#include "internal/storage/delivery/fair/offset_queue.h"

#include <span>

#include "pkg/base/assert.h"

namespace narad::delivery {
namespace {
constexpr std::size_t kEncodedRunBytesMax = 20;
}  // namespace

void OffsetQueue::push(OffsetRun run) {
  NARAD_ASSERT(run.begin < run.end && (empty() || run.begin >= tail_.end));
  const bool has_one_run = head_.end == tail_.end;
  if (empty()) {
    head_ = tail_ = run;
  } else if (run.begin == tail_.end) {
    tail_.end = run.end;
    if (has_one_run) head_.end = run.end;
  } else {
    if (!has_one_run) {
      // Doubling would leave a third of the memory unused.
      if (encoded_.capacity() - encoded_.size() < kEncodedRunBytesMax)
        encoded_.reserve(encoded_.size() + encoded_.size() / 4 + 2 * kEncodedRunBytesMax);
      ByteWriter out(encoded_);
      out.varint(2 * tail_.begin.minus(encoded_end_) + (tail_.count() > 1 ? 1 : 0));
      if (tail_.count() > 1) out.varint(tail_.count());
    }
    encoded_end_ = tail_.end;
    tail_ = run;
  }
  size_ += run.count();
}

OffsetRun OffsetQueue::run_after(OffsetRun run, std::size_t& at) const {
  if (at == encoded_.size()) return tail_;
  ByteReader in(std::span(encoded_).subspan(at));
  const std::uint64_t first = in.varint();
  const Offset begin = run.end.plus(first / 2);
  const OffsetRun next{begin, begin.plus(first % 2 == 1 ? in.varint() : 1)};
  at = encoded_.size() - in.remaining();
  return next;
}

void OffsetQueue::pop_below(Offset end) {
  if (end >= tail_.end) {
    *this = {};
    return;
  }
  for (; head_.end <= end; head_ = run_after(head_, read_)) size_ -= head_.count();
  if (head_.begin < end) {
    size_ -= end.minus(head_.begin);
    head_.begin = end;
  }
  if (read_ < kEncodedRunBytesMax || read_ <= encoded_.size() / 4) return;
  encoded_ = std::vector(encoded_.begin() + static_cast<std::ptrdiff_t>(read_), encoded_.end());
  read_ = 0;
}

std::vector<OffsetRun> OffsetQueue::runs(std::size_t most) const {
  std::vector<OffsetRun> out;
  if (empty() || most == 0) return out;
  out.push_back(head_);
  for (std::size_t at = read_; out.size() < most && out.back().end != tail_.end;)
    out.push_back(run_after(out.back(), at));
  return out;
}

}  // namespace narad::delivery
