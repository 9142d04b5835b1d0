// The operator's work after the faults: giving up partitions whose data is gone, and returning the
// records of quarantined copies and of disks that have left the cluster to their topics.
#include <algorithm>

#include "internal/offline/salvage/copy_reader.h"
#include "internal/offline/salvage/wal_reader.h"
#include "internal/storage/datadir/quarantine.h"
#include "internal/testing/simtest/checks/fanout_watch.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/async/timeout.h"
#include "pkg/seglog/names.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr int kAttemptsMax = 120;
constexpr Nanos kSalvageRetryInterval = 500ms;

// Returns the directories at or below `path` that are copies of a partition.
std::vector<std::string> copies_below(sim::SimFs& image, const std::string& path) {
  std::vector<std::string> found;
  for (const std::string& inner : image.all_paths()) {
    if (inner.back() != '/' || !inner.starts_with(path + "/")) continue;
    if (inner.find("/.deleted/") != inner.npos) continue;
    const std::string directory = inner.substr(0, inner.size() - 1);
    if (salvage::is_copy(image.list(directory).value())) found.push_back(directory);
  }
  return found;
}

void take_records(salvage::Reader& reader, std::vector<salvage::Record>& records) {
  while (auto item = reader.next()) {
    if (auto* record = std::get_if<salvage::Record>(&*item)) records.push_back(std::move(*record));
  }
}

// Returns what `narad fsck salvage` reads from each copy at or below `path`.
std::vector<salvage::Record> records_below(sim::SimFs& image, const std::string& path) {
  std::vector<salvage::Record> records;
  for (const std::string& directory : copies_below(image, path)) {
    auto copy = salvage::describe_copy(image, directory);
    if (copy) take_records(*salvage::read_copy(image, std::move(copy).value()), records);
  }
  return records;
}

std::string why_refused(const std::vector<PartReport>& parts) {
  std::string why = "it was refused after a salvage";
  for (const PartReport& part : parts) {
    why += cat("; ", part.stranded, " stranded, ", part.acked, " acked");
    for (const std::string& gap : part.unreadable) why += cat(", unreadable: ", gap);
  }
  return why;
}

}  // namespace

// ---- partitions whose data is gone -------------------------------------------------------------

bool World::may_be_lost(const Assignment& a) {
  if (!a.used) return false;
  const int owner = node_of(a.owner_node);
  sim::Machine& machine = *machines_[static_cast<std::size_t>(owner)];
  if (off_.contains(owner)) return true;
  if (wiped_.contains(owner) && !has_disk(owner, a.owner_disk)) return true;
  if (!knobs_.recovery) return false;
  if (!machine.up() || !machine.component<App>().ready()) return true;
  return std::ranges::any_of(
      machine.component<App>().node().broker().readiness().waiting_for,
      [](const std::string& why) { return why.starts_with("data_missing: "); });
}

bool World::give_up_lost_data() {
  if (wiped_.empty() && !knobs_.recovery) return true;
  if (!settle("start", [&] { return each_node([](App&) { return true; }); })) return false;
  if (!knobs_.recovery) {
    check_only_copies();
    check_surviving_disks();
  }
  machines_[0]->component<App>().start_giving_up();
  return settle("giving up lost partitions", [&] { return gave_up_; });
}

void App::start_giving_up() { clients_.spawn("give up", give_up_lost_partitions()); }

Task<void> App::give_up_lost_partitions() {
  // Repeated, because this node may only now learn of topics and of first uses.
  while (!world_.salvaging_) {
    bool any = false;
    for (const auto& row : topics()) {
      for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
        if (!world_.may_be_lost(row->assignments[p])) continue;
        any = true;
        if (!world_.knobs_.resets) {
          co_await give_up(row->topic);
          break;
        }
        TopicPartition partition{row->topic.name, PartitionId(p)};
        (void)co_await reset(std::move(partition));
      }
    }
    if (!any) world_.gave_up_ = true;
    co_await sleep_for(env_, world_.in_time(500ms));
  }
}

Task<void> App::give_up(Topic topic) {
  world_.oracle_.topic_deleted(topic.name, topic.incarnation);
  auto deleted = co_await node_.broker().delete_topic(topic.name);
  if (deleted) world_.reach_.hit("topic given up with its disk");
}

// A reset is refused while a move has a staged copy. The abort has that copy quarantined.
Task<Result<bool>> App::reset(TopicPartition partition) {
  ResetRequest request;
  request.partition = partition;
  const Assignment* row = node_.broker().view()->assignment(partition.topic, partition.partition);
  request.from_store = row != nullptr && row->remote.active();
  world_.reset_from_store_ |= request.from_store;
  auto resets = co_await node_.admin().reset_partitions(std::move(request));
  if (!resets) co_return resets.error();
  const PartitionReset& outcome = resets.value().at(0);
  if (outcome.done()) {
    world_.reach_.hit(cat("reset: ", outcome.cause));
    co_return true;
  }
  world_.reach_.hit(cat("reset refused: ", outcome.refusal));
  if (outcome.cause.empty()) co_return false;
  metastore::AbortRequest abort;
  abort.partition = partition;
  std::string why = cat(metastore::kAbortedBy, "an operator");
  (void)co_await node_.admin().abort_move(std::move(abort), std::move(why));
  co_return false;
}

