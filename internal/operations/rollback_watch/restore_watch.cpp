#include "internal/operations/rollback_watch/restore_watch.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/peer/rpc.h"
#include "internal/core/model/disks/data_missing.h"
#include "internal/core/wire/broker_messages.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"

namespace narad::rollback_watch {
namespace {

// The request of the first call, and the response of the second, is a wire::Progress.
constexpr peer::Procedure kReportProgress{
    .path = "/peer/v1/progress", .lane = peer::Lane::control, .deadline = std::chrono::seconds(2)};
constexpr peer::Procedure kRecallProgress{.method = http::Method::get,
                                          .path = kReportProgress.path,
                                          .lane = kReportProgress.lane,
                                          .deadline = kReportProgress.deadline};
constexpr int kRecallRoundsMax = 5;
// With the longest topic names, a report stays below the default limit on a request's body.
constexpr std::size_t kPartitionsPerReport = 2000;

// Returns null unless the partition is replicated.
const Assignment* replicated_row(const metastore::State& state, const TopicPartition& id) {
  const Assignment* row = state.assignment(id.topic, id.partition);
  return row != nullptr && row->replicated() ? row : nullptr;
}

// Returns what the log holds, committed or not.
wire::PartitionProgress stored_by(const metastore::State& state, const storage::OpenPartition& p) {
  const Assignment* row = replicated_row(state, p.id);
  if (row == nullptr) return {p.id, p.incarnation, p.by_move, p.log->id(), p.log->hwm()};
  return {p.id, p.incarnation, cluster::progress_period(*row), p.log->id(), p.log->view()->hwm};
}

wire::PartitionProgress progress_of(const metastore::State& state,
                                    const storage::OpenPartition& p) {
  wire::PartitionProgress progress = stored_by(state, p);
  progress.hwm = std::min(progress.hwm, p.log->hwm());
  return progress;
}

// Whether the partition's `hwm` file shows that its log reaches `before`. The file may lag behind
// the log, so false proves nothing.
bool hwm_file_reaches(FileSystem& fs, const std::string& directory,
                      const wire::PartitionProgress& before) {
  const auto file = read_file(fs, join_path(directory, seglog::kHwmName), two_slot::kFileBytes);
  if (!file) return false;
  const auto value = seglog::decode_hwm_file(file.value()).value;
  return value && value->log == before.log && value->hwm >= before.hwm;
}

}  // namespace

RestoreWatch::RestoreWatch(Env& env, Parts parts)
    : env_(env),
      parts_(std::move(parts)),
      found_node_(node_progress()),
      recalls_(env, [this](std::string node, Nanos deadline) {
        return recall_from(std::move(node), deadline);
      }) {
  // Entries that are in the log and not applied yet are not lost.
  found_node_.raft_index = RaftIndex(parts_.metastore.raft_status().last.value());
  if (parts_.data.identity().cluster_id == 0) restarted_at_ = RaftIndex(0);
}

Task<void> RestoreWatch::stop() { return recalls_.stop(); }

// An entry is applied only after it is durable in this node's own log.
wire::NodeProgress RestoreWatch::node_progress() const {
  wire::NodeProgress progress{parts_.data.disks().front().id, parts_.metastore.replica().value(),
                              parts_.metastore.view()->applied};
  if (parts_.ingress.is_open()) {
    progress.wal_end = parts_.ingress.durable_end();
    progress.wal_dispatched = parts_.ingress.checkpoint();
  }
  return progress;
}

void RestoreWatch::on_opened(const storage::OpenPartition& partition) {
  if (!checked_) found_.try_emplace(partition.id, stored_by(*parts_.metastore.view(), partition));
}

Task<void> RestoreWatch::run() {
  metastore::Metastore& metastore = parts_.metastore;
  // A replica that has stopped never catches up, and a restore is the likely cause.
  while (!metastore.caught_up() && !metastore.raft_status().fault) {
    (void)co_await metastore.changed().wait_for(kInterval);
  }
  wire::Progress before = co_await recall();
  // An emptied data directory has a new id. Its partitions are reported as `data_missing`.
  if (before.node.disk == found_node_.disk) co_await check(std::move(before));
  checked_ = true;
  found_.clear();
  // The first report replaces what the witnesses remember. A node that cannot rejoin sends none, so
  // that its next process finds the same loss.
  while (!metastore.caught_up()) co_await sleep_for(env_, kInterval);
  generation_ = metastore.view()->applied;
  for (;;) {
    co_await report();
    co_await sleep_for(env_, kInterval);
  }
}

// ---- the check at the start

// Queries every live member, because the witnesses change with the membership.
Task<wire::Progress> RestoreWatch::recall() {
  wire::Progress newest;
  for (int round = 1;; ++round) {
    std::vector<std::string> others;
    parts_.metastore.view()->members.for_each([&](const auto& member) {
      if (member->id != self() && member->status != metastore::MemberStatus::dead) {
        others.push_back(member->id);
      }
    });
    auto answers = co_await recalls_.ask(std::move(others), kRecallProgress.deadline);
    bool all_responded = true;
    for (auto& [node, answer] : answers) {
      all_responded = all_responded && answer.has_value();
      if (answer && cluster::is_newer(answer.value(), newest)) newest = std::move(answer.value());
    }
    if (all_responded || newest.generation != RaftIndex(0) || round == kRecallRoundsMax) break;
    co_await sleep_for(env_, kInterval);
  }
  co_return newest;
}

Task<Result<wire::Progress>> RestoreWatch::recall_from(std::string node, Nanos deadline) {
  NARAD_CO_TRY(const http::Response response,
               co_await peer::send(parts_.peers, std::move(node), kRecallProgress, {}, deadline));
  if (response.status != 200) co_return wire::decode_error(response.body);
  co_return wire::decode_progress(response.body);
}

Task<void> RestoreWatch::check(wire::Progress before) {
  cluster::LostProgress lost = cluster::lost_by_node(before.node, found_node_);
  std::vector<cluster::LostProgress::Records> absent;
  for (const wire::PartitionProgress& had : before.partitions) {
    const auto found = co_await find(had);
    if (found) {
      // The witnesses must also remember partitions that stay closed. What a replica holds beyond
      // its last report may be uncommitted.
      wire::PartitionProgress kept = found.value();
      if (replicated_row(*parts_.metastore.view(), had.partition) != nullptr) {
        kept.hwm = std::min(kept.hwm, had.hwm);
      }
      own_.update(kept);
      if (auto records = cluster::lost_records(had, found.value())) {
        lost.partitions.push_back(std::move(*records));
      }
    } else if (is_data_missing(found.error())) {
      own_.update(had);
      if (had.hwm > Offset(0)) absent.push_back({had.partition, Offset(0), had.hwm});
    }
  }
  // Missing files alone are no evidence, because their disk may only be unmounted.
  if (!lost.any()) co_return;
  lost.partitions.insert(lost.partitions.end(), absent.begin(), absent.end());
  const std::string summary = cluster::describe(lost);
  trouble_ = cat("restored: this node has lost at least ", summary,
                 "; it was probably restored from a snapshot or backup");
  // Operator: Other members [remember longer
  // logs](operate/stopped-backup.md#an-unplanned-restore). If the node was not
  // restored, check the disk.
  NARAD_LOG_ERROR(env_.log,
                  "this node has lost data that it had stored; it was probably restored from a "
                  "snapshot or backup",
                  {"lost", summary});
  for (const cluster::LostProgress::Records& records : lost.partitions) {
    // The other replicas supply the records, and the owner reports it if none has them.
    if (replicated_row(*parts_.metastore.view(), records.partition) != nullptr) continue;
    // Operator: `first_offset` to `last_offset` are gone. See [What a restore
    // loses](operate/stopped-backup.md#restore).
    NARAD_LOG_ERROR(env_.log, "a partition has lost committed records",
                    {"partition", to_string(records.partition)}, {"first_offset", records.from},
                    {"last_offset", records.to.value() - 1});
  }
}

Task<Result<wire::PartitionProgress>> RestoreWatch::find(wire::PartitionProgress before) {
  const metastore::ViewPtr view = parts_.metastore.view();
  const Assignment* row = cluster::same_ownership(*view, self(), before);
  if (row == nullptr) co_return Error(Errc::not_found, "this node no longer owns the partition");
  const TopicPartition& id = before.partition;
  const datadir::Disk* disk = parts_.data.disk(*row->disk_on(self()));
  if (disk == nullptr || !disk->missing.empty()) {
    co_return Error(Errc::unavailable, "its disk is missing");
  }
  // Most partitions are confirmed by their `hwm` file, without being opened. The file counts only
  // if the partition is still unopened afterwards, because new commits would hide a loss.
  if (!found_.contains(id)) {
    auto read = [&fs = env_.fs, directory = datadir::partition_path(*disk, id), before] {
      return hwm_file_reaches(fs, directory, before);
    };
    const bool reaches = co_await blocking(env_, "read high watermark", std::move(read));
    if (reaches && !found_.contains(id)) co_return before;
  }
  if (!found_.contains(id)) {
    const auto purpose =
        row->is_follower(self()) ? storage::OpenFor::follow : storage::OpenFor::read;
    const auto opened = co_await parts_.partitions.open(id, before.incarnation, purpose);
    if (!opened) co_return opened.error();
    on_opened(*opened.value().shared());  // a follower is not announced
  }
  co_return found_.at(id);
}

// ---- reports

Task<void> RestoreWatch::report() {
  const metastore::ViewPtr view = parts_.metastore.view();
  const metastore::Member* row = view->members.find(self());
  // Every member reports after a change of the members, so some report has this entry.
  if (!restarted_at_ && row != nullptr && row->boot_id == parts_.boot_id)
    restarted_at_ = row->changed_at;
  for (const auto& list : {parts_.partitions.open_now(), parts_.partitions.followed_now()}) {
    for (const auto& partition : list) {
      // An open partition may have moved away and not be closed yet.
      const wire::PartitionProgress progress = progress_of(*view, *partition);
      if (cluster::same_ownership(*view, self(), progress) != nullptr) own_.update(progress);
    }
  }
  if (std::exchange(pruned_at_, view->versions) != view->versions) own_.prune(*view, self());
  own_.update(node_progress(), view->versions);

  const std::vector<std::string> nodes = cluster::witnesses_of(*view, self());
  std::erase_if(witnesses_, [&](const auto& w) { return std::ranges::count(nodes, w.first) == 0; });
  for (const std::string& node : nodes) {
    const std::string& boot_id = view->members.find(node)->boot_id;
    if (witnesses_[node].boot_id != boot_id) witnesses_[node] = {boot_id};
    co_await report_to(node);
  }
}

// A failed call is not logged. The next round sends its changes again.
Task<void> RestoreWatch::report_to(std::string node) {
  while (witnesses_.at(node).serial < own_.serial()) {
    wire::Progress changes = own_.changes_after(witnesses_.at(node).serial, kPartitionsPerReport);
    changes.generation = generation_;
    const auto sent =
        co_await peer::send(parts_.peers, node, kReportProgress, wire::encode(changes));
    if (!sent || sent.value().status != 204) co_return;
    witnesses_.at(node).serial = changes.serial;
  }
}

// ---- as a witness

void RestoreWatch::add_routes(peer::Server& server) {
  server.route(kReportProgress, std::bind_front(&RestoreWatch::serve_report, this));
  server.route(kRecallProgress, std::bind_front(&RestoreWatch::serve_recall, this));
}

Task<http::Response> RestoreWatch::serve_report(peer::Sender sender, http::Request request) {
  auto report = wire::decode_progress(request.body);
  if (!report) co_return http::json_response(400, wire::encode_error(report.error()));
  witnessed_.take(sender.node_id, std::move(report.value()), *parts_.metastore.view());
  co_return http::empty_response(204);
}

Task<http::Response> RestoreWatch::serve_recall(peer::Sender sender, http::Request) {
  const wire::Progress known = witnessed_.recall(sender.node_id, *parts_.metastore.view());
  co_return http::json_response(200, wire::encode(known));
}

}  // namespace narad::rollback_watch
