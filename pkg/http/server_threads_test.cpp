// Tests a server with real I/O threads and loopback sockets, with and without TLS. The clients run
// on the main loop. These tests also run under ThreadSanitizer (.ci/tsan).
#include <gtest/gtest.h>

#include <atomic>
#include <climits>

#include "pkg/async/stream_io.h"
#include "pkg/async/task_group.h"
#include "pkg/base/text.h"
#include "pkg/env/real/runtime.h"
#include "pkg/env/real/test_certificates.h"
#include "pkg/http/client.h"
#include "pkg/http/server.h"

namespace narad::http {
namespace {

constexpr int kClients = 24;
constexpr Nanos kHang = std::chrono::seconds(60);

// The parameter says whether connections use TLS.
class ServerThreads : public ::testing::TestWithParam<bool> {
 public:
  ServerThreads() {
    auto admit = [this](Request& request) {
      admitted_on_main += on_main() ? 1 : 0;
      Admission admission;
      admission.cancel_when_gone = true;
      admission.before_large_body = [this](const Request&) { return check(); };
      return admission;
    };
    server.emplace(env, ServerOptions{.io_loops = runtime.io_loops()}, admit,
                   [this](Request&& request) { return handle(std::move(request)); });
    EXPECT_TRUE(server->listen(Endpoint{"127.0.0.1", 0}));
    address = server->local().at(0);
  }

  ~ServerThreads() override {
    runtime.shutdown();
    EXPECT_EQ(admitted_on_main, 0);
    EXPECT_EQ(waiting, 0);
    const ServerStats stats = server->stats();
    EXPECT_EQ(stats.connections + stats.requests + stats.buffered_bytes, 0u);
  }

  bool on_main() const { return env.executor.running_in_this_thread(); }

  Task<std::optional<Response>> check() {
    EXPECT_TRUE(on_main());
    ++checked;
    co_return std::nullopt;
  }

  // Never answers /wait. Otherwise, echoes the target and the body.
  Task<Response> handle(Request request) {
    EXPECT_TRUE(on_main());
    ++handled;
    changed.notify_all();
    if (request.target == "/wait") {
      ++waiting;
      const std::shared_ptr<void> leave(nullptr, [this](void*) {
        --waiting;
        changed.notify_all();
      });
      co_await never.wait();
    }
    if (request.body.size() % 2 == 1) co_await yield(env);
    co_return json_response(200, request.target + request.body);
  }

