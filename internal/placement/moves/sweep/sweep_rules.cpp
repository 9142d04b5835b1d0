#include "internal/placement/moves/sweep/sweep_rules.h"

#include <algorithm>

#include "internal/core/model/operations/quarantine_reason.h"
#include "pkg/base/text.h"
#include "pkg/seglog/format.h"
#include "pkg/seglog/segment_age.h"

namespace narad::moves {
namespace {

// A marker without the durable stamp does not show that its copy was synced, so the copy may be in
// the owner's page cache only.
constexpr std::uint64_t kUndurableGraceMs = 5 * 60 * 1000;
// A segment this close to expiry may already have been deleted at the owner.
constexpr std::int64_t kNearExpiryMs = 5 * 60 * 1000;
// Two headers: the control frame, and a frame behind it.
constexpr std::uint64_t kBytesBeforeARecord = 2 * seglog::kHeaderBytes;

Offset end_of(const LocalCopy& copy, std::size_t i) {
  return i + 1 < copy.segments.size() ? copy.segments[i + 1].base : copy.end;
}

bool expired(const LocalCopy& copy, std::size_t i, const SweepTerms& t, std::int64_t ahead_ms) {
  // Without the log id, the end of the last segment is unknown.
  if (t.remote.active() && copy.log && end_of(copy, i) <= t.remote.start) return true;
  const LocalSegment& s = copy.segments[i];
  const UnixMillis written = seglog::written_at({s.mtime, s.last_commit}, t.now);
  // The time of a padded segment is an upper bound, which may be ahead of a correct clock.
  const bool is_misdated = written > t.now.plus(seglog::kPaddedTimeLagMs);
  if (t.retention_ms <= 0 || !t.clock_trusted || is_misdated) return false;
  return t.now.value() - written.value() > t.retention_ms - ahead_ms;
}

bool has_records(const LocalCopy& copy, std::size_t i) {
  // Frame checksums depend on the log id. If that id is unknown, finding no valid frame does not
  // prove that the segment is empty.
  if (!copy.log && copy.segments[i].bytes > kBytesBeforeARecord) return true;
  return copy.segments[i].sealed || copy.end > copy.segments[i].base;
}

bool owner_has_records(const Listing& owner) {
  return !owner.segments.empty() && owner.hwm > owner.segments.front().base;
}

const ListedSegment* listed(const Listing& owner, Offset base) {
  const auto at =
      std::lower_bound(owner.segments.begin(), owner.segments.end(), base,
                       [](const ListedSegment& s, Offset wanted) { return s.base < wanted; });
  return at != owner.segments.end() && at->base == base ? &*at : nullptr;
}

Classification quarantine_because(std::string why) {
  return {SweepVerdict::quarantine, std::move(why)};
}

bool came_from_here(const Listing& owner, const SweepTerms& terms) {
  return !terms.replicated && owner.marker && owner.marker->source == terms.self;
}

// Returns why the owner's log cannot be shown to have come from this copy, or an empty string.
std::string not_from_here(const LocalCopy& copy, const Listing& owner, const SweepTerms& terms) {
  if (!owner_has_records(owner) && terms.remote.empty() && owner.settled_below == Offset(0))
    return "the owner holds no records";
  // The caller compares the bytes, which needs a listing that names the log's opening. That can
  // suffice if the owner is the copy's source, or its log is as long.
  const bool from_owner = !copy.copied_from.empty() && copy.copied_from == terms.owner;
  const bool is_comparable = owner.opening != 0 && (from_owner || copy.end <= owner.hwm);
  if (terms.replicated) {
    if (terms.cuts_matter && copy.has_cut_files)
      return "its .cut files hold records that the owner's log lacks";
  } else if (came_from_here(owner, terms) || !is_comparable) {
    if (!owner.marker) return "the owner's records did not come from a move";
    if (owner.marker->incarnation != owner.incarnation)
      return "the owner's move marker is from a different incarnation of the topic";
    if (owner.marker->source != terms.self)
      return cat(clause_of(QuarantineReason::moved_on), owner.marker->source);
  }
  if (!copy.log) return "no file of this copy has a readable log id";
  if (owner.log != LogId(0) && owner.log != *copy.log) {
    return cat("the owner serves log ", to_hex16(owner.log.value()), ", this copy is of log ",
               to_hex16(copy.log->value()));
  }
  return {};
}

bool is_uploaded(const LocalCopy& copy, std::size_t i, const Listing& owner,
                 const SweepTerms& terms) {
  return end_of(copy, i) <= terms.remote.end && listed(owner, copy.segments[i].base) == nullptr;
}

// The sweep has its own rule for what has expired.
bool is_finished(const LocalCopy& copy, std::size_t i, const Listing& owner,
                 const SweepTerms& terms) {
  const Offset end = end_of(copy, i);
  return end > Offset(0) && end <= owner.settled_below &&
         copy.segments[i].base >= owner.unexplained_below &&
         judge(Offset(end.value() - 1), terms.kinship, OwnerAnswer::freed) ==
             RecordVerdict::finished;
}

// Describes a segment below `vouched` that is missing or shorter at the owner, if there is one.
std::string missing_there(const LocalCopy& copy, const Listing& owner, Offset vouched,
                          const SweepTerms& terms) {
  for (std::size_t i = 0; i < copy.segments.size(); ++i) {
    const LocalSegment& s = copy.segments[i];
    if (s.base >= vouched || !has_records(copy, i) || expired(copy, i, terms, kNearExpiryMs))
      continue;
    if (is_uploaded(copy, i, owner, terms) || is_finished(copy, i, owner, terms)) continue;
    const ListedSegment* there = listed(owner, s.base);
    if (there == nullptr) return cat("the owner lacks the segment at offset ", s.base);
    if ((s.sealed || there->sealed) && there->bytes < s.bytes) {
      return cat("the segment at offset ", s.base, " is shorter at the owner (", there->bytes,
                 " of ", s.bytes, " bytes)");
    }
  }
  return {};
}

}  // namespace

bool holds_wanted_records(const LocalCopy& copy, const SweepTerms& terms) {
  for (std::size_t i = 0; i < copy.segments.size(); ++i) {
    if (has_records(copy, i) && !expired(copy, i, terms, 0)) return true;
  }
  return false;
}

bool needs_clock(const LocalCopy& copy, const Listing& owner, const SweepTerms& terms) {
  return !terms.clock_trusted && terms.retention_ms > 0 && !copy.segments.empty() &&
         !owner.segments.empty() && copy.segments.front().base < owner.segments.front().base;
}

std::optional<LocalCopy> committed_part(const LocalCopy& copy, const Listing& owner,
                                        const SweepTerms& terms) {
  if (!copy.committed || !terms.replicated || terms.cuts_matter || copy.log != owner.log)
    return std::nullopt;
  LocalCopy part = copy;
  const seglog::Position end = *copy.committed;
  std::erase_if(part.segments, [&](const LocalSegment& s) { return s.base > end.segment; });
  part.segments.back().bytes = end.byte;
  part.segments.back().sealed = false;
  part.end = end.offset;
  // Like a follower, it gives up what the owner has removed. If the owner's log may lack markers,
  // it lists no epochs, and only the absence of a promotion shows that it had the same records.
  const Offset shared_end = owner.epochs.empty() ? end.offset : terms.kinship.shared_end;
  const bool may_lack_stragglers =
      owner.stand_ins_end > Offset(0) && !owner.segments.empty() &&
      (owner.stand_ins_end > owner.hwm || owner.unexplained_below == owner.segments.front().base);
  while (!part.segments.empty() && !owner.segments.empty() && !terms.remote.active() &&
         !may_lack_stragglers &&
         end_of(part, 0) <= std::min(owner.segments.front().base, shared_end)) {
    part.segments.erase(part.segments.begin());
  }
  part.empty_directory = part.segments.empty();
  return part;
}

Classification classify_unused_copy(const LocalCopy& copy) {
  for (std::size_t i = 0; i < copy.segments.size(); ++i) {
    if (has_records(copy, i)) {
      return quarantine_because("it holds records, though its partition was never used");
    }
  }
  return {SweepVerdict::reclaim, "its partition was never used, and it holds no record"};
}

Classification classify_stale_copy(const LocalCopy& copy, const Listing& owner,
                                   const SweepTerms& terms) {
  if (copy.segments.empty()) {
    if (copy.empty_directory) return {SweepVerdict::reclaim, "it holds no file"};
    return quarantine_because("it holds files, but no segment");
  }
  if (!holds_wanted_records(copy, terms) && !(terms.cuts_matter && copy.has_cut_files)) {
    return {SweepVerdict::reclaim, "it holds no record that retention keeps"};
  }
  if (owner.marker && !owner.marker->durable_at &&
      owner.marker_age_ms.value_or(0) < kUndurableGraceMs) {
    return {SweepVerdict::defer, "the owner's copy may not be on its disk yet"};
  }
  if (auto why = not_from_here(copy, owner, terms); !why.empty())
    return quarantine_because(std::move(why));
  const Offset vouched =
      came_from_here(owner, terms) ? std::min(owner.hwm, owner.marker->promoted_hwm) : owner.hwm;
  std::string missing = missing_there(copy, owner, vouched, terms);
  if (copy.end > vouched) {
    return quarantine_because(
        cat(stranded_clause({vouched, copy.end}), missing.empty() ? "" : "; and ", missing));
  }
  if (!missing.empty()) return quarantine_because(std::move(missing));
  return {SweepVerdict::reclaim, cat("the owner has all of it, up to offset ", vouched)};
}

std::vector<UploadedSegment> only_in_store(const LocalCopy& copy, const Listing& owner,
                                           const SweepTerms& terms) {
  std::vector<UploadedSegment> found;
  for (std::size_t i = 0; i < copy.segments.size(); ++i) {
    if (has_records(copy, i) && !expired(copy, i, terms, 0) && is_uploaded(copy, i, owner, terms)) {
      found.push_back({copy.segments[i].base, end_of(copy, i)});
    }
  }
  return found;
}

}  // namespace narad::moves
