#pragma once
// A counting semaphore that serves waiters in order of arrival. It limits the connections of a
// pool. Internal to this directory. Used on one loop.
#include <deque>
#include <utility>

#include "pkg/async/task.h"

namespace narad::peer {

class Slots {
 public:
  Slots(Env& env, std::size_t limit) : env_(env), limit_(limit) {}
  Slots(const Slots&) = delete;
  ~Slots();

  // Releases its slot on destruction. Movable.
  class [[nodiscard]] Guard {
   public:
    Guard() = default;
    Guard(Guard&& other) noexcept : slots_(std::exchange(other.slots_, nullptr)) {}
    Guard& operator=(Guard&&) = delete;
    ~Guard() {
      if (slots_ != nullptr) slots_->release();
    }

   private:
    friend class Slots;
    explicit Guard(Slots* slots) : slots_(slots) {}
    Slots* slots_ = nullptr;
  };

  Task<Guard> take();
  std::size_t taken() const { return taken_; }
  std::size_t waiting() const;
  // Wakes all waiters and gives each a slot, even above the limit. For shutdown: waiters must check
  // whether to continue.
  void open();

 private:
  void release();

  Env& env_;
  std::size_t limit_;
  std::size_t taken_ = 0;
  std::deque<Parking::Ticket> tickets_;  // cancelled waits leave stale ones
  std::size_t sweep_at_ = 64;
};

}  // namespace narad::peer
