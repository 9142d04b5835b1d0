#include "internal/testing/simtest/workloads/outage.h"

#include <set>

#include "internal/core/model/disks/room_demand.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {
namespace {

using namespace std::chrono_literals;

// Shares the first dead-letter topic, and is deleted, so that a redrive must refuse its letters.
constexpr const char* kRetired = "outage-retired";
constexpr const char* kOtherData = "/other";
constexpr std::uint64_t kSmallDiskBytes = 64U << 20U;
constexpr Time kChildDelay = 30s;

std::uint64_t metadata_bytes(sim::SimFs& disk) {
  std::uint64_t bytes = 0;
  for (const std::string& path : disk.all_paths())
    bytes += path.starts_with("/data/metastore/") ? disk.seen_size(path) : 0;
  return bytes;
}

// A topic of jobs with its dead-letter topic and its child.
struct JobQueue {
  std::string jobs;
  std::string dead = jobs + "-dead", child = jobs + "-child";
  Json redrive = {};  // the latest
};

class Outage {
 public:
  explicit Outage(Cluster& cluster)
      : cluster_(cluster), client_(cluster, "outage"), random_(cluster.sim.stream("outage")) {}
  Task<void> run();

 private:
  static std::string path(std::string_view topic) { return cat("/v1/topics/", topic); }
  Task<void> create(std::string name, Members settings);
  Task<void> create_topics(const JobQueue& queue);
  void shrink_disks();
  void offset_metadata();
  Task<bool> send(std::string topic);
  Task<bool> work(std::string topic, std::string mode);
  Task<bool> send_to_all(bool rejects);
  Task<void> fill_disks();
  void leave_only_room_of_producers();
  Task<void> redrive_some();
  Task<void> remove_limits_if_blocked();
  Task<bool> purge_refused_letters();
  Task<bool> redrive(JobQueue& queue);
  std::size_t count_undone() const;
  Task<void> recover();

