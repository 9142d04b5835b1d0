#pragma once
// The Stream of a connected TCP socket. Internal to this directory.
//
// Asio accepts and connects, but the streams of a loop wait in an epoll set of their own, which the
// loop watches as one descriptor. That saves a third of a request's system calls. Asio tries every
// read at once, which nearly always fails after a response has just been sent. These streams know
// from epoll whether there is anything to read.
#include <memory>

#include "pkg/env/net.h"

namespace narad {

// Creates the epoll set of `loop`, unless it exists. Throws if the process is out of descriptors.
void prepare_tcp_streams(LoopExecutor loop);

// Returns a stream that owns the socket `fd`. If the kernel lacks the resources, it closes the
// socket, sets `error` and returns null. Call it on `loop`.
std::unique_ptr<Stream> make_tcp_stream(LoopExecutor loop, int fd, Endpoint peer,
                                        error_code& error);

}  // namespace narad
