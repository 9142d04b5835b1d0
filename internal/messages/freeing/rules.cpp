#include "internal/messages/freeing/rules.h"

#include <algorithm>
#include <tuple>

#include "internal/core/model/disks/disk_space.h"
#include "pkg/base/assert.h"

namespace narad::freeing {
namespace {

using seglog::SegmentInfo;

// A carry must free this share of the bytes that it writes. That bounds both the space that
// delayed messages hold, and how often they are written again.
constexpr std::uint64_t kCarryGainPercent = 400;
constexpr std::uint64_t kCarryGainPercentIfShort = 125;
// WALs and mirrors leave a share of a disk free. Freeing begins as much earlier, within this.
constexpr std::uint64_t kLeadBytesMax = std::uint64_t{2} << 30;
// An estimate for a segment below this part of a size limit is close enough.
constexpr std::uint64_t kMeasuredPartsOfLimit = 16;
// A deduplication window may hold this part of a size limit, or of a disk's spare bytes, in records
// that have left it. Many partitions share the disk.
constexpr std::uint64_t kWindowPartsOfLimit = 8, kWindowPartsOfSpare = 256;

std::uint64_t records_of(const SegmentInfo& segment) { return segment.end.minus(segment.base); }

std::uint64_t bytes_below(const SegmentInfo& segment, const LogFacts& log, Offset end) {
  return end <= segment.base ? 0 : SegmentSizes(segment, log.measures).below(end);
}

std::uint64_t settled_in(const SegmentInfo& segment, const LogFacts& log) {
  return settled_records(log.acks, {segment.base, segment.end});
}

std::uint64_t settled_bytes_in(const SegmentInfo& segment, const LogFacts& log) {
  return SegmentSizes(segment, log.measures).settled_below(segment.end, log.acks);
}

Offset frontier_of(const LogFacts& log) { return std::min(log.acks.frontier, log.end()); }

// Returns the lowest offset that a child or a repair still needs.
Offset needed_from(const LogFacts& log) {
  const Offset uncopied = log.slowest_child ? log.slowest_child->next : log.end();
  return std::min({uncopied, log.unreadable.value_or(log.end()), log.end()});
}

bool is_in_window(const SegmentInfo& segment, const LogFacts& log, const Terms& terms) {
  if (segment.end <= terms.window_from) return false;
  return segment.mtime > terms.window_after ||
         std::ranges::any_of(log.late_commits, [&](const LateCommit& late) {
           return late.begin < segment.end && late.at > terms.window_after;
         });
}

bool is_kept_for_replay(const SegmentInfo& segment, const Terms& terms) {
  return segment.mtime > terms.kept_after && segment.end > terms.kept_from;
}

// The active segment is judged by its first commit, or a steady trickle would keep it for ever.
bool is_ripe(const LogFacts& log, Terms terms) {
  SegmentInfo first_part = log.segments.back();
  first_part.mtime = log.active_since;
  for (Offset* from : {&terms.kept_from, &terms.window_from}) {
    if (first_part.base < *from) *from = first_part.end;
  }
  return is_old_enough(first_part, log, terms) &&
         (first_part.base < terms.wanted || log.active_since <= terms.sealed_until);
}

// A segment stays for a whole window after its last commit, so a seal comes too late once space is
// short.
bool is_too_large_for_window(const LogFacts& log, const Terms& terms) {
  const SegmentInfo& active = log.segments.back();
  const std::uint64_t most = std::min(terms.limit / kWindowPartsOfLimit,
                                      std::max(terms.spare / kWindowPartsOfSpare, terms.gain_min));
  return terms.frees && records_of(active) > 0 && active.bytes >= most &&
         active.mtime > terms.window_after;
}

// Whether nearly all of the segment lies below `end`. The rest is usually in flight.
bool is_mostly_below(const SegmentInfo& segment, const LogFacts& log, Offset end) {
  return records_of(segment) > 0 &&
         bytes_below(segment, log, end) * 4 >= bytes_below(segment, log, segment.end) * 3;
}

void plan_carry(const LogFacts& log, const Terms& terms, std::size_t first, Plan& plan) {
  const Offset frontier = frontier_of(log);
  const Offset limit = needed_from(log);
  std::uint64_t freed = 0, written = 0, passed = 0;
  std::uint64_t planned_freed = 0, planned_written = 0;
  bool fits = true;
  for (std::size_t i = first; i < log.segments.size() && frontier < limit; ++i) {
    SegmentInfo segment = log.segments[i];
    const bool active = i + 1 == log.segments.size();
    if (active ? !is_ripe(log, terms) : !is_old_enough(segment, log, terms) || segment.end > limit)
      break;
    const SegmentSizes sizes(segment, log.measures);
    const bool known = sizes.knows_position(limit) && sizes.knows_settled(log.acks);
    if (!known && fits && i >= log.objects && (!active || freed + segment.bytes >= terms.gain_min))
      plan.to_measure.push_back(segment);
    if (active && !is_mostly_below(segment, log, limit)) break;
    segment.bytes = sizes.below(limit);
    segment.end = std::min(segment.end, limit);
    const std::uint64_t unsettled = records_of(segment) - settled_in(segment, log);
    const std::uint64_t by_last_carry =
        known || sizes.is_measured() ? 0 : unsettled * terms.carried_bytes;
    written += std::max(segment.bytes - sizes.settled_below(limit, log.acks), by_last_carry);
    // A segment goes only after all of its copies are written.
    fits = fits && written - std::min(written, freed) <= terms.room;
    freed += segment.bytes;
    passed += sizes.below(std::min(frontier, limit));
    const bool is_short = segment.base < terms.wanted;
    const auto gain = is_short ? kCarryGainPercentIfShort : kCarryGainPercent;
    const auto is_worth = [&](std::uint64_t bytes) {
      return bytes * 100 >= written * gain && bytes - written >= terms.gain_min;
    };
    if (frontier >= segment.end || !is_worth(freed)) continue;
    // The finished work before a backlog must not pay for copying that backlog.
    if ((freed - planned_freed) * 100 < (written - planned_written) * gain) continue;
    if (!fits) {
      plan.lacks_room = true;
      break;
    }
    const bool may_wait = terms.is_redriven || (terms.floor_moves && !is_short);
    if (may_wait && !is_worth(freed - std::min(freed, passed))) {
      plan.awaits_floor = true;
      continue;
    }
    // A seal can wait while the sealed segments alone are worth a carry.
    if (active && plan.carry_below > Offset(0)) break;
    plan.carry_below = segment.end;
    plan.seal = active;
    planned_freed = freed;
    planned_written = written;
  }
  if (plan.carry_below > Offset(0)) plan.to_measure.clear();
}

// A size limit counts the bytes from the floor on.
void measure_for_limit(const LogFacts& log, const Terms& terms, Plan& plan) {
  for (std::size_t i = log.objects; i < log.segments.size(); ++i) {
    const SegmentInfo& segment = log.segments[i];
    if (segment.base >= frontier_of(log)) break;
    if (segment.end <= plan.floor || segment.bytes < terms.limit / kMeasuredPartsOfLimit) continue;
    const SegmentSizes sizes(segment, log.measures);
    if (!sizes.knows_position(plan.floor) || !sizes.knows_position(frontier_of(log)))
      plan.to_measure.push_back(segment);
  }
}

// Returns the settled bytes that only the window keeps.
HeldSpace find_held_by_window(const LogFacts& log, const Terms& terms, std::size_t first) {
  HeldSpace held{.by = HeldSpace::By::window, .offset = log.segments[first].base};
  for (std::size_t i = first; i < log.segments.size(); ++i) {
    const SegmentInfo& segment = log.segments[i];
    if (!is_in_window(segment, log, terms) || segment.base >= terms.wanted) break;
    held.bytes += settled_bytes_in(segment, log);
  }
  return held.bytes > 0 ? held : HeldSpace();
}

HeldSpace find_held(const LogFacts& log, const Terms& terms, std::size_t first, const Plan& plan) {
  const Offset floor = plan.floor;
  HeldSpace held{.offset = floor};
  for (std::size_t i = first; i < log.segments.size() && floor < log.end(); ++i) {
    if (!is_old_enough(log.segments[i], log, terms)) break;
    // The active segment would stay without the obstacle too, while it is being written.
    if (i + 1 == log.segments.size() && !is_ripe(log, terms)) break;
    held.bytes += settled_bytes_in(log.segments[i], log);
  }
  if (held.bytes == 0) return terms.frees ? find_held_by_window(log, terms, first) : HeldSpace();
  // No unsettled message is copied out of a segment that is needed anyway.
  const Offset needed = needed_from(log);
  if (terms.frees && !plan.lacks_room && needed < log.end() &&
      std::ranges::none_of(
          log.segments,
          [&](const SegmentInfo& segment) { return floor < segment.end && segment.end <= needed; }))
    held.offset = needed;
  if (log.unreadable == held.offset) {
    held.by = HeldSpace::By::unreadable;
  } else if (log.slowest_child && log.slowest_child->next == held.offset) {
    held.by = HeldSpace::By::child;
    held.child = log.slowest_child->child;
  } else if (terms.frees) {
    if (plan.awaits_floor) return {};
    held.by = plan.lacks_room ? HeldSpace::By::no_room : HeldSpace::By::many;
  } else {
    held.by = HeldSpace::By::message;
  }
  return held;
}

}  // namespace

Offset floor_of(const LogFacts& log) { return std::min(frontier_of(log), needed_from(log)); }

std::uint64_t settled_bytes(const LogFacts& log) {
  std::uint64_t bytes = 0;
  for (std::size_t i = log.objects; i < log.segments.size(); ++i)
    bytes += settled_bytes_in(log.segments[i], log);
  return bytes;
}

std::vector<Offset> cuts_of(const LogFacts& log) { return {floor_of(log), needed_from(log)}; }

bool is_old_enough(const SegmentInfo& segment, const LogFacts& log, const Terms& terms) {
  return (!is_kept_for_replay(segment, terms) || segment.base < terms.wanted) &&
         !is_in_window(segment, log, terms);
}

Plan plan_freeing(const LogFacts& log, const Terms& terms) {
  NARAD_ASSERT(log.objects < log.segments.size(), "the active segment is local");
  const Offset frontier = frontier_of(log);
  Plan plan{.floor = floor_of(log)};
  if (terms.fanout_only && log.slowest_child &&
      log.slowest_child->next > std::max({frontier, log.copied_from, terms.examined}))
    plan.copied = log.slowest_child->next;
  const SegmentInfo& active = log.segments.back();
  std::size_t next = 0;  // the first segment that stays
  for (; next + 1 < log.segments.size(); ++next) {
    const SegmentInfo& segment = log.segments[next];
    if (segment.end > plan.floor || !is_old_enough(segment, log, terms)) break;
    // An object makes no room on a disk, so it goes early only with a local segment.
    if (next >= log.objects || !is_kept_for_replay(segment, terms)) plan.free_below = segment.end;
  }
  plan.seal = active.bytes >= terms.gain_min && is_mostly_below(active, log, plan.floor) &&
              is_ripe(log, terms);
  plan.seal = plan.seal || is_too_large_for_window(log, terms);
  if (!plan.seal && terms.frees) plan_carry(log, terms, next, plan);
  if (plan.carry_below == Offset(0)) plan.held = find_held(log, terms, next, plan);
  measure_for_limit(log, terms, plan);
  // An object stays until the store has the copies of its messages, which a restore would lack.
  plan.awaits_upload = frontier < log.awaited_end && terms.wanted == Offset(0) &&
                       std::max(plan.free_below, plan.carry_below) > Offset(0);
  if (plan.awaits_upload) {
    plan.free_below = plan.carry_below = Offset(0);
    plan.seal = active.base < log.awaited_end;
  }
  if (terms.is_frozen) {
    plan.seal = false;
    plan.carry_below = Offset(0);
  }

  for (std::size_t i = next; i < log.segments.size(); ++i) {
    const SegmentInfo& segment = log.segments[i];
    const bool in_window = is_in_window(segment, log, terms);
    const Offset from = in_window ? segment.base : plan.floor;
    const std::uint64_t settled = i < log.objects ? 0 : bytes_below(segment, log, frontier);
    if (in_window && settled > 0 && !plan.in_window) plan.in_window = segment.mtime;
    plan.kept_bytes += settled - std::min(settled, bytes_below(segment, log, from));
    if (plan.waits_for || settled_in(segment, log) == 0) continue;
    if (&segment != &active && !is_old_enough(segment, log, terms)) {
      plan.waits_for = segment.mtime;
    } else if (&segment == &active && active.bytes >= terms.gain_min && !is_ripe(log, terms)) {
      plan.waits_for = log.active_since;
    }
  }
  NARAD_ASSERT(plan.free_below <= plan.floor, "freeing records that are still needed");
  NARAD_ASSERT(plan.carry_below <= needed_from(log), "a carry must free what it has copied");
  NARAD_ASSERT(plan.carry_below == Offset(0) || (terms.frees && plan.carry_below > frontier));
  return plan;
}

std::vector<SegmentInfo> segments_in_doubt(const LogFacts& log, delivery::OffsetRun range,
                                           const std::set<Offset>& marks) {
  std::vector<SegmentInfo> found;
  for (std::size_t i = log.objects; i + 1 < log.segments.size(); ++i) {
    const SegmentInfo& segment = log.segments[i];
    if (std::max(segment.base, range.begin) < std::min(segment.end, range.end) &&
        marks.lower_bound(segment.base) == marks.lower_bound(segment.end))
      found.push_back(segment);
  }
  return found;
}

void add_offers(const LogFacts& log, Terms terms, std::size_t replica, std::vector<Offer>& offers) {
  terms.wanted = log.end();
  const Offset floor = floor_of(log);
  UnixMillis written = kNoTime;
  for (const SegmentInfo& segment : log.segments) {
    const bool active = &segment == &log.segments.back();
    if (is_in_window(segment, log, terms)) {
      // It brings nothing yet, but without a seal it may never leave the window.
      // Without a trusted clock, the owner may also know more about its age than this replica.
      const bool may_go = active || terms.window_after == kNoTime;
      if (may_go && settled_bytes_in(segment, log) >= terms.gain_min)
        offers.push_back({.replica = replica, .end = log.end(), .written = kAnyTime});
      break;
    }
    const std::uint64_t bytes = settled_bytes_in(segment, log);
    written = std::max(written, segment.mtime);
    if (bytes == 0 || (active && bytes < terms.gain_min)) continue;
    const bool certain = active ? is_mostly_below(segment, log, floor) : segment.end <= floor;
    offers.push_back({replica, segment.end, written, bytes, certain});
  }
}

Offset end_that_fits(const LogFacts& log, std::uint64_t bytes) {
  std::uint64_t left = 0;
  for (const SegmentInfo& segment : log.segments) left += segment.bytes;
  Offset end{0};
  for (const SegmentInfo& segment : log.segments) {
    if (left <= bytes) break;
    if (records_of(segment) > 0 && settled_in(segment, log) == 0) return Offset(0);
    left -= segment.bytes;
    end = segment.end;
  }
  return end;
}

std::uint64_t certain_bytes(const std::vector<Offer>& offers) {
  std::uint64_t bytes = 0;
  for (const Offer& offer : offers) bytes += offer.certain ? offer.bytes : 0;
  return bytes;
}

std::vector<Offer> choose_offers(std::vector<Offer> offers, std::uint64_t bytes) {
  std::ranges::sort(offers, {}, [](const Offer& offer) {
    return std::tuple(!offer.certain, offer.written, offer.replica, offer.end);
  });
  std::size_t count = 0;
  // An uncertain offer may bring nothing, so it never makes up for another.
  for (std::uint64_t sum = 0; count < offers.size() && sum < bytes; ++count)
    sum += offers[count].certain ? offers[count].bytes : 0;
  offers.resize(count);
  return offers;
}

std::uint64_t room_on_followers(std::vector<Shortage> in_sync, std::size_t dispensable, Nanos now) {
  std::ranges::sort(in_sync, {}, &Shortage::available);
  const bool all_have_reported = std::ranges::any_of(in_sync, [now](const Shortage& shortage) {
    return now - shortage.first_reported >= kShortageReportTime;
  });
  const std::size_t needed = all_have_reported ? dispensable : 0;
  return needed < in_sync.size() ? in_sync[needed].available : UINT64_MAX;
}

bool may_gain_by_carry(const LogFacts& log) {
  const Offset limit = needed_from(log);
  return settled_records(log.acks, {std::max(frontier_of(log), log.oldest()), limit}) > 0;
}

std::uint64_t shortfall(std::uint64_t total, std::uint64_t available) {
  const std::uint64_t kept = kept_free_bytes(total), lead = std::min(kept, kLeadBytesMax);
  // Freeing half a lead more leaves time until the next round.
  return available < kept + lead ? kept + lead + lead / 2 - available : 0;
}

bool is_refusing(std::uint64_t total, std::uint64_t available) {
  constexpr std::uint64_t kWriteBytesMax = 32U << 20U;
  return !DiskRoom{total, available}.admits(std::min(kWriteBytesMax, total / 5));
}

}  // namespace narad::freeing
