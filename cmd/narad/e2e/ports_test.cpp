#include <gtest/gtest.h>

#include <set>

#include "cmd/narad/e2e/cluster.h"

namespace narad::e2e {
namespace {

TEST(FreePorts, NotYetBound_AreNotReturnedAgain) {
  std::set<std::uint16_t> ports;
  for (int i = 0; i < 100; ++i) {
    for (const std::uint16_t port : free_ports(7)) ports.insert(port);
  }
  EXPECT_EQ(ports.size(), 700u);
  EXPECT_GE(*ports.begin(), 20'000);
  EXPECT_LT(*ports.rbegin(), 32'768);
}

}  // namespace
}  // namespace narad::e2e