  Cluster& cluster_;
  Client client_;
  sim::Rng random_;
  const bool has_child_ = random_.below(3) != 0;
  const bool has_retired_ = random_.below(3) == 0;
  // In proportion to the disk, that is about the largest message on a disk of 8 GiB.
  const std::uint64_t job_bytes_ = random_.below(2) == 0 ? 4'000 : 8'000;
  std::uint64_t sent_ = 0;
  std::vector<JobQueue> queues_;
  std::vector<std::string> chosen_ids_;       // of some rejected jobs of the first queue, as JSON
  std::map<int, std::uint64_t> other_bytes_;  // by node, with those of its metadata
  std::map<std::string, std::set<std::string>> undone_;  // the keys of the jobs, by topic
};

Task<void> Outage::create(std::string name, Members settings) {
  settings["name"] = json::quote(name);
  settings["keep_acked_ms"] = random_.below(2) == 0 ? "0" : "3600000";
  const Reply reply = co_await client_.insist({"POST", "/v1/topics", to_json(settings)});
  if (reply.status != 201 && !reply.unsure)
    co_await client_.give_up("a new topic gets " + reply.text);
  co_await client_.wait(1s);
}

Task<void> Outage::create_topics(const JobQueue& queue) {
  const std::string partitions = cat(1U << random_.below(queues_.size() == 1 ? 4 : 1));
  co_await create(queue.dead, {{"partitions", random_.below(2) == 0 ? "1" : partitions}});
  const Members settings{{"partitions", partitions},
                         {"max_deliveries", "100"},
                         {"dead_letter_topic", json::quote(queue.dead)}};
  co_await create(queue.jobs, settings);
  if (has_retired_ && &queue == &queues_.front()) co_await create(kRetired, settings);
  if (!has_child_) co_return;
  Members link{{"parent", json::quote(queue.jobs)}};
  if (cluster_.plan.option("defaults", 0) == 0) {
    link["retention_ms"] = "604800000";
    link["replication_factor"] = cluster_.joined().size() > 1 ? "3" : "1";
  }
  if (random_.below(4) != 0) link["fanout_delay_ms"] = cat(kChildDelay / 1ms);
  co_await create(queue.child, std::move(link));
}

// Small disks with other data on them keep the run short.
void Outage::shrink_disks() {
  const std::uint64_t percent_left = random_.range(10, 30);
  for (const int node : cluster_.joined()) {
    sim::SimFs& disk = cluster_.machine(node).disk();
    const std::uint64_t total = std::max(kSmallDiskBytes, 2 * disk.used_bytes());
    disk.faults.capacity_bytes = total;
    other_bytes_[node] =
        total / 100 * (100 - percent_left) - disk.used_bytes() + metadata_bytes(disk);
  }
  offset_metadata();
}

// SQLite's files vary by megabytes, which would be negligible on a disk of a real size.
void Outage::offset_metadata() {
  for (const auto& [node, bytes] : other_bytes_) {
    sim::SimFs& disk = cluster_.machine(node).disk();
    const auto other = disk.open(kOtherData, OpenMode::create);
    const std::uint64_t wanted = bytes - metadata_bytes(disk);
    // The node may already have used the space that its metadata has given up.
    (void)(wanted < disk.seen_size(kOtherData) ? other.value()->truncate(wanted)
                                               : other.value()->allocate(wanted));
  }
}

// Returns whether the jobs were accepted. Their payloads compress badly.
Task<bool> Outage::send(std::string topic) {
  offset_metadata();
  std::vector<std::string> keys;
  std::string lines;
  while (lines.size() < 150'000) {
    std::string value;
    while (value.size() < job_bytes_) value += cat(random_.next());
    keys.push_back(cat("job-", ++sent_));
    lines += to_json(Members{{"key", json::quote(keys.back())}, {"value", json::quote(value)}});
    lines += '\n';
  }
  Request request{"POST", path(topic) + "/produce:batch", std::move(lines)};
  request.headers = {{"Content-Type", "application/x-ndjson"}};
  if ((co_await client_.once(std::move(request))).status != 202) co_return false;
  if (topic == kRetired) co_return true;
  undone_[topic].insert(keys.begin(), keys.end());
  if (has_child_) undone_[JobQueue{topic}.child].insert(keys.begin(), keys.end());
  co_return true;
}

// Returns whether it has got any job.
Task<bool> Outage::work(std::string topic, std::string mode) {
  offset_metadata();
  const Reply got = co_await client_.once({"GET", path(topic) + "/consume?max=50&wait=200ms"});
  std::vector<std::string> handles;
  for (const Json& message : got.body["messages"].items()) {
    handles.push_back(message["receipt_handle"].raw());
    if (mode == "ack") undone_[topic].erase(message["key"].text());
    if (mode == "reject" && topic == queues_.front().jobs && random_.below(6) == 0)
      chosen_ids_.push_back(message["id"].raw());
  }
  if (handles.empty()) co_return false;
  const Members body{{"mode", json::quote(mode)}, {"handles", to_json(handles)}};
  (void)co_await client_.insist({"POST", path(topic) + "/ack:batch", to_json(body)});
  co_return true;
}

// Returns whether any jobs were accepted. Most of them go to the retired topic, if there is one.
Task<bool> Outage::send_to_all(bool rejects) {
  std::vector<std::string> topics(has_retired_ ? 6 : 0, kRetired);
  for (const JobQueue& queue : queues_) topics.push_back(queue.jobs);
  bool is_accepted = false;
  for (const std::string& topic : topics) {
    is_accepted |= co_await send(topic);
    if (rejects || topic == kRetired) (void)co_await work(topic, "reject");
  }
  co_return is_accepted;
}

// The workers either keep up with the producers, or begin when a backlog has filled the disks.
Task<void> Outage::fill_disks() {
  const bool keeps_up = random_.below(2) == 0;
  for (int refusals = 0; refusals < 4;) {
    refusals = co_await send_to_all(keeps_up) ? 0 : refusals + 1;
    co_await client_.wait(refusals > 0 ? 500ms : 50ms);
  }
  if (!keeps_up && random_.below(2) == 0) leave_only_room_of_producers();
  for (const Time until = cluster_.sim.now() + 10s; cluster_.sim.now() < until;) {
    for (const JobQueue& queue : queues_) (void)co_await work(queue.jobs, "reject");
  }
  if (has_retired_) (void)co_await client_.insist({"DELETE", path(kRetired) + "?accept_loss=1"});
}

// The WAL refuses messages earlier than a partition does, unless it is on another volume.
void Outage::leave_only_room_of_producers() {
  for (auto& [node, bytes] : other_bytes_) {
    const DiskSpace space = cluster_.machine(node).disk().space("/").value();
    bytes += space.available - std::min(space.available, RoomDemand().kept({space.total}));
  }
}

// Such a redrive leaves too much in its source for anything to be freed there.
Task<void> Outage::redrive_some() {
  chosen_ids_.resize(std::min<std::size_t>(chosen_ids_.size(), 1000));
  const std::string redrives = path(queues_.front().dead) + "/redrives";
  const Members order{{"ids", to_json(chosen_ids_)}};
  const Reply started = co_await client_.insist({"POST", redrives, to_json(order)});
  co_await client_.wait(5s);
  if (started.status == 202)
    (void)co_await client_.insist({"DELETE", cat(redrives, '/', started.body["id"].number())});
}

// The manual's remedy for jobs whose dead letters do not fit. It needs no room.
Task<void> Outage::remove_limits_if_blocked() {
  const Reply backlog = co_await client_.insist({"GET", "/v1/backlog"});
  for (const Json& topic : backlog.body["topics"].items()) {
    const std::string name = topic["name"].text();
    if (!undone_.contains(name) || topic["exhausted"].number() == 0) continue;
    (void)co_await client_.insist({"PATCH", path(name), R"({"max_deliveries":0})"});
    cluster_.judge.reach.hit("seen: dead letters that do not fit");
  }
}

// The manual's remedy for letters that no redrive takes. Only they are left in any partition, so
// the undone jobs wait in WALs for that room. Returns whether it has purged the letters.
Task<bool> Outage::purge_refused_letters() {
  const JobQueue& queue = queues_.front();
  const std::int64_t refused = queue.redrive["refused"].number();
  if (!has_retired_ || queue.redrive["state"].text() != "done" || refused == 0) co_return false;
  const Reply backlog = co_await client_.insist({"GET", "/v1/backlog"});
  for (const Json& topic : backlog.body["topics"].items()) {
    const std::string name = topic["name"].text();
    if (!name.starts_with("outage-")) continue;
    const std::int64_t expected = name == queue.dead ? refused : 0;
    if (!topic["complete"].is_true() || topic["backlog"].number() != expected) co_return false;
  }
  (void)co_await client_.insist({"POST", path(queue.dead) + "/purge"});
  co_return true;
}

// Starts a redrive unless one runs. Returns whether more messages have moved since the last call.
Task<bool> Outage::redrive(JobQueue& queue) {
  offset_metadata();
  const std::string redrives = path(queue.dead) + "/redrives";
  const bool runs = queue.redrive["state"].text() == "running";
  const std::int64_t moved = runs ? queue.redrive["moved"].number() : 0;
  const Request request = runs ? Request{"GET", cat(redrives, '/', queue.redrive["id"].number())}
                               : Request{"POST", redrives, "{}"};
  queue.redrive = (co_await client_.insist(request)).body;
  co_return queue.redrive["moved"].number() > moved;
}

std::size_t Outage::count_undone() const {
  std::size_t count = 0;
  for (const auto& [topic, keys] : undone_) count += keys.size();
  return count;
}

Task<void> Outage::recover() {
  const bool begins_with_some = !chosen_ids_.empty() && random_.below(3) == 0;
  if (begins_with_some) co_await redrive_some();
  // One redrive of all messages needs no workers, because it frees as much as it writes. With more
  // nodes than copies, it may free other disks than those that it fills.
  bool has_workers = has_child_ || has_retired_ || queues_.size() > 1 || begins_with_some ||
                     random_.below(2) == 0 || cluster_.joined().size() > 3;
  std::optional<Patience> patience;
  Time advanced_at = cluster_.sim.now();
  while (count_undone() > 0) {
    bool advances = false;
    for (JobQueue& queue : queues_) {
      advances |= co_await redrive(queue);
      has_workers = has_workers || queue.redrive["state"].text() == "done";
      if (has_workers) advances |= co_await work(queue.jobs, "ack");
      if (has_child_) advances |= co_await work(queue.child, "ack");
    }
    if (advances) advanced_at = cluster_.sim.now();
    if (cluster_.sim.now() > advanced_at + kChildDelay) {
      co_await remove_limits_if_blocked();
      advances = co_await purge_refused_letters();
    }
    if (advances || !patience) patience.emplace(cluster_, kSettlingTime + kChildDelay);
    if (co_await patience->again()) continue;
    std::string undone;
    for (const auto& [topic, keys] : undone_) undone += cat(keys.size(), " of ", topic, ", ");
    co_await client_.give_up(cat("no progress: after an outage has filled the disks, ", undone,
                                 "stay undone ", has_workers ? "with" : "without",
                                 " workers; the first redrive is ", queues_.front().redrive.raw()));
  }
}

Task<void> Outage::run() {
  shrink_disks();
  for (int i = random_.below(3) == 0 ? 4 : 1; i > 0; --i) queues_.push_back({cat("outage-", i)});
  for (const JobQueue& queue : queues_) co_await create_topics(queue);
  co_await fill_disks();
  co_await recover();
  cluster_.judge.reach.hit("seen: a recovery from an outage", sent_ > 100 ? 1 : 0);
  for (const int node : cluster_.joined())
    NARAD_ASSERT(cluster_.machine(node).disk().remove(kOtherData));
}

}  // namespace

Task<void> recover_from_outage(Cluster& cluster) {
  Outage outage(cluster);
  co_await outage.run();
}

}  // namespace narad::simtest::swarm
