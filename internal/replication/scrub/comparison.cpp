#include "internal/replication/scrub/comparison.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace narad::scrub {
namespace {

using wire::ReplicaDifference;

// Extends an earlier difference of the same replicas if the new one continues it.
void add_difference(std::vector<ReplicaDifference>& all, ReplicaDifference found) {
  for (ReplicaDifference& earlier : all) {
    if (earlier.kind != found.kind || earlier.nodes != found.nodes || earlier.to < found.from)
      continue;
    earlier.to = std::max(earlier.to, found.to);
    return;
  }
  all.push_back(std::move(found));
}

// Returns the nodes whose frames are not those of more than half of the replicas.
std::vector<std::string> outside_majority(const StepDigests& intact) {
  std::vector<std::string> nodes;
  for (const auto& replica : intact) {
    const auto same = std::ranges::count_if(intact, [&](const auto& other) {
      return other.second.digest == replica.second.digest &&
             other.second.next == replica.second.next;
    });
    if (2 * static_cast<std::size_t>(same) <= intact.size()) nodes.push_back(replica.first);
  }
  return nodes;
}

template <class Field>
const StepDigest& lowest_by(const StepDigests& replicas, Field field) {
  return std::ranges::min_element(replicas, {}, [&](const auto& one) { return one.second.*field; })
      ->second;
}

}  // namespace

Remaining common_frames(const StepDigests& replicas) {
  Remaining frames;
  for (const auto& [node, step] : replicas) {
    frames.from = std::max(frames.from, {step.oldest, 0, step.oldest});
    frames.until = std::max(frames.until, step.committed);
  }
  return frames;
}

bool answers(const StepDigest& step, const Remaining& frames) {
  if (frames.empty() || step.oldest > frames.from.segment) return true;
  return step.next > frames.from && step.segment_end > frames.from.segment;
}

Remaining compare_step(const Remaining& frames, const StepDigests& replicas,
                       wire::ReplicaComparison& result) {
  // Each replica applies retention by itself.
  if (const seglog::Position start = common_frames(replicas).from; start > frames.from)
    return {start, frames.until};

  const Offset segment = frames.from.segment;
  StepDigests intact;
  for (const auto& [node, step] : replicas) {
    if (step.damaged) {
      add_difference(
          result.differences,
          {ReplicaDifference::Kind::damaged, {node}, segment, step.damage_from, step.damage_to});
    } else {
      intact.emplace(node, step);
    }
  }
  const StepDigest& shortest = lowest_by(intact.empty() ? replicas : intact, &StepDigest::next);
  result.bytes += shortest.bytes;
  std::vector<std::string> odd = outside_majority(intact);
  if (odd.empty()) return {shortest.next, frames.until};

  // The logs may have no further frame boundary in common in this segment.
  const Offset end = lowest_by(intact, &StepDigest::segment_end).segment_end;
  add_difference(result.differences, {ReplicaDifference::Kind::diverged, std::move(odd), segment,
                                      frames.from.offset, std::min(end, frames.until)});
  return {{end, 0, end}, frames.until};
}

}  // namespace narad::scrub
