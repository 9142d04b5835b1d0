#pragma once
// IoLoops is the Env interface to the extra event loops on which a server can handle connections.
// In production, each loop has its own thread (pkg/env/real/io_threads.h). In tests and in the
// simulator, they are all the node's own loop (SharedIoLoops), so one thread runs the same code.
//
// An object still belongs to one loop. Loops communicate by posting to each other's executor, which
// is thread-safe, and handlers that one loop posts to another run in the order of posting.
#include <boost/asio/post.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

#include "pkg/env/env.h"

namespace narad {

class IoLoops {
 public:
  // The file descriptors that each loop uses for itself.
  static constexpr std::size_t kDescriptorsPerLoop = 4;
  // Receives a stream on its new loop, or null if the loop could not take it.
  using Receiver = std::function<void(std::unique_ptr<Stream>)>;

  virtual ~IoLoops() = default;
  // Returns the number of loops, which is at least 1.
  virtual std::size_t size() const = 0;
  // Returns the Env of one loop. Other loops may use only its executor. It has no signals, and
  // cannot listen or connect.
  virtual Env& env(std::size_t index) = 0;
  // Moves a connection to one of the loops, and posts `receiver` there. Call it on the node's loop.
  // REQUIRES: the stream was just accepted, and has not been read or written.
  virtual void hand_over(std::unique_ptr<Stream> stream, std::size_t index, Receiver receiver) = 0;
};

// Provides `size` loops that are all the loop of `env`.
class SharedIoLoops final : public IoLoops {
 public:
  SharedIoLoops(Env& env, std::size_t size) : env_(env), size_(size) {}

  std::size_t size() const override { return size_; }
  Env& env(std::size_t) override { return env_; }
  void hand_over(std::unique_ptr<Stream> stream, std::size_t, Receiver receiver) override {
    asio::post(env_.executor,
               [stream = std::move(stream), receiver = std::move(receiver)]() mutable {
                 receiver(std::move(stream));
               });
  }

 private:
  Env& env_;
  const std::size_t size_;
};

}  // namespace narad
