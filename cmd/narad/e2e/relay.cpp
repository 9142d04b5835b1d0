#include "cmd/narad/e2e/relay.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <deque>
#include <random>
#include <stdexcept>

#include "cmd/narad/e2e/network.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

sockaddr_in socket_address(const std::string& host, std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  ::inet_pton(AF_INET, host.c_str(), &address.sin_addr);
  return address;
}

std::vector<Relay::Route> network_routes(std::size_t nodes, std::uint16_t port) {
  std::vector<Relay::Route> routes;
  for (std::size_t i = 0; i < nodes; ++i) {
    routes.push_back({Network::relay_address(i), Network::address(i), port});
  }
  return routes;
}

// Returns the number of the node whose hello begins with `bytes`, once they include its id. The
// layout is in docs/internals/peer-protocol.md, and Cluster names its nodes "n0", "n1", ….
std::optional<std::size_t> caller_in(std::string_view bytes) {
  constexpr std::size_t kIdAt = 60;  // after the header, lane, two ids, nonce and the id's length
  if (bytes.size() <= kIdAt) return std::nullopt;
  const std::size_t length = static_cast<unsigned char>(bytes[kIdAt - 1]);
  if (bytes.size() < kIdAt + length) return std::nullopt;
  return parse_number<std::size_t>(bytes.substr(kIdAt + 1, length - 1));
}

}  // namespace

Relay::Relay(std::size_t nodes, std::uint16_t port) : Relay(network_routes(nodes, port)) {}

Relay::Relay(std::vector<Route> routes) : routes_(std::move(routes)) {
  for (const Route& route : routes_) {
    const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int on = 1;
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    sockaddr_in here = socket_address(route.host, route.port);
    if (::bind(fd, reinterpret_cast<sockaddr*>(&here), sizeof here) != 0 || ::listen(fd, 64) != 0) {
      throw std::runtime_error("the relay cannot listen");
    }
    listeners_.push_back(fd);
  }
  for (std::size_t i = 0; i < routes_.size(); ++i) {
    threads_.emplace_back([this, i] { serve(listeners_[i], i); });
  }
}

Relay::~Relay() {
  stop_ = true;
  for (auto& thread : threads_) thread.join();
  for (int fd : listeners_) ::close(fd);
}

void Relay::delay(Duration delay, Duration jitter) {
  delay_ms_ = delay.count();
  jitter_ms_ = jitter.count();
}

void Relay::serve(int listener, std::size_t node) {
  std::vector<std::thread> pumps;
  while (!stop_) {
    pollfd p{listener, POLLIN, 0};
    if (::poll(&p, 1, 50) <= 0) continue;
    const int near = ::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
    if (near < 0) continue;
    const int far = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in there = socket_address(routes_[node].node_host, routes_[node].port);
    if (::connect(far, reinterpret_cast<sockaddr*>(&there), sizeof there) != 0) {
      ::close(near);
      ::close(far);
      continue;
    }
    const int on = 1;
    ::setsockopt(near, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::setsockopt(far, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    pumps.emplace_back([this, near, far, node] { pump(near, far, node); });
  }
  for (auto& pump : pumps) pump.join();
}

// Both directions of one connection, in order, each chunk when its time has come.
void Relay::pump(int near, int far, std::size_t node) {
  struct Chunk {
    Clock::time_point due;
    std::string bytes;  // empty: the end
  };
  struct Way {
    int from, to;
    std::deque<Chunk> queue;
    bool ended = false;
  };
  Way ways[2] = {{near, far, {}, false}, {far, near, {}, false}};
  std::minstd_rand random(static_cast<unsigned>(near * 1000 + far));
  bool broken = false;
  std::string hello;
  std::optional<std::size_t> caller;
  while (!stop_ && !broken &&
         !(ways[0].ended && ways[1].ended && ways[0].queue.empty() && ways[1].queue.empty())) {
    pollfd p[2] = {{ways[0].ended ? -1 : near, POLLIN, 0}, {ways[1].ended ? -1 : far, POLLIN, 0}};
    const bool idle = ways[0].queue.empty() && ways[1].queue.empty();
    ::poll(p, 2, idle || cut_off_ != kNobody ? 50 : 1);
    for (int w = 0; w < 2; ++w) {
      Way& way = ways[w];
      if (!way.ended && (p[w].revents & (POLLIN | POLLHUP | POLLERR)) != 0) {
        char buffer[65536];
        const ssize_t n = ::recv(way.from, buffer, sizeof buffer, 0);
        way.ended = n <= 0;
        if (w == 0 && n > 0 && !caller && hello.size() < sizeof buffer) {
          caller = caller_in(hello.append(buffer, static_cast<std::size_t>(n)));
        }
        auto due = Clock::now() + std::chrono::milliseconds(delay_ms_);
        if (jitter_ms_ > 0) {
          due += std::chrono::milliseconds(static_cast<std::int64_t>(random()) % jitter_ms_);
        }
        if (!way.queue.empty()) due = std::max(due, way.queue.back().due);
        way.queue.push_back({due, std::string(buffer, n > 0 ? static_cast<std::size_t>(n) : 0)});
      }
      if (const std::size_t cut = cut_off_; cut == node || cut == caller) continue;
      while (!way.queue.empty() && way.queue.front().due <= Clock::now()) {
        const std::string bytes = std::move(way.queue.front().bytes);
        way.queue.pop_front();
        if (bytes.empty()) ::shutdown(way.to, SHUT_WR);
        for (std::size_t sent = 0; sent < bytes.size() && !broken;) {
          const ssize_t n = ::send(way.to, bytes.data() + sent, bytes.size() - sent, MSG_NOSIGNAL);
          if (n <= 0) broken = true;
          if (n > 0) sent += static_cast<std::size_t>(n);
        }
      }
    }
  }
  ::close(near);
  ::close(far);
}

}  // namespace narad::e2e
