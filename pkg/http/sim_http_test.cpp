// Tests the server and client over the simulated network, with split reads, partial writes, resets,
// blocked links and server restarts. Each response must match its request byte for byte, a
// non-repeatable request must reach a handler at most once, and every request must succeed once the
// faults have stopped. With odd seeds, the server has I/O loops.
#include <map>
#include <set>

#include <gtest/gtest.h>
#include "pkg/async/task_group.h"
#include "pkg/base/text.h"
#include "pkg/env/io_loops.h"
#include "pkg/http/client.h"
#include "pkg/http/server.h"
#include "pkg/sim/machine.h"

namespace narad::http {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct World {
  std::map<std::string, int> handled;  // by the id of the request
  std::map<std::string, std::size_t> outcomes;
  std::uint64_t next_id = 0;
  std::vector<std::string> wrong;
  bool calm = false;
  bool io_loops = false;
};

class ServerNode {
 public:
  ServerNode(Env& env, World& world) : env_(env), world_(world), loops_(env, 3), event_(env) {
    router_.add("POST /echo/{id}", 1);
    router_.add("GET /echo/{id}", 1);
    RouteOptions poll;
    poll.cancel_when_gone = true;
    router_.add("GET /poll/{id}", 2, poll);
    ServerOptions options;
    options.read_timeout = seconds(2);
    options.write_timeout = seconds(2);
    options.idle_timeout = seconds(3);
    if (world.io_loops) options.io_loops = &loops_;
    server_ = std::make_unique<Server>(env, options, admit_with(router_),
                                       [this](Request r) { return handle(*this, std::move(r)); });
    auto listening = server_->listen(Endpoint{"", 80});
    EXPECT_TRUE(listening);
  }
  Server& server() { return *server_; }

 private:
  static Task<Response> handle(ServerNode& node, Request request) {
    if (!request.match) co_return node.router_.refuse(request.method, request.target);
    const std::string id(request.match.param("id"));
    ++node.world_.handled[id];
    // Some answer at once, some later, some only after a while of polling.
    if (request.match.route->id == 2) {
      (void)co_await node.event_.wait_for(milliseconds(200));
    } else if (request.body.size() % 3 == 1) {
      co_await sleep_for(node.env_, milliseconds(5));
    }
    co_return json_response(200, cat(id, ':', request.body));
  }

  Env& env_;
  World& world_;
  SharedIoLoops loops_;
  Router router_;
  Event event_;
  std::unique_ptr<Server> server_;
};

class ClientNode {
 public:
  ClientNode(Env& env, World& world)
      : env_(env), world_(world), client_(env, options()), group_(env) {
    for (int i = 0; i < 6; ++i) group_.spawn("worker", work());
  }

 private:
  static ClientOptions options() {
    ClientOptions o;
    o.idle_timeout = seconds(2);
    o.idle_max = 3;
    return o;
  }

  void complain(std::string what) { world_.wrong.push_back(std::move(what)); }

  Task<void> work() {
    for (;;) {
      const std::uint64_t dice = env_.random.next();
      const std::string id = cat('r', ++world_.next_id);
      const bool post = dice % 3 == 0, poll = dice % 3 == 1;
      ClientRequest request(post ? Method::post : Method::get, cat(poll ? "/poll/" : "/echo/", id));
      request.repeatable = !post;
      if (post) {
        const std::size_t size = (dice >> 8) % 8 == 0 ? (dice >> 16) % 30'000 : (dice >> 16) % 300;
        for (std::size_t i = 0; i < size; ++i)
          request.body += static_cast<char>('a' + (i * 7 + dice) % 26);
      }
      const std::string expected = cat(id, ':', request.body);
      const bool calm = world_.calm;
      auto r = co_await client_.request(Endpoint{"server", 80}, std::move(request),
                                        Deadline::after(env_, seconds(4)));
      if (r) {
        if (r.value().status != 200 || r.value().body != expected)
          complain(
              cat("got ", r.value().status, " and ", r.value().body.substr(0, 60), " for ", id));
        ++world_.outcomes[calm ? "calm ok" : "ok"];
      } else {
        const Errc code = r.error().code();
        // Nothing was sent: then nothing may have been handled.
        if (code == Errc::unavailable && world_.handled.contains(id))
          complain(cat(id, " was handled: ", r.error().text()));
        ++world_.outcomes[cat(calm ? "calm " : "", to_string(code))];
      }
      if (post && world_.handled.contains(id) && world_.handled[id] > 1)
        complain(cat(id, " was handled twice"));
      co_await sleep_for(env_, milliseconds((dice >> 40) % 30));
    }
  }

