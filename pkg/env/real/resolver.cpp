#include "pkg/env/real/resolver.h"

#include <ares.h>
#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <list>
#include <memory>
#include <optional>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/real/thread.h"

namespace narad {

struct Resolver::Lookup {
  std::string name;
  Answer answer;
};

namespace {

using Addresses = std::vector<std::string>;
using SteadyClock = std::chrono::steady_clock;

// How long a lookup waits for the second address family once the first has given addresses. Some
// name servers and firewalls never answer AAAA queries. Many hosts cannot use IPv6, so the wait for
// A records is longer.
constexpr std::chrono::milliseconds kWaitForIpv6{50};
constexpr std::chrono::milliseconds kWaitForIpv4{1000};
constexpr int kAddressesMax = 16;  // for each family

void add_address(Addresses& addresses, int family, const void* bytes) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (::inet_ntop(family, bytes, text.data(), text.size()) == nullptr) return;
  if (std::ranges::find(addresses, text.data()) == addresses.end())
    addresses.emplace_back(text.data());
}

bool is_absent(int status) {
  return status == ARES_ENOTFOUND || status == ARES_ENODATA || status == ARES_EBADNAME ||
         status == ARES_ENONAME;
}

Error lookup_error(const std::string& name, int status) {
  return {is_absent(status) ? Errc::not_found : Errc::unavailable,
          cat("look up \"", name, "\": ", ares_strerror(status))};
}

// Returns the names to query, in the order that resolv.conf(5) describes.
std::deque<std::string> names_to_query(const std::string& name,
                                       const std::vector<std::string>& domains, int ndots) {
  if (name.ends_with('.')) return {name};
  std::deque<std::string> names;
  const auto add = [&](std::string full) {
    if (std::ranges::find(names, full) == names.end()) names.push_back(std::move(full));
  };
  if (std::ranges::count(name, '.') >= ndots) add(name);
  for (std::string_view domain : domains) {
    while (domain.starts_with('.')) domain.remove_prefix(1);
    add(domain.empty() ? name : cat(name, ".", domain));
  }
  add(name);
  return names;
}

// The outcome of one A or AAAA query. c-ares may report it after its lookup has ended.
struct Reply {
  int family = AF_INET;
  std::optional<int> status;
  Addresses addresses;
  SteadyClock::time_point arrived;

  static std::shared_ptr<Reply> query(ares_channel channel, const std::string& name, int family) {
    auto reply = std::make_shared<Reply>();
    reply->family = family;
    ares_query(channel, name.c_str(), ns_c_in, family == AF_INET ? ns_t_a : ns_t_aaaa, &Reply::done,
               std::make_unique<std::shared_ptr<Reply>>(reply).release());
    return reply;
  }

 private:
  static void done(void* argument, int status, int, unsigned char* packet, int size) {
    const std::unique_ptr<std::shared_ptr<Reply>> held(
        static_cast<std::shared_ptr<Reply>*>(argument));
    Reply& reply = **held;
    reply.arrived = SteadyClock::now();
    reply.status = status == ARES_SUCCESS ? reply.parse(packet, size) : status;
  }

  int parse(const unsigned char* packet, int size) {
    std::array<ares_addrttl, kAddressesMax> v4{};
    std::array<ares_addr6ttl, kAddressesMax> v6{};
    int count = kAddressesMax;
    const int parsed = family == AF_INET
                           ? ares_parse_a_reply(packet, size, nullptr, v4.data(), &count)
                           : ares_parse_aaaa_reply(packet, size, nullptr, v6.data(), &count);
    if (parsed != ARES_SUCCESS) return parsed;
    for (std::size_t i = 0; i < static_cast<std::size_t>(count); ++i) {
      if (family == AF_INET) {
        add_address(addresses, family, &v4[i].ipaddr);
      } else {
        add_address(addresses, family, &v6[i].ip6addr);
      }
    }
    return addresses.empty() ? ARES_ENODATA : ARES_SUCCESS;
  }
};

// Alternates between the families, so that a host that cannot use one reaches the other early.
Addresses interleaved(const Addresses& v4, const Addresses& v6) {
  Addresses all;
  for (std::size_t i = 0; i < std::max(v4.size(), v6.size()); ++i) {
    if (i < v4.size()) all.push_back(v4[i]);
    if (i < v6.size()) all.push_back(v6[i]);
  }
  return all;
}

// One lookup's walk through the search domains. c-ares has its own, but in version 1.18 it fails
// on the domain ".", ends at a SERVFAIL, and waits for both address families.
class Search {
 public:
  Search(std::string name, std::deque<std::string> names, Resolver::Answer answer)
      : name_(std::move(name)), names_(std::move(names)), answer_(std::move(answer)) {}