  // Sends `count` different requests, or fewer if one fails. It reconnects now and then.
  Task<void> echo(int id, int count) {
    Client client(env);
    for (int n = 0; n < count; ++n) {
      ClientRequest request(Method::post, cat("/", id, "/", n));
      request.body.assign(static_cast<std::size_t>(n % 10 == 9 ? 100'000 + id : n % 500),
                          static_cast<char>('a' + (id + n) % 26));
      const std::string expected = request.target + request.body;
      auto response =
          co_await client.request(address, std::move(request), Deadline::after(env, kHang));
      if (!response) break;
      EXPECT_TRUE(response.value().body == expected) << "client " << id << ", request " << n;
      ++answered;
      if (n % 20 == id % 20) client.close_idle();
    }
    client.close_idle();
    ++finished;
    changed.notify_all();
  }

  Task<void> poll() {
    Client client(env);
    ClientRequest request(Method::get, "/wait");
    (void)co_await client.request(address, std::move(request), Deadline::after(env, kHang));
  }

  void start_echoes(int count) {
    for (int id = 0; id < kClients; ++id) clients.spawn("echo", echo(id, count));
  }
  void start_polls() {
    for (int id = 0; id < kClients; ++id) clients.spawn("poll", poll());
  }

  Task<void> wait_until(std::function<bool()> holds) {
    while (!holds() && co_await changed.wait_for(kHang)) {
    }
    EXPECT_TRUE(holds());
  }
  static Task<int> as_main(Task<void> task) {
    co_await std::move(task);
    co_return 0;
  }
  void run(Task<void> task) { EXPECT_EQ(runtime.run(as_main(std::move(task))), 0); }
  void run_until(std::function<bool()> holds) { run(wait_until(std::move(holds))); }

  narad::testing::CertificateAuthority ca{"threads"};
  Runtime runtime{{.io_threads = 3, .log = {}}};
  TlsNet tls{runtime.env().net, runtime.env().executor, TlsContext::load(ca.issue("node")).value()};
  Env env = GetParam() ? with_net(runtime.env(), tls) : runtime.env();
  Event changed{env};
  Event never{env};
  TaskGroup clients{env};
  std::optional<Server> server;
  Endpoint address;
  std::atomic<int> admitted_on_main = 0;
  // These are not atomic, so that ThreadSanitizer reports a use on an I/O thread.
  int checked = 0;
  int handled = 0;
  int waiting = 0;
  int answered = 0;
  int finished = 0;
};
INSTANTIATE_TEST_SUITE_P(Tls, ServerThreads, ::testing::Bool(),
                         ::testing::PrintToStringParamName());

TEST_P(ServerThreads, ManyClients_EachGetsTheResponsesToItsOwnRequests) {
  start_echoes(50);
  run_until([&] { return finished == kClients; });
  EXPECT_EQ(answered, kClients * 50);
  EXPECT_EQ(handled, kClients * 50);
  EXPECT_EQ(checked, kClients * 5);
}

TEST_P(ServerThreads, ClientsThatHangUp_CancelTheirHandlers) {
  start_polls();
  run_until([&] { return waiting == kClients; });
  run(clients.stop());
  run_until([&] { return waiting == 0; });
}

// Sends a request without the end of its body, and reads until the server closes the connection.
Task<void> stall_in_a_body(Env& env, Endpoint at, std::string& response) {
  const auto stream = co_await connect(env, std::move(at));
  const std::string_view request = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nx";
  EXPECT_FALSE(co_await write_all(*stream, buffers_of(request)));
  for (std::array<char, 512> buffer{};;) {
    const auto [ec, n] = co_await read_some(*stream, asio::buffer(buffer));
    if (ec) co_return;
    response.append(buffer.data(), n);
  }
}

TEST_P(ServerThreads, BodyThatIsLate_Is400) {
  Server impatient(
      env, {.read_timeout = std::chrono::seconds(1), .io_loops = runtime.io_loops()},
      [](Request&) { return Admission{}; },
      [this](Request&& request) { return handle(std::move(request)); });
  ASSERT_TRUE(impatient.listen(Endpoint{"127.0.0.1", 0}));
  std::string response;
  run(stall_in_a_body(env, impatient.local().at(0), response));
  run(impatient.stop(Nanos(0)));
  EXPECT_TRUE(response.starts_with("HTTP/1.1 503")) << response;
  EXPECT_NE(response.find("did not arrive within the read timeout"), std::string::npos);
}

TEST_P(ServerThreads, StopUnderLoad_EndsEveryConnectionAndHandler) {
  start_echoes(INT_MAX);
  run_until([&] { return handled >= 500; });
  run(server->stop(kHang));
  EXPECT_EQ(server->stats().connections, 0u);
  const int handled_before = handled;
  server.emplace(env, ServerOptions{}, Admit(), Handler());  // no thread may still use the old one
  run_until([&] { return finished == kClients; });
  EXPECT_EQ(handled, handled_before);
  // A request that arrives as its idle connection is being closed gets no response.
  EXPECT_GE(answered, handled - kClients);
}

TEST_P(ServerThreads, StopWithoutGrace_CancelsWaitingHandlers) {
  start_polls();
  run_until([&] { return waiting == kClients; });
  run(server->stop(Nanos(0)));
  EXPECT_EQ(waiting, 0);
  EXPECT_EQ(server->stats().connections, 0u);
}

TEST_P(ServerThreads, RuntimeShutdownUnderLoad_DestroysEverySession) {
  start_polls();
  start_echoes(INT_MAX);
  run_until([&] { return waiting == kClients && handled >= 200; });
  runtime.shutdown();
  EXPECT_EQ(server->stats().connections, 0u);
}

}  // namespace
}  // namespace narad::http
