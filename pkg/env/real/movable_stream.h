#pragma once
// MovableStream is a Stream that can move to another event loop before its first use. TCP and TLS
// streams implement it, and IoThreads uses it. Internal to this directory.
#include <memory>

#include "pkg/env/net.h"

namespace narad {

// A connection that belongs to no loop. It may be passed between threads. Destroying it closes the
// connection.
class DetachedStream {
 public:
  virtual ~DetachedStream() = default;
  // Returns the connection as a stream of `loop`, or null if the kernel lacks the resources. Call
  // it once, on that loop.
  virtual std::unique_ptr<Stream> attach(LoopExecutor loop) = 0;
};

class MovableStream : public Stream {
 public:
  // Takes the connection out of this stream, which may then only be destroyed.
  // REQUIRES: the stream was accepted, and has not been read or written.
  virtual std::unique_ptr<DetachedStream> detach() = 0;
};

// Calls MovableStream::detach(). REQUIRES: `stream` comes from a listener of this directory.
std::unique_ptr<DetachedStream> detach(Stream& stream);

}  // namespace narad
