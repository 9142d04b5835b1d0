#pragma once
// BufferedStream is a Stream with a read buffer. It can also read in the background, to detect a
// disconnect while the connection is otherwise unused. It is owned by shared_ptr, and a background
// read keeps it alive, so the owner must close the stream when done. Internal to the HTTP server
// and clients.
#include <functional>
#include <memory>

#include "pkg/async/event.h"
#include "pkg/async/stream_io.h"
#include "pkg/http/read_buffer.h"

namespace narad::http {

class BufferedStream : public std::enable_shared_from_this<BufferedStream> {
 public:
  BufferedStream(Env& env, std::unique_ptr<Stream> stream)
      : env_(env), stream_(std::move(stream)), ended_(env) {}

  Stream& stream() { return *stream_; }
  // While reading() is true, only fill() may use the buffer.
  ReadBuffer& buffer() { return buffer_; }

  // Reads more data into the buffer. REQUIRES: the buffer has free space, or reading() is true.
  Task<error_code> fill();

  // Starts a read of up to `bytes`, whose result the next fill() picks up. Calls `when_gone` if the
  // read finds that the peer has disconnected. Does nothing if the buffer is not empty.
  void read_in_background(std::size_t bytes = ReadBuffer::kUsual,
                          std::function<void()> when_gone = {});
  bool reading() const { return reading_; }
  // Returns the error of the last background read, if any.
  error_code error() const { return error_; }

 private:
  Env& env_;
  const std::unique_ptr<Stream> stream_;
  ReadBuffer buffer_;
  bool reading_ = false;
  error_code error_;
  Event ended_;
};

// Closes a stream at the end of a scope.
class Closer {
 public:
  explicit Closer(Stream& stream) : stream_(&stream) {}
  ~Closer() {
    if (stream_ != nullptr) stream_->close();
  }
  Closer(const Closer&) = delete;
  void release() { stream_ = nullptr; }

 private:
  Stream* stream_;
};

}  // namespace narad::http
