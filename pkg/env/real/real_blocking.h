#pragma once
// RealBlocking is a small thread pool for blocking jobs. Jobs start in FIFO order, and their
// completions are posted to the loop. An outstanding job keeps the loop running.
//
// A job on a stalled disk keeps its thread. So a job that has held up others for a second counts as
// hung, and no longer towards the size of the pool, which grows to at most 256 threads.
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "pkg/env/blocking.h"

namespace narad {

class RealBlocking final : public Blocking {
 public:
  explicit RealBlocking(unsigned threads);
  ~RealBlocking() override;

  void run(const char* name, UniqueFunction job, VoidHandler handler) override;
  // Returns whether all jobs have ended within `limit`.
  bool wait_until_idle(std::chrono::nanoseconds limit);
  // Waits for running jobs. Queued jobs, and any submitted later, are destroyed along with their
  // handlers. Call it on the loop's thread while the loop's io_context still exists. Idempotent.
  void stop();

 private:
  struct Item;
  struct Worker {
    std::condition_variable wake;
    bool idle = false;                        // it is in idle_
    std::optional<std::uint64_t> busy_since;  // a round; unset unless its job is in active_
    std::thread thread;
  };
  void add_worker();
  Worker* take_idle();
  void work(Worker& self, std::size_t index);
  void supervise();
  void replace_hung();

  const std::size_t active_max_;
  std::mutex mutex_;
  // The waiting threads. The last to have run a job gets the next, while its caches are warm.
  std::vector<Worker*> idle_;
  std::deque<Worker> workers_;
  std::deque<Item> queue_;
  bool stopping_ = false;
  std::size_t active_ = 0;  // running jobs that are not hung
  std::size_t hung_ = 0;
  std::uint64_t round_ = 0;  // of the supervisor, which sleeps while no job waits for a thread
  bool supervising_ = false;
  std::condition_variable jobs_ended_;
  std::condition_variable wake_supervisor_;
  std::thread supervisor_;
};

}  // namespace narad
