#pragma once
// RealNet implements Net over TCP. Connections use TCP_NODELAY and listeners use SO_REUSEADDR. A
// listener with an empty host accepts both IPv6 and IPv4 if the kernel supports both.
#include <boost/asio/io_context.hpp>
#include <memory>

#include "pkg/env/net.h"
#include "pkg/env/real/resolver.h"

namespace narad {

class RealNet final : public Net {
 public:
  explicit RealNet(asio::io_context& context, ResolverOptions resolver = {});
  ~RealNet() override;

  // Returns the error that listen() would give for the form of the address. Opens no socket.
  static Result<void> check_listen_address(const Endpoint& at);
  Result<std::unique_ptr<Listener>> listen(const Endpoint& at) override;
  // Tries the host's addresses in order. Fails with the error of the last attempt, or with
  // asio::error::host_not_found or host_not_found_try_again if the lookup fails.
  void connect(const Endpoint& to, StreamHandler handler) override;
  // Abandons all name lookups. Call it before the loop's io_context is shut down.
  void stop() { resolver_.stop(); }

 private:
  asio::io_context& context_;
  Resolver resolver_;
};

}  // namespace narad
