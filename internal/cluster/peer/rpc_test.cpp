// ask() and serve() over the simulated network.
#include "internal/cluster/peer/rpc.h"

#include "internal/cluster/peer/cluster_for_test.h"
#include "internal/core/wire/refusal.h"
#include "pkg/base/text.h"

namespace narad::peer {
namespace {

using namespace testing;

constexpr Codec<int> kNumberBody{[](const int& number) { return cat(number); },
                                 [](std::string_view body) -> Result<int> {
                                   const auto number = parse_number<int>(body);
                                   if (!number)
                                     return Error(Errc::invalid_argument, "not a number");
                                   return *number;
                                 }};

constexpr Rpc<int, int> kHalve{{.path = "/peer/v1/halve",
                                .lane = Lane::data,
                                .other_lane = Lane::quick,
                                .deadline = seconds(5)},
                               kNumberBody,
                               kNumberBody};
constexpr Rpc<int, int> kHalveOr503{
    {.path = "/peer/v1/halve-or-503", .deadline = seconds(5), .error_status = 503},
    kNumberBody,
    kNumberBody};
// The handler waits for as many seconds as the request says.
constexpr Rpc<int, int> kPause{
    {.path = "/peer/v1/pause", .deadline = seconds(5)}, kNumberBody, kNumberBody};

Result<int> halve(int number) {
  if (number % 2 != 0) return Error(Errc::conflict, "the number is odd");
  return number / 2;
}

Task<int> pause_for(Env* env, int count) {
  co_await sleep_for(*env, seconds(count));
  co_return count;
}

struct ServingNode {
  ServingNode(Env& env, NodeSetup& setup) : server(env, setup.server, setup) {
    serve(server, kHalve, [&setup](const Sender& sender, int number) {
      setup.last_sender = sender;
      return halve(number);
    });
    serve(server, kHalveOr503, halve);
    serve(server, kPause, [&env](int count) { return pause_for(&env, count); });
    EXPECT_TRUE(server.listen(Endpoint{"", kPort}));
  }
  Server server;
};

// n0 calls, and n1 serves.
struct RpcCluster : TestCluster {
  RpcCluster() : TestCluster(2) {
    boot(0);
    machine(1).boot([this](Env& env) { return std::make_shared<ServingNode>(env, setup(1)); });
  }

  Result<int> result_of(const Rpc<int, int>& rpc, int request, std::optional<Nanos> deadline = {}) {
    auto pending = std::make_shared<Pending<int>>();
    node(0).group.spawn("ask", keep(ask(node(0).peers, "n1", rpc, request, deadline), pending));
    return finish(pending);
  }
  static Task<void> keep(Task<Result<int>> asking, std::shared_ptr<Pending<int>> pending) {
    pending->result = co_await std::move(asking);
  }
};

TEST(Rpc, HandlerSucceeds_CallerGetsItsResponse) {
  RpcCluster c;
  EXPECT_EQ(c.result_of(kHalve, 42).value(), 21);
  EXPECT_EQ(c.setup(1).last_sender.value().node_id, "n0");
}

TEST(Rpc, HandlerFails_CallerGetsItsCodeAndText) {
  RpcCluster c;
  for (const auto* rpc : {&kHalve, &kHalveOr503}) {
    const Error error = c.result_of(*rpc, 7).error();
    EXPECT_EQ(error.code(), Errc::conflict);
    EXPECT_EQ(error.text(), "the number is odd");
  }
}

TEST(Rpc, HandlerFails_StatusIsThatOfTheCodeUnlessTheCallHasItsOwn) {
  RpcCluster c;
  EXPECT_EQ(c.call(0, 1, "/peer/v1/halve", Lane::data, "7").value().status, 409);
  EXPECT_EQ(c.call(0, 1, "/peer/v1/halve-or-503", Lane::control, "7").value().status, 503);
}

TEST(Rpc, MalformedRequest_Gets400WithoutReachingTheHandler) {
  RpcCluster c;
  EXPECT_EQ(c.call(0, 1, "/peer/v1/halve", Lane::data, "x").value().status, 400);
  EXPECT_EQ(c.call(0, 1, "/peer/v1/halve-or-503", Lane::control, "x").value().status, 400);
  EXPECT_FALSE(c.setup(1).last_sender);
}

TEST(Rpc, Server_AcceptsOnlyTheDescribedLanes) {
  RpcCluster c;
  EXPECT_EQ(c.call(0, 1, "/peer/v1/halve", Lane::quick, "8").value().body, "4");
  const auto declined = body_of(c.call(0, 1, "/peer/v1/halve", Lane::control, "8"));
  EXPECT_TRUE(declined.error().has(wire::kDeclined));
}

TEST(Rpc, DeadlineOfTheDescription_AppliesUnlessTheCallerPassesOne) {
  RpcCluster c;
  EXPECT_EQ(c.result_of(kPause, 4).value(), 4);
  EXPECT_EQ(c.result_of(kPause, 6).error().code(), Errc::unknown_outcome);
  EXPECT_EQ(c.result_of(kPause, 6, seconds(7)).value(), 6);
}

TEST(Rpc, PathWithParameters_IsFilledInOrder) {
  const Procedure read{.method = http::Method::get, .path = "/peer/v1/{topic}/{partition}/read"};
  const Call call = read.call_at({"orders", "3"}, "?from=7");
  EXPECT_EQ(call.method, http::Method::get);
  EXPECT_EQ(call.target, "/peer/v1/orders/3/read?from=7");
}

}  // namespace
}  // namespace narad::peer
