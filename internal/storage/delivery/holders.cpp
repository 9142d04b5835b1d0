#include "internal/storage/delivery/holders.h"

#include <algorithm>
#include <utility>

namespace narad::delivery {
namespace {

constexpr Holders::Time kRateStep = std::chrono::seconds(30);
constexpr Holders::Time kRateSpanMin = std::chrono::seconds(5);

}  // namespace

void Holders::Entry::advance(Time now) {
  if (now - step_at < kRateStep) return;
  const auto steps = (now - step_at) / kRateStep;
  older = steps == 1 ? newer : Counts();
  newer = {};
  step_at += steps * kRateStep;
  counted_from = step_at - kRateStep;
}

// It looks at one entry while there is room, so that consumers that have left do not pile up.
HolderNumber Holders::free_number(Time now) {
  const bool is_full = entries_.size() == kHoldersMax;
  if (holding_ == kHoldersMax) return 0;
  while (!entries_.empty()) {
    next_to_reuse_ = next_to_reuse_ % entries_.size() + 1;
    Entry& entry = entries_[next_to_reuse_ - 1];
    entry.advance(now);
    if (is_full ? entry.leases == 0 : entry.is_idle()) {
      numbers_.erase(*entry.holder);
      return static_cast<HolderNumber>(next_to_reuse_);
    }
    if (!is_full) break;
  }
  entries_.emplace_back();
  return static_cast<HolderNumber>(entries_.size());
}

HolderNumber Holders::intern(Time now, const HolderPtr& holder) {
  if (!holder) return 0;
  if (const auto known = numbers_.find(*holder); known != numbers_.end()) return known->second;
  const HolderNumber number = free_number(now);
  if (number == 0) return 0;
  entries_[number - 1] = {holder, 0, std::nullopt, now, now};
  numbers_.emplace(*holder, number);
  return number;
}

HolderNumber Holders::intern_poller(Time now, const HolderPtr& holder) {
  const HolderNumber number = intern(now, holder);
  if (number != 0) entries_[number - 1].leased_at = now;
  return number;
}

HolderPtr Holders::find(HolderNumber number) const {
  return number == 0 ? nullptr : entries_[number - 1].holder;
}

void Holders::add_lease(HolderNumber number) {
  if (number != 0 && entries_[number - 1].leases++ == 0) ++holding_;
}

void Holders::remove_lease(HolderNumber number) {
  if (number != 0 && --entries_[number - 1].leases == 0) --holding_;
}

void Holders::count(Time now, HolderNumber number, Ending ending) {
  if (number == 0) return;
  Entry& entry = entries_[number - 1];
  entry.advance(now);
  ++entry.newer[static_cast<std::size_t>(ending)];
}

std::vector<SeenConsumer> Holders::list(Time now) const {
  const auto millis = [](Time time) {
    return static_cast<std::uint64_t>(std::max(time, Time(0)) / std::chrono::milliseconds(1));
  };
  std::vector<SeenConsumer> all;
  for (Entry entry : entries_) {
    entry.advance(now);
    if (entry.is_idle()) continue;
    const auto rate = [&](Ending ending) {
      const auto i = static_cast<std::size_t>(ending);
      return (std::uint64_t{entry.older[i]} + entry.newer[i]) * 1'000'000 /
             millis(std::max(now - entry.counted_from, kRateSpanMin));
    };
    const Holder& who = *entry.holder;
    all.push_back(
        {who.user,
         who.client,
         who.address,
         entry.leased_at ? std::min(millis(now - *entry.leased_at), kIdleUnknown) : kIdleUnknown,
         0,
         0,
         who.uses_sqs,
         {entry.leases, rate(Ending::ack), rate(Ending::nack), rate(Ending::expiry)}});
  }
  return all;
}

}  // namespace narad::delivery
