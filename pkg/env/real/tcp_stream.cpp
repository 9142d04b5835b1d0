#include "pkg/env/real/tcp_stream.h"

#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/posix/basic_stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/intrusive/list.hpp>
#include <cerrno>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "pkg/base/assert.h"
#include "pkg/env/real/movable_stream.h"

namespace narad {
namespace {

constexpr int kEventsPerTurn = 128;

error_code last_error() { return {errno, boost::system::system_category()}; }

// The outcome of a read or write that did not have to wait.
struct Transfer {
  error_code error;
  std::size_t bytes = 0;
};

struct Completion {
  IoHandler handler;
  Transfer transfer;
};

// A read or write that waits for its socket.
struct Waiting {
  IoHandler handler;         // empty if none waits
  std::uint64_t number = 0;  // counts operations, so that a late cancellation misses the next one

  IoHandler take() {
    IoHandler taken;
    taken.swap(handler);
    return taken;
  }
};

// The state of one socket. Its stream owns it, and cancellation slots refer to it weakly.
struct Socket : boost::intrusive::list_base_hook<> {
  // Both return nullopt if they would have to wait.
  std::optional<Transfer> receive(asio::mutable_buffer buffer);
  std::optional<Transfer> send(const ConstBuffers& buffers) const;
  // Records what epoll reported, and performs the waiting operations that can now proceed.
  void on_events(std::uint32_t events, std::vector<Completion>& done);

