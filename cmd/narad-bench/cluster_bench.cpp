// Benchmarks three nodes that share a machine with their load generator: the cost of forwarding,
// their combined throughput, the cost of a metadata write, and the start time with 100,000
// partitions. With --check, exits 1 if a threshold is missed.
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/flow.h"
#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

const std::string kBody(256, 'x');

struct Trouble {
  std::string what;
};
[[noreturn]] void fail(const std::string& what) { throw Trouble{what}; }

Answer must(std::optional<Answer> answer, int status, const std::string& what) {
  if (!answer) fail(what + ": no answer");
  if (answer->status != status) fail(cat(what, ": ", answer->status, " ", answer->body));
  return std::move(*answer);
}

void create(Cluster& cluster, const std::string& topic, int partitions) {
  Http http(cluster.node(0).port());
  must(http.post("/v1/topics", cat("{\"name\":\"", topic, "\",\"partitions\":", partitions,
                                   ",\"max_in_flight_per_partition\":100000"
                                   ",\"max_acked_ahead_per_partition\":100000}")),
       201, "create");
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (!soon([&] { return knows_topic(cluster.node(i), topic); })) fail("a topic is not known");
  }
}

std::vector<Broker*> nodes_of(Cluster& cluster) {
  std::vector<Broker*> nodes(cluster.size());
  for (std::size_t i = 0; i < nodes.size(); ++i) nodes[i] = &cluster.node(i);
  return nodes;
}

double timed(const std::function<void()>& call) {
  const auto start = Clock::now();
  call();
  return seconds_since(start) * 1e6;
}

// ---- what a follower adds ----------------------------------------------------------------------

void produce_latency(Cluster& cluster, std::size_t leader) {
  create(cluster, "latency", 6);
  Http there(cluster.node(leader).port()), here(cluster.node((leader + 1) % 3).port());
  std::vector<double> at_leader, at_follower;
  for (int n = 0; n < 2500; ++n) {
    const std::string target = cat("/v1/topics/latency/produce?key=k", n % 50);
    const double a = timed([&] { must(there.post(target, kBody), 202, "produce"); });
    const double b = timed([&] { must(here.post(target, kBody), 202, "produce"); });
    if (n < 500) continue;  // partitions and connections are being made
    at_leader.push_back(a);
    at_follower.push_back(b);
  }
  state("produce through the leader, 1 connection, p50", percentile(at_leader, 0.5), "us");
  state("produce through a follower, 1 connection, p50", percentile(at_follower, 0.5), "us");
  report("  follower / leader", percentile(at_follower, 0.5) / percentile(at_leader, 0.5), "x",
         1.15, true);
}

