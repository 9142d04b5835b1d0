#pragma once
// Whether records are written to this node, so that copying leaves them room. What a copy sends to
// the disk holds up every sync there for as long as it takes: beside traffic it goes in small
// pieces, and the disks are left to others for a while after each. Copying alone takes all of them.
// One for a node, whatever its disks. Pure.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>

#include "pkg/env/clock.h"

namespace narad::moves {

class CopyPacer {
 public:
  // A number that grows with what is written: records accepted, batches committed. Without one
  // nobody waits.
  void follow(std::function<std::uint64_t()> durable) { durable_ = std::move(durable); }

  // Whether anything was written in the last kBusyFor, as far as was looked.
  bool clients_write(Nanos now) {
    if (!durable_) return false;
    const std::uint64_t durable = durable_();
    if (durable != seen_) {
      seen_ = durable;
      changed_at_ = now;
    }
    return changed_at_ && now - *changed_at_ < kBusyFor;
  }

  // After a piece of a copy the disk is left to others for twenty times as long as that took. Where
  // every write is slow that would end the copying: there it is a little over once as long. A disk
  // that hangs is no reason to wait for ever.
  void on_synced(Nanos began, Nanos ended) {
    const Nanos took = ended - began;
    rests_until_ = ended + std::min({took * 20, took + kRestBeyond, kRestMax});
  }
  // Before that, who gives way syncs nothing.
  Nanos rests_until() const { return rests_until_; }

  static constexpr Nanos kBusyFor = std::chrono::milliseconds(200);
  static constexpr Nanos kRestBeyond = std::chrono::milliseconds(6);
  static constexpr Nanos kRestMax = std::chrono::milliseconds(200);

 private:
  std::function<std::uint64_t()> durable_;
  std::uint64_t seen_ = 0;
  std::optional<Nanos> changed_at_;
  Nanos rests_until_{0};
};

}  // namespace narad::moves
