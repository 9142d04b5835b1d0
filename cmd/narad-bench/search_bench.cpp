// Benchmarks finding, rescheduling and deleting one message in a large backlog, on three nodes with
// three copies. results.md has the method.
#include <stdexcept>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

constexpr std::size_t kSearchBatch = 10'000;
constexpr const char* kUntimedId = "7c9e6679-7425-40de-944b-e07fc1f90ae7";

// Returns one id from each batch.
std::vector<std::string> fill_backlog(Cluster& cluster, std::size_t messages) {
  std::string lines;
  for (std::size_t i = 0; i < kSearchBatch; ++i)
    lines += cat(R"({"value":")", std::string(256, 'x'), "\"}\n");
  Http http(cluster.node(0).port());
  std::vector<std::string> ids;
  for (std::size_t sent = 0; sent < messages; sent += kSearchBatch) {
    const std::string body = must(http.request("POST", "/v1/topics/jobs/produce:batch", lines,
                                               {{"Content-Type", "application/x-ndjson"}}),
                                  202, "produce")
                                 .body;
    ids.push_back(body.substr(body.find("[\"") + 2, 36));
    drain_output(cluster);
  }
  must(http.request("POST", "/v1/topics/jobs/produce", "x", {{"X-Narad-Message-Id", kUntimedId}}),
       202, "produce");
  return ids;
}

// Returns the median time of the requests, in milliseconds. Each is repeated while it gets 503.
double time_requests(Cluster& cluster, const std::vector<std::string>& ids, const char* method,
                     int status, const std::string& rest = "", const std::string& body = "") {
  Http http(cluster.node(1).port());
  std::vector<double> took_ms;
  for (const std::string& id : ids) {
    const auto begin = Clock::now();
    std::optional<Answer> answer;
    do {
      answer = http.request(method, cat("/v1/topics/jobs/messages/", id, rest), body);
    } while (answer && answer->status == 503 && seconds_since(begin) < 60);
    must(answer, status, method);
    took_ms.push_back(seconds_since(begin) * 1e3);
  }
  return percentile(took_ms, 0.5);
}

void bench_search(std::size_t messages) {
  Cluster cluster(ClusterOptions{.testing = false});
  if (!cluster.start()) throw std::runtime_error("the cluster does not start: " + cluster.why());
  const auto created = create_with_copies(cluster, "jobs", 3, R"("partitions":3)");
  if (!created) throw std::runtime_error(created.error().text());
  const std::vector<std::string> ids = fill_backlog(cluster, messages);
  // This also waits until the last message is committed.
  time_requests(cluster, {kUntimedId}, "GET", 200);
  report("show", time_requests(cluster, ids, "GET", 200), "ms", 50, true);
  report("reschedule",
         time_requests(cluster, ids, "POST", 204, "/reschedule", R"({"delay_ms":3600000})"), "ms",
         50, true);
  report("delete", time_requests(cluster, ids, "DELETE", 204), "ms", 50, true);
  report("an id that is gone", time_requests(cluster, ids, "GET", 404), "ms", 50, true);
  for (std::size_t i = 0; i < cluster.size(); ++i) cluster.node(i).kill9();
  if (!cluster.start()) throw std::runtime_error("the cluster does not start: " + cluster.why());
  state("the first search after a crash of all nodes",
        time_requests(cluster, {ids.front()}, "GET", 404), "ms");
}

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  std::size_t messages = 1'000'000;
  narad::Flags flags("./dev bench search", "Measures the actions on one message.");
  flags.number("--messages", messages, "the backlog");
  return run_rows(flags, argc, argv, {"search"}, [&](const Rows&) { bench_search(messages); });
}
