// Tests of the API behind http::Server, over simulated streams, for behaviour that is visible only
// on the wire.
#include "pkg/http/server.h"

#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "pkg/async/event.h"
#include "pkg/async/stream_io.h"
#include "pkg/http/client.h"

namespace narad::api {
namespace {

const Endpoint kAddress{"n0", 7942};

struct Served : Fixture {
  http::Server server;
  http::Client connection;

  explicit Served(Options options = {})
      : Fixture(options),
        server(solo.env(), http::ServerOptions{}, api->admit(), api->handler()),
        connection(solo.env()) {
    NARAD_ASSERT(server.listen(Endpoint{"", kAddress.port}).has_value());
    topic("orders");
  }
  ~Served() {
    connection.close_idle();
    auto stopping = server.stop(Nanos(0));
    solo.run([&](Env&) { return std::move(stopping); });
  }
  http::ClientResponse request(http::Method method, std::string target, std::string body = {}) {
    http::ClientRequest request(method, std::move(target));
    request.headers.add("X-Narad-Client", "test");
    request.body = std::move(body);
    auto answer = solo.run([&](Env& env) {
      return connection.request(kAddress, std::move(request),
                                Deadline::after(env, std::chrono::seconds(30)));
    });
    NARAD_ASSERT(answer.has_value(), answer.error().text());
    return std::move(answer.value());
  }
};

TEST(Served, BodiesAtAndOverTheLimit_AreToldApart) {
  Served s;
  const std::string full(kMessageBytesMax, 'x');
  auto answer = s.request(http::Method::post, "/v1/topics/orders/produce", full);
  EXPECT_EQ(answer.status, 202);
  EXPECT_EQ(answer.body, "");
  EXPECT_EQ(answer.headers.get("Content-Length"), "0");
  ASSERT_EQ(s.broker.produced.size(), 1u);
  EXPECT_EQ(s.broker.produced[0]->payload, full);
  const char* too_large = "{\"error\":\"request body too large\"}\n";
  for (const char* target : {"/v1/topics/orders/produce", "/v1/topics",
                             "/v1/topics/orders/ack:batch", "/v1/topics/none/produce"}) {
    answer = s.request(http::Method::post, target, full + "x");
    EXPECT_EQ(answer.status, 413) << target;
    EXPECT_EQ(answer.body, too_large) << target;
  }
  EXPECT_EQ(s.request(http::Method::patch, "/v1/topics/orders", full + "x").status, 413);
  // The query is looked at first.
  EXPECT_EQ(
      s.request(http::Method::post, "/v1/topics/orders/produce?partition=x", full + "x").status,
      400);
  EXPECT_EQ(s.broker.produced.size(), 1u);
  EXPECT_EQ(
      s.registry
          .counter("narad_http_requests_total", {"POST /v1/topics/{topic}/produce", "POST", "413"})
          .value(),
      2);
}

TEST(Served, BatchBodies_HaveALimitOfTheirOwn) {
  Options options;
  options.max_batch_bytes = kMessageBytesMax + 4096;
  Served s(options);
  const std::string line = "{\"value\":\"" + std::string(kMessageBytesMax / 2, 'x') + "\"}\n";
  http::ClientRequest request(http::Method::post, "/v1/topics/orders/produce:batch");
  request.headers.add("Content-Type", "application/x-ndjson");
  request.body = line + line;
  const auto status = [&] {
    auto answer = s.solo.run([&](Env& env) {
      return s.connection.request(kAddress, request,
                                  Deadline::after(env, std::chrono::seconds(30)));
    });
    return answer ? answer.value().status : 0;
  };
  EXPECT_EQ(status(), 202);
  EXPECT_EQ(s.broker.produced.size(), 2u);
  request.body.append(5000, '\n');
  EXPECT_EQ(status(), 413);
  EXPECT_EQ(s.broker.produced.size(), 2u);
}

// The status with which a node with users meets a head that asks whether its body is wanted.
Task<std::string> status_for_head(Env& env, std::string head) {
  auto stream = co_await connect(env, kAddress);
  head += "\r\nHost: x\r\nExpect: 100-continue\r\n\r\n";
  EXPECT_FALSE(co_await write_all(*stream, buffers_of(head)));
  std::string line(std::string_view("HTTP/1.1 200").size(), ' ');
  for (char& c : line) (void)co_await read_some(*stream, asio::buffer(&c, 1));
  co_return line.substr(line.size() - 3);
}

TEST(Served, LargeBody_IsReadOnlyAfterALogin) {
  SecuredFixture f;
  http::Server server(f.solo.env(), http::ServerOptions{}, f.api->admit(), f.api->handler());
  ASSERT_TRUE(server.listen(Endpoint{"", kAddress.port}));
  const auto status = [&](std::string head) {
    return f.solo.run([&](Env& env) { return status_for_head(env, head); });
  };
  for (const char* framing : {"Content-Length: 4097", "Transfer-Encoding: chunked"}) {
    const std::string head = cat("POST /v1/topics/orders/produce:batch HTTP/1.1\r\n", framing);
    const std::string as = head + "\r\nAuthorization: ";
    EXPECT_EQ(status(head), "401");
    EXPECT_EQ(status(as + "x"), "401");
    EXPECT_EQ(status(as + security::basic_header("admin", "wrong")), "401");
    EXPECT_EQ(status(as + security::basic_header("admin", "pw")), "100");
  }
  EXPECT_EQ(f.registry.counter("narad_http_requests_total", {"unmatched", "POST", "401"}).value(),
            6);
  EXPECT_EQ(status("GET /healthz HTTP/1.1\r\nContent-Length: 4097"), "413");
  EXPECT_EQ(status("POST /readyz HTTP/1.1\r\nContent-Length: 4097"), "413");
  f.solo.run([&](Env&) { return server.stop(Nanos(0)); });
}

TEST(Served, Head_AnswersTheHeadersOfGet) {
  Served s;
  const auto answer = s.request(http::Method::head, "/v1/topics/orders");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.body, "");
  EXPECT_EQ(answer.headers.get("Content-Type"), "application/json");
  EXPECT_EQ(s.request(http::Method::head, "/v1/topics/orders/consume").status, 405);
  EXPECT_TRUE(s.broker.consumes.empty());
}

TEST(Served, ClientThatHangsUp_EndsItsLongPoll) {
  Served s;
  Event forever(s.solo.env());
  bool waiting = false;
  struct Poll {
    static Task<void> run(Event& forever, bool& waiting) {
      struct Waiting {
        bool& flag;
        explicit Waiting(bool& f) : flag(f) { flag = true; }
        ~Waiting() { flag = false; }
      } here(waiting);
      co_await forever.wait();
    }
    static Task<std::unique_ptr<Stream>> ask(Env& env) {
      Endpoint to = kAddress;
      auto stream = co_await connect(env, to);
      const std::string text =
          "GET /v1/topics/orders/consume?wait=10s HTTP/1.1\r\nHost: n0\r\n\r\n";
      const error_code failed = co_await write_all(*stream, buffers_of(text));
      NARAD_ASSERT(!failed, failed.message());
      co_return std::move(stream);
    }
  };
  s.broker.before_consume = [&] { return Poll::run(forever, waiting); };
  std::unique_ptr<Stream> stream = s.solo.run([](Env& env) { return Poll::ask(env); });
  s.solo.sim.run_for(std::chrono::seconds(1));
  ASSERT_TRUE(waiting);
  EXPECT_EQ(s.registry.gauge("narad_http_requests_in_flight").value(), 1);
  stream.reset();
  s.solo.sim.run_for(std::chrono::seconds(1));
  EXPECT_FALSE(waiting);
  EXPECT_EQ(s.registry.gauge("narad_http_requests_in_flight").value(), 0);
}

Task<std::unique_ptr<Stream>> send_two_acks(Env& env) {
  Endpoint to = kAddress;
  auto stream = co_await connect(env, to);
  const std::string text =
      "POST /v1/topics/orders/consume?wait=10s HTTP/1.1\r\nHost: n0\r\nX-Narad-Client: "
      "test\r\nContent-Length: 25\r\n\r\n"
      R"({"ack":["0:1:2","0:2:3"]})";
  const error_code failed = co_await write_all(*stream, buffers_of(text));
  NARAD_ASSERT(!failed, failed.message());
  co_return stream;
}

TEST(Served, ClientThatHangsUpDuringItsAcks_HasThemCompletedAndLeasesNothing) {
  Served s;
  s.broker.before_settle = [&] { return sleep_for(s.solo.env(), std::chrono::seconds(3)); };
  std::unique_ptr<Stream> stream = s.solo.run(send_two_acks);
  s.solo.sim.run_for(std::chrono::seconds(1));
  ASSERT_TRUE(s.broker.settled.empty());
  stream.reset();
  s.solo.sim.run_for(std::chrono::seconds(3));
  EXPECT_EQ(s.broker.settled.size(), 2u);
  EXPECT_TRUE(s.broker.consumes.empty());
  EXPECT_EQ(s.registry.gauge("narad_http_requests_in_flight").value(), 0);
}

TEST(Served, ClientThatHangsUpAfterItsAcks_EndsItsLongPoll) {
  Served s;
  s.broker.before_consume = [&] { return sleep_for(s.solo.env(), std::chrono::seconds(10)); };
  std::unique_ptr<Stream> stream = s.solo.run(send_two_acks);
  s.solo.sim.run_for(std::chrono::seconds(1));
  ASSERT_EQ(s.broker.consumes.size(), 1u);
  stream.reset();
  s.solo.sim.run_for(std::chrono::seconds(1));
  EXPECT_EQ(s.registry.gauge("narad_http_requests_in_flight").value(), 0);
}

TEST(Served, ConsumeBodyOver128KiB_Is413) {
  Served s;
  std::string body = R"({"ack":["0:1:2"]})";
  body.resize(128 << 10, ' ');
  EXPECT_EQ(s.request(http::Method::post, "/v1/topics/orders/consume", body).status, 204);
  EXPECT_EQ(s.request(http::Method::post, "/v1/topics/orders/consume", body + ' ').status, 413);
  EXPECT_EQ(s.broker.settled.size(), 1u);
}

}  // namespace
}  // namespace narad::api
