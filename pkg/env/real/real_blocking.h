#pragma once
// RealBlocking is a small thread pool for blocking jobs. Jobs start in FIFO order, and their
// completions are posted to the loop. An outstanding job keeps the loop running.
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "pkg/env/blocking.h"

namespace narad {

class RealBlocking final : public Blocking {
 public:
  explicit RealBlocking(unsigned threads);
  ~RealBlocking() override;

  void run(const char* name, UniqueFunction job, VoidHandler handler) override;
  // Waits for running jobs. Queued jobs, and any submitted later, are destroyed along with their
  // handlers. Call it on the loop's thread while the loop's io_context still exists. Idempotent.
  void stop();

 private:
  struct Item;
  struct Worker {
    std::condition_variable wake;
    bool idle = false;  // it is in idle_
  };
  void work(unsigned index);

  std::mutex mutex_;
  // The waiting threads. The last to have run a job gets the next, while its caches are warm.
  std::vector<Worker*> idle_;
  std::vector<Worker> workers_;
  std::deque<Item> queue_;
  bool stopping_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace narad
