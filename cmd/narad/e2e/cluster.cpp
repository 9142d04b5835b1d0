#include "cmd/narad/e2e/cluster.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <random>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;

constexpr const char* kLoopbackRelay = "127.0.0.2";

bool free_now(std::uint16_t port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in at{};
  at.sin_family = AF_INET;
  at.sin_port = htons(port);
  at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool free = ::bind(fd, reinterpret_cast<sockaddr*>(&at), sizeof at) == 0;
  ::close(fd);
  return free;
}

constexpr unsigned kFirstPort = 20'000, kPortBlocks = 120, kPortsPerBlock = 100;

// Returns the first port of a block that no other test process has. The claim is an abstract Unix
// socket that stays open, so it ends with the process.
std::uint16_t claim_port_block() {
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const unsigned start = std::random_device()() % kPortBlocks;
  for (unsigned i = 0; i < kPortBlocks; ++i) {
    const unsigned first = kFirstPort + (start + i) % kPortBlocks * kPortsPerBlock;
    sockaddr_un name{};
    name.sun_family = AF_UNIX;
    cat("narad-test-ports-", first).copy(name.sun_path + 1, sizeof name.sun_path - 1);
    if (::bind(fd, reinterpret_cast<sockaddr*>(&name), sizeof name) == 0) {
      return static_cast<std::uint16_t>(first);
    }
  }
  NARAD_ASSERT(false, "other tests have claimed all ports");
}

}  // namespace

std::vector<std::uint16_t> free_ports(std::size_t count) {
  static std::uint16_t next = 0;
  std::vector<std::uint16_t> ports;
  for (; ports.size() < count; ++next) {
    if (next % kPortsPerBlock == 0) next = claim_port_block();
    if (free_now(next)) ports.push_back(next);
  }
  return ports;
}

std::vector<std::uint16_t> Cluster::ports(std::size_t count) const {
  // In a name space of its own each node has all ports for itself.
  if (options_.network == nullptr) return free_ports(2 * count);
  std::vector<std::uint16_t> all(count, kPlane);
  all.resize(2 * count, kHttp);
  return all;
}

std::string Cluster::peer(std::size_t i) const {
  std::string host = options_.through_relay ? kLoopbackRelay : "127.0.0.1";
  if (options_.network != nullptr) {
    host = options_.through_relay ? Network::relay_address(i) : Network::address(i);
  }
  return cat(id(i), "@", host, ":", cluster_ports_[i]);
}

Cluster::Cluster(ClusterOptions options) : options_(std::move(options)) {
  const std::size_t count = options_.nodes;
  const std::vector<std::uint16_t> all = ports(count);
  cluster_ports_.assign(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(count));
  for (std::size_t i = 0; count > 1 && i < count; ++i) peers_ += cat(i == 0 ? "" : ",", peer(i));
  if (options_.through_relay && options_.network == nullptr) {
    std::vector<Relay::Route> routes;
    for (const auto port : cluster_ports_) routes.push_back({kLoopbackRelay, "127.0.0.1", port});
    relay_ = std::make_unique<Relay>(std::move(routes));
  }
  for (std::size_t i = 0; i < count; ++i) make_node(i, all[count + i], peers_);
}

void Cluster::make_node(std::size_t i, std::uint16_t http_port, const std::string& peers) {
  BrokerOptions broker;
  broker.env = options_.env;
  broker.env["NARAD_NODE_ID"] = id(i);
  broker.env["NARAD_CLUSTER_ADDR"] = cat("127.0.0.1:", cluster_ports_[i]);
  broker.env["NARAD_CLUSTER_PEERS"] = peers;
  if (relay_)
    broker.env["NARAD_CLUSTER_ADVERTISE_ADDR"] = cat(kLoopbackRelay, ":", cluster_ports_[i]);
  broker.env.try_emplace("NARAD_CLUSTER_SECRET", kSecret);
  // Forming takes some rounds of it; nothing else is faster than it is for everybody.
  if (options_.testing) broker.env.try_emplace("NARAD_TIMING_JOIN_RETRY", "500ms");
  // Tests cover both ways of serving clients. Benchmarks and other releases keep their default.
  const bool in_test = ::testing::UnitTest::GetInstance()->current_test_info() != nullptr;
  if (in_test && options_.binary.empty()) {
    broker.env.try_emplace("NARAD_HTTP_IO_THREADS", i == 0 ? "2" : "0");
  }
  broker.addr = cat("127.0.0.1:", http_port);
  if (options_.network != nullptr) {
    broker.wrapper = options_.network->inside(i);
    broker.host = Network::address(i);
    broker.addr = cat("0.0.0.0:", http_port);
    broker.env["NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP"] = "true";
    broker.env["NARAD_CLUSTER_ADDR"] =
        cat(options_.through_relay ? std::string() : broker.host, ":", kPlane);
  }
  broker.testing = options_.testing;
  broker.binary = options_.binary;
  const std::string data = i < options_.directories.size() ? options_.directories[i] : dir_ / id(i);
  nodes_.push_back(std::make_unique<Broker>(data, std::move(broker)));
}

