#pragma once
// LoopContext is the io_context of one event loop. Its queued handlers can be destroyed while their
// owners still exist. Internal to this directory.
#include <boost/asio/io_context.hpp>

namespace narad {

class LoopContext : public boost::asio::io_context {
 public:
  // Other threads only post to the loop. Its sockets are used by its own thread, and need no locks.
  LoopContext() : boost::asio::io_context(BOOST_ASIO_CONCURRENCY_HINT_UNSAFE_IO) {}
  using boost::asio::io_context::shutdown;
};

}  // namespace narad