// Both ends of a TCP connection over loopback.
struct Line {
  Line() {
    sockaddr_in at{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
    auto* address = reinterpret_cast<sockaddr*>(&at);
    socklen_t size = sizeof at;
    const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
    if (::bind(listener, address, size) != 0 || ::listen(listener, 1) != 0 ||
        ::getsockname(listener, address, &size) != 0 || ::connect(near, address, size) != 0) {
      fail("no connection over loopback");
    }
    far = ::accept(listener, nullptr, nullptr);
    ::close(listener);
  }
  ~Line() {
    ::close(near);
    ::close(far);
  }
  int near = ::socket(AF_INET, SOCK_STREAM, 0), far = -1;
};

// Sends what comes on one of two sockets back, or on through the other, until one ends.
void pass_bytes(int a, int b, bool relays) {
  pollfd both[] = {{a, POLLIN, 0}, {b, POLLIN, 0}};
  for (char bytes[512]; ::poll(both, 2, -1) > 0;) {
    const bool from_a = both[0].revents != 0;
    const ssize_t n = ::read(from_a ? a : b, bytes, sizeof bytes);
    if (n <= 0 || ::write(from_a == relays ? b : a, bytes, static_cast<std::size_t>(n)) != n)
      return;
  }
}

// Relayed over direct, for an echo and a relay that do nothing else: what a second hop costs here.
double bare_relay_ratio(int rounds) {
  const Line direct, to_relay, onward;
  const std::jthread echo(pass_bytes, direct.far, onward.far, false);
  const std::jthread relay(pass_bytes, to_relay.far, onward.near, true);
  std::string bytes = kBody;
  std::vector<double> took[2];
  for (int n = 0; n < 4 * rounds; ++n) {  // in twos, as a consume and its ack
    const int way = n / 2 % 2, fd = way == 0 ? direct.near : to_relay.near;
    const double us = timed([&] {
      if (::write(fd, bytes.data(), bytes.size()) <= 0) std::abort();
      if (::recv(fd, bytes.data(), bytes.size(), MSG_WAITALL) <= 0) std::abort();
    });
    if (n % 2 == 0) took[way].push_back(us);
  }
  for (const int fd : {direct.near, to_relay.near}) ::shutdown(fd, SHUT_WR);
  return percentile(took[1], 0.5) / percentile(took[0], 0.5);
}

void consume_latency(Cluster& cluster) {
  create(cluster, "relay", 1);
  constexpr int kRounds = 2000;
  {
    Http http(cluster.node(0).port());
    for (int n = 0; n < 2 * kRounds; ++n) {
      must(http.post("/v1/topics/relay/produce?key=a", kBody), 202, "produce");
    }
    if (!await_records(cluster.node(0).port(), "relay", 2 * kRounds, 30s)) fail("no hand-over");
  }
  const std::string owner = text_field(
      must(Http(cluster.node(0).port()).get("/v1/topics/relay"), 200, "topic").body, "owner_node");
  if (owner.empty()) fail("the partition has no owner");
  std::size_t local = 0;
  while (Cluster::id(local) != owner) ++local;
  Http there(cluster.node(local).port()), here(cluster.node((local + 1) % 3).port());
  std::vector<double> consumed_local, consumed_relayed, acked_local, acked_relayed;
  const auto one = [](Http& http, std::vector<double>& consumed, std::vector<double>& acked) {
    Answer got;
    consumed.push_back(
        timed([&] { got = must(http.get("/v1/topics/relay/consume?wait=1s"), 200, "consume"); }));
    const std::string target =
        "/v1/topics/relay/ack?receipt_handle=" + url_encode(text_field(got.body, "receipt_handle"));
    acked.push_back(timed([&] { must(http.post(target), 204, "ack"); }));
  };
  for (int n = 0; n < kRounds; ++n) {
    one(there, consumed_local, acked_local);
    one(here, consumed_relayed, acked_relayed);
  }
  state("consume at the owner, 1 connection, p50", percentile(consumed_local, 0.5), "us");
  state("consume relayed, 1 connection, p50", percentile(consumed_relayed, 0.5), "us");
  report("  relayed / local", percentile(consumed_relayed, 0.5) / percentile(consumed_local, 0.5),
         "x", 2, true);
  state("  the same of bare sockets", bare_relay_ratio(kRounds), "x");
  state("  ack, relayed / local", percentile(acked_relayed, 0.5) / percentile(acked_local, 0.5),
        "x");
}

// ---- what they sustain -------------------------------------------------------------------------

void sustained(Cluster& cluster) {
  create(cluster, "flow", 12);
  const auto flow = [&](FlowClients clients) {
    const auto rate = run_flow(nodes_of(cluster), "flow", clients);
    if (!rate) fail(rate.error().text());
    return rate.value();
  };
  // Few clients share few syncs and few writes between nodes.
  const FlowRate few = flow({24, 48});
  state("produce, consume, ack through random nodes, 72 clients", few.messages_per_second, "msg/s");
  state("  processor time of the nodes per message", few.cpu_us_per_message, "us");
  // For each node the 64 producers that a single one is measured with.
  const FlowRate many = flow({192, 128});
  state("produce, consume, ack through random nodes, 320 clients", many.messages_per_second,
        "msg/s");
  state("  processor time of the nodes per message", many.cpu_us_per_message, "us");
}

// ---- metadata ----------------------------------------------------------------------------------

void metadata_writes(Cluster& cluster, std::size_t leader) {
  create(cluster, "changed", 3);
  const double sync_us = sync_baseline(cluster.directory());
  Http there(cluster.node(leader).port()), here(cluster.node((leader + 1) % 3).port());
  int turn = 0;
  const auto write = [&](Http& http) {
    must(http.request("PATCH", "/v1/topics/changed",
                      cat("{\"retention_ms\":", 86'400'000 + ++turn, "}")),
         200, "change");
  };
  std::vector<double> at_leader, at_follower;
  for (int n = 0; n < 300; ++n) {
    at_leader.push_back(timed([&] { write(there); }));
    at_follower.push_back(timed([&] { write(here); }));
  }
  state("fdatasync after a 400-byte append, p50", sync_us, "us");
  state("write of metadata through the leader, p50", percentile(at_leader, 0.5), "us");
  state("write of metadata through a follower, p50", percentile(at_follower, 0.5), "us");
  state("  of fdatasync, leader", percentile(at_leader, 0.5) / sync_us, "x");
  constexpr int kWrites = 200;
  const auto most = most_syncs_during(nodes_of(cluster), [&] {
    for (int n = 0; n < kWrites; ++n) write(there);
  });
  if (!most) fail("strace does not attach");
  report("  syncs per write, on the node with the most", *most / kWrites, "", 3, true);
}

void many_partitions() {
  Cluster cluster(3);
  if (!cluster.start()) fail("the cluster does not start: " + cluster.why());
  Http http(cluster.node(0).port());
  const Usage empty = usage(cluster.node(1).child().pid());
  const auto begin = Clock::now();
  for (int t = 0; t < 1000; ++t) {
    must(http.post("/v1/topics", cat("{\"name\":\"t", t, "\",\"partitions\":100}")), 201, "create");
  }
  state("1,000 topics of 100 partitions created in", seconds_since(begin), "s");
  if (!soon([&] { return knows_topic(cluster.node(1), "t999"); })) fail("a topic is not known");
  const Usage full = usage(cluster.node(1).child().pid());
  state("100,000 partitions, memory of a node", full.rss_mib, "MiB");
  state("  per partition", (full.rss_mib - empty.rss_mib) * 1024 / 100'000, "KiB");
  for (const bool killed : {false, true}) {
    if (killed) {
      cluster.node(1).kill9();
    } else if (!cluster.node(1).terminate(20s)) {
      fail("a node does not end");
    }
    const auto start = Clock::now();
    if (!cluster.node(1).start()) fail(cluster.node(1).why());
    report(killed ? "  ready again after kill -9" : "  ready again after SIGTERM",
           seconds_since(start), "s", 5, true);
  }
  state("  memory after that start", usage(cluster.node(1).child().pid()).rss_mib, "MiB");
  const std::string target = "/v1/topics/t500/produce?key=a";
  Http again(cluster.node(1).port());
  must(again.post(target, kBody), 202, "produce");
  std::vector<double> took;
  for (int n = 0; n < 1000; ++n) {
    took.push_back(timed([&] { must(again.post(target, kBody), 202, "produce"); }));
  }
  state("  produce beside them, 1 connection, p50", percentile(took, 0.5), "us");
}

// All of it, or the one part that is named.
int bench(bool check, const std::string& only) {
  const auto wanted = [&](std::string_view part) { return only.empty() || only == part; };
  try {
    if (only != "partitions") {
      Cluster cluster(3);
      if (!cluster.start()) fail("the cluster does not start: " + cluster.why());
      const auto leader = cluster.leader();
      if (!leader) fail("nobody leads");
      if (wanted("produce")) produce_latency(cluster, *leader);
      if (wanted("consume")) consume_latency(cluster);
      if (wanted("metadata")) metadata_writes(cluster, *leader);
      if (wanted("sustained")) sustained(cluster);
    }
    if (wanted("partitions")) many_partitions();
  } catch (const Trouble& trouble) {
    std::printf("%s\n", trouble.what.c_str());
    return 2;
  }
  return check && !all_good() ? 1 : 0;
}

}  // namespace
}  // namespace narad::e2e

// cluster_bench [--check] [produce | consume | metadata | sustained | partitions]
int main(int argc, char** argv) {
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  bool check = false;
  std::string only;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    if (word == "--check") {
      check = true;
    } else {
      only = word;
    }
  }
  return narad::e2e::bench(check, only);
}
