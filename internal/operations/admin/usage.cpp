#include "internal/operations/admin/usage.h"

#include "internal/cluster/peer/rpc.h"
#include "internal/core/model/disks/disk_space.h"

#include <utility>

namespace narad::admin {
namespace {

using plans::NodeUsage;

// A node reports what it has measured after kMeasureFor, so that its report arrives in time.
constexpr Nanos kMeasureFor = std::chrono::milliseconds(700);
// The response is a plans::NodeUsage. It can be large, so the caller decodes it off the loop.
constexpr peer::Procedure kUsage{.method = http::Method::get,
                                 .path = "/peer/v1/usage",
                                 .lane = peer::Lane::data,
                                 .deadline = std::chrono::milliseconds(1200)};
constexpr std::size_t kPartitionsPerJob = 256;

placement::Surveyed surveyed(const plans::UsageByNode& usage, const metastore::State& state) {
  placement::Surveyed out;
  for (const auto& [node, report] : usage) {
    for (const plans::LayoutDisk& disk : report.disks) {
      const std::uint64_t room = disk.free_bytes + disk.freeable_bytes;
      out.free_bytes[{node, disk.id}] =
          room - std::min(room, kept_from_copies(disk.total_bytes, report.max_disk_percent));
    }
    for (const plans::PartitionSize& size : report.partitions) {
      const metastore::TopicRow* row = state.topics.find(size.partition.topic);
      const std::size_t p = size.partition.partition.value();
      if (row == nullptr || p >= row->assignments.size()) continue;
      auto& sizes = out.sizes[size.partition.topic];
      sizes.resize(row->assignments.size());
      sizes[p] = size.bytes;
      if (size.freeable_bytes > 0)
        out.least_sizes[size.partition] = size.bytes - std::min(size.bytes, size.freeable_bytes);
    }
  }
  return out;
}

}  // namespace

// A partition that is not open, and is measured by the sizes of its files.
struct UsageCollector::Closed {
  TopicPartition partition;
  std::string directory;
};

UsageCollector::UsageCollector(Env& env, const metastore::Proposer& metastore,
                               const storage::Partitions& partitions, peer::Caller* peers)
    : env_(env),
      metastore_(metastore),
      partitions_(partitions),
      peers_(peers),
      self_(partitions.data().identity().node_id),
      asking_(env,
              [this](std::string node, Nanos deadline) { return ask(std::move(node), deadline); }) {
}

void UsageCollector::add_route(peer::Server& server) {
  server.route(kUsage, [this](peer::Sender, http::Request) { return serve(); });
}

// Adds the open partitions of this node to `usage`, and returns the other used ones.
std::vector<UsageCollector::Closed> UsageCollector::measure_open(NodeUsage& usage) const {
  std::vector<Closed> closed;
  const metastore::ViewPtr view = metastore_.view();
  view->topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (!a.used || a.owner_node != self_) continue;
      TopicPartition partition{row->topic.name, PartitionId(p)};
      if (const auto open = partitions_.find_open(partition)) {
        const auto stats = open->log->stats();
        usage.partitions.push_back({std::move(partition), stats.log.bytes, stats.bytes_per_second});
      } else if (const datadir::Disk* disk = partitions_.data().disk(a.owner_disk)) {
        closed.push_back({partition, datadir::partition_path(*disk, partition)});
      }
    }
  });
  return closed;
}

// Opens no partition. Those that cannot be measured are left out.
Task<NodeUsage> UsageCollector::measure() {
  const Deadline end = Deadline::after(env_, kMeasureFor);
  NodeUsage usage;
  usage.max_disk_percent = partitions_.health().max_disk_percent();
  std::vector<Closed> closed = measure_open(usage);
  std::vector<datadir::Disk> disks = partitions_.data().disks();
  do {
    std::vector<Closed> batch;
    for (; !closed.empty() && batch.size() < kPartitionsPerJob; closed.pop_back()) {
      batch.push_back(std::move(closed.back()));
    }
    auto job = [&fs = env_.fs, usage = std::move(usage), batch = std::move(batch),
                disks = std::exchange(disks, {})]() mutable {
      for (const datadir::Disk& disk : disks) {
        const Result<DiskSpace> space = fs.space(disk.path);
        if (space)
          usage.disks.push_back({disk.id, {}, space.value().total, space.value().available});
      }
      for (Closed& one : batch) {
        const Result<std::uint64_t> bytes = tree_bytes(fs, one.directory);
        if (bytes) usage.partitions.push_back({std::move(one.partition), bytes.value()});
      }
      return std::move(usage);
    };
    usage = co_await blocking(env_, "measure partitions", std::move(job));
  } while (!closed.empty() && !end.passed(env_));
  for (plans::LayoutDisk& disk : usage.disks)
    disk.freeable_bytes = partitions_.health().freeable(disk.id);
  for (plans::PartitionSize& size : usage.partitions)
    size.freeable_bytes = freeable_in_(size.partition);
  co_return usage;
}

Task<http::Response> UsageCollector::serve() {
  NodeUsage usage = co_await measure();
  auto job = [usage = std::move(usage)] { return plans::encode(usage); };
  std::string body = co_await blocking(env_, "encode usage", std::move(job));
  co_return http::json_response(200, std::move(body));
}

Task<Result<NodeUsage>> UsageCollector::ask(std::string node, Nanos deadline) {
  if (node == self_) co_return co_await measure();
  if (peers_ == nullptr) co_return Error(Errc::unreachable, "this node has no peers");
  NARAD_CO_TRY(http::Response response, co_await peer::send(*peers_, node, kUsage, {}, deadline));
  if (response.status != 200) co_return Error(Errc::unavailable, std::move(response.body));
  auto job = [body = std::move(response.body)]() mutable {
    return plans::decode<NodeUsage>(std::move(body));
  };
  co_return co_await blocking(env_, "decode usage", std::move(job));
}

Task<plans::UsageByNode> UsageCollector::ask_members() {
  std::vector<std::string> nodes;
  metastore_.view()->members.for_each([&](const auto& member) {
    if (member->status == metastore::MemberStatus::alive) nodes.push_back(member->id);
  });
  auto answers = co_await asking_.ask(std::move(nodes), kUsage.deadline);
  plans::UsageByNode usage;
  for (auto& [node, answer] : answers) {
    if (answer) usage[node] = std::move(answer.value());
  }
  co_return usage;
}

Task<placement::Surveyed> UsageCollector::survey() {
  plans::UsageByNode usage = co_await ask_members();
  co_return surveyed(usage, *metastore_.view());
}

}  // namespace narad::admin
