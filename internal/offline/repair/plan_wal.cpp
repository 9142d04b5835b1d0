// Plans the repair of the ingress WAL. A damaged segment is replaced by a compacted one
// (internal/messages/ingress/wal_format.h) with its intact frames, because that format allows gaps.
// Frames keep their origin and sequence, so partitions still recognise the records that they
// already have.
#include <algorithm>
#include <span>

#include "internal/offline/repair/plan_parts.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/text.h"
#include "pkg/base/two_slot.h"
#include "pkg/base/words.h"

namespace narad::repair {
namespace {

using ingress::Checkpoint;
using Segments = std::span<const WalSegmentFacts* const>;

// A header needs an origin even if the segment has no frame.
constexpr OriginId kAnyOrigin{1};

FileRef segment_file(Sequence name) {
  return {0, cat(datadir::kIngressName, "/", ingress::segment_name(name))};
}

std::uint64_t records_in(const WalSegmentFacts& segment) {
  std::uint64_t records = 0;
  for (const WalPiece& piece : segment.pieces) records += piece.records;
  return records;
}

// Returns one past the last sequence that the segment is known to cover.
Sequence reach_of(const WalSegmentFacts& segment) {
  if (segment.header.compacted) return segment.header.compacted->end;
  return segment.pieces.empty() ? segment.header.first : segment.pieces.back().end;
}

std::string range_text(Sequence from, Sequence to) {
  if (from.next() == to) return cat("record ", from);
  return cat("records ", from, " to ", to.value() - 1, " (", to.minus(from), ")");
}

class WalPlanner {
 public:
  WalPlanner(const Survey& survey, Plan& plan)
      : survey_(survey),
        plan_(plan),
        checkpoint_(survey.wal.checkpoint.value.value_or(Checkpoint{})),
        durable_end_(std::max(checkpoint_.durable_end, checkpoint_.clean_end)) {}

  void run() {
    if (has_newer_file()) return;
    const std::vector<const WalSegmentFacts*> ordered = order_segments();
    plan_checkpoint(ordered);
    for (Segments rest = ordered; !rest.empty();) rest = rest.subspan(plan_first(rest));
  }

 private:
  static FileRef checkpoint_file() { return {0, cat(datadir::kIngressName, "/checkpoint")}; }

  bool has_newer_file() {
    std::optional<FileRef> newer;
    if (survey_.wal.checkpoint.health == Health::newer) newer = checkpoint_file();
    for (const WalSegmentFacts& segment : survey_.wal.segments) {
      if (segment.health == Health::newer) newer = segment_file(segment.name);
    }
    if (!newer) return false;
    plan_.obstacles.push_back({describe_file(survey_, *newer, Health::newer),
                               "use that release. If no newer release has run here, move the file "
                               "away and repair again"});
    return true;
  }

  static void set_segment_aside(const WalSegmentFacts& segment, Step& step) {
    step.changes.push_back(set_aside(segment_file(segment.name)));
    step.consequences.push_back(cat(ingress::segment_name(segment.name), " is set aside with ",
                                    counted(records_in(segment), "intact record"),
                                    "; `narad fsck salvage` can read it in the undo directory"));
  }

  // Orders the segments by their first record. A file under the wrong name takes the place that its
  // header names, if that place is free.
  std::vector<const WalSegmentFacts*> order_segments() {
    std::vector<const WalSegmentFacts*> ordered;
    for (const WalSegmentFacts& segment : survey_.wal.segments) {
      const Sequence first = segment.header.first;
      const bool taken =
          first != segment.name &&
          (std::ranges::count(survey_.wal.segments, first, &WalSegmentFacts::name) > 0 ||
           std::ranges::any_of(ordered, [&](const auto* s) { return s->header.first == first; }));
      if (!taken) {
        ordered.push_back(&segment);
        continue;
      }
      Step step{cat(full_path(survey_, segment_file(segment.name)), " begins with record ", first,
                    ", like another segment"),
                "take it out of the WAL",
                {},
                {}};
      set_segment_aside(segment, step);
      plan_.steps.push_back(std::move(step));
    }
    std::ranges::sort(ordered, {}, [](const auto* s) { return s->header.first; });
    return ordered;
  }

  // Reports that the records [from, to) cannot be read. `all` is false if compaction may have
  // removed some of them earlier.
  void report_gap(Sequence from, Sequence to, bool all, Step& step) const {
    const Sequence pending = std::clamp(checkpoint_.lowest, from, std::max(from, to));
    if (from < pending) {
      step.consequences.push_back(
          cat("Unreadable, but already dispatched: ", range_text(from, pending)));
    }
    if (pending < to) {
      step.consequences.push_back(cat("Unreadable, and lost unless already dispatched: ",
                                      all ? "" : "at most ", range_text(pending, to)));
    }
  }

