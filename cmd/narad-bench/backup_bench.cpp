// Benchmarks `narad cluster backup` and `restore` on three nodes with three copies: their rates,
// their memory, and what other clients notice. results.md has the method.
#include <filesystem>
#include <stdexcept>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/load.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

constexpr int kBackupBatch = 100, kBackupClients = 6;

class BackupBench {
 public:
  BackupBench() {
    if (!cluster_.start())
      throw std::runtime_error("the cluster does not start: " + cluster_.why());
    for (const char* topic : {"t", "other"}) {
      const auto created = create_with_copies(cluster_, topic, 3, R"("partitions":6)");
      if (!created) throw std::runtime_error(created.error().text());
    }
    for (std::size_t i = 0; i < cluster_.size(); ++i) ports_.push_back(cluster_.node(i).port());
  }

  void rates(std::uint64_t messages) {
    peers::Traffic traffic;
    const double producing = produce(traffic, messages);
    const Usage backup = command("backup");
    const auto consumed_from = Clock::now();
    {
      peers::Generator load(ports_);
      for (int i = 0; i < kBackupClients; ++i)
        load.add(peers::narad_consumer(traffic, {.authorization = {}, .carries_acks = true},
                                       kBackupBatch));
      load.run_until([&] { return traffic.acked >= traffic.accepted; });
    }
    const double consuming = seconds_since(consumed_from);
    const Usage restore = command("restore", "--append");
    state("backup", static_cast<double>(traffic.accepted) / backup.seconds, "/s");
    report("as a ratio to consuming in batches", consuming / backup.seconds, "x", 1);
    state("restore", static_cast<double>(traffic.accepted) / restore.seconds, "/s");
    report("as a ratio to producing in batches", producing / restore.seconds, "x", 0.5);
    report_memory(backup, restore);
  }

  void latency(std::uint64_t messages) {
    peers::Traffic traffic;
    produce(traffic, messages);
    std::vector<double> alone, beside;
    const auto measure = [&](std::vector<double>& all, const std::function<void()>& meanwhile) {
      peers::SteadyLoad load(ports_, "other", 1000);
      meanwhile();
      for (const double ms : load.stop()) all.push_back(ms);
    };
    for (int pair = 0; pair < 5; ++pair) {
      measure(beside, [&] { command("backup"); });
      std::this_thread::sleep_for(std::chrono::seconds(2));
      measure(alone, [] { std::this_thread::sleep_for(std::chrono::seconds(2)); });
    }
    state("produce p99 alone", percentile(alone, 0.99), "ms");
    report("during a backup, as a ratio", percentile(beside, 0.99) / percentile(alone, 0.99), "x",
           2, true);
  }

  void large(std::uint64_t messages) {
    Http http(ports_.front());
    for (std::uint64_t n = 0; n < messages; ++n)
      must(http.request("POST", "/v1/topics/t/produce", std::string(1U << 20U, '\1')), 202,
           "produce");
    const Usage backup = command("backup");
    report_memory(backup, command("restore", "--append"));
  }

 private:
  struct Usage {
    double seconds = 0, peak_mib = 0;
  };

  // Returns the seconds that it takes.
  double produce(peers::Traffic& traffic, std::uint64_t messages) {
    traffic.sent_max = messages;
    const auto began = Clock::now();
    peers::Generator load(ports_);
    for (int i = 0; i < kBackupClients; ++i)
      load.add(peers::narad_producer(traffic, {}, kBackupBatch));
    load.run_until([&] { return traffic.accepted >= messages; });
    // The restore also waits until the messages are in their partitions.
    must(Http(ports_.front()).request("GET", "/v1/cluster/backup/t/ends"), 200, "ends");
    const double seconds = seconds_since(began);
    std::this_thread::sleep_for(std::chrono::seconds(3));
    return seconds;
  }

  Usage command(const std::string& name, const std::string& flag = "--retry-for=1m") {
    const std::string file = cluster_.directory() + "/backup.ndjson";
    if (name == "backup") std::filesystem::remove(file);
    const auto began = Clock::now();
    Child child({narad_binary(), "cluster", name, file, "--topic=t", flag,
                 cat("--server=http://127.0.0.1:", ports_.front())});
    Usage used;
    std::optional<Exit> exit;
    for (; !exit; exit = child.wait(Duration(20))) {
      used.peak_mib = std::max(used.peak_mib, usage(child.pid()).rss_mib);
      drain_output(cluster_);
    }
    used.seconds = seconds_since(began);
    if (exit->code != 0) throw std::runtime_error(cat(name, ": ", child.err()));
    return used;
  }

  static void report_memory(Usage backup, Usage restore) {
    report("memory of the backup", backup.peak_mib, "MiB", 128, true);
    report("memory of the restore", restore.peak_mib, "MiB", 128, true);
  }

  Cluster cluster_{ClusterOptions{.testing = false}};
  std::vector<std::uint16_t> ports_;
};

}  // namespace
}  // namespace narad::e2e

int main(int argc, char** argv) {
  using namespace narad::e2e;
  std::size_t messages = 1'000'000;
  narad::Flags flags("./dev bench backup", "Measures a backup and its restore.");
  flags.number("--messages", messages, "the backlog of small messages");
  return run_rows(flags, argc, argv, {"rates", "latency", "large"}, [&](const Rows& rows) {
    if (rows.selects("rates")) BackupBench().rates(messages);
    if (rows.selects("latency")) BackupBench().latency(messages);
    if (rows.selects("large")) BackupBench().large(500);
  });
}
