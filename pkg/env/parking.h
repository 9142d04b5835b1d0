#pragma once
// Parking holds the completion handlers of coroutines that are waiting for another coroutine.
//
// A handler owns its coroutine's frame. Events, mutexes and queues therefore store their waiters'
// handlers here and keep only a ticket. When the node is killed or shut down, its owner can then
// destroy every suspended coroutine while the components that they refer to still exist.
//
// There is one Parking per node, used only on the node's loop.
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "pkg/env/handlers.h"

namespace narad {

class Parking {
 public:
  using Ticket = std::uint64_t;  // never 0
  Parking() = default;
  Parking(const Parking&) = delete;
  ~Parking() { drop_all(); }

  // Stores `handler` until unpark(). If its cancellation slot fires first, it completes with
  // operation_aborted.
  Ticket park(VoidHandler handler);
  // Posts the handler to its executor. Returns false if it is no longer parked.
  bool unpark(Ticket ticket, error_code ec = {});
  bool parked(Ticket ticket) const { return find(ticket) != nullptr; }
  // Marks the node as dead. Destroys every handler without completing it, including those parked
  // after this call.
  void drop_all();
  // Returns whether the node is dead. If so, its unfinished coroutines are being destroyed in no
  // particular order.
  bool dead() const { return dead_; }
  std::size_t size() const { return size_; }

 private:
  // Reusable storage for one handler. A ticket combines the index of the place with its use count,
  // so a stale ticket does not match a later handler.
  struct Place {
    VoidHandler handler;  // empty: free
    std::uint64_t uses = 0;
  };
  const Place* find(Ticket ticket) const;
  VoidHandler take(std::uint32_t index);

  std::deque<Place> places_;
  std::vector<std::uint32_t> free_;
  std::size_t size_ = 0;
  std::optional<LoopExecutor> loop_;  // shared by all parked handlers
  bool dead_ = false;
};

}  // namespace narad
