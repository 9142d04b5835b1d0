#include "internal/placement/moves/sweep/sweep.h"

#include <algorithm>
#include <utility>

#include "internal/storage/transfer/copy_history.h"
#include "internal/storage/transfer/histories.h"
#include "internal/storage/transfer/staging_history.h"
#include "pkg/base/text.h"
#include "pkg/seglog/format.h"

namespace narad::moves {
namespace {

constexpr Nanos kBarrierDeadline = std::chrono::seconds(5);

Classification unreadable(const Error& why) {
  return {SweepVerdict::defer, cat("this copy cannot be read: ", why.text())};
}

}  // namespace

Sweep::Sweep(Env& env, std::string node_id, metastore::Proposer& metastore,
             transfer::ReadCalls& owners, StaleCopyStore& place, StoreCheck in_store)
    : env_(env),
      node_id_(std::move(node_id)),
      metastore_(metastore),
      owners_(owners),
      place_(place),
      in_store_(std::move(in_store)) {}

void Sweep::request() {
  requested_ = true;
  due_.notify_all();
}

Task<void> Sweep::until_due() {
  if (requested_) co_return;
  if (retry_after_.last > Nanos(0) && retry_after_.last < retry_after_.max) {
    (void)co_await due_.wait_for(retry_after_.last);
  } else {
    co_await due_.wait();
  }
}

Task<Result<std::size_t>> Sweep::run() {
  ++stats_.sweeps;
  auto left = co_await sweep_all();
  if (left && left.value() == 0) {
    retry_after_.reset();
  } else {
    retry_after_.next();
  }
  co_return left;
}

// Checking a large copy takes long, so a request that arrives meanwhile is taken up between two
// copies, and the copies that a move is waiting for go first.
Task<Result<std::size_t>> Sweep::sweep_all() {
  const auto is_moving = [this](const StaleCopy& copy) {
    const auto view = metastore_.view();
    const Assignment* row = view->assignment(copy.partition.topic, copy.partition.partition);
    return row != nullptr && !row->target_node.empty();
  };
  std::size_t left = 0;
  std::vector<StaleCopy> copies;
  for (bool list = true; list || !copies.empty(); list = requested_) {
    if (list) {
      if (std::exchange(requested_, false)) retry_after_.reset();
      NARAD_CO_TRY(copies, co_await place_.stale_copies());
      left = 0;
      if (copies.empty()) break;
    }
    auto next = std::find_if(copies.begin(), copies.end(), is_moving);
    if (next == copies.end()) next = copies.begin();
    StaleCopy copy = std::move(*next);
    copies.erase(next);
    if (!co_await sweep_one(std::move(copy))) ++left;
  }
  co_return left;
}

Task<Result<wire::SweepStatus>> Sweep::status(MoveRef move) {
  const auto view = metastore_.view();
  const Assignment* row = view->assignment(move.partition.topic, move.partition.partition);
  if (row == nullptr || row->incarnation != move.incarnation) {
    co_return wire::SweepStatus{view->applied < move.move_id};
  }
  if (row->owned_by_move < move.move_id) co_return wire::SweepStatus{true};  // flip not applied
  NARAD_CO_TRY(const bool pending, co_await place_.has_copy(std::move(move.partition)));
  co_return wire::SweepStatus{pending};
}

SweepTerms Sweep::terms(const StaleCopy& copy, Kinship kinship) const {
  SweepTerms terms;
  terms.kinship = kinship;
  terms.self = node_id_;
  terms.owner = copy.owner;
  terms.now = env_.clock.wall_millis();
  terms.clock_trusted = place_.clock_trusted();
  const auto view = metastore_.view();
  if (const auto* row = view->topics.find(copy.partition.topic)) {
    terms.retention_ms = row->topic.kept_ms();
    terms.replicated = row->topic.replicated();
    const Assignment* now = view->assignment(copy.partition.topic, copy.partition.partition);
    terms.cuts_matter = now == nullptr || now->promoted_epoch != RaftIndex(0);
    if (now != nullptr) terms.remote = now->remote;
  }
  return terms;
}

// Makes a barrier after everything has been read. reclaim() and quarantine() then check the row
// against that newer state.
Task<Classification> Sweep::classify(StaleCopy copy, LocalCopy& seen) {
  Classification decision;
  if (copy.used) {
    decision = co_await classify_by_owner(copy, seen);
  } else {
    auto local = co_await place_.inspect(copy);
    if (!local) co_return unreadable(local.error());
    seen = std::move(local.value());
    decision = classify_unused_copy(seen);
  }
  if (decision.verdict == SweepVerdict::defer) co_return decision;
  auto barrier = co_await metastore_.barrier(kBarrierDeadline);
  if (!barrier) co_return Classification{SweepVerdict::defer, barrier.error().text()};
  co_return decision;
}

Task<Result<Listing>> Sweep::ask_owner(StaleCopy copy) {
  const MoveRef outside{copy.partition, copy.incarnation, RaftIndex(0)};
  auto owner = co_await owners_.listing(copy.owner, outside);
  if (!owner) co_return owner.error().with_context(cat("cannot query owner ", copy.owner));
  if (owner.value().incarnation != copy.incarnation) {
    co_return Error(Errc::conflict, "the owner has a different incarnation of the topic");
  }
  // This node must know of every upload after which the owner has removed a segment.
  if (metastore_.view()->store_id != 0) {
    NARAD_CO_TRY(co_await metastore_.barrier(kBarrierDeadline));
  }
  co_return owner;
}

// The owner is asked before anything is read here.
Task<Classification> Sweep::classify_by_owner(StaleCopy copy, LocalCopy& seen) {
  auto owner = co_await ask_owner(copy);
  if (!owner) co_return Classification{SweepVerdict::defer, owner.error().text()};
  auto local = co_await place_.inspect(copy);
  if (!local) co_return unreadable(local.error());
  seen = std::move(local.value());
  const Kinship kinship = co_await read_kinship(copy, seen, owner.value());
  Classification decision = co_await compare(copy, seen, owner.value(), kinship);
  // After a start, it takes a moment until the clock is trusted.
  if (decision.verdict == SweepVerdict::quarantine && retry_after_.last < retry_after_.max / 2 &&
      needs_clock(seen, owner.value(), terms(copy)))
    co_return Classification{SweepVerdict::defer, std::move(decision.why)};
  const std::optional<LocalCopy> part = committed_part(seen, owner.value(), terms(copy, kinship));
  if (decision.verdict == SweepVerdict::quarantine && part) {
    // A new owner's high watermark is too low until its epoch has begun.
    if (part->end > owner.value().hwm && retry_after_.last < retry_after_.max / 2)
      co_return Classification{SweepVerdict::defer, std::move(decision.why)};
    Classification second = co_await compare(copy, *part, owner.value(), kinship);
    if (part->segments.empty())
      second.why = "the owner has removed all records below the copy's stored high watermark";
    if (second.verdict != SweepVerdict::quarantine) decision = std::move(second);
  }
  co_return decision;
}

// It matters only for the records that the owner has removed.
Task<Kinship> Sweep::read_kinship(const StaleCopy& copy, const LocalCopy& seen,
                                  const Listing& owner) {
  if (!seen.log || seen.segments.empty() ||
      seen.segments.front().base >= transfer::kept_range_of(owner).first)
    co_return Kinship();
  LogHistory own{*seen.log, seen.end, seen.epochs};
  if (seen.may_lack_epochs) own.epochs_known_below = seen.segments.back().base;
  auto read = [&fs = env_.fs, directory = copy.directory, own,
               theirs = transfer::history_of(owner, copy.owner)] {
    return transfer::read_kinship(fs, directory, own, theirs);
  };
  co_return co_await blocking(env_, "history of a stale copy", std::move(read));
}

Task<Classification> Sweep::compare(StaleCopy copy, const LocalCopy& seen, const Listing& owner,
                                    Kinship kinship) {
  Classification decision = classify_stale_copy(seen, owner, terms(copy, kinship));
  if (decision.verdict == SweepVerdict::reclaim && owner.opening != 0)
    decision = co_await confirm_history(copy, seen, owner, std::move(decision));
  if (decision.verdict != SweepVerdict::reclaim || terms(copy).remote.empty()) co_return decision;
  co_return co_await confirm_uploads(std::move(copy), seen, std::move(decision));
}

// The owner is asked again, because it may have removed more segments during the comparison.
Task<Classification> Sweep::confirm_uploads(StaleCopy copy, const LocalCopy& seen,
                                            Classification decision) {
  if (!seen.log) co_return decision;
  const auto owner = co_await ask_owner(copy);
  if (!owner) co_return Classification{SweepVerdict::defer, owner.error().text()};
  for (const UploadedSegment segment : only_in_store(seen, owner.value(), terms(copy))) {
    auto lack = co_await in_store_(copy, *seen.log, segment);
    if (!lack) co_return Classification{SweepVerdict::defer, lack.error().text()};
    if (!lack.value().empty())
      co_return Classification{SweepVerdict::quarantine, std::move(lack).value()};
  }
  co_return decision;
}

// The owner's log may be as long as the copy and still hold different records: this disk was
// restored to an earlier state and written to, and the owner was promoted without those writes. Or
// the owner's files were damaged after they arrived; it rereads them from its device to respond.
Task<Classification> Sweep::confirm_history(StaleCopy copy, const LocalCopy& seen,
                                            const Listing& owner, Classification decision) {
  if (!seen.log || !holds_wanted_records(seen, terms(copy))) co_return decision;
  auto read = [&fs = env_.fs, directory = copy.directory, log = *seen.log] {
    return transfer::read_staged(fs, directory, log);
  };
  auto segments = co_await blocking(env_, "read a stale copy", std::move(read));
  if (!segments) co_return unreadable(segments.error());
  // `seen` may be only the committed part of the files.
  const LocalSegment& last = seen.segments.back();
  std::erase_if(segments.value(), [&](const auto& s) {
    return s.base < seen.segments.front().base || s.base > last.base;
  });
  for (transfer::StagedSegment& s : segments.value()) {
    if (s.base != last.base || s.bytes <= last.bytes) continue;
    s.bytes = last.bytes;
    s.blocks.resize((s.bytes + seglog::kBlockBytes - 1) / seglog::kBlockBytes);
  }
  const MoveRef outside{copy.partition, copy.incarnation, RaftIndex(0)};
  transfer::CopyInQuestion question{
      copy.owner, outside, copy.directory, *seen.log, std::move(segments.value()), true};
  const auto go_on = [] { return true; };
  auto divergence =
      co_await transfer::compare_histories(env_, owners_, std::move(question), owner, go_on);
  if (!divergence)
    co_return Classification{SweepVerdict::defer, std::string(divergence.error().text())};
  if (divergence.value().empty()) co_return decision;
  co_return Classification{SweepVerdict::quarantine,
                           cat("the owner's copy differs: ", divergence.value())};
}

Task<bool> Sweep::sweep_one(StaleCopy copy) {
  LocalCopy seen;
  const Classification decision = co_await classify(copy, seen);
  const std::string name = to_string(copy.partition);
  Result<std::string> acted = std::string();
  if (decision.verdict == SweepVerdict::reclaim) {
    // Proof: the owner's listing shows every record of the copy that retention keeps (or the copy
    // holds no record and its partition was never used). A barrier followed, and the store checks
    // under the topic's lock that the row still shows the same owner.
    auto gone = co_await place_.reclaim(copy, std::move(seen));
    if (!gone) acted = gone.error();
  } else if (decision.verdict == SweepVerdict::quarantine) {
    acted = co_await place_.quarantine(copy, std::move(seen), decision.why);
  }
  if (decision.verdict == SweepVerdict::defer || !acted) {
    ++stats_.deferred;
    const std::string why = acted ? decision.why : acted.error().text();
    if (std::exchange(logged_[copy.partition], why) != why) {
      NARAD_LOG_INFO(env_.log, "stale copy stays for now", {"partition", name},
                     {"directory", copy.directory}, {"why", why});
    }
    co_return false;
  }
  logged_.erase(copy.partition);
  if (decision.verdict == SweepVerdict::reclaim) {
    ++stats_.reclaimed;
    NARAD_LOG_INFO(env_.log, "stale copy reclaimed", {"partition", name},
                   {"directory", copy.directory}, {"owner", copy.owner}, {"why", decision.why});
    co_return true;
  }
  ++stats_.quarantined;
  // Operator: Salvage the copy, and check the owner's disk. If `why` says
  // `damaged at the owner and intact here`, only this copy has those offsets.
  NARAD_LOG_ERROR(env_.log,
                  "stale copy quarantined: cannot confirm that the owner has all of its records. "
                  "Check the owner, then restore the records or remove the copy",
                  {"partition", name}, {"path", acted.value()}, {"owner", copy.owner},
                  {"why", decision.why});
  co_return true;
}

}  // namespace narad::moves
