#pragma once
// Resolver looks up host names with c-ares on its own thread. getaddrinfo() in a blocking job is
// not an option: a statically linked glibc cannot load its resolver modules, and a slow name server
// must not delay disk I/O.
//
// The thread starts with the first lookup. /etc/resolv.conf and /etc/hosts are read again for each
// burst of lookups. A search domain for which the server fails is skipped, and an unanswered AAAA
// query does not hold back the IPv4 addresses.
//
// The name servers are asked in order. If one fails, or is slow, the next is asked alongside it,
// and the first addresses win. Callers' deadlines are shorter than a query's timeout, so a lookup
// cannot wait for that timeout before it asks the next server.
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "pkg/base/result.h"

namespace narad {

struct ResolverOptions {
  std::string servers;    // "127.0.0.1:5353,…"; empty: the system's
  int timeout_ms = 2000;  // per attempt
  int tries = 2;
  int next_server_ms = 150;  // how long a server may be silent before the next is asked too
  bool read_hosts_file = true;
  std::string resolv_conf = "/etc/resolv.conf";
};

class Resolver {
 public:
  // Receives a non-empty list of IP literals in order of preference, or an error: not_found if the
  // name does not exist, unavailable if the lookup failed for another reason.
  using Answer = std::function<void(Result<std::vector<std::string>>)>;

  explicit Resolver(ResolverOptions options = {});
  ~Resolver();

  // Calls `answer` once, on the resolver's thread, unless stop() is called first. Thread-safe.
  void resolve(std::string name, Answer answer);
  // Abandons all lookups, destroys their callbacks and joins the thread. Idempotent.
  void stop();

 private:
  struct Lookup;
  struct Burst;
  void work();

  const ResolverOptions options_;
  int wake_fd_ = -1;
  std::mutex mutex_;
  std::deque<Lookup> waiting_;
  bool stopping_ = false;
  std::thread thread_;  // started with the first lookup
};

}  // namespace narad