  int fd = -1;
  // False only if epoll is certain to report the next byte, the end of the stream or an error.
  bool maybe_readable = true;
  // Whether a short read proves that nothing is left. It does not once the peer has closed or
  // reset the connection, or has sent urgent data, because epoll reports those only once.
  bool short_read_drains = true;
  Waiting reader;
  asio::mutable_buffer read_into;
  Waiting writer;
  std::unique_ptr<ConstBuffers> write_from;
};

std::optional<Transfer> Socket::receive(asio::mutable_buffer buffer) {
  while (maybe_readable) {
    const ssize_t n = ::recv(fd, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (n > 0) {
      const auto bytes = static_cast<std::size_t>(n);
      if (bytes < buffer.size() && short_read_drains) maybe_readable = false;
      return Transfer{{}, bytes};
    }
    if (n == 0) return Transfer{asio::error::eof};
    if (errno == EAGAIN) {
      maybe_readable = false;
    } else if (errno != EINTR) {
      return Transfer{last_error()};
    }
  }
  return std::nullopt;
}

// Returns the result of one send call, which is cheaper than sendmsg for a single buffer.
ssize_t send_once(int fd, const ConstBuffers& buffers) {
  constexpr int kFlags = MSG_DONTWAIT | MSG_NOSIGNAL;
  if (buffers.count == 1)
    return ::send(fd, buffers.items[0].data(), buffers.items[0].size(), kFlags);
  std::array<iovec, ConstBuffers::kMax> parts;
  for (std::size_t i = 0; i < buffers.count; ++i) {
    parts[i] = {const_cast<void*>(buffers.items[i].data()), buffers.items[i].size()};
  }
  msghdr message{};
  message.msg_iov = parts.data();
  message.msg_iovlen = buffers.count;
  return ::sendmsg(fd, &message, kFlags);
}

std::optional<Transfer> Socket::send(const ConstBuffers& buffers) const {
  for (;;) {
    const ssize_t n = send_once(fd, buffers);
    if (n >= 0) return Transfer{{}, static_cast<std::size_t>(n)};
    if (errno == EAGAIN) return std::nullopt;
    if (errno != EINTR) return Transfer{last_error()};
  }
}

void Socket::on_events(std::uint32_t events, std::vector<Completion>& done) {
  constexpr std::uint32_t kUnusual = EPOLLRDHUP | EPOLLPRI | EPOLLHUP | EPOLLERR;
  if ((events & kUnusual) != 0) short_read_drains = false;
  if ((events & (EPOLLIN | kUnusual)) != 0) maybe_readable = true;
  if (writer.handler && (events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) != 0) {
    if (const auto sent = send(*write_from)) {
      write_from.reset();
      done.push_back({writer.take(), *sent});
    }
  }
  if (reader.handler) {
    if (const auto received = receive(read_into)) done.push_back({reader.take(), *received});
  }
}

// The epoll set of one loop. It is edge-triggered, so a socket is registered once.
class Poller final : public asio::execution_context::service {
 public:
  static inline asio::execution_context::id id;

  explicit Poller(asio::io_context& context) : service(context), epoll_(context.get_executor()) {
    const int fd = ::epoll_create1(EPOLL_CLOEXEC);
    if (fd < 0) throw boost::system::system_error(last_error(), "epoll_create1");
    epoll_.assign(fd);
  }

  error_code add(Socket& socket) {
    epoll_event event{EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLPRI | EPOLLET, {&socket}};
    if (::epoll_ctl(epoll_.native_handle(), EPOLL_CTL_ADD, socket.fd, &event) != 0) {
      return last_error();
    }
    sockets_.push_back(socket);
    return {};
  }

  // Closing the socket is not enough, because a child process may still share it.
  void remove(Socket& socket) {
    ::epoll_ctl(epoll_.native_handle(), EPOLL_CTL_DEL, socket.fd, nullptr);
    sockets_.erase(sockets_.iterator_to(socket));
  }

  // Makes an operation wait. After the loop has shut down, its handler is destroyed instead.
  void park(const std::shared_ptr<Socket>& socket, Waiting Socket::* side, IoHandler handler) {
    if (is_shut_down_) return;
    Waiting& waiting = *socket.*side;
    NARAD_ASSERT(!waiting.handler, "one read and one write at a time");
    auto slot = asio::get_associated_cancellation_slot(handler);
    waiting.handler.swap(handler);
    ++waiting.number;
    ++operations_;
    wait();
    if (!slot.is_connected()) return;
    slot.assign([this, weak = std::weak_ptr(socket), side,
                 number = waiting.number](asio::cancellation_type) {
      const auto alive = weak.lock();
      if (alive && (*alive.*side).number == number) abort(*alive.*side);
    });
  }

  void abort(Waiting& waiting) {
    if (!waiting.handler) return;
    finish(waiting.take(), {asio::error::operation_aborted});
    error_code ignored;
    if (--operations_ == 0) epoll_.cancel(ignored);
  }
  void finish(IoHandler handler, Transfer transfer) {
    complete_on(epoll_.get_executor(), std::move(handler), transfer.error, transfer.bytes);
  }

 private:
  // Destroying a handler may destroy streams, so all handlers are collected first.
  void shutdown() override {
    is_shut_down_ = true;
    std::vector<Completion> dropped;
    for (Socket& socket : sockets_) {
      dropped.push_back({socket.reader.take(), {}});
      dropped.push_back({socket.writer.take(), {}});
    }
  }

  // As with Asio's own sockets, only a waiting operation keeps the loop running.
  void wait() {
    if (operations_ == 0 || std::exchange(active_, true)) return;
    epoll_.async_wait(asio::posix::descriptor_base::wait_read, [this](error_code) { poll(); });
  }

  // Makes all system calls first, and then runs all handlers. On processors that clear their branch
  // predictor at each system call, the handlers run much faster back to back.
  void poll() {
    std::array<epoll_event, kEventsPerTurn> events;
    const int count =
        std::max(0, ::epoll_wait(epoll_.native_handle(), events.data(), kEventsPerTurn, 0));
    std::vector<Completion> done;
    done.reserve(static_cast<std::size_t>(count));
    for (const epoll_event& event : std::span(events).first(static_cast<std::size_t>(count))) {
      static_cast<Socket*>(event.data.ptr)->on_events(event.events, done);
    }
    operations_ -= done.size();
    for (Completion& one : done) std::move(one.handler)(one.transfer.error, one.transfer.bytes);
    if (count == kEventsPerTurn) {
      asio::post(epoll_.get_executor(), [this] { poll(); });
    } else {
      active_ = false;
      wait();
    }
  }

  asio::posix::basic_stream_descriptor<LoopExecutor> epoll_;
  boost::intrusive::list<Socket> sockets_;
  std::size_t operations_ = 0;  // reads and writes that wait
  bool active_ = false;         // poll() will be called
  bool is_shut_down_ = false;
};

class DetachedSocket final : public DetachedStream {
 public:
  DetachedSocket(int fd, Endpoint peer) : fd_(fd), peer_(std::move(peer)) {}
  DetachedSocket(const DetachedSocket&) = delete;
  ~DetachedSocket() override {
    if (fd_ >= 0) ::close(fd_);
  }

  std::unique_ptr<Stream> attach(LoopExecutor loop) override {
    error_code ignored;
    return make_tcp_stream(loop, std::exchange(fd_, -1), std::move(peer_), ignored);
  }

 private:
  int fd_;
  Endpoint peer_;
};

class TcpStream final : public MovableStream {
 public:
  // REQUIRES: the socket was added to the poller.
  TcpStream(Poller& poller, std::shared_ptr<Socket> socket, Endpoint peer)
      : poller_(poller), socket_(std::move(socket)), peer_(std::move(peer)) {}
  TcpStream(const TcpStream&) = delete;
  ~TcpStream() override { TcpStream::close(); }

  void read_some(asio::mutable_buffer buffer, IoHandler handler) override {
    if (socket_->fd < 0) return poller_.finish(std::move(handler), {asio::error::bad_descriptor});
    if (buffer.size() == 0) return poller_.finish(std::move(handler), {});
    if (const auto received = socket_->receive(buffer)) {
      return poller_.finish(std::move(handler), *received);
    }
    socket_->read_into = buffer;
    poller_.park(socket_, &Socket::reader, std::move(handler));
  }

  void write_some(const ConstBuffers& buffers, IoHandler handler) override {
    if (socket_->fd < 0) return poller_.finish(std::move(handler), {asio::error::bad_descriptor});
    if (buffers.bytes() == 0) return poller_.finish(std::move(handler), {});
    if (const auto sent = socket_->send(buffers)) return poller_.finish(std::move(handler), *sent);
    socket_->write_from = std::make_unique<ConstBuffers>(buffers);
    poller_.park(socket_, &Socket::writer, std::move(handler));
  }

  std::size_t write_now(const ConstBuffers& buffers) noexcept override {
    return socket_->send(buffers).value_or(Transfer{}).bytes;
  }

  void shutdown_write() noexcept override { ::shutdown(socket_->fd, SHUT_WR); }

  void close() noexcept override {
    if (socket_->fd < 0) return;
    poller_.remove(*socket_);
    ::close(std::exchange(socket_->fd, -1));
    poller_.abort(socket_->reader);
    poller_.abort(socket_->writer);
  }

  Endpoint peer() const override { return peer_; }

  std::unique_ptr<DetachedStream> detach() override {
    poller_.remove(*socket_);
    return std::make_unique<DetachedSocket>(std::exchange(socket_->fd, -1), std::move(peer_));
  }

 private:
  Poller& poller_;
  const std::shared_ptr<Socket> socket_;
  Endpoint peer_;
};

}  // namespace

void prepare_tcp_streams(LoopExecutor loop) { asio::use_service<Poller>(loop.context()); }

std::unique_ptr<Stream> make_tcp_stream(LoopExecutor loop, int fd, Endpoint peer,
                                        error_code& error) {
  auto& poller = asio::use_service<Poller>(loop.context());
  auto socket = std::make_shared<Socket>();
  socket->fd = fd;
  error = poller.add(*socket);
  if (!error) return std::make_unique<TcpStream>(poller, std::move(socket), std::move(peer));
  ::close(fd);
  return nullptr;
}

}  // namespace narad
