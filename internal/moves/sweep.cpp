#include "internal/moves/sweep.h"

#include <utility>

#include "internal/moves/histories.h"
#include "internal/moves/staging_history.h"
#include "pkg/base/text.h"

namespace narad::moves {
namespace {

constexpr Nanos kBarrierDeadline = std::chrono::seconds(5);

Classification unreadable(const Error& why) {
  return {SweepVerdict::defer, cat("this copy cannot be read: ", why.text())};
}

}  // namespace

Sweep::Sweep(Env& env, std::string node_id, metastore::Proposer& metastore, SourceCalls& owners,
             StaleCopyStore& place)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(metastore),
      owners_(owners),
      place_(place) {}

Task<Result<std::size_t>> Sweep::run() {
  ++stats_.sweeps;
  NARAD_CO_TRY(auto copies, co_await place_.stale_copies());
  std::size_t left = 0;
  for (StaleCopy& copy : copies) {
    if (!co_await look_at(std::move(copy))) ++left;
  }
  co_return left;
}

SweepTerms Sweep::terms(const StaleCopy& copy) const {
  SweepTerms terms;
  terms.self = node_id_;
  terms.now = env_.clock.wall_millis();
  terms.clock_trusted = place_.clock_trusted();
  const auto view = metastore_.view();
  if (const auto* row = view->topics.find(copy.partition.topic)) {
    terms.retention_ms = row->topic.retention_ms;
  }
  return terms;
}

// What the verdict rests on is confirmed after everything has been read; the acts check the row
// once more.
Task<Classification> Sweep::judge(StaleCopy copy, LocalCopy& seen) {
  Classification judged;
  if (copy.used) {
    judged = co_await classify_by_owner(copy, seen);
  } else {
    auto local = co_await place_.inspect(copy);
    if (!local) co_return unreadable(local.error());
    seen = std::move(local.value());
    judged = classify_unused_copy(seen);
  }
  if (judged.verdict == SweepVerdict::defer) co_return judged;
  auto barrier = co_await metastore_.barrier(kBarrierDeadline);
  if (!barrier) co_return Classification{SweepVerdict::defer, barrier.error().text()};
  co_return judged;
}

// The owner is asked before anything is read here.
Task<Classification> Sweep::classify_by_owner(StaleCopy copy, LocalCopy& seen) {
  const wire::MoveRef outside{copy.partition, copy.incarnation, RaftIndex(0)};
  auto owner = co_await owners_.listing(copy.owner, outside);
  if (!owner) {
    co_return Classification{SweepVerdict::defer,
                             cat("owner ", copy.owner, " cannot be asked: ", owner.error().text())};
  }
  if (owner.value().incarnation != copy.incarnation) {
    co_return Classification{SweepVerdict::defer, "the owner serves another life of the topic"};
  }
  auto local = co_await place_.inspect(copy);
  if (!local) co_return unreadable(local.error());
  seen = std::move(local.value());
  Classification judged = classify_stale_copy(seen, owner.value(), terms(copy));
  if (judged.verdict != SweepVerdict::reclaim || owner.value().opening == 0) co_return judged;
  co_return co_await confirm_history(std::move(copy), seen, std::move(judged));
}

// What the owner lists may be as long and have other records in it: this disk was set back to an
// earlier state and written on, and the owner was promoted without it. Or it was damaged after it
// arrived: to answer, the owner reads its segments from the device again.
Task<Classification> Sweep::confirm_history(StaleCopy copy, const LocalCopy& seen,
                                            Classification judged) {
  if (!seen.log || !holds_wanted_records(seen, terms(copy))) co_return judged;
  auto read = [&fs = env_.fs, directory = copy.directory, log = *seen.log] {
    return read_staged(fs, directory, log);
  };
  auto segments = co_await blocking(env_, "read a stale copy", std::move(read));
  if (!segments) co_return unreadable(segments.error());
  const wire::MoveRef outside{copy.partition, copy.incarnation, RaftIndex(0)};
  CopyInQuestion question{
      copy.owner, outside, copy.directory, *seen.log, std::move(segments.value()), true};
  const auto go_on = [] { return true; };
  auto parts = co_await compare_histories(env_, owners_, std::move(question), go_on);
  if (!parts) co_return Classification{SweepVerdict::defer, std::string(parts.error().text())};
  if (parts.value().empty()) co_return judged;
  co_return Classification{SweepVerdict::quarantine,
                           cat("the owner's copy differs: ", parts.value())};
}

Task<bool> Sweep::look_at(StaleCopy copy) {
  LocalCopy seen;
  const Classification judged = co_await judge(copy, seen);
  const std::string name = to_string(copy.partition);
  Result<std::string> acted = std::string();
  if (judged.verdict == SweepVerdict::reclaim) {
    // Proof: the owner's own listing shows all of it that is wanted (or: it holds no record, and
    // its partition was never used), and a barrier made after that has let the state show whether
    // the owner is still the same; the place checks the row once more under the topic's lock.
    auto gone = co_await place_.reclaim(copy, std::move(seen));
    if (!gone) acted = gone.error();
  } else if (judged.verdict == SweepVerdict::quarantine) {
    acted = co_await place_.quarantine(copy, judged.why);
  }
  if (judged.verdict == SweepVerdict::defer || !acted) {
    ++stats_.deferred;
    const std::string why = acted ? judged.why : acted.error().text();
    if (std::exchange(told_[copy.partition], why) != why) {
      NARAD_LOG_INFO(env_.log, "stale copy stays for now", {"partition", name},
                     {"directory", copy.directory}, {"why", why});
    }
    co_return false;
  }
  told_.erase(copy.partition);
  if (judged.verdict == SweepVerdict::reclaim) {
    ++stats_.reclaimed;
    NARAD_LOG_INFO(env_.log, "stale copy reclaimed", {"partition", name},
                   {"directory", copy.directory}, {"owner", copy.owner}, {"why", judged.why});
    co_return true;
  }
  ++stats_.quarantined;
  NARAD_LOG_ERROR(env_.log,
                  "stale copy quarantined: the owner cannot vouch for all of it. Check the owner, "
                  "then bring its records back or remove it",
                  {"partition", name}, {"path", acted.value()}, {"owner", copy.owner},
                  {"why", judged.why});
  co_return true;
}

}  // namespace narad::moves
