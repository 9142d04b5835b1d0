// Ingress on the real Env, where its jobs run on other threads. Meant for the thread sanitizer.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "internal/messages/ingress/ingress.h"
#include "internal/messages/ingress/ingress_for_test.h"
#include "pkg/async/task_group.h"
#include "pkg/base/text.h"
#include "pkg/env/real/runtime.h"

namespace narad::ingress {
namespace {

using namespace std::chrono_literals;

Task<void> accept_many(Ingress& ingress, int count, std::uint64_t& accepted) {
  for (int i = 0; i < count; ++i) {
    auto r = co_await ingress.accept(message(std::string(300, 'x')));
    if (r) ++accepted;
  }
}

// Reads behind the accepts, from memory and from disk, and hands over.
Task<void> consume(Ingress& ingress, std::uint64_t& seen) {
  Sequence at = ingress.checkpoint();
  while (true) {
    while (at < ingress.durable_end()) {
      auto r = co_await ingress.read(at, 50, 1 << 20);
      EXPECT_TRUE(r) << r.error().text();
      if (!r) co_return;
      for (const DurableRecord& record : r.value().records) {
        EXPECT_EQ(record.sequence, at);
        at = at.next();
        ++seen;
      }
      ingress.advance_checkpoint(at);
    }
    co_await ingress.changed().wait();
  }
}

Task<int> run(Env& env, Options options) {
  std::uint64_t accepted = 0;
  std::uint64_t seen = 0;
  for (int boot_number = 0; boot_number < 2; ++boot_number) {
    Ingress ingress(env, options);
    auto started = co_await ingress.start();
    EXPECT_TRUE(started) << started.error().text();
    TaskGroup consumers(env);
    consumers.spawn("consume", consume(ingress, seen));
    TaskGroup producers(env);
    for (int i = 0; i < 8; ++i) {
      producers.spawn("accept", accept_many(ingress, 50, accepted));
    }
    while (producers.size() > 0) co_await sleep_for(env, 1ms);
    // NOLINTNEXTLINE(bugprone-infinite-loop): the consume task advances `seen`
    while (seen < accepted) co_await sleep_for(env, 1ms);
    co_await producers.stop();
    co_await consumers.stop();
    EXPECT_TRUE(co_await ingress.close());
  }
  EXPECT_EQ(accepted, 800u);
  EXPECT_EQ(seen, 800u);
  co_return 0;
}

TEST(IngressOnTheRealEnv, ConcurrentUse_AcceptsAndReadsBackEverything) {
  RuntimeOptions runtime_options;
  runtime_options.log.level = LogLevel::error;
  Runtime runtime(runtime_options);
  const auto root = std::filesystem::temp_directory_path() /
                    cat("narad-ingress-", to_hex16(runtime.env().random.next()));
  Options options;
  options.directory = root / "ingress";
  options.segment_bytes_max = 16 << 10;
  options.preallocate_bytes = 4 << 10;
  options.memory_bytes_max = 8 << 10;
  options.checkpoint_interval = 10ms;
  EXPECT_EQ(runtime.run(run(runtime.env(), options)), 0);
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace narad::ingress
