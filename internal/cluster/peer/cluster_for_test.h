#pragma once
// For tests: nodes with both sides of the cluster plane, on simulated machines.
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/server.h"
#include "pkg/async/event.h"
#include "pkg/async/stream_io.h"
#include "pkg/async/task_group.h"
#include "pkg/base/text.h"
#include "pkg/sim/machine.h"

namespace narad::peer::testing {

using std::chrono::milliseconds;
using std::chrono::seconds;

inline constexpr std::uint64_t kCluster = 0x1111'2222'3333'4444;
inline constexpr std::uint16_t kPort = 7943;

// What a test sets, and what it reads afterwards; survives the node.
struct NodeSetup final : Self, AddressBook {
  Sender id;
  std::map<std::string, ReplicaId> replicas;
  std::map<std::string, Endpoint> addresses;
  PeersOptions peers;
  ServerOptions server;
  // What the handlers saw.
  std::map<std::string, int> handled;              // by request id
  std::map<std::string, int>* executed = nullptr;  // counted by body, if set
  Nanos echo_time{0};                              // how long every third echo takes
  std::vector<std::string> bodies;
  std::optional<Sender> last_sender;
  std::string last_deadline;
  int waiting = 0, cancelled = 0;
  mutable std::vector<std::string> superseded_by;  // node ids

  Sender identity() const override { return id; }
  void superseded(const Sender& by) const override { superseded_by.push_back(by.node_id); }
  std::optional<ReplicaId> configured_replica(const std::string& node) const override;
  std::optional<Endpoint> address_of(const std::string& node) const override;
};

// Routes: /peer/v1/echo on every lane ("/peer/v1/{lane}/echo"), /peer/v1/wait (until released),
// /peer/v1/steady (waits, runs to its end), /peer/v1/watched, /peer/v1/join (open to strangers).
class TestNode {
 public:
  TestNode(Env& env, NodeSetup& s);

  Env& env;
  NodeSetup& setup;
  Event release;
  Peers peers;
  Server server;
  TaskGroup group;

 private:
  static void see(NodeSetup& s, const Sender& who, const http::Request& r);
  static Task<http::Response> echo(TestNode* n, Sender who, http::Request r);
  static Task<http::Response> wait(TestNode* n, Sender who, http::Request r);
};

::testing::AssertionResult contains(std::string_view text, std::string_view part);

template <class T>
struct Pending {
  std::optional<Result<T>> result;
  Nanos ended_at{0};
  bool done() const { return result.has_value(); }
};

// A connection without manners: what arrives is kept, what is said is up to the test.
struct Raw {
  std::unique_ptr<Stream> stream;
  std::string received;
  bool closed = false;
  Nanos closed_at{0};
};

// n0, n1, n2, … that know each other and share a secret.
class TestCluster {
 public:
  explicit TestCluster(int nodes, std::uint64_t seed = 1);
  void boot(int i);
  void boot_all();

  NodeSetup& setup(int i) { return *setups[static_cast<std::size_t>(i)]; }
  sim::Machine& machine(int i) { return *machines[static_cast<std::size_t>(i)]; }
  TestNode& node(int i) { return machine(i).component<TestNode>(); }
  std::string log(int i);

  // Starts a call; its outcome appears in what is answered.
  std::shared_ptr<Pending<http::Response>> start(int from, int to, std::string target,
                                                 Lane lane = Lane::control, std::string body = "x",
                                                 Nanos deadline = seconds(5),
                                                 Lane otherwise = Lane::data);
  Result<http::Response> call(int from, int to, std::string target, Lane lane = Lane::control,
                              std::string body = "x", Nanos deadline = seconds(5));
  Result<http::Response> echo(int from, int to, Lane lane = Lane::control);
  Result<Answer> call_address(int from, Endpoint at, std::string target, Lane lane = Lane::control);
  template <class T>
  Result<T> finish(const std::shared_ptr<Pending<T>>& pending) {
    if (!sim.run_until([&] { return pending->done(); }, std::chrono::minutes(2)))
      return Error(Errc::internal, "the call did not end");
    return *pending->result;
  }
  std::string error_of(const Result<http::Response>& r);
  // Connects `from` to the cluster port of `to`, says `bytes`, and lets things happen.
  std::shared_ptr<Raw> dial(int from, int to, std::string bytes = {});
  static Task<void> read_raw(TestNode* n, Endpoint to, std::shared_ptr<Raw> raw);
  void say(int from, const std::shared_ptr<Raw>& raw, std::string bytes);

  // Ends one side of a node; what is answered says when it has ended.
  std::shared_ptr<bool> stop_peers(int i);
  std::shared_ptr<bool> stop_server(int i, Nanos grace);

  // Ends every node in order.
  void stop_all();

  std::function<void()> on_progress;  // of the calls that start() makes
  sim::Sim sim;
  sim::SimNet net;
  std::vector<std::unique_ptr<NodeSetup>> setups;
  std::vector<std::unique_ptr<sim::Machine>> machines;

 private:
  using Stop = std::function<Task<void>(TestNode*)>;
  std::shared_ptr<bool> spawn_stop(int i, Stop stop);
  static Task<void> stop_one(TestNode* n, Stop stop, std::shared_ptr<bool> done);
  static Task<void> run_call(TestNode* n, std::string to, Lane lane, Call call, Nanos deadline,
                             std::shared_ptr<Pending<http::Response>> out);
  static Task<void> run_call_address(TestNode* n, Endpoint at, Lane lane, Call call,
                                     std::shared_ptr<Pending<Answer>> out);
  static Task<void> write_raw(std::shared_ptr<Raw> raw, std::string bytes);
  static Task<void> stop(TestNode* n, std::shared_ptr<bool> done);
};

}  // namespace narad::peer::testing
