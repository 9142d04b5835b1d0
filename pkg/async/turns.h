#pragma once
// Turns limits one kind of blocking job to two at a time. Clients decide how many such jobs there
// are and what they cost, and the other threads of the pool must stay free for disk writes. It runs
// on one event loop.
#include "pkg/async/event.h"

namespace narad {

class Turns {
 public:
  explicit Turns(Env& env) : first_(env), second_(env) {}

  // Waits for a turn, which lasts as long as the guard. Hold it until the job has ended.
  Task<Mutex::Guard> take() {
    use_first_ = first_.locked() == second_.locked() ? !use_first_ : second_.locked();
    return (use_first_ ? first_ : second_).lock();
  }

 private:
  Mutex first_;
  Mutex second_;
  bool use_first_ = false;
};

}  // namespace narad
