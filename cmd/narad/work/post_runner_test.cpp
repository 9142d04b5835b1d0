#include "cmd/narad/work/post_runner.h"

#include <gtest/gtest.h>

#include "pkg/async/timeout.h"
#include "pkg/sim/solo.h"

namespace narad::cli::work {
namespace {

Task<void> accept_connections(Listener& listener, bool closes_them) {
  for (std::vector<std::unique_ptr<narad::Stream>> open;;) {
    open.push_back(co_await accept(listener));
    if (closes_them) open.clear();
  }
}

Task<bool> is_ready_beside_a_listener(Env& env, bool closes_connections) {
  Terminal terminal;
  const ErrorOutput output(env, terminal);
  const auto listener = env.net.listen(Endpoint{"", 80});

  const auto runner = make_post_runner(env, output, "http://n0/", "text/plain");
  auto checking = runner.value()->check_ready();
  auto accepting = accept_connections(*listener.value(), closes_connections);
  co_return bool(*co_await result_before(std::move(checking), std::move(accepting)));
}

TEST(PostRunner, PortForwarderThatClosesEachConnection_IsNotReady) {
  for (const bool closes : {false, true}) {
    const auto check = [closes](Env& env) { return is_ready_beside_a_listener(env, closes); };
    EXPECT_EQ(sim::Solo().run(check), !closes);
  }
}

}  // namespace
}  // namespace narad::cli::work
