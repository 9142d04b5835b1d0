#include "internal/offline/salvage/compare.h"

#include <algorithm>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::salvage {
namespace {

// Nodes exchange fingerprints, so these seeds must not change.
constexpr std::uint64_t kHighSeed = 0x6e61726164667031;  // "naradfp1"
constexpr std::uint64_t kLowSeed = 0x9e3779b97f4a7c15;

bool inside(const Extent& extent, Offset at) { return extent.first <= at && at < extent.end; }
bool same_log(LogId a, LogId b) { return a == b && a != LogId(0); }

Verdict verdict_of(Presence a, Presence b, bool same) {
  if (a == Presence::unreadable || b == Presence::unreadable) return Verdict::unreadable;
  if (a != b) return a == Presence::record ? Verdict::only_a : Verdict::only_b;
  return same ? Verdict::equal : Verdict::differ;
}

}  // namespace

Fingerprint fingerprint(std::string_view key, std::string_view payload, UnixMillis commit_time) {
  const auto hash = [&](std::uint64_t seed) {
    seed ^= static_cast<std::uint64_t>(commit_time.value());
    return xxh3(as_bytes(payload), xxh3(as_bytes(key), seed));
  };
  return {hash(kHighSeed), hash(kLowSeed)};
}

bool may_hold(const Extent& other, const Record& record) {
  return same_log(other.log, record.log) && inside(other, Offset(record.number));
}

bool holds(const Extent& other, const FingerprintPage& page, const Record& record) {
  if (!may_hold(other, record)) return false;
  const Offset offset(record.number);
  const auto entry =
      std::ranges::lower_bound(page.records, offset, {}, &FingerprintPage::Entry::offset);
  return entry != page.records.end() && entry->offset == offset &&
         entry->fingerprint == fingerprint(record.key, record.payload, record.time);
}

std::string_view to_string(Presence presence) {
  switch (presence) {
    case Presence::record:
      return "record";
    case Presence::unreadable:
      return "unreadable";
    case Presence::expired:
      return "expired";
    case Presence::absent:
      return "absent";
  }
  return "unknown";
}

std::string_view to_string(Verdict verdict) {
  switch (verdict) {
    case Verdict::equal:
      return "equal";
    case Verdict::differ:
      return "differ";
    case Verdict::only_a:
      return "only_a";
    case Verdict::only_b:
      return "only_b";
    case Verdict::unreadable:
      return "unreadable";
  }
  return "unknown";
}

// What one side has at the offsets from at_ up to `to`. A record is a stretch of its own.
struct Comparison::Stretch {
  Presence presence = Presence::absent;
  Offset to{0};
  Fingerprint fingerprint{};
};

Comparison::Comparison(Extent a, Extent b)
    : a_{a, {}, 0}, b_{b, {}, 0}, at_(std::min(a.first, b.first)), end_(std::max(a.end, b.end)) {
  at_ = std::min(at_, end_);
  advance();
}

std::optional<Comparison::Need> Comparison::need() const {
  if (inside(a_.extent, at_) && !a_.page.covers(at_)) return Need{Side::a, at_};
  if (inside(b_.extent, at_) && !b_.page.covers(at_)) return Need{Side::b, at_};
  return std::nullopt;
}

Result<void> Comparison::feed(FingerprintPage page) {
  const std::optional<Need> needed = need();
  if (!needed || !page.covers(needed->from)) {
    return Error(Errc::invalid_argument,
                 cat("a page of fingerprints does not cover the needed offset ", at_));
  }
  Offset lowest = page.from;
  for (const FingerprintPage::Entry& entry : page.records) {
    if (entry.offset < lowest || entry.offset >= page.to) {
      return Error(Errc::invalid_argument,
                   cat("a page of fingerprints lists offset ", entry.offset, " out of order"));
    }
    lowest = entry.offset.next();
  }
  Input& input = needed->side == Side::a ? a_ : b_;
  input.page = std::move(page);
  input.next = 0;
  advance();
  return ok();
}

Comparison::Stretch Comparison::stretch(Input& input) const {
  if (at_ < input.extent.first) return {Presence::expired, std::min(input.extent.first, end_)};
  if (at_ >= input.extent.end) return {Presence::absent, end_};
  const auto& records = input.page.records;
  while (input.next < records.size() && records[input.next].offset < at_) ++input.next;
  const Offset next = input.next < records.size() ? records[input.next].offset : input.page.to;
  if (next == at_) return {Presence::record, at_.next(), records[input.next].fingerprint};
  return {Presence::unreadable, std::min(next, input.extent.end)};
}

void Comparison::advance() {
  while (at_ < end_ && !need()) {
    const Stretch a = stretch(a_);
    const Stretch b = stretch(b_);
    const Offset from = std::exchange(at_, std::min(a.to, b.to));
    if (!inside(a_.extent, from) && !inside(b_.extent, from)) continue;
    const bool same = same_log(a_.extent.log, b_.extent.log) && a.fingerprint == b.fingerprint;
    const ComparedRange range{from, at_, verdict_of(a.presence, b.presence, same), a.presence,
                              b.presence};
    ComparedRange* last = ranges_.empty() ? nullptr : &ranges_.back();
    if (last != nullptr && last->to == from && last->verdict == range.verdict &&
        last->a == range.a && last->b == range.b) {
      last->to = at_;
    } else {
      ranges_.push_back(range);
    }
  }
}

std::vector<ComparedRange> Comparison::take() {
  std::vector<ComparedRange> finished = std::exchange(ranges_, {});
  if (at_ < end_ && !finished.empty()) {
    ranges_.push_back(finished.back());
    finished.pop_back();
  }
  return finished;
}

void Comparison::check_invariants() const {
  NARAD_ASSERT(at_ <= end_);
  NARAD_ASSERT(need().has_value() == (at_ < end_));
  Offset lowest{0};
  for (const ComparedRange& range : ranges_) {
    NARAD_ASSERT(lowest <= range.from && range.from < range.to && range.to <= at_);
    lowest = range.to;
  }
}

}  // namespace narad::salvage
