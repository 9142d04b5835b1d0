#include "pkg/env/real/real_net.h"

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <deque>
#include <optional>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/real/movable_stream.h"
#include "pkg/env/real/tcp_stream.h"

namespace narad {
namespace {

using asio::ip::tcp;
using AsioSocket = asio::basic_stream_socket<tcp, LoopExecutor>;
using Acceptor = asio::basic_socket_acceptor<tcp, LoopExecutor>;

Endpoint to_endpoint(const tcp::endpoint& from) {
  auto address = from.address();
  if (address.is_v6() && address.to_v6().is_v4_mapped())
    address = asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
  return Endpoint{address.to_string(), from.port()};
}

// Takes a connected socket from Asio. Returns null after an error.
std::unique_ptr<Stream> to_stream(AsioSocket& socket, error_code& error) {
  error_code ignored;
  socket.set_option(tcp::no_delay(true), ignored);
  const auto address = socket.remote_endpoint(ignored);
  Endpoint peer = ignored ? Endpoint{} : to_endpoint(address);
  const int fd = socket.release(error);
  return error ? nullptr : make_tcp_stream(socket.get_executor(), fd, std::move(peer), error);
}

class RealListener final : public Listener {
 public:
  explicit RealListener(Acceptor acceptor)
      : acceptor_(std::make_shared<Acceptor>(std::move(acceptor))) {}
  ~RealListener() override {
    error_code ignored;
    acceptor_->close(ignored);
  }

  // The handler keeps the acceptor alive, because its cancellation slot refers to the acceptor
  // until the handler has run, and may fire after this object is destroyed.
  void accept(StreamHandler handler) override {
    auto executor = asio::get_associated_executor(handler);
    auto slot = asio::get_associated_cancellation_slot(handler);
    auto done = [handler = std::move(handler), kept = acceptor_](error_code ec,
                                                                 AsioSocket socket) mutable {
      std::unique_ptr<Stream> stream;
      if (!ec) stream = to_stream(socket, ec);
      std::move(handler)(ec, std::move(stream));
    };
    acceptor_->async_accept(
        asio::bind_cancellation_slot(slot, asio::bind_executor(executor, std::move(done))));
  }

  Endpoint local() const override {
    error_code ignored;
    return to_endpoint(acceptor_->local_endpoint(ignored));
  }

 private:
  std::shared_ptr<Acceptor> acceptor_;
};

// A connect in progress. If an address does not respond within kAttemptDelay, the next one is tried
// alongside it, and the first connection wins (RFC 8305).
class Connecting : public std::enable_shared_from_this<Connecting> {
 public:
  Connecting(asio::io_context& context, std::uint16_t port, StreamHandler handler)
      : context_(context),
        work_(context.get_executor()),
        port_(port),
        delay_(context),
        handler_(std::move(handler)) {}

  // The slot holds a weak pointer to avoid a cycle: this object owns the handler, which owns the
  // slot.
  void watch_cancellation() {
    auto slot = asio::get_associated_cancellation_slot(*handler_);
    if (!slot.is_connected()) return;
    slot.assign([weak = weak_from_this()](asio::cancellation_type) {
      if (auto self = weak.lock()) self->finish(asio::error::operation_aborted);
    });
  }

  void start(Result<std::vector<std::string>> addresses) {
    if (!handler_) return;  // cancelled
    if (!addresses) {
      finish(addresses.error().code() == Errc::not_found
                 ? error_code(asio::error::host_not_found)
                 : error_code(asio::error::host_not_found_try_again));
      return;
    }
    for (const std::string& literal : addresses.value()) {
      error_code ec;
      const auto address = asio::ip::make_address(literal, ec);
      if (!ec) addresses_.push_back(address);
    }
    try_next();
  }

 private:
  static constexpr std::chrono::milliseconds kAttemptDelay{250};

  void try_next() {
    const std::size_t attempt = sockets_.size();
    if (attempt == addresses_.size()) {
      if (failures_ == attempt) finish(error_ ? error_ : asio::error::host_not_found);
      return;
    }
    sockets_.emplace_back(context_).async_connect(
        tcp::endpoint(addresses_[attempt], port_),
        [self = shared_from_this(), attempt](error_code ec) { self->attempt_ended(attempt, ec); });
    if (sockets_.size() == addresses_.size()) return;
    delay_.expires_after(kAttemptDelay);
    delay_.async_wait([self = shared_from_this()](error_code ec) {
      if (!ec && self->handler_) self->try_next();
    });
  }