bool Cluster::add() {
  const std::size_t i = size();
  const std::vector<std::uint16_t> one = ports(1);
  cluster_ports_.push_back(one[0]);
  // The others learn from the metadata where it is.
  make_node(i, one[1], cat(peers_, ",", peer(i)));
  node(i).launch();
  return node(i).await_ready();
}

bool Cluster::start() {
  for (auto& node : nodes_) node->launch();
  for (auto& node : nodes_) {
    if (!node->await_ready()) return false;
  }
  return true;
}

std::string Cluster::why() const {
  std::string text;
  for (const auto& node : nodes_) text += node->why();
  return text;
}

std::string Cluster::id(std::size_t i) { return cat("n", i); }

std::optional<std::size_t> Cluster::leader_by(std::size_t asked) {
  if (!node(asked).child().running()) return std::nullopt;
  auto answer = node(asked).client().get("/v1/cluster/members");
  if (!answer || answer->status != 200) return std::nullopt;
  const json::value body = json::parse(answer->body);
  const std::string leader(body.at("leader").as_string());
  for (std::size_t i = 0; i < size(); ++i) {
    if (leader == id(i)) return i;
  }
  return std::nullopt;
}

std::optional<std::size_t> Cluster::leader(Duration limit) {
  std::optional<std::size_t> found;
  soon(
      [&] {
        for (std::size_t i = 0; i < size(); ++i) {
          if (leader_by(i) == i) found = i;
        }
        return found.has_value();
      },
      limit);
  return found;
}

void Cluster::create_topic(const std::string& name, int partitions) {
  node(0).create_topic(name, partitions);
  for (auto& node : nodes_) {
    ASSERT_TRUE(soon([&] { return knows_topic(*node, name); }));
  }
}

bool soon(const std::function<bool()>& holds, Duration limit, Duration look_every) {
  const auto until = Clock::now() + limit;
  do {
    if (holds()) return true;
    std::this_thread::sleep_for(look_every);
  } while (Clock::now() < until);
  return false;
}

bool knows_topic(Broker& node, const std::string& topic) {
  return describes_whole_topic(node.client().get("/v1/topics/" + topic));
}

std::string waiting_for(std::uint16_t port) {
  auto answer = Http(port).get("/readyz");
  if (!answer || answer->status == 200) return {};
  std::string text;
  const json::value body = json::parse(answer->body);
  const json::value* reasons = body.as_object().if_contains("waiting_for");
  if (reasons == nullptr) return answer->body;
  for (const auto& reason : reasons->as_array()) {
    text += cat(text.empty() ? "" : "; ", std::string(reason.as_string()));
  }
  return text;
}

Producers::Producers(Cluster& cluster, std::string topic, std::size_t threads_per_node,
                     std::string label)
    : topic_(std::move(topic)), label_(std::move(label)), by_node_(cluster.size()) {
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    // Before it begins: tests put other nodes in that place.
    const std::uint16_t port = cluster.node(i).port();
    const std::string host = cluster.node(i).host();
    for (std::size_t t = 0; t < threads_per_node; ++t) {
      threads_.emplace_back([this, i, t, port, host] { run(i, t, port, host); });
    }
  }
}

void Producers::hold_to(std::size_t per_second) {
  gap_us_ = static_cast<std::int64_t>(1'000'000 * threads_.size() / per_second);
}

Producers::~Producers() { stop(); }

void Producers::stop() {
  stop_ = true;
  for (auto& thread : threads_) {
    if (thread.joinable()) thread.join();
  }
}

void Producers::run(std::size_t node, std::size_t thread, std::uint16_t port, std::string host) {
  Http http(port, std::move(host));
  Clock::time_point due = Clock::now();
  for (int n = 0; !stop_; ++n) {
    due = std::max(due + std::chrono::microseconds(gap_us_), Clock::now());
    if (gap_us_ > 0) std::this_thread::sleep_until(due);
    const std::string payload = cat(label_, "n", node, " thread ", thread, " message ", n);
    auto answer = http.post(cat("/v1/topics/", topic_, "/produce?key=k", n % 50), payload);
    if (answer && answer->status == 202) {
      const std::lock_guard lock(mutex_);
      accepted_.insert(payload);
      ++accepted_count_;
      continue;
    }
    if (answer) {
      const std::lock_guard lock(mutex_);
      ++refused_;
      by_node_[node].refusals.insert(cat(answer->status, " ", answer->body));
      if (first_refusal_.empty()) first_refusal_ = cat(answer->status, " ", answer->body);
    } else {
      ++by_node_[node].broken;
    }
    std::this_thread::sleep_for(20ms);  // it is down
  }
}

std::string Producers::first_refusal() {
  const std::lock_guard lock(mutex_);
  return first_refusal_;
}

std::set<std::string> Producers::refusals_of(std::size_t node) {
  const std::lock_guard lock(mutex_);
  return by_node_[node].refusals;
}

std::set<std::string> Producers::accepted_payloads() { return accepted_; }

}  // namespace narad::e2e
