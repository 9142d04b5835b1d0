#include "internal/storage/partitions/trusted_clock.h"

#include <algorithm>

namespace narad::storage {

// A reported time that is earlier than the reference suspends trust (see agrees()), but does not
// replace the reference: the leader may have heard from too few members, and one may be behind.
void TrustedClock::heard(Nanos steady, Nanos wall) {
  reported_ = wall - steady;
  if (right_ && !own_ && *reported_ <= *right_ + kApartMax) return;
  right_ = reported_;
  own_ = false;
  pause_ = Nanos(0);
}

void TrustedClock::recall(Reading now, const Memory& memory) {
  misdated_ = memory.misdated;
  doubted_ = memory.doubted;
  before_ = seen_ = memory.seen - now.steady;
  if (memory.right == Nanos(0)) return;
  right_ = memory.right - now.steady;
  pause_ = kPauseMax;
  // The previous process ended with a slow clock, and its reference may have been slow too.
  if (memory.seen < memory.right - kApartMax) lowest_ = before_;
}

void TrustedClock::believe(Reading now) {
  right_ = now.wall - now.steady;
  own_ = !reported_;
  pause_ = Nanos(0);
}

bool TrustedClock::agrees(Nanos ahead, bool alone) const {
  // A single node may have taken a fast clock for its downtime, and then sees the correction as a
  // step back. If the step is an error instead, misdated() protects the files that it dates.
  const Nanos behind_max = alone ? kApartMax + kPauseMax : kApartMax;
  if (!right_ || ahead < *right_ - behind_max || ahead > *right_ + kApartMax + pause_) return false;
  return alone || (reported_ && ahead <= *reported_ + kApartMax);
}

bool TrustedClock::check(Reading now, bool alone) {
  const bool trusted = check_trust(now, alone);
  // Of two clocks, the reference is the slower one, whose files may look too old later.
  if (latest_ && !alone) {
    const Nanos latest = *latest_ + now.steady;
    note_behind(latest, latest - now.wall - std::min(now.correction, Nanos(0)));
  }
  return trusted;
}

bool TrustedClock::check_trust(Reading now, bool alone) {
  const Nanos ahead = now.wall - now.steady;
  const Nanos passed = checked_at_ ? now.steady - *checked_at_ : Nanos(0);
  checked_at_ = now.steady;
  if (alone) reported_.reset();
  lead_ = {};
  note_behind(now.wall + now.correction, now.correction);
  if (agrees(ahead, alone)) {
    if (!alone) {
      right_ = reported_;
      pause_ = Nanos(0);
    } else {
      follow_own_clock(now, passed);
    }
    trust(now);
    note_behind(*right_ + now.steady, *right_ - ahead);
    if (const Nanos lead = ahead + now.correction - *right_; lead > kNegligible)
      lead_ = {now.wall + now.correction, lead};
    return true;
  }
  if (trusted_) lowest_ = seen_;
  trusted_ = false;
  lowest_ = std::min(lowest_.value_or(ahead), ahead);
  // Record this at once: the next process may start with a correct clock.
  if (right_) note_behind(*right_ + now.steady, *right_ - ahead);
  const bool enough = waited(ahead, passed);
  seen_ = ahead;
  const bool others_agree =
      reported_ && ahead >= *reported_ - kApartMax && ahead <= *reported_ + kApartMax;
  if (!enough || !(alone || others_agree)) return false;
  believe(now);
  trust(now);
  return true;
}

void TrustedClock::follow_own_clock(Reading now, Nanos passed) {
  const Nanos gap = now.wall - now.steady - *right_;
  // A clock that is slow at the start shows the downtime only with its correction.
  const bool starts = pause_ > Nanos(0) && gap >= -kNegligible;
  apart_for_ = std::chrono::abs(gap) > kNegligible ? apart_for_ + passed : Nanos(0);
  if (!starts && apart_for_ < kDoubtMax) return;
  if (starts && trusted_ && seen_) note_behind(now.wall, now.wall - now.steady - *seen_);
  // The machine may have been off for that long, or the clock may have been put forward.
  if (!starts || gap > kRestartMax) note_behind(now.wall, gap);
  believe(now);
}

void TrustedClock::note_behind(Nanos until, Nanos by) {
  if (by > kNegligible) misdated_ = {std::max(until, misdated_.until), std::max(by, misdated_.by)};
}

TrustedClock::Misdated TrustedClock::misdated() const {
  return {std::max(misdated_.until, lead_.until), misdated_.by + lead_.by};
}

bool TrustedClock::vouches(Reading now) const {
  const Nanos ahead = now.wall - now.steady;
  return doubted_ >= kDoubtMax || (right_ && ahead <= *right_ + kApartMax + pause_);
}

void TrustedClock::forget(Nanos wall, Nanos longest) {
  if (wall - misdated_.until > std::min(longest, kKeptMax)) misdated_ = {};
}

void TrustedClock::trust(Reading now) {
  const Nanos ahead = now.wall - now.steady;
  Nanos lowest = lowest_.value_or(ahead);
  // It is unknown whether the node was off for that long or its clock was behind before the
  // restart.
  if (doubted_ >= kDoubtMax && before_) lowest = std::min(lowest, *before_);
  note_behind(now.wall, ahead - lowest);
  // The reference time may have been ahead.
  misdated_.until = std::min(misdated_.until, now.wall + std::max(now.correction, Nanos(0)));
  lowest_.reset();
  before_.reset();
  seen_ = ahead;
  doubted_ = Nanos(0);
  trusted_ = true;
}

// Pauses that the steady clock does not count (a suspended virtual machine, a restart) make the
// wall clock step forward by hours, perhaps every day. Only a step that cannot be such a pause
// restarts the wait.
bool TrustedClock::waited(Nanos ahead, Nanos passed) {
  const bool anew = seen_ && (ahead < *seen_ - kApartMax || ahead > *seen_ + kDoubtMax);
  doubted_ = anew ? Nanos(0) : doubted_ + passed;
  return doubted_ >= kDoubtMax;
}

std::optional<Nanos> TrustedClock::right(Nanos steady) const {
  if (!right_) return std::nullopt;
  return *right_ + steady;
}

TrustedClock::Memory TrustedClock::memory(Reading now) const {
  return {right(now.steady).value_or(Nanos(0)), now.wall, doubted_, misdated_};
}

UnixMillis TrustedClock::Misdated::age_at(UnixMillis now, std::int64_t retention_ms) const {
  using std::chrono::milliseconds;
  const bool outlived = milliseconds(now.value()) - until > milliseconds(retention_ms);
  return outlived ? now
                  : UnixMillis(now.value() - std::chrono::duration_cast<milliseconds>(by).count());
}

UnixMillis TrustedClock::Misdated::latest(UnixMillis modified) const {
  constexpr std::chrono::milliseconds kOne(1);
  const UnixMillis end(until / kOne);
  return modified >= end ? modified : std::min(modified.plus(by / kOne), end);
}

}  // namespace narad::storage
