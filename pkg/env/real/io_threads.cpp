#include "pkg/env/real/io_threads.h"

#include <boost/asio/executor_work_guard.hpp>
#include <thread>
#include <utility>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/real/loop_context.h"
#include "pkg/env/real/movable_stream.h"
#include "pkg/env/real/real_timers.h"
#include "pkg/env/real/tcp_stream.h"
#include "pkg/env/real/thread.h"

namespace narad {

class IoThreads::Loop final : private Net, private Signals {
 public:
  Loop(Env& node, unsigned index)
      : timers_(context_),
        env_{context_.get_executor(),
             node.clock,
             timers_,
             node.random,
             node.fs,
             node.blocking,
             *this,
             node.log,
             node.process,
             *this,
             parking_} {
    prepare_tcp_streams(env_.executor);  // creates all of the loop's descriptors, or throws
    thread_ = std::thread([this, index] {
      prepare_thread(cat("narad-io-", index));
      const auto keep_running = asio::make_work_guard(context_);
      context_.run();
    });
  }

  // Also runs if a later loop cannot be started.
  ~Loop() override {
    join();
    shutdown();
  }

  Env& env() { return env_; }
  void join() {
    context_.stop();
    if (thread_.joinable()) thread_.join();
  }
  void shutdown() {
    if (std::exchange(is_shut_down_, true)) return;
    parking_.drop_all();
    context_.shutdown();
  }

 private:
  Result<std::unique_ptr<Listener>> listen(const Endpoint&) override {
    return Error(Errc::internal, "an I/O loop cannot listen");
  }
  void connect(const Endpoint&, StreamHandler) override {
    NARAD_ASSERT(false, "an I/O loop opens no connections");
  }
  void wait(SignalHandler) override { NARAD_ASSERT(false, "an I/O loop receives no signals"); }

  LoopContext context_;
  RealTimers timers_;
  Parking parking_;
  Env env_;
  bool is_shut_down_ = false;
  std::thread thread_;
};

IoThreads::IoThreads(Env& node, unsigned count) {
  NARAD_ASSERT(count > 0);
  for (unsigned i = 0; i < count; ++i) loops_.push_back(std::make_unique<Loop>(node, i));
}

IoThreads::~IoThreads() {
  join();
  shutdown();
}

Env& IoThreads::env(std::size_t index) { return loops_.at(index)->env(); }

void IoThreads::hand_over(std::unique_ptr<Stream> stream, std::size_t index, Receiver receiver) {
  const LoopExecutor loop = env(index).executor;
  asio::post(loop, [loop, detached = detach(*stream), receiver = std::move(receiver)] {
    receiver(detached->attach(loop));
  });
}

void IoThreads::join() {
  for (const auto& loop : loops_) loop->join();
}

void IoThreads::shutdown() {
  for (const auto& loop : loops_) loop->shutdown();
}

}  // namespace narad