  // Acts on the replies so far. Returns true once the answer has been given.
  bool advance(ares_channel channel) {
    for (;;) {
      if (v4_) {
        if (const auto until = deadline()) return finish_with_addresses(*until);
        // If the name does not exist, it has no AAAA record either.
        if (!v4_->status || (!v6_->status && v4_->status != ARES_ENOTFOUND)) return false;
        for (const int status : {*v4_->status, v6_->status.value_or(ARES_ENOTFOUND)}) {
          if (!is_absent(status)) failure_ = status;
        }
        // The name servers are down, so the other domains would time out too.
        if (v4_->status == ARES_ETIMEOUT) names_.clear();
      }
      if (names_.empty()) {
        answer_(lookup_error(name_, failure_));
        return true;
      }
      v4_ = Reply::query(channel, names_.front(), AF_INET);
      v6_ = Reply::query(channel, names_.front(), AF_INET6);
      names_.pop_front();
    }
  }

  // Returns the time until which to wait for the other family, if one family has addresses.
  std::optional<SteadyClock::time_point> deadline() const {
    if (!v4_->addresses.empty()) return v4_->arrived + kWaitForIpv6;
    if (!v6_->addresses.empty()) return v6_->arrived + kWaitForIpv4;
    return std::nullopt;
  }

 private:
  bool finish_with_addresses(SteadyClock::time_point until) {
    if ((!v4_->status || !v6_->status) && SteadyClock::now() < until) return false;
    answer_(interleaved(v4_->addresses, v6_->addresses));
    return true;
  }

  std::string name_;
  std::deque<std::string> names_;  // not queried yet
  Resolver::Answer answer_;
  std::shared_ptr<Reply> v4_, v6_;
  int failure_ = ARES_ENOTFOUND;
};

// REQUIRES: the channel looks only in the hosts file, so that the callback runs before this
// returns.
Addresses from_hosts_file(ares_channel channel, const std::string& name) {
  const auto done = [](void* argument, int, int, ares_addrinfo* found) {
    if (found == nullptr) return;
    Addresses& out = *static_cast<Addresses*>(argument);
    for (const auto* node = found->nodes; node != nullptr; node = node->ai_next) {
      const sockaddr* at = node->ai_addr;
      if (at->sa_family == AF_INET) {
        add_address(out, AF_INET, &reinterpret_cast<const sockaddr_in*>(at)->sin_addr);
      } else if (at->sa_family == AF_INET6) {
        add_address(out, AF_INET6, &reinterpret_cast<const sockaddr_in6*>(at)->sin6_addr);
      }
    }
    ares_freeaddrinfo(found);
  };
  Addresses addresses;
  ares_addrinfo_hints hints{};
  hints.ai_family = AF_UNSPEC;
  ares_getaddrinfo(channel, name.c_str(), nullptr, &hints, done, &addresses);
  return addresses;
}

}  // namespace

// One c-ares channel and the lookups on it.
struct Resolver::Channel {
  explicit Channel(const ResolverOptions& options) : read_hosts_file(options.read_hosts_file) {
    ares_options o{};
    o.timeout = options.timeout_ms;
    o.tries = options.tries;
    std::string lookups = "f";  // for from_hosts_file(); ares_query() ignores it
    o.lookups = lookups.data();
    std::string resolv_conf = options.resolv_conf;
    o.resolvconf_path = resolv_conf.data();
    status = ares_init_options(
        &channel, &o, ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_LOOKUPS | ARES_OPT_RESOLVCONF);
    if (status == ARES_SUCCESS && !options.servers.empty())
      status = ares_set_servers_ports_csv(channel, options.servers.c_str());
    if (status != ARES_SUCCESS) return;
    ares_options read{};
    int mask = 0;
    status = ares_save_options(channel, &read, &mask);
    if (status == ARES_SUCCESS) {
      domains.assign(read.domains, read.domains + read.ndomains);
      ndots = read.ndots;
    }
    ares_destroy_options(&read);
  }
  Channel(const Channel&) = delete;
  ~Channel() {
    if (channel != nullptr) ares_destroy(channel);  // ends every query
  }

