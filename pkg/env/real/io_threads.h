#pragma once
// IoThreads implements IoLoops with one thread for each loop. The Runtime owns it. A loop has its
// own timers and parking, and shares the thread-safe interfaces of the node's Env.
#include <memory>
#include <vector>

#include "pkg/env/io_loops.h"

namespace narad {

class IoThreads final : public IoLoops {
 public:
  // Starts the threads. `node` must outlive this object. Throws if the process is out of threads or
  // descriptors. REQUIRES: count > 0.
  IoThreads(Env& node, unsigned count);
  // Calls join() and shutdown().
  ~IoThreads() override;

  std::size_t size() const override { return loops_.size(); }
  Env& env(std::size_t index) override;
  void hand_over(std::unique_ptr<Stream> stream, std::size_t index, Receiver receiver) override;

  // Stops each loop after its current handler, and waits for its thread. Idempotent.
  void join();
  // Destroys the suspended tasks and queued handlers of all loops. Idempotent.
  // REQUIRES: join() has returned.
  void shutdown();

 private:
  class Loop;
  std::vector<std::unique_ptr<Loop>> loops_;
};

}  // namespace narad
