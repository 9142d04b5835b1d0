#include "cmd/narad/common/store_access.h"

#include <gtest/gtest.h>

#include <boost/asio/bind_executor.hpp>
#include <future>

#include "pkg/async/task.h"

namespace narad::cli {
namespace {

TEST(StoreAccess, JobHangs_DestructorReturns) {
  std::promise<void> release;
  const std::shared_future<void> released = release.get_future().share();
  {
    StoreAccess access;
    Env& env = access.runtime().env();
    env.blocking.run(
        "hang", [released] { released.wait(); },
        VoidHandler(asio::bind_executor(env.executor, [](error_code) {})));
    EXPECT_FALSE(access.runtime().wait_for_jobs(Nanos(0)));
  }
  release.set_value();
}

}  // namespace
}  // namespace narad::cli