// ---- salvage -----------------------------------------------------------------------------------

std::vector<QuarantinedCopy> World::quarantined_on(int node) {
  std::vector<datadir::Disk> disks;
  for (const std::string& root : disk_of(node).roots) disks.push_back({"", root, ""});
  auto listed = datadir::find_quarantined(*image_of(*disk_of(node).disk), disks);
  if (listed) return std::move(listed).value();
  oracle_.violation(listed.error().text());
  return {};
}

// Returns the topic of the message, or null if its incarnation no longer exists.
const Topic* World::topic_of(std::string_view payload) {
  const auto origin = oracle_.topic_of(payload);
  if (!origin) return nullptr;
  const auto* row = ownership_.newest()->topics.find(origin->first);
  return row != nullptr && row->topic.incarnation == origin->second ? &row->topic : nullptr;
}

// Repeats the request, through a random node each time, until it is complete.
Result<wire::CopyReport> World::work_on_copy(int node, const wire::CopyRequest& request,
                                             bool retry_conflicts) {
  Result<wire::CopyReport> report = Error(Errc::unavailable, "no node is ready");
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    report = call<wire::CopyReport>([&](App& app) {
      return app.node().admin().work_on_quarantined(
          knobs_.nodes > 1 ? host_of(node) : app.node().node_id(), request);
    });
    if (report && report.value().complete) return report;
    if (report) continue;
    const Errc code = report.error().code();
    if (code == Errc::not_found || (code == Errc::conflict && !retry_conflicts)) return report;
    sim_.run_for(kSalvageRetryInterval);
  }
  if (report) return Error(Errc::unavailable, "it never completes");
  return report;
}

void World::salvage_copy(int node, const QuarantinedCopy& copy) {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(node)];
  const auto image = image_of(machine.disk());
  const auto failed = [&](const char* verb, const std::string& why) {
    oracle_.violation(cat("cannot ", verb, " ", machine.host(), ":", copy.path, ": ", why));
  };
  look();
  bool needed = false;  // some record belongs to a topic that still exists
  for (const std::string& directory : copies_below(*image, copy.path)) {
    read_copy(*image, directory, [&](Offset offset, std::string_view payload) {
      if (oracle_.is_copy(copy.topic, payload)) {
        needed = needed || !oracle_.ever_deleted(copy.topic);
        return;
      }
      oracle_.salvaging(payload, copy.partition, offset);
      needed = needed || topic_of(payload) != nullptr;
    });
  }
  wire::CopyRequest request;
  request.path = copy.path;
  const char* outcome = "salvage: copy removed";
  if (defect_ == Defect::removed_without_salvage) {
    request.accept_loss = true;
  } else {
    const bool crashes = command_crashes_ == 0 && operator_random_.below(4) == 0;
    command_crashes_ += crashes ? 1 : 0;
    if (crashes) machine.kill_at_disk_call(operator_random_.range(1, 6));
    // Records that recovery had cut from the log are sent without a comparison, in each attempt.
    for (const salvage::Record& record : records_below(*image, copy.path)) {
      for (int n = crashes ? 2 : 1; record.detached && n > 0; --n) {
        oracle_.may_repeat(record.payload);
      }
    }
    const int boots = machine.boots();
    const auto report = work_on_copy(node, request, needed);
    machine.disk().cancel_cut();
    if (!report && needed) return failed("salvage", report.error().text());
    if (report && machine.boots() != boots) reach_.hit("salvage: continued after a power cut");
    if (report) reach_.hit("salvage: records returned", report.value().sent);
    // A copy with bytes that cannot be read is removed only if the operator accepts their loss.
    // A power cut can also tear the unsynced part of a staged copy.
    const bool may_be_torn = copy.path.find("/.moves/") != std::string::npos && machine.boots() > 1;
    const bool has_rot =
        !damaged_.empty() || reach_.count("staged segment damaged") > 0 || may_be_torn;
    const auto is_damaged = [](const PartReport& part) { return !part.unreadable.empty(); };
    request.accept_loss =
        !report || (has_rot && std::ranges::any_of(report.value().parts, is_damaged));
    if (request.accept_loss) {
      outcome =
          report ? "salvage: damaged copy removed" : "salvage: copy of a deleted topic removed";
    }
  }
  // A power cut can tear a staged copy. The frames after the tear are returned without a
  // comparison.
  for (const salvage::Record& record : records_below(*image_of(machine.disk()), copy.path)) {
    if (record.detached && !oracle_.is_copy(copy.topic, record.payload))
      oracle_.may_repeat(record.payload);
  }
  request.action = wire::CopyAction::remove;
  const auto exists = [&] { return image_of(machine.disk())->stat(copy.path).has_value(); };
  const bool existed = exists();
  const auto removal = work_on_copy(node, request, true);
  // The response to the removal was lost, so the next attempt has found no copy.
  if (!removal && removal.error().code() == Errc::not_found && existed && !exists())
    return reach_.hit(outcome);
  if (!removal) return failed("remove", removal.error().text());
  if (!removal.value().removed) return failed("remove", why_refused(removal.value().parts));
  reach_.hit(outcome);
}

