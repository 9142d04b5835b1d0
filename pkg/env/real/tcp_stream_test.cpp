// Tests the cases in which a TCP stream could wait for an event that epoll has already reported.
// Each test drives the loop by hand, and acts as the peer with a plain socket.
#include "pkg/env/real/tcp_stream.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/error.hpp>
#include <deque>
#include <optional>
#include <string>

#include <gtest/gtest.h>
#include "pkg/env/real/loop_context.h"

namespace narad {
namespace {

struct Outcome {
  error_code error;
  std::size_t bytes = 0;
};

class Connection {
 public:
  explicit Connection(asio::io_context& context) : context_(context) {
    const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
    socklen_t size = sizeof address;
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    EXPECT_EQ(::bind(listener, generic, size), 0);
    EXPECT_EQ(::listen(listener, 1), 0);
    EXPECT_EQ(::getsockname(listener, generic, &size), 0);
    EXPECT_EQ(::connect(peer, generic, size), 0);
    fd_ = ::accept(listener, nullptr, nullptr);
    ::close(listener);
    error_code error;
    stream = make_tcp_stream(context.get_executor(), fd_, {}, error);
    EXPECT_FALSE(error);
  }
  Connection(const Connection&) = delete;
  ~Connection() { ::close(peer); }

  void send(std::string_view bytes, int flags = 0) const {
    EXPECT_EQ(::send(peer, bytes.data(), bytes.size(), flags), std::ssize(bytes));
  }
  // Waits until the kernel has one of `events` for the stream, without running the loop.
  void await_kernel(short events) const {
    pollfd watched{fd_, events, 0};
    EXPECT_EQ(::poll(&watched, 1, 10'000), 1);
  }
  IoHandler handler(asio::cancellation_slot slot = {}) {
    outcome.reset();
    const auto done = [this](error_code ec, std::size_t n) { outcome = Outcome{ec, n}; };
    return {asio::bind_cancellation_slot(slot, asio::bind_executor(context_, done))};
  }
  void begin_read(std::size_t bytes = 100, asio::cancellation_slot slot = {}) {
    buffer_.resize(bytes);
    stream->read_some(asio::buffer(buffer_), handler(slot));
  }
  Outcome await() {
    context_.restart();
    while (!outcome && context_.run_one_for(std::chrono::seconds(10)) > 0) {
    }
    return outcome.value_or(Outcome{asio::error::timed_out});
  }
  // Returns the bytes of the read that has begun, or its error.
  std::string received() {
    const Outcome read = await();
    return read.error ? read.error.message() : buffer_.substr(0, read.bytes);
  }
  std::string read(std::size_t bytes = 100) {
    begin_read(bytes);
    return received();
  }

  int peer = ::socket(AF_INET, SOCK_STREAM, 0);
  std::unique_ptr<Stream> stream;
  std::optional<Outcome> outcome;

 private:
  asio::io_context& context_;
  int fd_ = -1;
  std::string buffer_;
};

class TcpStream : public ::testing::Test {
 protected:
  LoopContext context;
  Connection c{context};
};

TEST_F(TcpStream, LastBytesAndEndInOneEvent_AreBothRead) {
  c.begin_read();
  c.send("last");
  ::shutdown(c.peer, SHUT_WR);
  c.await_kernel(POLLRDHUP);
  EXPECT_EQ(c.received(), "last");
  EXPECT_EQ(c.read(), error_code(asio::error::eof).message());
}

TEST_F(TcpStream, LastBytesAndResetInOneEvent_AreBothRead) {
  c.begin_read();
  c.send("last");
  const linger abortive{1, 0};
  ::setsockopt(c.peer, SOL_SOCKET, SO_LINGER, &abortive, sizeof abortive);
  ::close(std::exchange(c.peer, -1));
  c.await_kernel(POLLRDHUP);
  EXPECT_EQ(c.received(), "last");
  EXPECT_EQ(c.read(), error_code(asio::error::connection_reset).message());
}

TEST_F(TcpStream, ReadThatFillsItsBuffer_IsFollowedByTheRest) {
  c.begin_read(4);
  c.send("12345678");
  EXPECT_EQ(c.received(), "1234");
  EXPECT_EQ(c.read(4), "5678");
  c.begin_read(4);
  c.send("9");
  EXPECT_EQ(c.received(), "9");
}

TEST_F(TcpStream, ReadThatStopsAtUrgentData_IsFollowedByTheRest) {
  c.begin_read();
  c.send("before!", MSG_OOB);
  c.send("after");
  c.await_kernel(POLLPRI);
  EXPECT_EQ(c.received(), "before");
  EXPECT_EQ(c.read(), "after");
}

TEST_F(TcpStream, BytesThatArriveBetweenReads_AreRead) {
  c.send("one");
  EXPECT_EQ(c.read(), "one");
  Connection other(context);
  other.begin_read();  // keeps the loop polling
  c.send("two");
  c.await_kernel(POLLIN);
  context.restart();
  context.poll();  // takes the event while no read of `c` waits
  EXPECT_EQ(c.read(), "two");
}

TEST_F(TcpStream, MoreReadySocketsThanOneTurnTakes_AreAllRead) {
  std::deque<Connection> many;
  for (int i = 0; i < 300; ++i) many.emplace_back(context).begin_read();
  for (const Connection& one : many) one.send("x");
  for (Connection& one : many) ASSERT_EQ(one.received(), "x");
}

TEST_F(TcpStream, WriteToAFullSocket_WaitsUntilThePeerReads) {
  std::string bytes(1 << 20, 'x');
  ConstBuffers buffers;
  buffers.items[buffers.count++] = asio::buffer(bytes);
  std::size_t unread = 0;
  do {
    c.stream->write_some(buffers, c.handler());
    context.restart();
    context.poll();
    unread += c.outcome.value_or(Outcome{}).bytes;
  } while (c.outcome && !c.outcome->error);
  ASSERT_FALSE(c.outcome);
  while (unread > 0) {
    const ssize_t n = ::recv(c.peer, bytes.data(), bytes.size(), 0);
    ASSERT_GT(n, 0);
    unread -= static_cast<std::size_t>(n);
  }
  const Outcome written = c.await();
  EXPECT_FALSE(written.error);
  EXPECT_GT(written.bytes, 0U);
}

TEST_F(TcpStream, CancellationAfterItsReadEnded_MissesTheNextReadAndTheDestroyedStream) {
  asio::cancellation_signal signal;
  c.begin_read(100, signal.slot());
  c.send("one");
  EXPECT_EQ(c.received(), "one");
  c.begin_read();
  signal.emit(asio::cancellation_type::terminal);
  c.send("two");
  EXPECT_EQ(c.received(), "two");
  c.stream.reset();
  signal.emit(asio::cancellation_type::terminal);
}

TEST_F(TcpStream, LoopThatShutsDown_DestroysAWaitingHandlerThatOwnsItsStream) {
  auto token = std::make_shared<int>();
  char byte = 0;
  Stream& stream = *c.stream;
  auto owner = [token, owned = std::move(c.stream)](error_code, std::size_t) { FAIL(); };
  stream.read_some(asio::buffer(&byte, 1),
                   IoHandler(asio::bind_executor(context, std::move(owner))));
  context.shutdown();
  EXPECT_EQ(token.use_count(), 1);
  EXPECT_EQ(::recv(c.peer, &byte, 1, 0), 0);
}

}  // namespace
}  // namespace narad
