#include "internal/storage/transfer/latency_pacer.h"

#include <algorithm>
#include <array>
#include <utility>

#include "pkg/base/assert.h"

namespace narad::transfer {
namespace {

struct Speed {
  std::uint64_t piece_divisor = 1;
  std::uint64_t rate_divisor = 0;  // 0: no limit
};
constexpr std::array<Speed, 7> kSteps{{{1, 0}, {2, 0}, {4, 0}, {4, 2}, {4, 4}, {4, 8}, {4, 16}}};

constexpr std::uint64_t kCommitsPerSlowOne = 50;
constexpr std::uint32_t kWindowSamplesMax = 8;
constexpr std::uint64_t kRateMin = 1u << 20;

}  // namespace

// A single slow commit too many may be chance, so the window stays open until more commits decide.
LatencyPacer::Verdict LatencyPacer::Window::judge(CommitCounts now) {
  Verdict verdict = Verdict::good;
  // The counts go back when the node restarts.
  if (start && now.all >= start->all && now.slow >= start->slow) {
    const std::uint64_t allowed = (now.all - start->all) / kCommitsPerSlowOne;
    const std::uint64_t slow = now.slow - start->slow;
    if (slow == allowed + 1 && ++samples < kWindowSamplesMax) return Verdict::undecided;
    if (slow > allowed + 1) verdict = Verdict::slow;
  }
  start = now;
  samples = 0;
  return verdict;
}

void LatencyPacer::on_sample(const Sample& sample) {
  const bool no_commits =
      last_ && last_->destination.all == sample.destination.all &&
      (!sample.source || (last_->source && last_->source->all == sample.source->all));
  if (no_commits) patience_.last = 1;  // there is no client to disturb
  measure(sample);
  const Verdict here = destination_.judge(sample.destination);
  const Verdict there = sample.source ? source_.judge(*sample.source) : Verdict::good;
  const Verdict worst = std::max(here, there);
  if (worst == Verdict::slow) {
    back_off(here == Verdict::slow ? Side::destination : Side::source);
  } else if (worst == Verdict::good) {
    speed_up();
  }
}

void LatencyPacer::measure(const Sample& sample) {
  if (last_ && kSteps[step_].rate_divisor == 0 && sample.copied_bytes > last_->copied_bytes) {
    free_bytes_ += sample.copied_bytes - last_->copied_bytes;
    free_time_ += sample.now - last_->now;
  }
  last_ = sample;
}

void LatencyPacer::back_off(Side side) {
  side_ = side;
  step_ = std::min(step_ + 1, kSteps.size() - 1);
  good_ = 0;
  if (std::exchange(probing_, false)) patience_.next();
}

void LatencyPacer::speed_up() {
  ++good_;
  // Two good samples, because a step up takes effect only after the chunks in flight.
  if (probing_ && good_ >= 2) {
    probing_ = false;
    patience_.last = 1;
  }
  if (step_ == 0 || probing_ || good_ < patience_.last) return;
  --step_;
  good_ = 0;
  probing_ = true;
}

std::uint64_t LatencyPacer::piece_bytes(std::uint64_t full) const {
  return std::max<std::uint64_t>(full / kSteps[step_].piece_divisor, 1);
}

std::uint64_t LatencyPacer::rate() const {
  const std::uint64_t divisor = kSteps[step_].rate_divisor;
  if (divisor == 0 || !last_) return 0;
  const auto ms = static_cast<std::uint64_t>(free_time_ / std::chrono::milliseconds(1));
  const std::uint64_t free_rate = free_bytes_ / std::max<std::uint64_t>(ms, 1) * 1000;
  return std::max({free_rate / divisor, 2 * last_->write_rate, kRateMin});
}

void LatencyPacer::check_invariants() const {
  NARAD_ASSERT(step_ < kSteps.size());
  NARAD_ASSERT(patience_.last >= 1 && patience_.last <= patience_.max);
  NARAD_ASSERT(step_ == 0 || side_ != Side::none);
  NARAD_ASSERT(rate() == 0 || rate() >= kRateMin);
}

}  // namespace narad::transfer
