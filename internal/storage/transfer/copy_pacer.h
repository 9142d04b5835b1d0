#pragma once
// CopyPacer implements the gentle throttle, under which the copies of incoming moves yield to every
// client write. Data that a copy sends to a disk delays every sync on that disk. So while records
// are written to this node, copies write in small pieces and leave the disk idle after each;
// otherwise they use its full bandwidth. A node has one CopyPacer for all its disks. Pure.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>

#include "pkg/env/clock.h"

namespace narad::transfer {

class CopyPacer {
 public:
  // `durable` returns a counter that grows with client writes (records accepted, batches
  // committed). Without it, copies never yield.
  void follow(std::function<std::uint64_t()> durable) { durable_ = std::move(durable); }

  // Whether a call in the last kBusyFor saw the counter change.
  bool clients_write(Nanos now) {
    if (!durable_) return false;
    const std::uint64_t durable = durable_();
    if (durable != seen_) {
      seen_ = durable;
      changed_at_ = now;
    }
    return changed_at_ && now - *changed_at_ < kBusyFor;
  }

  // Records the write of one piece. Copies then leave the disk idle for twenty times as long as the
  // write took. On a slow disk that would stall the copy, so the idle time is at most the write's
  // duration plus kRestBeyond. kRestMax bounds it after a disk has hung.
  void on_synced(Nanos began, Nanos ended) {
    const Nanos took = ended - began;
    idle_until_ = ended + std::min({took * 20, took + kRestBeyond, kRestMax});
  }
  // A copy that yields starts no sync before this time.
  Nanos idle_until() const { return idle_until_; }

  static constexpr Nanos kBusyFor = std::chrono::milliseconds(200);
  static constexpr Nanos kRestBeyond = std::chrono::milliseconds(6);
  static constexpr Nanos kRestMax = std::chrono::milliseconds(200);

 private:
  std::function<std::uint64_t()> durable_;
  std::uint64_t seen_ = 0;
  std::optional<Nanos> changed_at_;
  Nanos idle_until_{0};
};

}  // namespace narad::transfer
