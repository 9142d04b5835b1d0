#include "internal/replication/scrub/repairer.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "internal/core/model/disks/data_missing.h"
#include "internal/replication/scrub/consumer_check.h"
#include "internal/replication/scrub/segments.h"
#include "pkg/base/text.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/read.h"

namespace narad::scrub {
namespace {

constexpr peer::Rpc<FetchCall, Fetched> fetch_at(std::string_view path) {
  return {{.path = path, .lane = peer::Lane::replica, .deadline = std::chrono::seconds(5)},
          {encode, decode_fetch_call},
          {encode, decode_fetched}};
}
constexpr auto kFetchFrames = fetch_at("/peer/v1/replica/frames");
constexpr auto kReportWatermark = fetch_at("/peer/v1/replica/watermark");

constexpr std::uint64_t kStepBytes = 4u << 20;  // of one check, and of one response
constexpr Nanos kRepairRetry = std::chrono::seconds(1);
constexpr std::size_t kReportedMax = 4096;

// Returns null unless the state has that incarnation of the partition, with a replica on `node`.
const Assignment* row_with(const metastore::State& state, const TopicPartition& id,
                           Incarnation incarnation, const std::string& node) {
  const Assignment* row = state.assignment(id.topic, id.partition);
  const bool found =
      row != nullptr && row->incarnation == incarnation && row->replica_on(node) != nullptr;
  return found ? row : nullptr;
}

bool is_in_sync_on(const Assignment& row, const std::string& node) {
  const PartitionReplica* replica = row.replica_on(node);
  return replica != nullptr && row.is_in_sync(*replica);
}

// Returns the nodes of the other replicas whose disks still exist, those in sync first.
std::vector<std::string> sources_of(const metastore::State& state, const Assignment& row,
                                    const std::string& self) {
  std::vector<std::string> nodes;
  for (const bool in_sync : {true, false}) {
    for (const PartitionReplica& replica : row.replicas) {
      if (replica.node != self && row.is_in_sync(replica) == in_sync && state.has_disk(replica))
        nodes.push_back(replica.node);
    }
  }
  return nodes;
}

Error no_replica(const std::string& node, const TopicPartition& id) {
  return {Errc::unavailable, cat("node ", node, " has no open replica of ", to_string(id))};
}

}  // namespace

Task<Result<storage::Pin>> Repairer::open(TopicPartition id, Incarnation incarnation) {
  const Assignment* row = row_with(*metastore_.view(), id, incarnation, node_id());
  const bool owned = row != nullptr && row->owner_node == node_id();
  return partitions_.open(std::move(id), incarnation,
                          owned ? storage::OpenFor::read : storage::OpenFor::follow);
}

// ---- repairing ---------------------------------------------------------------------------------

Task<Result<bool>> Repairer::repair(TopicPartition id, Offset segment) {
  const Nanos now = env_.clock.mono();
  std::erase_if(turns_, [now](const auto& item) {
    return item.second.use_count() == 1 && item.second->retry_at <= now;
  });
  const std::shared_ptr<Turn> turn =
      turns_.try_emplace(id, std::make_shared<Turn>(env_)).first->second;
  const auto guard = co_await turn->lock.lock();
  if (turn->failure && turn->failed_segment == segment && env_.clock.mono() < turn->retry_at)
    co_return *turn->failure;
  const auto replica = partitions_.find_replica(id);
  if (!replica) co_return no_replica(node_id(), id);

  const std::shared_ptr<Partition> log = replica->log;
  Result<bool> repaired = co_await repair_in_turn(log, segment);
  if (repaired || log->closed()) co_return repaired;
  if (segment < log->first_local_segment().base) co_return false;  // retention removed it meanwhile
  turn->failure = repaired.error();
  turn->failed_segment = segment;
  turn->retry_at = env_.clock.mono() + kRepairRetry;
  // Operator: Nothing is skipped. Start the node that `error` names, or check the disk.
  NARAD_LOG_WARN(env_.log, "damage in a replica cannot be repaired now; reads of it wait",
                 {"partition", to_string(id)}, {"segment", segment}, {"error", repaired.error()});
  co_return repaired;
}

// Covers all offsets of the segment. If files are missing after it, that includes theirs.
Task<Result<bool>> Repairer::repair_in_turn(std::shared_ptr<Partition> log, Offset segment) {
  if (segment < log->first_local_segment().base) co_return false;
  const seglog::SegmentInfo whole = seglog::segment_of(*log->view(), segment);
  seglog::Position from{whole.base, 0, whole.base};
  Failures failures;
  std::optional<LogRange> last_restored;
  std::optional<Error> waiting;
  for (seglog::LogViewPtr view = log->view(); from >= view->start(); view = log->view()) {
    auto job = [&fs = env_.fs, directory = log->directory(), view, from] {
      return check_segment(fs, directory, *view, from, kStepBytes);
    };
    NARAD_CO_TRY(const Checked checked, co_await blocking(env_, "replica check", std::move(job)));
    from = checked.next;
    if (checked.finished) {
      if (from.segment == view->active.base || from.offset >= whole.end) break;
      from = {from.offset, 0, from.offset};
    }
    if (!checked.damage) continue;
    const LogRange damage = *checked.damage;
    // Retention may have removed the file. The view shows that only once its job has ended.
    NARAD_CO_TRY(const seglog::LogViewPtr settled, co_await log->quiesced_view());
    if (damage.from < settled->start()) break;
    if (last_restored == damage) {
      co_return Error(Errc::unavailable,
                      cat(seglog::segment_name(from.segment),
                          " is still damaged after it was restored; the disk is failing"));
    }
    NARAD_CO_TRY(const bool restored, co_await restore_some(log, damage, failures));
    if (restored) {
      last_restored = damage;
      continue;
    }
    const bool holds_committed = damage.from.offset < std::min(damage.to.offset, log->hwm());
    if (holds_committed && failures.empty()) report_lost(log->name(), damage);
    if (holds_committed && !failures.empty()) {
      const auto& [node, why] = *failures.begin();
      waiting =
          Error(Errc::unavailable,
                cat("offset ", damage.from.offset, " of partition ", to_string(log->name()),
                    " is damaged, and the replica on node ", node, " may have it: ", why.text()));
    }
    if (damage.to.segment != from.segment && damage.to.segment >= whole.end) break;
    from = damage.to;
  }
  // A reader that is told of progress reads again, and may not need the damage that is left.
  if (waiting && !last_restored) co_return *waiting;
  co_return last_restored.has_value();
}

Task<Result<bool>> Repairer::restore_some(std::shared_ptr<Partition> log, LogRange damage,
                                          Failures& failures) {
  const metastore::ViewPtr state = metastore_.view();
  const Assignment* row = row_with(*state, log->name(), log->incarnation(), node_id());
  if (row == nullptr) co_return no_replica(node_id(), log->name());
  const seglog::LogViewPtr view = log->view();
  const FetchCall call{log->name(), log->incarnation(), damage,
                       view->log,   *view->markers,     view->may_lack_markers};
  for (const std::string& node : sources_of(*state, *row, node_id())) {
    if (failures.contains(node)) continue;
    Result<Fetched> fetched = co_await fetch(node, kFetchFrames, call);
    if (!fetched) {
      failures.emplace(node, fetched.error());
      continue;
    }
    Fetched found = std::move(fetched).value();
    if (!found) continue;
    const auto frames = std::make_shared<const seglog::Chunk>(std::move(*found));
    // A power cut can tear the write. Recovery keeps what follows damage only below the stored high
    // watermark. A cut of the log closes `log`, so these frames still belong here.
    Partition::LogJob restore = [frames](seglog::SegmentedLog& files) -> Result<void> {
      NARAD_TRY(files.persist_hwm());
      return files.restore(*frames);
    };
    NARAD_CO_TRY(co_await log->with_log("replica restore", std::move(restore)));
    // Operator: Nothing is lost. Replace the disk if this repeats.
    NARAD_LOG_WARN(env_.log, "restored damaged frames from another replica; check this node's disk",
                   {"partition", to_string(call.id)}, {"from", frames->from.offset},
                   {"to", frames->end}, {"bytes", frames->bytes.size()}, {"source", node});
    co_return true;
  }
  co_return false;
}

Task<Result<Fetched>> Repairer::fetch(std::string node, const peer::Rpc<FetchCall, Fetched>& rpc,
                                      FetchCall call) {
  NARAD_CO_TRY(Fetched frames, co_await peer::ask(caller_, std::move(node), rpc, call));
  if (!frames) co_return frames;
  if (!call.wanted.contains({frames->from, frames->to()}))
    co_return Error(Errc::invalid_argument, "it sent frames that were not asked for");
  NARAD_CO_TRY(seglog::scan_chunk(*frames, call.log));
  co_return frames;
}

void Repairer::report_lost(const TopicPartition& id, const LogRange& damage) {
  if (reported_.size() >= kReportedMax) reported_.clear();
  if (!reported_.emplace(id, damage.from.offset).second) return;
  on_loss_();
  // Operator: Consumers skip `from` up to `to`. Check the disks, and
  // [salvage](operate/recovery.md#a-copy-is-quarantined) the records from a backup.
  NARAD_LOG_ERROR(env_.log, "records are damaged, and no other replica has them",
                  {"partition", to_string(id)}, {"from", damage.from.offset},
                  {"to", damage.to.offset});
}

Task<Result<void>> Repairer::open_and_repair(TopicPartition id, Incarnation incarnation,
                                             seglog::LostRange offsets) {
  const Result<storage::Pin> pin = co_await open(id, incarnation);
  if (!pin && !is_data_missing(pin.error())) co_return pin.error();
  if (pin) {
    const std::shared_ptr<Partition> log = pin.value()->log;
    const seglog::LogViewPtr view = log->view();
    Offset at = std::max(offsets.from, view->oldest());
    do {
      const seglog::SegmentInfo& segment = seglog::segment_of(*view, at);
      NARAD_CO_TRY(co_await repair(id, segment.base));
      at = segment.end;
    } while (at < std::min(offsets.to, view->hwm));
    if (log->known_committed() <= log->view()->hwm) co_return ok();
  }
  co_return co_await report_watermark(std::move(id), incarnation, seglog::kNoOffset);
}

delivery::LeaseVersion Repairer::confirmed_leases(const TopicPartition& id) const {
  const metastore::ViewPtr state = metastore_.view();
  const Assignment* row = state->assignment(id.topic, id.partition);
  if (row == nullptr || !is_in_sync_on(*row, node_id())) return {};
  return partitions_.confirmed_leases().of(id, {row->incarnation, row->reset_id});
}

Task<Result<void>> Repairer::repair_consumers(TopicPartition id, Incarnation incarnation) {
  // Operator: The other replicas supply it. Check the disk.
  NARAD_LOG_WARN(env_.log, "a replica's consumer state is damaged; it is being written again",
                 {"partition", to_string(id)});
  NARAD_CO_TRY(const storage::Pin pin, co_await open(id, incarnation));
  if (pin->follower()) co_return co_await report_watermark(id, incarnation, seglog::kNoOffset);
  pin->delivery->rewrite();
  if (pin->role) pin->role->call_followers();
  co_return ok();
}

Task<Result<void>> Repairer::report_watermark(TopicPartition id, Incarnation incarnation,
                                              Offset watermark, std::uint64_t consumers) {
  const metastore::ViewPtr state = metastore_.view();
  const Assignment* row = row_with(*state, id, incarnation, node_id());
  if (row == nullptr || row->owner_node == node_id()) co_return ok();
  FetchCall call;
  call.id = std::move(id);
  call.incarnation = incarnation;
  call.wanted.from.offset = watermark;
  call.consumers = consumers;
  NARAD_CO_TRY(co_await fetch(row->owner_node, kReportWatermark, std::move(call)));
  co_return ok();
}

// ---- answering ---------------------------------------------------------------------------------

void Repairer::add_route(peer::Server& server) {
  peer::serve(server, kFetchFrames, [this](const peer::Sender& sender, FetchCall call) {
    return find_frames(sender.node_id, std::move(call));
  });
  peer::serve(server, kReportWatermark, std::bind_front(&Repairer::compare_watermark, this));
}

// Either replica may be the one that was rolled back. A partition that is opened calls its
// followers.
Task<Result<Fetched>> Repairer::compare_watermark(FetchCall call) {
  const Offset reported = call.wanted.from.offset;
  const metastore::ViewPtr state = metastore_.view();
  const Assignment* row = row_with(*state, call.id, call.incarnation, node_id());
  const datadir::Disk* disk = row != nullptr && row->owner_node == node_id()
                                  ? partitions_.data().disk(row->owner_disk)
                                  : nullptr;
  if (disk == nullptr) co_return no_replica(node_id(), call.id);
  const std::string directory = datadir::partition_path(*disk, call.id);
  bool differs = false;
  if (const auto owned = partitions_.find_open(call.id)) {
    differs = owned->log->hwm() != reported;
  } else {
    auto job = [&fs = env_.fs, directory] { return view_of_files(fs, directory); };
    const auto stored = co_await blocking(env_, "replica watermark", std::move(job));
    differs = !stored || stored.value().hwm != reported;
  }
  if (!differs && call.consumers != 0) {
    const ConsumerCheck own =
        co_await check_consumers(env_, state, call.id, call.incarnation, directory);
    differs = own.digest != call.consumers;
  }
  if (!differs) co_return Fetched();
  NARAD_CO_TRY(const storage::Pin pin, co_await open(call.id, call.incarnation));
  if (pin->role) pin->role->call_followers();
  co_return Fetched();
}

Task<Result<Fetched>> Repairer::find_frames(std::string caller, FetchCall call) {
  const Result<storage::Pin> pin = co_await open(call.id, call.incarnation);
  const metastore::ViewPtr state = metastore_.view();
  const Assignment* row = row_with(*state, call.id, call.incarnation, node_id());
  if (row == nullptr) co_return no_replica(node_id(), call.id);
  if (!pin) {
    // The files on a disk that is not mounted may come back.
    const datadir::Disk* disk = partitions_.data().disk(*row->disk_on(node_id()));
    const bool has_disk = disk != nullptr && partitions_.why_unusable(*disk).empty();
    if (has_disk && is_data_missing(pin.error())) co_return Fetched();
    co_return pin.error();
  }
  const std::shared_ptr<Partition> log = pin.value()->log;
  const seglog::LogViewPtr view = log->view();
  const Offer offered =
      offer(*view, log->hwm(), call, is_in_sync_on(*row, node_id()) && is_in_sync_on(*row, caller));
  auto job = [&fs = env_.fs, directory = log->directory(), view, offered] {
    return read_intact(fs, directory, *view, offered, kStepBytes);
  };
  NARAD_CO_TRY(Fetched frames, co_await blocking(env_, "replica frames", std::move(job)));
  // The log is closed before it is cut or replaced, so the files may no longer match the view.
  if (log->closed()) co_return no_replica(node_id(), call.id);
  if (!frames && offered.more_later)
    co_return Error(Errc::unavailable, "it does not know yet whether its records are committed");
  co_return frames;
}

}  // namespace narad::scrub
