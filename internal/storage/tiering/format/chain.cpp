#include "internal/storage/tiering/format/chain.h"

#include <algorithm>
#include <iterator>
#include <unordered_map>

#include "pkg/base/assert.h"

namespace narad::tiering {
namespace {

// Returns a segment that ends at `end` and is or is not given up, or null.
const RemoteSegment* ending_at(const std::vector<RemoteSegment>& known, Offset end, bool given_up) {
  const auto found = std::ranges::find_if(
      known, [&](const RemoteSegment& s) { return s.given_up() == given_up && s.end == end; });
  return found == known.end() ? nullptr : &*found;
}

OffsetSpan missing_before(const std::vector<RemoteSegment>& known, Offset start, Offset end) {
  for (const RemoteSegment& s : known) {
    if (s.end < end) start = std::max(start, s.end);
  }
  return {start, end};
}

const RemoteSegment* holding(const std::vector<RemoteSegment>& segments, Offset offset) {
  const auto at = std::ranges::upper_bound(segments, offset, {}, &RemoteSegment::end);
  return at != segments.end() && at->base <= offset ? &*at : nullptr;
}

using SegmentsById = std::unordered_map<std::uint64_t, const RemoteSegment*>;

Chain walk_back(const RemoteLog& remote, const std::vector<RemoteSegment>& known,
                const SegmentsById& by_id) {
  Chain chain;
  Offset covered = remote.end;  // the chain has the offsets from here on
  const RemoteSegment* later = nullptr;
  for (;;) {
    const auto named = by_id.find(later == nullptr ? remote.last : later->previous);
    const RemoteSegment* s = named == by_id.end() ? nullptr : named->second;
    if (s != nullptr && (s->end < covered || (later != nullptr && s->end >= later->end)))
      s = nullptr;
    if (s == nullptr && covered > remote.start) {
      // Offsets that were given up do not name the segment before them.
      if (later != nullptr && later->given_up()) s = ending_at(known, covered, false);
      if (s == nullptr) s = ending_at(known, covered, true);
    }
    if (s == nullptr || s->end <= remote.start) break;
    chain.segments.push_back(*s);
    covered = std::min(covered, s->base);
    later = s;
  }
  std::ranges::reverse(chain.segments);
  if (covered > remote.start) chain.missing = missing_before(known, remote.start, covered);
  return chain;
}

}  // namespace

const RemoteSegment* Chain::find(Offset offset) const { return holding(segments, offset); }
const RemoteSegment* Chain::find_detached(Offset offset) const { return holding(detached, offset); }

Chain chain_of(const RemoteLog& remote, const std::vector<RemoteSegment>& known) {
  SegmentsById by_id;
  for (const RemoteSegment& s : known) by_id.emplace(id_of(s), &s);
  Chain chain = walk_back(remote, known, by_id);
  RemoteLog rest = remote;
  for (OffsetSpan missing = chain.missing; !missing.empty() && missing.from > remote.start;) {
    const RemoteSegment* last = ending_at(known, missing.from, false);
    const auto is_rival = [&](const RemoteSegment& s) {
      return !s.given_up() && s.end == missing.from && s != *last;
    };
    if (last == nullptr || std::ranges::any_of(known, is_rival)) break;
    rest.end = last->end;
    rest.last = id_of(*last);
    const Chain earlier = walk_back(rest, known, by_id);
    chain.detached.insert(chain.detached.begin(), earlier.segments.begin(), earlier.segments.end());
    missing = earlier.missing;
  }
  return chain;
}

const RemoteSegment* successor_of(const RemoteLog& remote, LogId log,
                                  const std::vector<RemoteSegment>& known) {
  const auto rank = [&](const RemoteSegment& s) {
    if (s.given_up()) return 0;
    return s.previous == remote.last ? 2 : 1;
  };
  const RemoteSegment* best = nullptr;
  for (const RemoteSegment& s : known) {
    if (s.base > remote.end || s.end <= remote.end || (!s.given_up() && s.log != log)) continue;
    if (best == nullptr || rank(s) > rank(*best)) best = &s;
  }
  return best;
}

RemoteLog with_segment(RemoteLog remote, const RemoteSegment& segment) {
  NARAD_ASSERT(segment.base <= remote.end && remote.end < segment.end);
  remote.end = segment.end;
  remote.last = id_of(segment);
  ++remote.segments;
  remote.bytes += segment.object_bytes();
  return remote;
}

// An upload that was repeated leaves two objects with the same predecessor, of which only one has a
// successor. So every branch is followed, and the longest wins.
RemoteLog with_unrecorded(RemoteLog remote, const std::vector<RemoteSegment>& known) {
  std::vector<RemoteSegment> later;
  std::ranges::copy_if(known, std::back_inserter(later),
                       [&](const RemoteSegment& s) { return !s.given_up() && s.end > remote.end; });
  std::ranges::sort(later, {}, [](const RemoteSegment& s) { return std::pair(s.end, id_of(s)); });
  // Objects are deleted only when they have expired.
  if (remote.empty() && !later.empty()) {
    remote.start = remote.end =
        std::max(remote.end, std::ranges::min(later, {}, &RemoteSegment::base).base);
  }
  std::unordered_map<std::uint64_t, RemoteLog> ending_with{{remote.last, remote}};
  RemoteLog longest = remote;
  for (const RemoteSegment& s : later) {
    const auto before = ending_with.find(s.previous);
    if (before == ending_with.end() && !remote.empty()) continue;
    const RemoteLog from = before != ending_with.end() ? before->second : remote;
    if (s.base > from.end || s.end <= from.end) continue;
    longest = ending_with[id_of(s)] = with_segment(from, s);
  }
  return longest;
}

RemoteLog starting_at(RemoteLog remote, const Chain& chain, Offset start) {
  remote.start = std::max(remote.start, start);
  remote.end = std::max(remote.end, start);
  remote.segments = remote.bytes = 0;
  if (remote.empty()) remote.last = 0;
  for (const RemoteSegment& s : chain.segments) {
    if (s.end <= remote.start) continue;
    ++remote.segments;
    remote.bytes += s.object_bytes();
  }
  return remote;
}

std::vector<OffsetSpan> missing_spans(const RemoteLog& remote,
                                      const std::vector<RemoteSegment>& listed) {
  std::vector<OffsetSpan> spans;
  for (RemoteLog rest = remote; rest.start < rest.end;) {
    const Chain chain = chain_of(rest, listed);
    if (chain.complete()) break;
    spans.insert(spans.begin(), chain.missing);
    rest.end = chain.missing.from;
    const RemoteSegment* before = ending_at(listed, rest.end, false);
    rest.last = before != nullptr ? id_of(*before) : 0;
  }
  return spans;
}

RemoteLog remote_log_of(RemoteLog remote, const std::vector<RemoteSegment>& listed) {
  const RemoteSegment* last = nullptr;
  for (const RemoteSegment& s : listed) {
    if (s.given_up()) continue;
    remote.start = last == nullptr ? s.base : std::min(remote.start, s.base);
    if (last == nullptr || std::pair(s.written, s.end) > std::pair(last->written, last->end))
      last = &s;
  }
  if (last == nullptr) return remote;
  remote.end = last->end;
  remote.last = id_of(*last);
  remote = with_unrecorded(remote, listed);  // in case a clock was set back
  return starting_at(remote, chain_of(remote, listed), remote.start);
}

bool is_given_up(OffsetSpan offsets, const std::vector<RemoteSegment>& listed) {
  return std::ranges::any_of(listed, [&](const RemoteSegment& s) {
    return s.given_up() && s.base <= offsets.from && offsets.to <= s.end;
  });
}

OffsetSpan with_missing_after(OffsetSpan offsets, Offset limit,
                              const std::vector<RemoteSegment>& listed) {
  for (const RemoteSegment& s : listed) {
    if (s.end > offsets.to) limit = std::min(limit, s.base);
  }
  return {offsets.from, std::max(offsets.to, limit)};
}

Offset end_of_older(const Chain& chain, UnixMillis cutoff, UnixMillis now) {
  Offset end{0};
  for (const RemoteSegment& s : chain.segments) {
    if (s.given_up() || s.written > now) continue;
    if (s.written >= cutoff) break;
    end = s.end;
  }
  return end;
}

UnixMillis estimate_commit(const RemoteSegment& s, Offset offset) {
  if (offset > s.base && offset.next() == s.end) return s.written;
  const double part =
      static_cast<double>(offset.minus(s.base)) / static_cast<double>(s.end.minus(s.base));
  const std::int64_t first = std::min(s.first_commit, s.written).value();
  return UnixMillis(
      first + static_cast<std::int64_t>(part * static_cast<double>(s.written.value() - first)));
}

}  // namespace narad::tiering