// Does what `narad fsck salvage --produce` does, without a copy to compare with.
void World::salvage_offline(sim::SimFs& image, const std::vector<std::string>& paths,
                            bool with_wal) {
  std::vector<salvage::Record> records;
  for (const std::string& path : paths) {
    for (const std::string& directory : copies_below(image, path)) {
      read_copy(image, directory, [&](Offset offset, std::string_view payload) {
        oracle_.salvaging(payload, std::nullopt, offset);
      });
    }
    for (salvage::Record& record : records_below(image, path)) {
      if (record.detached) oracle_.may_repeat(record.payload);
      records.push_back(std::move(record));
    }
  }
  if (auto wal = salvage::describe_wal(image, kWalDirectory); wal && with_wal) {
    std::vector<salvage::Record> pending;
    take_records(*salvage::read_wal(image, std::move(wal).value(), {.pending_only = true}),
                 pending);
    for (salvage::Record& record : pending) {
      oracle_.may_repeat(record.payload);
      records.push_back(std::move(record));
    }
  }
  look();
  std::map<std::string, std::vector<MessagePtr>> batches;
  for (salvage::Record& record : records) {
    const Topic* topic = topic_of(record.payload);
    if (topic == nullptr) continue;
    const PartitionId partition = partition_of_key(record.key, topic->partitions);
    batches[topic->name].push_back(std::make_shared<Message>(
        Message{topic->incarnation, topic->name, partition, std::move(record.key),
                machines_[0]->clock().wall_millis(), std::move(record.payload)}));
  }
  for (const auto& batch : batches) produce_salvaged(batch.second);
}

void World::produce_salvaged(const std::vector<MessagePtr>& messages) {
  constexpr std::size_t kBatchMax = 20;
  for (std::size_t at = 0, attempts = 0; at < messages.size();) {
    const auto batch = std::span(messages).subspan(at, std::min(kBatchMax, messages.size() - at));
    const auto sent = call<void>(
        [&](App& app) { return app.node().broker().produce_batch({batch.begin(), batch.end()}); });
    if (sent) {
      reach_.hit("salvage: records produced from a disk", batch.size());
      at += batch.size();
    } else if (++attempts > kAttemptsMax) {
      return oracle_.violation(cat("cannot produce salvaged records: ", sent.error().text()));
    } else {
      sim_.run_for(kSalvageRetryInterval);
    }
  }
}

void World::salvage_everything() {
  salvaging_ = true;
  if (fanout_) fanout_->oracle().salvage_begins();
  command_crashes_ = 0;
  look();
  // The oracle must know which records the owners may have expired.
  each_log(ownership_.newest().get(), [&](const LogName&, const Topic& topic, const Assignment&) {
    if (topic.retention_ms <= 0) return;
    expires(topic.name, topic.incarnation, std::chrono::milliseconds(topic.retention_ms));
  });
  bool any = !retired_disks_.empty();
  for (const auto& disk : retired_disks_) salvage_offline(*disk, {"/data"}, true);
  for (const auto& machine : machines_) {
    const std::vector<QuarantinedCopy> copies = quarantined_on(machine->id());
    any = any || !copies.empty();
    if (std::ranges::count(present_, machine.get()) > 0) {
      for (const QuarantinedCopy& copy : copies) salvage_copy(machine->id(), copy);
      continue;
    }
    // Of a decommissioned node, only the copies that its drain verdict named may still matter.
    std::vector<std::string> paths;
    for (const QuarantinedCopy& copy : copies) paths.push_back(copy.path);
    salvage_offline(*image_of(machine->disk()), paths, false);
  }
  if (any && !deliver_everything()) return;
  // The old log of a partition that was just reset is quarantined only by the next sweep or commit.
  bool any_more = false;
  for (const auto& machine : machines_) {
    if (std::ranges::count(present_, machine.get()) == 0) continue;
    for (const QuarantinedCopy& copy : quarantined_on(machine->id())) {
      salvage_copy(machine->id(), copy);
      any_more = true;
    }
  }
  if (any_more && !deliver_everything()) return;
  if (fsck_) fsck_->recovered();
  check_all_disks("after the salvage", FsckCheck::Copies::all_salvaged);
}

}  // namespace narad::simtest