  void plan_checkpoint(Segments segments) {
    const Stored<Checkpoint>& stored = survey_.wal.checkpoint;
    const Sequence first = segments.empty() ? std::max(durable_end_, checkpoint_.lowest)
                                            : segments.front()->header.first;
    Step step;
    step.problem = describe_file(survey_, checkpoint_file(), stored.health,
                                 "needs records whose segments are missing");
    if (stored.value && first > checkpoint_.lowest) {
      step.action = cat("continue at record ", first);
      report_gap(checkpoint_.lowest, first, true, step);
    } else if (stored.corrected) {
      step.action = "correct its version field, which is all that is damaged";
      step.changes.push_back(write_file(checkpoint_file(), *stored.corrected));
      plan_.steps.push_back(std::move(step));
      return;
    } else if (stored.health == Health::damaged || (!stored.value && first > Sequence(1))) {
      std::uint64_t records = 0;
      for (const WalSegmentFacts* segment : segments) records += records_in(*segment);
      step.action = cat("write a new one that starts at record ", first);
      step.consequences.push_back(
          cat("The node dispatches ", counted(records, "record"),
              " again. A partition skips those that it already has, but a record that was "
              "rerouted is delivered twice"));
    } else {
      return;
    }
    const Bytes value = ingress::encode_checkpoint({first, Sequence(0), durable_end_});
    const auto slot =
        two_slot::encode(ingress::kCheckpointMagic, ingress::kCheckpointSeed, 0, value);
    Bytes content(slot.begin(), slot.end());
    content.resize(two_slot::kFileBytes);
    step.changes.push_back(write_file(checkpoint_file(), content));
    plan_.steps.push_back(std::move(step));
  }

  // Returns whether a node accepts the segment as it is. `next` is where the next one begins.
  bool is_sound(const WalSegmentFacts& segment, std::optional<Sequence> next) const {
    if (segment.name != segment.header.first) return false;
    if (segment.health != Health::intact) {
      return !next && segment.blank && durable_end_ <= segment.name;  // it was just being created
    }
    if (segment.header.compacted && segment.readable_end != reach_of(segment)) return false;
    if (next) return segment.readable_end == *next;
    return !segment.durable_damage && segment.readable_end >= durable_end_;
  }

  // Plans the first segment, and returns the number of segments that it accounts for. Those that
  // begin inside it are what a crash during its compaction left.
  std::size_t plan_first(Segments segments) {
    const WalSegmentFacts& segment = *segments.front();
    const auto next_of = [&](std::size_t i) {
      return i < segments.size() ? std::optional(segments[i]->header.first) : std::nullopt;
    };
    if (!segment.header.compacted && is_sound(segment, next_of(1))) return 1;
    std::size_t count = 1;
    while (next_of(count) && *next_of(count) < reach_of(segment)) ++count;
    const std::optional<Sequence> next = next_of(count);
    if (segment.header.compacted && is_sound(segment, next)) return count;
    const Sequence end =
        next.value_or(std::max({reach_of(segment), durable_end_, segment.header.first.next()}));
    Step step = rewrite(segment, end);
    if (!next && segment.trailing_damage && !segment.header.compacted) {
      step.consequences.emplace_back(
          "The file ends with damaged bytes, which may have held further records");
    }
    for (const WalSegmentFacts* covered : segments.subspan(1, count - 1)) {
      set_segment_aside(*covered, step);
    }
    plan_.steps.push_back(std::move(step));
    return count;
  }

  // Replaces the segment with one that covers the sequences up to `end`.
  Step rewrite(const WalSegmentFacts& segment, Sequence end) const {
    const FileRef old_file = segment_file(segment.name);
    const FileRef new_file = segment_file(segment.header.first);
    const bool intact_header = segment.health == Health::intact;
    const bool all = intact_header && !segment.header.compacted;
    Step step;
    Content content{Bytes(ingress::kSegmentHeaderBytes), old_file.path};
    Sequence expected = segment.header.first;
    std::uint64_t at = ingress::kSegmentHeaderBytes;
    for (const WalPiece& piece : segment.pieces) {
      if (piece.bytes.from != at || all) report_gap(expected, piece.first, all, step);
      content.ranges.push_back(piece.bytes);
      expected = piece.end;
      at = piece.bytes.to;
    }
    if (segment.header.ends_at(at)) expected = segment.header.compacted->end;
    report_gap(expected, end, all, step);
    const OriginId origin = segment.header.origin;
    const auto header =
        ingress::encode_header({origin == OriginId(0) ? kAnyOrigin : origin, segment.header.first,
                                ingress::SegmentHeader::Compacted{end, content.size()}});
    content.head.assign(header.begin(), header.end());
    step.problem =
        cat(full_path(survey_, old_file),
            !intact_header         ? " has a damaged header"
            : old_file != new_file ? " has the wrong name"
                                   : " has damaged records, or records are missing after it");
    step.action = cat("rewrite it with its ", counted(records_in(segment), "intact record"));
    step.changes.push_back({new_file, std::move(content)});
    if (old_file != new_file) {
      step.action += cat(", as ", ingress::segment_name(segment.header.first));
      step.changes.push_back(set_aside(old_file));
    }
    return step;
  }

  const Survey& survey_;
  Plan& plan_;
  const Checkpoint checkpoint_;
  const Sequence durable_end_;  // every record below it was acknowledged
};

}  // namespace

void plan_wal(const Survey& survey, Plan& plan) { WalPlanner(survey, plan).run(); }

}  // namespace narad::repair
