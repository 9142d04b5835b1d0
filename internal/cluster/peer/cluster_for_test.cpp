#include "internal/cluster/peer/cluster_for_test.h"

namespace narad::peer::testing {

std::optional<ReplicaId> NodeSetup::configured_replica(const std::string& node) const {
  const auto it = replicas.find(node);
  if (it == replicas.end()) return std::nullopt;
  return it->second;
}

std::optional<Endpoint> NodeSetup::address_of(const std::string& node) const {
  const auto it = addresses.find(node);
  if (it == addresses.end()) return std::nullopt;
  return it->second;
}

TestNode::TestNode(Env& env, NodeSetup& s)
    : env(env),
      setup(s),
      release(env),
      peers(env, s.peers, s, s),
      server(env, s.server, s),
      group(env) {
  const auto bind = [this](Task<http::Response> (*f)(TestNode*, Sender, http::Request)) {
    return [this, f](Sender who, http::Request r) { return f(this, std::move(who), std::move(r)); };
  };
  RouteOptions large;
  large.body_bytes_max = 64u << 20;
  for (Lane lane : {Lane::raft, Lane::control, Lane::data, Lane::bulk, Lane::quick, Lane::pulse,
                    Lane::replica, Lane::probe})
    server.route(cat("POST /peer/v1/", to_string(lane), "/echo"), lane, bind(echo), large);
  server.route("POST /peer/v1/wait", {Lane::control, Lane::quick}, bind(wait));
  RouteOptions steady;
  steady.runs_to_its_end = true;
  server.route("POST /peer/v1/steady", {Lane::control, Lane::quick}, bind(wait), steady);
  RouteOptions watched;
  watched.cancel_when_gone = true;
  server.route("POST /peer/v1/watched", Lane::control, bind(wait), watched);
  RouteOptions open;
  open.open_to_strangers = true;
  server.route("POST /peer/v1/join", Lane::control, bind(echo), open);
  auto listening = server.listen(Endpoint{"", kPort});
  EXPECT_EQ(bool(listening), !s.server.secret.empty() || s.server.insecure);
}

void TestNode::see(NodeSetup& s, const Sender& who, const http::Request& r) {
  ++s.handled[std::string(r.headers.get("Narad-Request-Id").value_or(""))];
  s.last_sender = who;
  s.last_deadline = r.headers.get("Narad-Deadline-Ms").value_or("");
  if (s.executed != nullptr) ++(*s.executed)[r.body];
  if (s.bodies.size() < 1000 && r.body.size() < 1000) s.bodies.push_back(r.body);
}

Task<http::Response> TestNode::echo(TestNode* n, Sender who, http::Request r) {
  see(n->setup, who, r);
  if (n->setup.echo_time > Nanos(0) && r.body.size() % 3 == 1)
    co_await sleep_for(n->env, n->setup.echo_time);
  http::Response response = http::json_response(200, std::move(r.body));
  response.headers.add("X-Node", n->setup.id.node_id);
  co_return response;
}

Task<http::Response> TestNode::wait(TestNode* n, Sender who, http::Request r) {
  see(n->setup, who, r);
  struct Count {
    explicit Count(NodeSetup& s) : setup(s) { ++setup.waiting; }
    ~Count() {
      --setup.waiting;
      if (!done) ++setup.cancelled;
    }
    NodeSetup& setup;
    bool done = false;
  } count(n->setup);
  co_await n->release.wait();
  count.done = true;
  co_return http::json_response(200, "released\n");
}

::testing::AssertionResult contains(std::string_view text, std::string_view part) {
  if (text.find(part) != std::string_view::npos) return ::testing::AssertionSuccess();
  return ::testing::AssertionFailure() << "\"" << text << "\" does not contain \"" << part << "\"";
}

TestCluster::TestCluster(int nodes, std::uint64_t seed) : sim(seed), net(sim) {
  for (int i = 0; i < nodes; ++i) {
    auto setup = std::make_unique<NodeSetup>();
    setup->id = Sender{cat('n', i), ReplicaId(100 + static_cast<std::uint64_t>(i)), kCluster};
    setup->peers.secret = setup->server.secret = "open sesame";
    for (int j = 0; j < nodes; ++j) {
      setup->addresses[cat('n', j)] = Endpoint{cat("host", j), kPort};
      setup->replicas[cat('n', j)] = ReplicaId(100 + static_cast<std::uint64_t>(j));
    }
    setups.push_back(std::move(setup));
    machines.push_back(std::make_unique<sim::Machine>(sim, net, i, cat("host", i)));
  }
}

void TestCluster::boot(int i) {
  NodeSetup& setup = *setups[static_cast<std::size_t>(i)];
  machine(i).boot([&setup](Env& env) { return std::make_shared<TestNode>(env, setup); });
}

void TestCluster::boot_all() {
  for (std::size_t i = 0; i < machines.size(); ++i) boot(static_cast<int>(i));
}

std::string TestCluster::log(int i) {
  std::string all;
  for (const auto& line : machine(i).log().lines()) all += line.text + '\n';
  return all;
}

std::shared_ptr<Pending<http::Response>> TestCluster::start(int from, int to, std::string target,
                                                            Lane lane, std::string body,
                                                            Nanos deadline, Lane otherwise) {
  auto pending = std::make_shared<Pending<http::Response>>();
  Call call(http::Method::post, std::move(target), std::move(body));
  call.otherwise = otherwise;
  call.on_progress = on_progress;
  node(from).group.spawn(
      "call", run_call(&node(from), cat('n', to), lane, std::move(call), deadline, pending));
  return pending;
}

Result<http::Response> TestCluster::call(int from, int to, std::string target, Lane lane,
                                         std::string body, Nanos deadline) {
  auto pending = start(from, to, std::move(target), lane, std::move(body), deadline);
  return finish(pending);
}

Result<http::Response> TestCluster::echo(int from, int to, Lane lane) {
  return call(from, to, cat("/peer/v1/", to_string(lane), "/echo"), lane);
}

Result<Answer> TestCluster::call_address(int from, Endpoint at, std::string target, Lane lane) {
  auto pending = std::make_shared<Pending<Answer>>();
  Call call(http::Method::post, std::move(target), "x");
  node(from).group.spawn("call", run_call_address(&node(from), at, lane, std::move(call), pending));
  return finish(pending);
}

std::string TestCluster::error_of(const Result<http::Response>& r) {
  return r ? cat("status ", r.value().status)
           : cat(to_string(r.error().code()), ": ", r.error().text());
}

std::shared_ptr<Raw> TestCluster::dial(int from, int to, std::string bytes) {
  auto raw = std::make_shared<Raw>();
  node(from).group.spawn("raw", read_raw(&node(from), Endpoint{cat("host", to), kPort}, raw));
  EXPECT_TRUE(sim.run_until([&] { return raw->stream != nullptr; }, seconds(1)));
  say(from, raw, std::move(bytes));
  return raw;
}

Task<void> TestCluster::read_raw(TestNode* n, Endpoint to, std::shared_ptr<Raw> raw) {
  raw->stream = co_await connect(n->env, std::move(to));
  std::array<char, 4096> buffer;
  for (;;) {
    auto [ec, bytes] = co_await read_some(*raw->stream, asio::buffer(buffer));
    raw->received.append(buffer.data(), bytes);
    if (ec) break;
  }
  raw->closed = true;
  raw->closed_at = n->env.clock.mono();
  raw->stream->close();
}

void TestCluster::say(int from, const std::shared_ptr<Raw>& raw, std::string bytes) {
  if (!bytes.empty()) node(from).group.spawn("say", write_raw(raw, std::move(bytes)));
  sim.run_for(milliseconds(100));
}

std::shared_ptr<bool> TestCluster::stop_peers(int i) {
  return spawn_stop(i, [](TestNode* n) { return n->peers.stop(); });
}

std::shared_ptr<bool> TestCluster::stop_server(int i, Nanos grace) {
  return spawn_stop(i, [grace](TestNode* n) { return n->server.stop(grace); });
}

void TestCluster::stop_all() {
  for (auto& m : machines) {
    if (!m->up()) continue;
    TestNode& n = m->component<TestNode>();
    auto done = std::make_shared<bool>(false);
    asio::co_spawn(n.env.executor, stop(&n, done), [](std::exception_ptr e) {
      if (e) std::rethrow_exception(e);
    });
    EXPECT_TRUE(sim.run_until([&] { return *done; }, seconds(30)));
  }
}

std::shared_ptr<bool> TestCluster::spawn_stop(int i, Stop stop) {
  auto done = std::make_shared<bool>(false);
  node(i).group.spawn("stop", stop_one(&node(i), std::move(stop), done));
  return done;
}

Task<void> TestCluster::stop_one(TestNode* n, Stop stop, std::shared_ptr<bool> done) {
  co_await stop(n);
  *done = true;
}

Task<void> TestCluster::run_call(TestNode* n, std::string to, Lane lane, Call call, Nanos deadline,
                                 std::shared_ptr<Pending<http::Response>> out) {
  out->result.emplace(co_await n->peers.call(std::move(to), lane, std::move(call), deadline));
  out->ended_at = n->env.clock.mono();
}

Task<void> TestCluster::run_call_address(TestNode* n, Endpoint at, Lane lane, Call call,
                                         std::shared_ptr<Pending<Answer>> out) {
  out->result.emplace(
      co_await n->peers.call_address(std::move(at), lane, std::move(call), seconds(5)));
}

Task<void> TestCluster::write_raw(std::shared_ptr<Raw> raw, std::string bytes) {
  (void)co_await write_all(*raw->stream, buffers_of(bytes));
}

Task<void> TestCluster::stop(TestNode* n, std::shared_ptr<bool> done) {
  co_await n->peers.stop();
  co_await n->server.stop(seconds(1));
  co_await n->group.stop();
  *done = true;
}

}  // namespace narad::peer::testing
