// Compares the rate at which this build and another binary consume and ack a stored backlog.
// NARAD_BASELINE names the other binary. Without it, the build is compared with itself, which shows
// the noise of the machine. With --check, exits 1 if this build is more than 15 % slower.
#include <cstdio>
#include <cstdlib>
#include <stdexcept>

#include "cmd/narad/e2e/batches.h"
#include "cmd/narad/e2e/figures.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

constexpr int kPairs = 5;
constexpr int kProduceBatch = 1000;

struct Load {
  const char* name;
  int max;  // messages per request
  int connections;
  std::int64_t backlog;  // more than a run consumes
};

std::int64_t consume_and_ack_one(Http& http) {
  const auto got = http.get("/v1/topics/t/consume");
  if (!got || got->status != 200) return 0;
  const auto acked = http.post("/v1/topics/t/ack?receipt_handle=" + handles_in(got->body).at(0));
  return acked && acked->status == 204 ? 1 : 0;
}

double messages_per_second(const std::string& binary, const Load& load) {
  const TempDir dir;
  BrokerOptions options;
  options.binary = binary;
  Broker broker(dir / "data", options);
  if (!broker.start()) throw std::runtime_error(broker.why());
  broker.create_topic("t", 3);
  const std::string body = binary_batch(kProduceBatch, 256);
  Http producer(broker.port());
  for (std::int64_t sent = 0; sent < load.backlog; sent += kProduceBatch) {
    producer.request("POST", "/v1/topics/t/produce:batch", body, {{"Content-Type", kBinaryBatch}});
  }
  if (!await_records(broker.port(), "t", load.backlog, 60s)) throw std::runtime_error(broker.log());
  const double result = rate(broker.port(), load.connections, 1500ms, [&](Http& http) {
    return load.max == 1 ? consume_and_ack_one(http) : consume_and_ack_batch(http, "t", load.max);
  });
  if (consume_and_ack_one(producer) == 0) throw std::runtime_error("the backlog was too small");
  return result;
}

void compare(const std::string& baseline, const Load& load) {
  std::vector<double> before;
  std::vector<double> after;
  std::vector<double> ratios;
  for (int pair = 0; pair < kPairs; ++pair) {
    // Alternate the order, so that neither binary always follows the other's disk writes.
    if (pair % 2 == 0) before.push_back(messages_per_second(baseline, load));
    after.push_back(messages_per_second(narad_binary(), load));
    if (pair % 2 == 1) before.push_back(messages_per_second(baseline, load));
    ratios.push_back(after.back() / before.back());
  }
  state(cat(load.name, ", baseline"), percentile(before, 0.5), "msg/s");
  state(cat(load.name, ", this build"), percentile(after, 0.5), "msg/s");
  report("  median ratio of five pairs", percentile(ratios, 0.5), "", 0.85);
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  ::setenv("NARAD_BUILD_DIR", "build/release", 0);
  const char* given = std::getenv("NARAD_BASELINE");
  const std::string baseline = given != nullptr ? given : narad_binary();
  try {
    compare(baseline, {"consume and ack, single", 1, 8, 150'000});
    compare(baseline, {"consume and ack, batches of 100", 100, 3, 1'000'000});
  } catch (const std::exception& error) {
    std::printf("%s\n", error.what());
    return 2;
  }
  return argc > 1 && std::string(argv[1]) == "--check" && !all_good() ? 1 : 0;
}
