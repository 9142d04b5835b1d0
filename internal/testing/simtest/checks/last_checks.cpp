#include "internal/testing/simtest/checks/last_checks.h"

#include <algorithm>
#include <ranges>

#include "internal/core/model/names.h"
#include "internal/offline/fsck/check.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/faults/padding.h"
#include "pkg/base/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t kIdleBytesMax = 512U << 10U;
// The doctor reports these for the topics that the clients have chosen.
constexpr std::string_view kFindingsOfTopics[] = {"one_copy",     "topic_expires",
                                                  "topic_full",   "new_dead_letters",
                                                  "topic_paused", "messages_expired"};
// And these for some minutes after a stop or a fault.
constexpr std::string_view kFindingsOfFaults[] = {"slow_node",       "server_errors",
                                                  "leader_unstable", "disk_growth",
                                                  "dispatch_behind", "store_failing"};

// Returns why finished work has not left the topic.
Task<std::string> why_not_freed(Cluster& cluster, Client& client, Queue& queue) {
  const Settings& settings = queue.settings();
  // After a wrong clock, a single node may wait for a day, and keeps the records of a window whose
  // commit times are ahead.
  const bool had_wrong_clock =
      std::ranges::count(cluster.judge.incidents, kLoneWrongClock, &Incident::cause) > 0;
  if (settings.window > (had_wrong_clock ? 0s : 30s)) co_return "";
  if (settings.keep_acked && *settings.keep_acked <= 5s) {
    const std::string why = why_it_keeps_space(cluster, queue);
    if (why.empty() || queue.doubts() == 0) co_return why;
    // A stray can arrive after the last drain, and is no finished work.
    const Reply left =
        co_await client.insist({"GET", cat("/v1/topics/", queue.name(), "/messages")});
    co_return left.body["messages"].items().empty() ? why : "";
  }
  if (settings.retention >= kLong || settings.keep_acked.value_or(0s) > settings.retention)
    co_return "";
  if (had_wrong_clock) co_return "";
  const std::vector<Job*> jobs = queue.all();
  for (const Job* job : jobs | std::views::reverse) {
    if (!job->place) continue;
    const std::string target =
        cat("/v1/topics/", queue.name(), "/consume?partition=", job->place->partition,
            "&offset=", job->place->offset);
    const Reply reply = co_await client.insist({"GET", target});
    co_return reply.status == 200 ? cat(target, " has not expired: ", settings.text) : "";
  }
  co_return "";
}

Task<std::string> why_not_idle(Cluster& cluster, Client& client,
                               const std::vector<Queue*>& queues) {
  const Reply moves = co_await client.insist({"GET", "/v1/cluster/moves?detail=1"});
  if (!moves.body["moves"].items().empty()) co_return "a move does not end: " + moves.bytes;
  for (Queue* queue : queues) {
    if (std::string why = co_await why_not_freed(cluster, client, *queue); !why.empty())
      co_return why;
  }
  const Reply doctor = co_await client.insist({"GET", "/v1/cluster/findings"});
  for (const Json& finding : doctor.body["findings"].items()) {
    const std::string check = finding["check"].text();
    if (check == "mixed_versions" && cluster.is_mixed()) continue;
    if (std::ranges::count(kFindingsOfTopics, check) == 0 &&
        (cluster.judge.incidents.empty() || std::ranges::count(kFindingsOfFaults, check) == 0))
      co_return "the doctor reports " + finding.raw();
  }
  co_return "";
}

}  // namespace

std::string why_it_keeps_space(Cluster& cluster, const Queue& queue) {
  const Settings& settings = queue.settings();
  for (const int node : cluster.joined()) {
    for (const std::string& disk : cluster.disks()) {
      for (std::uint32_t partition = 0; partition < settings.partitions; ++partition) {
        // Such records are no finished work, and full disks can keep them from their commit.
        if (cluster.all_disks_stay_full &&
            cluster.has_uncommitted(node, {queue.name(), PartitionId(partition)}))
          continue;
        const std::string path = cat(disk, "/topics/", queue.name(), '/',
                                     partition_directory_name(PartitionId(partition)), '/');
        const std::uint64_t bytes = frame_bytes_in(cluster.machine(node).disk(), path);
        if (bytes <= kIdleBytesMax) continue;
        std::string names;
        const auto files = cluster.machine(node).disk().list(path.substr(0, path.size() - 1));
        for (const std::string& name : files.value()) names += cat(' ', name);
        return cat('n', node, " keeps ", bytes, " bytes in ", path, ", with", names, ": ",
                   settings.text);
      }
    }
  }
  return {};
}

Task<void> check_idle_cluster(Cluster& cluster, Client& client, std::vector<Queue*> queues) {
  // After an abort, the leader leaves a partition alone for five minutes.
  for (Patience patience(cluster, 7min);;) {
    const std::string why = co_await why_not_idle(cluster, client, queues);
    if (why.empty()) break;
    if (!co_await patience.again()) co_await client.give_up("in the end, " + why);
  }
  for (const Queue* queue : queues) {
    for (std::int64_t partition = 0; partition < queue->settings().partitions; ++partition) {
      const std::string target =
          cat("/v1/cluster/partitions/", queue->name(), '/', partition, "/verify");
      if (!cluster.rotted.empty()) {  // the first verify finds the damage, and starts its repair
        (void)co_await client.insist({"POST", target});
        co_await client.wait(1s);
      }
      const Reply reply = co_await client.insist({"POST", target});
      if (!reply.body["differences"].items().empty())
        cluster.judge.fail(cat(target, " gets ", reply.text));
    }
  }
}

void check_stopped_disks(Cluster& cluster) {
  std::vector<std::unique_ptr<sim::SimFs>> images;
  std::vector<fsck::Target> targets;
  for (const int node : cluster.joined()) {
    images.push_back(image_of(cluster.machine(node).disk()));
    for (const std::string& disk : cluster.disks()) targets.push_back({images.back().get(), disk});
  }
  fsck::Report report;
  fsck::check_targets(targets, report, {});
  for (const fsck::Finding& finding : report.findings()) {
    const bool has_rotted = std::ranges::any_of(cluster.rotted, [&](const std::string& directory) {
      return finding.where.find(directory + "/consumer.") != std::string::npos;
    });
    if (finding.kind != fsck::Kind::note && !has_rotted)
      cluster.judge.fail(
          cat("fsck reports ", to_string(finding.code), ": ", finding.where, ' ', finding.what));
  }
}

}  // namespace narad::simtest::swarm
