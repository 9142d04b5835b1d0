// How long the CLI's work on a large plan takes: 100,000 entries over 100 nodes, including the JSON
// that it exchanges with the server. With --check, exits 1 where a limit is missed.
#include <chrono>
#include <cstdio>
#include <cstring>
#include <functional>

#include "internal/placement/plans/cost.h"
#include "internal/placement/plans/file_text.h"
#include "internal/placement/plans/generate.h"
#include "internal/placement/plans/layout_for_test.h"
#include "internal/placement/plans/resolve.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::plans {
namespace {

constexpr std::size_t kNodes = 100;
constexpr std::size_t kTopics = 1000;
constexpr std::size_t kPartitions = 100;  // of each topic
constexpr double kLimitMs = 2000;

// All partitions are on the first half of the nodes.
Layout large_cluster() {
  std::vector<std::string> ids, owners;
  for (std::size_t n = 0; n < kNodes; ++n) ids.push_back(cat("n", n));
  for (std::size_t p = 0; p < kPartitions; ++p) owners.push_back(ids[p % (kNodes / 2)]);
  Layout layout = layout_of(ids);
  for (std::size_t t = 0; t < kTopics; ++t) {
    std::uint64_t megabytes = t;
    for (LayoutPartition& partition : add_topic(layout, cat("topic", t), owners).partitions) {
      partition.bytes = (++megabytes * 7919 % 1000) << 20U;
    }
  }
  return layout;
}

std::string kafka_file(std::size_t entries, std::size_t first_broker) {
  std::string text = R"({"version":1,"partitions":[)";
  for (std::size_t i = 0; i < entries; ++i) {
    text +=
        cat(R"({"topic":"topic)", i / kPartitions, R"(","partition":)", i % kPartitions,
            R"(,"replicas":[)", first_broker + i % 50, R"(,1,2],"log_dirs":["any","any","any"]},)");
  }
  return text + "]}";
}

bool measure(const char* name, const std::function<void()>& work) {
  const auto start = std::chrono::steady_clock::now();
  work();
  const double ms =
      std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - start).count();
  std::printf("%-52s %12.2f %-10s <= %.2f  %s\n", name, ms, "ms", kLimitMs,
              ms <= kLimitMs ? "ok" : "MISSED");
  return ms <= kLimitMs;
}

bool bench() {
  constexpr std::size_t kEntries = kTopics * kPartitions;
  const Layout layout = large_cluster();
  const std::string valid = kafka_file(kEntries, 50), unknown_nodes = kafka_file(kEntries, 500);
  const std::string too_long = kafka_file(kFileEntriesMax + 1, 50);
  bool good = measure("show 100,000 entries", [&] {
    const Layout received = decode<Layout>(encode(layout)).value();
    const Resolved plan = resolve(read_plan_file(valid).value(), received, {});
    NARAD_ASSERT(decode<PlanRequest>(encode(plan.request)).value() == plan.request);
    NARAD_ASSERT(estimate_cost(plan.request, received).moves.size() == kEntries);
  });
  good &= measure("refuse 100,000 wrong entries", [&] {
    const Layout received = decode<Layout>(encode(layout)).value();
    NARAD_ASSERT(resolve(read_plan_file(unknown_nodes).value(), received, {}).problem_count ==
                 kEntries);
  });
  good &= measure("refuse 1,000,001 entries", [&] {
    NARAD_ASSERT(read_plan_file(too_long).error().code() == Errc::too_large);
  });
  good &= measure("generate by count, 50 nodes have joined", [&] {
    NARAD_ASSERT(generate(layout, {.all = true}).value().placements.size() == kEntries / 2);
  });
  good &= measure("generate by bytes, 50 nodes have joined", [&] {
    NARAD_ASSERT(!generate(layout, {.all = true, .by = Balance::bytes}).value().placements.empty());
  });
  return good;
}

}  // namespace
}  // namespace narad::plans

int main(int argc, char** argv) {
  const bool check = argc > 1 && std::strcmp(argv[1], "--check") == 0;
  return !narad::plans::bench() && check ? 1 : 0;
}
