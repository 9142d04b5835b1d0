// Queue: when a replica may give up the record of a message.
#include <algorithm>
#include <utility>

#include "internal/testing/simtest/checks/queue.h"
#include "pkg/base/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

// An owner may free records for this long after a disk has had room again.
constexpr Time kReliefLag = 30s;

bool lacked_space(const Judge& judge, Time at) {
  return std::ranges::any_of(judge.incidents, [&](const Incident& fault) {
    return fault.cause == kFullDisk && fault.span.from <= at && fault.span.to >= at - kReliefLag;
  });
}

}  // namespace

// A size limit takes remote messages only to unblock producers.
Time Queue::kept_for(const Job& job, const Removal& removal) const {
  const bool is_done = job.ending != Ending::none || job.may_vanish || may_die(job);
  if (!is_done) return least_retention_;
  const bool is_local = job.place->offset >= removal.local_from ||
                        removal.local_stand_ins.contains(job.place->offset);
  const bool is_short =
      lacked_space(judge_, removal.at) || (has_had_size_limit_ && (is_local || may_be_full()));
  return std::min(least_retention_, std::max(least_window_, is_short ? 0s : least_kept_));
}

void Queue::removed(const Removal& removal) {
  for (Job* job : all()) {
    if (!job->place || job->place->partition != removal.end.partition) continue;
    if (job->ending == Ending::none && !job->may_vanish && !has_had_size_limit_ &&
        !lacked_space(judge_, removal.at) && removal.unsafe_stand_ins.contains(job->place->offset))
      broken(kKeptForItsTime, *job, "its object goes before its copy is uploaded");
    if (job->place->offset >= removal.end.offset) continue;
    if (removal.stragglers.contains(job->place->offset)) {
      judge_.reach.hit("seen: a straggler");
      continue;
    }
    if (std::exchange(job->is_removed, true)) continue;
    const Time age = removal.at - job->born;
    if (age + kAgeError < kept_for(*job, removal))
      broken(kKeptForItsTime, *job, cat("its record is gone at ", show(removal.at)));
    judge_.reach.hit(age + kAgeError >= least_retention_       ? "seen: an expired record"
                     : job->place->offset < removal.local_from ? "seen: a freed object"
                     : age < least_kept_                       ? "seen: a record freed for space"
                                                               : "seen: a freed record");
  }
}

}  // namespace narad::simtest::swarm