  Env& env_;
  World& world_;
  Client client_;
  TaskGroup group_;
};

struct Counts {
  std::map<std::string, std::size_t> outcomes;
  std::uint64_t resets = 0;
};

std::uint64_t run_seed(std::uint64_t seed, Counts& counts) {
  World world;
  world.io_loops = seed % 2 == 1;
  sim::Sim sim(seed);
  sim::SimNet net(sim);
  sim::Machine server(sim, net, 0, "server"), client(sim, net, 1, "client");
  auto rng = sim.stream("plan");
  net.link.reset = 1000;
  net.faults.connect_refused = 5000;
  net.faults.window_bytes = 1000 + rng.below(60'000);
  server.boot([&](Env& env) { return std::make_shared<ServerNode>(env, world); });
  client.boot([&](Env& env) { return std::make_shared<ClientNode>(env, world); });
  for (int i = 0; i < 6; ++i) {
    sim.run_for(milliseconds(100 + rng.below(1500)));
    switch (rng.below(4)) {
      case 0:
        server.kill(rng.chance(500'000) ? sim::Machine::Kill::power_cut
                                        : sim::Machine::Kill::process_exit);
        sim.run_for(milliseconds(rng.below(800)));
        server.boot();
        break;
      case 1:
        net.block(0, 1);
        sim.run_for(milliseconds(rng.below(6000)));
        net.heal();
        break;
      case 2:
        net.block(1, 0);
        sim.run_for(milliseconds(rng.below(6000)));
        net.heal();
        break;
      default:
        net.reset_connections(0, 1);
        break;
    }
  }
  // Calm: what is in flight may still fail, what starts now may not.
  net.heal();
  net.link.reset = 0;
  net.faults.connect_refused = 0;
  sim.run_for(seconds(17));  // a sender that was blocked gives up after 15
  world.calm = true;
  sim.run_for(seconds(2));
  EXPECT_EQ(world.wrong, std::vector<std::string>()) << "seed " << seed;
  EXPECT_GT(world.outcomes["calm ok"], 50u) << "seed " << seed;
  for (const auto& [name, count] : world.outcomes) {
    EXPECT_TRUE(name == "calm ok" || !name.starts_with("calm ")) << name << ", seed " << seed;
    counts.outcomes[name] += count;
  }
  counts.resets += net.stats.resets;
  // The client dies; every session ends by itself, at the latest by its time-outs.
  client.kill(sim::Machine::Kill::power_cut);
  sim.run_for(seconds(20));
  const auto stats = server.component<ServerNode>().server().stats();
  EXPECT_EQ(stats.connections, 0u) << "seed " << seed;
  EXPECT_EQ(stats.requests, 0u) << "seed " << seed;
  EXPECT_EQ(stats.buffered_bytes, 0u) << "seed " << seed;
  return sim.trace();
}

TEST(SimHttp, FaultsOfEveryKind_NeverMixUpAnswersOrRepeatPosts) {
  Counts counts;
  for (std::uint64_t seed = 1; seed <= 16; ++seed) run_seed(seed, counts);
  for (const auto& [name, count] : counts.outcomes) std::printf("%s %zu\n", name.c_str(), count);
  std::printf("resets %llu\n", static_cast<unsigned long long>(counts.resets));
  // The run was not idle: every outcome was reached.
  EXPECT_GT(counts.outcomes["ok"], 1000u);
  EXPECT_GT(counts.outcomes["unknown_outcome"], 20u);
  EXPECT_GT(counts.outcomes["unavailable"], 20u);
  EXPECT_GT(counts.resets, 50u);
}

TEST(SimHttp, SameSeed_SameRun) {
  Counts counts;
  for (const std::uint64_t seed : {6u, 7u})
    EXPECT_EQ(run_seed(seed, counts), run_seed(seed, counts));
}

}  // namespace
}  // namespace narad::http
