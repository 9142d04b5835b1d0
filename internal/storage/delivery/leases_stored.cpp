// The part of LeaseTable that resumes stored leases, and revokes those that no client has seen.
#include <algorithm>
#include <set>

#include "internal/storage/delivery/leases.h"

namespace narad::delivery {
namespace {

constexpr std::size_t kExpiredLeasesMax = 8192;
constexpr std::size_t kUncountedRecordsMax = 262'144;

}  // namespace

std::optional<LeaseTable::HeldLease> LeaseTable::held(Offset offset) const {
  const auto it = leases_.find(offset);
  if (it == leases_.end() || it->second.deliveries == 0) return std::nullopt;
  const Held& found = it->second;
  return HeldLease{{offset, found.nonce, found.deliveries}, found.expiry, found.marks};
}

void LeaseTable::mark_stored(Offset offset) {
  if (!std::exchange(leases_.at(offset).marks.stored, true)) ++stored_leases_;
}

void LeaseTable::excuse(Offset offset) {
  const auto it = leases_.find(offset);
  if (it == leases_.end() || std::exchange(it->second.marks.excused, true)) return;
  if (it->second.marks.stored) outdated_.push_back(offset);
}

bool LeaseTable::resume(Lease lease, Nanos expiry, LeaseMarks marks) {
  const Offset offset = lease.offset;
  if (is_settled(offset) || leases_.contains(offset)) return false;
  return_fresh(offset.next());
  forget({offset, offset.next()});
  const std::uint32_t deliveries = std::min(lease.deliveries, RetryIndex::kDeliveriesMax);
  leases_.emplace(offset, Held{lease.nonce, expiry, deliveries, marks});
  holders_.add_lease(marks.holder);
  holder_.reset();  // its number may have gone to this lease's holder
  if (marks.stored) ++stored_leases_;
  push_slot(Slot{expiry, offset, lease.nonce});
  report(TableChange::Kind::resumed, offset);
  return true;
}

void LeaseTable::set_uncounted(Offset offset, std::uint32_t receives) {
  if (receives == uncounted(offset)) return;
  if (receives == 0) {
    uncounted_.erase(offset);
  } else if (uncounted_.size() < kUncountedRecordsMax || uncounted_.contains(offset)) {
    uncounted_[offset] = std::min(receives, RetryIndex::kDeliveriesMax);
  }
  ++history_version_;
}

// ---- outages ------------------------------------------------------------------------------

void LeaseTable::suspend_expiry(Nanos now) {
  expire(now);
  if (!suspended_at_) suspended_at_ = now;
}

Nanos LeaseTable::time_left(Nanos now, Nanos expiry) const {
  const Nanos since = suspended_at_.value_or(now);
  return left_after_outage(std::max(expiry - since, Nanos(0)), now - since);
}

void LeaseTable::resume_expiry(Nanos now) {
  for (auto& [offset, lease] : leases_) {
    const Nanos expiry = now + time_left(now, lease.expiry);
    if (std::exchange(lease.expiry, expiry) != expiry) push_slot({expiry, offset, lease.nonce});
  }
  suspended_at_.reset();
}

// ---- leases that no consumer has seen -----------------------------------------------------

void LeaseTable::note_expired(Expired lease) {
  if (expired_.size() == kExpiredLeasesMax) expired_.pop_front();
  expired_.push_back(std::move(lease));
}

void LeaseTable::revoke(Nanos now, const Revocation& unseen) {
  expire(now);
  const auto name_of = [](Lease lease) {
    return std::pair(lease.offset, static_cast<std::uint32_t>(lease.nonce.value()));
  };
  std::set<std::pair<Offset, std::uint32_t>, std::greater<>> named;
  for (const Lease& lease : unseen.leases) named.insert(name_of(lease));
  for (auto it = leases_.begin(); !unseen.calls.empty() && it != leases_.end(); ++it) {
    if (std::ranges::binary_search(unseen.calls, it->second.marks.call))
      named.insert(name_of({it->first, it->second.nonce}));
  }
  for (const auto& [offset, nonce] : named) {
    if (const auto lease = held(offset); lease && lease->marks.call != kIrrevocable)
      (void)release(now, {offset, LeaseNonce(nonce)});
  }
  expired_.remove_if([&](const Expired& one) {
    const bool revoked =
        one.call != kIrrevocable &&
        (named.contains(name_of(one.lease)) || std::ranges::binary_search(unseen.calls, one.call));
    if (revoked) undo(one);
    return revoked;
  });
}

void LeaseTable::discount(Lease lease) {
  const auto known = std::find_if(expired_.rbegin(), expired_.rend(),
                                  [&](const Expired& one) { return one.lease == lease; });
  if (known == expired_.rend()) return;  // it was revoked or settled, or is long ago
  undo(*known);
  expired_.erase(std::next(known).base());
}

void LeaseTable::undo(const Expired& expired) {
  const Offset offset = expired.lease.offset;
  if (!expired.counted) return set_uncounted(offset, std::max(uncounted(offset), 1u) - 1);
  const auto lease = leases_.find(offset);
  if (lease != leases_.end() && lease->second.deliveries == 0) {
    undo_if_released_.emplace(offset, expired);
    return;
  }
  if (lease != leases_.end()) {
    lease->second.deliveries = std::max(lease->second.deliveries, 2u) - 1;
    if (lease->second.marks.stored) outdated_.push_back(offset);
    ++history_version_;
    return;
  }
  const RetryIndex::Entry entry = retries_.find(offset).value_or(RetryIndex::Entry());
  // It was settled meanwhile, or another consumer has had it and rejected it.
  if (entry.deliveries == 0 || rejected_.contains(offset)) return;
  withdraw({offset, offset.next()});
  // A wait that somebody has asked for since then stays.
  put_back(offset, entry.deliveries - 1, entry.ran_out ? std::nullopt : entry.due);
  ++history_version_;
  compact_slots();
}

}  // namespace narad::delivery
