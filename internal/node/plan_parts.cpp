#include "internal/node/plan_parts.h"

#include <utility>

#include "internal/node/cluster_plane.h"
#include "internal/peer/ask_all.h"
#include "internal/plans/service.h"
#include "internal/storage/partitions.h"

namespace narad::node {
namespace {

using plans::NodeUsage;

// A node reports what it has measured after kMeasureFor, so that its report arrives in time.
constexpr Nanos kMeasureFor = std::chrono::milliseconds(700);
constexpr Nanos kAskDeadline = std::chrono::milliseconds(1200);
constexpr std::size_t kPartitionsPerJob = 256;

// A partition that is not open, and is measured by the sizes of its files.
struct Closed {
  TopicPartition partition;
  std::string directory;
};

}  // namespace

struct PlanParts::Impl {
  Impl(Env& e, Parts p)
      : env(e),
        parts(std::move(p)),
        asking(e,
               [this](std::string node, Nanos deadline) { return ask(std::move(node), deadline); }),
        service(e, {parts.metastore, parts.create_child, [this] { return ask_members(); },
                    parts.max_in_flight}) {}

  // Adds the open partitions of this node to `usage`, and returns the other used ones.
  std::vector<Closed> measure_open(NodeUsage& usage) const {
    std::vector<Closed> closed;
    const metastore::ViewPtr view = parts.metastore.view();
    view->topics.for_each([&](const metastore::TopicRowPtr& row) {
      for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
        const Assignment& a = row->assignments[p];
        if (!a.used || a.owner_node != parts.node_id) continue;
        TopicPartition partition{row->topic.name, PartitionId(p)};
        if (const auto open = parts.partitions.find_open(partition)) {
          const auto stats = open->log->stats();
          usage.partitions.push_back(
              {std::move(partition), stats.log.bytes, stats.bytes_per_second});
        } else if (const datadir::Disk* disk = parts.partitions.data().disk(a.owner_disk)) {
          closed.push_back({partition, datadir::partition_path(*disk, partition)});
        }
      }
    });
    return closed;
  }

  // Opens no partition. Those that cannot be measured are left out.
  Task<NodeUsage> measure() {
    const Deadline end = Deadline::after(env, kMeasureFor);
    NodeUsage usage;
    std::vector<Closed> closed = measure_open(usage);
    std::vector<datadir::Disk> disks = parts.partitions.data().disks();
    do {
      std::vector<Closed> batch;
      for (; !closed.empty() && batch.size() < kPartitionsPerJob; closed.pop_back()) {
        batch.push_back(std::move(closed.back()));
      }
      auto job = [&fs = env.fs, usage = std::move(usage), batch = std::move(batch),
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
      usage = co_await blocking(env, "measure partitions", std::move(job));
    } while (!closed.empty() && !end.passed(env));
    co_return usage;
  }

  Task<http::Response> serve() {
    NodeUsage usage = co_await measure();
    auto job = [usage = std::move(usage)] { return plans::encode(usage); };
    std::string body = co_await blocking(env, "encode usage", std::move(job));
    co_return http::json_response(200, std::move(body));
  }

  Task<Result<NodeUsage>> ask(std::string node, Nanos deadline) {
    if (node == parts.node_id) co_return co_await measure();
    if (parts.plane == nullptr) co_return Error(Errc::unreachable, "this node has no peers");
    peer::Call call(http::Method::get, "/peer/v1/usage");
    NARAD_CO_TRY(http::Response response, co_await parts.plane->caller().call(
                                              node, peer::Lane::data, std::move(call), deadline));
    if (response.status != 200) co_return Error(Errc::unavailable, std::move(response.body));
    auto job = [body = std::move(response.body)]() mutable {
      return plans::decode<NodeUsage>(std::move(body));
    };
    co_return co_await blocking(env, "decode usage", std::move(job));
  }

  Task<plans::UsageByNode> ask_members() {
    std::vector<std::string> nodes;
    parts.metastore.view()->members.for_each([&](const auto& member) {
      if (member->status == metastore::MemberStatus::alive) nodes.push_back(member->id);
    });
    auto answers = co_await asking.ask(std::move(nodes), kAskDeadline);
    plans::UsageByNode usage;
    for (auto& [node, answer] : answers) {
      if (answer) usage[node] = std::move(answer.value());
    }
    co_return usage;
  }

  Env& env;
  const Parts parts;
  peer::AskAll<NodeUsage> asking;
  plans::Service service;
};

PlanParts::PlanParts(Env& env, Parts parts) : impl_(std::make_unique<Impl>(env, std::move(parts))) {
  if (impl_->parts.plane == nullptr) return;
  impl_->parts.plane->server().route(
      "GET /peer/v1/usage", peer::Lane::data,
      [impl = impl_.get()](peer::Sender, http::Request) { return impl->serve(); });
}

PlanParts::~PlanParts() = default;

plans::Service& PlanParts::service() { return impl_->service; }

Task<void> PlanParts::stop() { return impl_->asking.stop(); }

}  // namespace narad::node
