#pragma once
// Synchronization primitives for coroutines. Event works like a condition variable: it wakes all of
// its current waiters. Mutex admits one holder at a time, in FIFO order.
//
// Both are used on a single loop, and suspend coroutines without blocking the thread. Destroying
// either one wakes its waiters with operation_aborted.
#include <deque>
#include <functional>
#include <vector>

#include "pkg/async/deadline.h"
#include "pkg/async/task.h"

namespace narad {

class Event {
 public:
  explicit Event(Env& env) : env_(env) {}
  Event(const Event&) = delete;
  ~Event();

  // Wakes all current waiters. Later waiters do not see the notification, so always wait in a loop:
  //   while (!ready()) co_await event.wait();
  void notify_all();
  Task<void> wait();
  // Returns true if the event is notified during the wait, or false once `delay` has passed.
  Task<bool> wait_for(Nanos delay);
  // Returns true as soon as `condition` holds, or false once the deadline has passed. The condition
  // is tested first, after each notification, and at the deadline. The call allocates, so keep it
  // off the path of every message.
  Task<bool> wait_until(Deadline deadline, std::function<bool()> condition);
  std::size_t waiters() const;

 private:
  void sweep();
  Env& env_;
  std::vector<Parking::Ticket> tickets_;
  std::size_t sweep_at_ = 64;
};

class Mutex {
 public:
  explicit Mutex(Env& env) : env_(env) {}
  Mutex(const Mutex&) = delete;
  ~Mutex();

  // Releases the mutex when destroyed. Movable.
  class [[nodiscard]] Guard {
   public:
    Guard() = default;
    Guard(Guard&& other) noexcept : mutex_(std::exchange(other.mutex_, nullptr)) {}
    Guard& operator=(Guard&& other) noexcept {
      release();
      mutex_ = std::exchange(other.mutex_, nullptr);
      return *this;
    }
    ~Guard() { release(); }
    void release();

   private:
    friend class Mutex;
    explicit Guard(Mutex* mutex) : mutex_(mutex) {}
    Mutex* mutex_ = nullptr;
  };

  Task<Guard> lock();
  bool locked() const { return locked_; }

 private:
  void unlock();
  Env& env_;
  bool locked_ = false;
  std::deque<Parking::Ticket> tickets_;
  std::size_t sweep_at_ = 64;
};

}  // namespace narad