  void attempt_ended(std::size_t attempt, error_code ec) {
    if (!handler_) return;
    if (!ec) {
      auto stream = to_stream(sockets_[attempt], ec);
      return finish(ec, std::move(stream));
    }
    ++failures_;
    // Report the first error. Later addresses are often of a family that this host cannot use.
    if (!error_) error_ = ec;
    try_next();
  }

  void finish(error_code ec, std::unique_ptr<Stream> stream = nullptr) {
    if (!handler_) return;
    error_code ignored;
    for (AsioSocket& socket : sockets_) socket.close(ignored);
    delay_.cancel();
    StreamHandler handler(std::move(*handler_));
    handler_.reset();
    complete(std::move(handler), ec, std::move(stream));
    work_.reset();
  }

  asio::io_context& context_;
  asio::executor_work_guard<LoopExecutor> work_;
  std::uint16_t port_;
  asio::steady_timer delay_;
  std::optional<StreamHandler> handler_;
  std::vector<asio::ip::address> addresses_;
  std::deque<AsioSocket> sockets_;  // one for each address that has been tried
  std::size_t failures_ = 0;
  error_code error_;
};

// Returns the addresses to try for a listener, in order.
Result<std::vector<asio::ip::address>> listen_addresses(const Endpoint& at) {
  std::vector<asio::ip::address> candidates;
  if (at.host.empty()) {
    candidates = {asio::ip::address_v6::any(), asio::ip::address_v4::any()};
  } else if (at.host == "localhost") {
    candidates = {asio::ip::address_v4::loopback()};
  } else {
    error_code ec;
    candidates = {asio::ip::make_address(at.host, ec)};
    if (ec)
      return Error(Errc::invalid_argument, cat("cannot listen on ", to_string(at), ": \"", at.host,
                                               "\" is not an IP address (use one, localhost, or no "
                                               "host at all for every interface)"));
  }
  return candidates;
}

}  // namespace

std::unique_ptr<DetachedStream> detach(Stream& stream) {
  auto* movable = dynamic_cast<MovableStream*>(&stream);
  NARAD_ASSERT(movable != nullptr, "this kind of stream cannot move to another loop");
  return movable->detach();
}

RealNet::RealNet(asio::io_context& context, ResolverOptions resolver)
    : context_(context), resolver_(std::move(resolver)) {
  prepare_tcp_streams(context.get_executor());
}

RealNet::~RealNet() = default;

Result<void> RealNet::check_listen_address(const Endpoint& at) {
  NARAD_TRY(listen_addresses(at));
  return ok();
}

Result<std::unique_ptr<Listener>> RealNet::listen(const Endpoint& at) {
  NARAD_TRY(const auto candidates, listen_addresses(at));
  error_code ec;
  for (const auto& address : candidates) {
    const tcp::endpoint local(address, at.port);
    Acceptor acceptor(context_);
    ec.clear();
    acceptor.open(local.protocol(), ec);
    if (!ec) acceptor.set_option(Acceptor::reuse_address(true), ec);
    if (!ec && address.is_v6())
      acceptor.set_option(asio::ip::v6_only(!address.is_unspecified()), ec);
    if (!ec) acceptor.bind(local, ec);
    if (!ec) acceptor.listen(asio::socket_base::max_listen_connections, ec);
    if (!ec) return std::unique_ptr<Listener>(std::make_unique<RealListener>(std::move(acceptor)));
    // A kernel without IPv6 returns one of these errors. Any other error is final.
    if (ec != asio::error::address_family_not_supported &&
        ec != boost::system::errc::address_not_available)
      break;
  }
  return Error::system(ec.value(), cat("listen on ", to_string(at)));
}

void RealNet::connect(const Endpoint& to, StreamHandler handler) {
  auto connecting = std::make_shared<Connecting>(context_, to.port, std::move(handler));
  connecting->watch_cancellation();
  error_code ec;
  asio::ip::make_address(to.host, ec);
  if (!ec) return connecting->start(std::vector<std::string>{to.host});
  if (to.host.empty() || to.host == "localhost")
    return connecting->start(std::vector<std::string>{"127.0.0.1", "::1"});
  // This callback runs, and may be destroyed, on the resolver's thread, so it moves its reference
  // to the connection into the handler that it posts to the loop.
  auto answer = [connecting, &context = context_](Result<std::vector<std::string>> r) mutable {
    asio::post(context, [connecting = std::move(connecting), r = std::move(r)]() mutable {
      connecting->start(std::move(r));
    });
  };
  resolver_.resolve(to.host, std::move(answer));
}

}  // namespace narad