  void start(Lookup lookup) {
    if (status != ARES_SUCCESS) return lookup.answer(lookup_error(lookup.name, status));
    if (read_hosts_file) {
      Addresses listed = from_hosts_file(channel, lookup.name);
      if (!listed.empty()) return lookup.answer(std::move(listed));
    }
    searches.emplace_back(lookup.name, names_to_query(lookup.name, domains, ndots),
                          std::move(lookup.answer));
  }

  void advance() {
    searches.remove_if([this](Search& search) { return search.advance(channel); });
  }

  // Waits for the network, a time-out of a query, or wake_fd.
  void poll_once(int wake_fd) {
    std::array<ares_socket_t, ARES_GETSOCK_MAXNUM> sockets{};
    const int bits = ares_getsock(channel, sockets.data(), static_cast<int>(sockets.size()));
    std::array<pollfd, ARES_GETSOCK_MAXNUM + 1> fds{};
    nfds_t count = 0;
    fds[count++] = pollfd{wake_fd, POLLIN, 0};
    for (unsigned i = 0; i < sockets.size(); ++i) {
      short events = 0;
      if (ARES_GETSOCK_READABLE(bits, i)) events |= POLLIN;
      if (ARES_GETSOCK_WRITABLE(bits, i)) events |= POLLOUT;
      if (events != 0) fds[count++] = pollfd{sockets[i], events, 0};
    }
    timeval limit{1, 0};
    timeval wait{};
    const timeval* next = ares_timeout(channel, &limit, &wait);
    std::int64_t wait_ms = next->tv_sec * 1000 + next->tv_usec / 1000 + 1;
    for (const Search& search : searches) {
      const auto until = search.deadline();
      if (!until) continue;
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(*until - SteadyClock::now());
      wait_ms = std::clamp<std::int64_t>(left.count(), 0, wait_ms);
    }
    const int ready = ::poll(fds.data(), count, static_cast<int>(wait_ms));
    if (ready <= 0) {
      ares_process_fd(channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD);  // time-outs
      return;
    }
    for (nfds_t i = 1; i < count; ++i) {
      const auto got = fds[i].revents;
      if (got == 0) continue;
      const bool readable = (got & (POLLIN | POLLERR | POLLHUP)) != 0;
      const bool writable = (got & POLLOUT) != 0;
      ares_process_fd(channel, readable ? fds[i].fd : ARES_SOCKET_BAD,
                      writable ? fds[i].fd : ARES_SOCKET_BAD);
    }
  }

  ares_channel channel = nullptr;
  int status = ARES_SUCCESS;
  bool read_hosts_file;
  std::vector<std::string> domains;  // the search list
  int ndots = 1;
  std::list<Search> searches;
};

Resolver::Resolver(ResolverOptions options) : options_(std::move(options)) {
  static const int initialised = ares_library_init(ARES_LIB_INIT_ALL);
  NARAD_ASSERT(initialised == ARES_SUCCESS, "c-ares does not start");
  wake_fd_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  NARAD_ASSERT(wake_fd_ >= 0, "eventfd failed");
}

Resolver::~Resolver() {
  stop();
  ::close(wake_fd_);
}

void Resolver::resolve(std::string name, Answer answer) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return;
  waiting_.push_back(Lookup{std::move(name), std::move(answer)});
  if (!thread_.joinable()) thread_ = std::thread([this] { work(); });
  ::eventfd_write(wake_fd_, 1);
}

void Resolver::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    ::eventfd_write(wake_fd_, 1);
  }
  if (thread_.joinable()) thread_.join();
  waiting_.clear();
}

void Resolver::work() {
  prepare_thread("narad-dns");
  std::unique_ptr<Channel> channel;
  for (;;) {
    std::deque<Lookup> fresh;
    {
      const std::lock_guard lock(mutex_);
      if (stopping_) break;
      fresh.swap(waiting_);
    }
    if (!fresh.empty() && !channel) channel = std::make_unique<Channel>(options_);
    for (auto& lookup : fresh) channel->start(std::move(lookup));
    if (channel) channel->advance();
    if (channel && channel->searches.empty()) channel.reset();
    if (channel) {
      channel->poll_once(wake_fd_);
    } else {
      pollfd idle{wake_fd_, POLLIN, 0};
      ::poll(&idle, 1, -1);
    }
    eventfd_t count = 0;
    ::eventfd_read(wake_fd_, &count);
  }
}

}  // namespace narad
