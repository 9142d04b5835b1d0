#include "pkg/env/real/resolver.h"

// c-ares 1.18 has no replacements for the functions that later versions deprecate.
#define CARES_NO_DEPRECATED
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
#include <type_traits>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/real/search_list.h"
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
    if (status == ARES_ENODATA && is_referral(packet, size)) reply.status = ARES_EREFUSED;
  }

  // An empty reply says nothing about the name if the server is neither authoritative nor recursive
  // (the flags AA and RA in RFC 1035, section 4.1.1).
  static bool is_referral(const unsigned char* packet, int size) {
    return size >= NS_HFIXEDSZ && (packet[2] & 0x04) == 0 && (packet[3] & 0x80) == 0;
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

// One lookup's walk through the search domains, on one name server. c-ares has its own, but in
// version 1.18 it fails on the domain ".", ends at a SERVFAIL, and waits for both address families.
class Search {
 public:
  Search(ares_channel server, std::deque<std::string> names)
      : server_(server), names_(std::move(names)) {}

  // Acts on the replies so far.
  void advance() {
    while (!status_) {
      if (v4_) {
        if (const auto until = deadline()) {
          if ((v4_->status && v6_->status) || SteadyClock::now() >= *until) status_ = ARES_SUCCESS;
          return;
        }
        // If the name does not exist, it has no AAAA record either.
        if (!v4_->status || (!v6_->status && v4_->status != ARES_ENOTFOUND)) return;
        for (const int status : {*v4_->status, v6_->status.value_or(ARES_ENOTFOUND)}) {
          if (!is_absent(status)) failure_ = status;
        }
        // The name server is down, so the other domains would time out too.
        if (v4_->status == ARES_ETIMEOUT) names_.clear();
      }
      if (names_.empty()) {
        status_ = failure_;
        return;
      }
      asked_ = SteadyClock::now();
      v4_ = Reply::query(server_, names_.front(), AF_INET);
      v6_ = Reply::query(server_, names_.front(), AF_INET6);
      names_.pop_front();
    }
  }

  // Returns the outcome, once the search has ended.
  std::optional<int> status() const { return status_; }
  // The remaining functions require that advance() has been called.
  Addresses addresses() const { return interleaved(v4_->addresses, v6_->addresses); }
  // Returns when the server was asked for the current name.
  SteadyClock::time_point asked() const { return asked_; }
  // Returns the time until which to wait for the other family, if one family has addresses.
  std::optional<SteadyClock::time_point> deadline() const {
    if (!v4_->addresses.empty()) return v4_->arrived + kWaitForIpv6;
    if (!v6_->addresses.empty()) return v6_->arrived + kWaitForIpv4;
    return std::nullopt;
  }

 private:
  ares_channel server_;
  std::deque<std::string> names_;  // not queried yet
  std::shared_ptr<Reply> v4_, v6_;
  SteadyClock::time_point asked_;
  int failure_ = ARES_ENOTFOUND;
  std::optional<int> status_;
};

// One lookup, as a Search on each name server that it needs. Addresses are accepted from any
// server. "No such name" is accepted only when the servers before that one have failed, because a
// slow first server may know private names that the second does not.
class ServerRace {
 public:
  ServerRace(std::string name, std::deque<Search> searches, std::chrono::milliseconds patience,
             Resolver::Answer answer)
      : name_(std::move(name)),
        searches_(std::move(searches)),
        patience_(patience),
        answer_(std::move(answer)) {}

  // Acts on the replies so far. Returns true once the answer has been given.
  bool advance() {
    bool earlier_runs = false;
    for (std::size_t i = 0; i < started_; ++i) {
      Search& search = searches_[i];
      search.advance();
      const std::optional<int> status = search.status();
      if (status == ARES_SUCCESS) return finish(search.addresses());
      const bool conclusive = status && (is_absent(*status) || i + 1 == searches_.size());
      if (conclusive && !earlier_runs) return finish(lookup_error(name_, *status));
      earlier_runs = earlier_runs || !status;
      if (i + 1 < started_) continue;
      if (const auto next = next_start(); next && SteadyClock::now() >= *next) ++started_;
    }
    return false;
  }

  // Returns when advance() must be called even if no reply arrives.
  SteadyClock::time_point wake_at() const {
    auto at = next_start().value_or(SteadyClock::time_point::max());
    for (std::size_t i = 0; i < started_; ++i)
      at = std::min(at, searches_[i].deadline().value_or(at));
    return at;
  }

 private:
  // Returns when to ask the next server, or nullopt if there is none or it is not needed.
  std::optional<SteadyClock::time_point> next_start() const {
    const Search& last = searches_[started_ - 1];
    const std::optional<int> status = last.status();
    if (started_ == searches_.size() || (status && is_absent(*status))) return std::nullopt;
    return status ? last.asked() : last.asked() + patience_;
  }

  bool finish(Result<Addresses> result) {
    answer_(std::move(result));
    return true;
  }

  std::string name_;
  std::deque<Search> searches_;  // one for each server, in order; not empty
  std::size_t started_ = 1;
  std::chrono::milliseconds patience_;
  Resolver::Answer answer_;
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

struct DestroyChannel {
  void operator()(ares_channel channel) const { ares_destroy(channel); }  // ends every query
};
using AresChannel = std::unique_ptr<std::remove_pointer_t<ares_channel>, DestroyChannel>;

// Opens a channel with all the configured name servers. Returns a c-ares status.
int open_ares_channel(const ResolverOptions& options, AresChannel& out) {
  ares_options o{};
  o.timeout = options.timeout_ms;
  o.tries = options.tries;
  std::string lookups = "f";  // for from_hosts_file(); ares_query() ignores it
  o.lookups = lookups.data();
  std::string resolv_conf = options.resolv_conf;
  o.resolvconf_path = resolv_conf.data();
  ares_channel channel = nullptr;
  const int status = ares_init_options(
      &channel, &o, ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_LOOKUPS | ARES_OPT_RESOLVCONF);
  if (status != ARES_SUCCESS) return status;
  out.reset(channel);
  return options.servers.empty() ? status
                                 : ares_set_servers_ports_csv(channel, options.servers.c_str());
}

// Appends the sockets on which `channel` waits.
void add_sockets(ares_channel channel, std::vector<pollfd>& fds) {
  std::array<ares_socket_t, ARES_GETSOCK_MAXNUM> sockets{};
  const int bits = ares_getsock(channel, sockets.data(), static_cast<int>(sockets.size()));
  for (unsigned i = 0; i < sockets.size(); ++i) {
    short events = 0;
    if (ARES_GETSOCK_READABLE(bits, i)) events |= POLLIN;
    if (ARES_GETSOCK_WRITABLE(bits, i)) events |= POLLOUT;
    if (events != 0) fds.push_back(pollfd{sockets[i], events, 0});
  }
}

}  // namespace

// The lookups that overlap in time, and the configuration that was read for them. Each name server
// has its own c-ares channel, because a channel asks only one server at a time.
struct Resolver::Burst {
  explicit Burst(const ResolverOptions& given) : options(given) { status = configure(); }

  int configure() {
    AresChannel all;
    if (const int opened = open_ares_channel(options, all); opened != ARES_SUCCESS) return opened;
    ares_addr_port_node* listed = nullptr;
    int result = ares_get_servers_ports(all.get(), &listed);
    for (const auto* node = listed; node != nullptr && result == ARES_SUCCESS; node = node->next) {
      ares_addr_port_node only = *node;
      only.next = nullptr;
      result = open_ares_channel(options, servers.emplace_back());
      if (result == ARES_SUCCESS) result = ares_set_servers_ports(servers.back().get(), &only);
    }
    ares_free_data(listed);
    return result == ARES_SUCCESS && servers.empty() ? ARES_ENOTINITIALIZED : result;
  }

  void start(Lookup lookup) {
    if (status != ARES_SUCCESS) return lookup.answer(lookup_error(lookup.name, status));
    if (options.read_hosts_file) {
      Addresses listed = from_hosts_file(servers.front().get(), lookup.name);
      if (!listed.empty()) return lookup.answer(std::move(listed));
    }
    const std::deque<std::string> names = search_list.names_to_query(lookup.name);
    std::deque<Search> searches;
    for (const AresChannel& server : servers) searches.emplace_back(server.get(), names);
    races.emplace_back(std::move(lookup.name), std::move(searches),
                       std::chrono::milliseconds(options.next_server_ms), std::move(lookup.answer));
  }

  void advance() {
    races.remove_if([](ServerRace& race) { return race.advance(); });
  }

  // Waits for the network, a time-out of a query, or wake_fd.
  void poll_once(int wake_fd) {
    const auto now = SteadyClock::now();
    auto until = now + std::chrono::seconds(1);
    std::vector<pollfd> fds{pollfd{wake_fd, POLLIN, 0}};
    std::vector<ares_channel> owners{nullptr};  // of each of `fds`
    for (const AresChannel& server : servers) {
      add_sockets(server.get(), fds);
      owners.resize(fds.size(), server.get());
      if (timeval wait{}; ares_timeout(server.get(), nullptr, &wait) != nullptr) {
        until = std::min(until, now + std::chrono::seconds(wait.tv_sec) +
                                    std::chrono::microseconds(wait.tv_usec + 1));
      }
    }
    for (const ServerRace& race : races) until = std::min(until, race.wake_at());
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(std::max(until, now) - now);
    ::poll(fds.data(), fds.size(), static_cast<int>(wait.count()));
    for (std::size_t i = 1; i < fds.size(); ++i) {
      const auto got = fds[i].revents;
      if (got == 0) continue;
      const bool readable = (got & (POLLIN | POLLERR | POLLHUP)) != 0;
      const bool writable = (got & POLLOUT) != 0;
      ares_process_fd(owners[i], readable ? fds[i].fd : ARES_SOCKET_BAD,
                      writable ? fds[i].fd : ARES_SOCKET_BAD);
    }
    for (const AresChannel& server : servers) {
      ares_process_fd(server.get(), ARES_SOCKET_BAD, ARES_SOCKET_BAD);  // time-outs
    }
  }

  const ResolverOptions& options;
  int status = ARES_SUCCESS;
  std::vector<AresChannel> servers;
  SearchList search_list = SearchList::read(options.resolv_conf);
  std::list<ServerRace> races;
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
  std::unique_ptr<Burst> burst;
  for (;;) {
    std::deque<Lookup> fresh;
    {
      const std::lock_guard lock(mutex_);
      if (stopping_) break;
      fresh.swap(waiting_);
    }
    if (!fresh.empty() && !burst) burst = std::make_unique<Burst>(options_);
    for (auto& lookup : fresh) burst->start(std::move(lookup));
    if (burst) burst->advance();
    if (burst && burst->races.empty()) burst.reset();
    if (burst) {
      burst->poll_once(wake_fd_);
    } else {
      pollfd idle{wake_fd_, POLLIN, 0};
      ::poll(&idle, 1, -1);
    }
    eventfd_t count = 0;
    ::eventfd_read(wake_fd_, &count);
  }
}

}  // namespace narad
