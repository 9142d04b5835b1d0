#include "internal/replication/scrub/verifier.h"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "internal/cluster/peer/rpc.h"
#include "internal/core/model/names.h"
#include "internal/replication/scrub/consumer_check.h"
#include "internal/replication/scrub/segments.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::scrub {
namespace {

constexpr std::uint64_t kDigestStepBytes = 4u << 20;
constexpr Nanos kDigestDeadline = std::chrono::seconds(5);
constexpr peer::Rpc<DigestCall, StepDigest> kDigest{
    {.path = "/peer/v1/replica/digest", .lane = peer::Lane::replica, .deadline = kDigestDeadline},
    {encode, decode_digest_call},
    {encode, decode_step_digest}};
// A replica that fails is asked again for this long, because it may be closing or opening its log.
constexpr Nanos kDigestPatience = std::chrono::seconds(1);
constexpr Nanos kDigestRetry = std::chrono::milliseconds(100);
constexpr Nanos kPageTime = std::chrono::seconds(3);  // after which no further step begins
constexpr std::size_t kPageDifferencesMax = 100;
constexpr int kPageAttempts = 3;
constexpr std::size_t kReasonBytesMax = 1'000;
constexpr std::size_t kRepairsWaitingMax = 256;

// Returns the replicas to ask, and notes the others in `page`.
StepDigests replicas_to_compare(const metastore::State& state, const Assignment& row,
                                wire::ReplicaComparison& page) {
  StepDigests replicas;
  for (const PartitionReplica& replica : row.replicas) {
    if (std::ranges::find(row.adding, replica.node) != row.adding.end()) {
      page.skipped[replica.node] = "it is being added";
    } else if (!row.is_in_sync(replica) || !state.has_disk(replica)) {
      page.skipped[replica.node] = "it is out of sync";
    } else if (state.members.find(replica.node)->status == metastore::MemberStatus::dead) {
      page.unchecked[replica.node] = "its node is dead";
    } else {
      replicas[replica.node] = {};
    }
  }
  return replicas;
}

}  // namespace

Verifier::Verifier(Env& env, metastore::Proposer& metastore, std::string node_id,
                   peer::Caller& caller, Repairer& repairer)
    : env_(env),
      metastore_(metastore),
      self_(std::move(node_id)),
      caller_(caller),
      repairer_(repairer),
      repairs_(env) {}

// ---- comparing ---------------------------------------------------------------------------------

// A replica that has left the in-sync set may differ. So a page counts only if the assignment that
// it began with is still the current one at its end.
Task<Result<wire::ReplicaComparison>> Verifier::compare(TopicPartition id, std::string token) {
  for (int attempt = 0; attempt < kPageAttempts; ++attempt) {
    const metastore::ViewPtr before = metastore_.view();
    Result<wire::ReplicaComparison> page = co_await compare_page(before, id, token);
    NARAD_CO_TRY(co_await metastore_.barrier(kDigestDeadline));
    const metastore::ViewPtr after = metastore_.view();
    const Assignment* used = before->assignment(id.topic, id.partition);
    const Assignment* current = after->assignment(id.topic, id.partition);
    if (current == nullptr) {
      co_return after->topics.contains(id.topic) ? Error(Errc::not_found, "partition not found")
                                                 : no_such_topic();
    }
    if (used != nullptr && used->changed_at == current->changed_at) co_return page;
  }
  co_return Error(Errc::unavailable,
                  cat("the replicas of ", to_string(id), " keep changing; try again later"));
}

Task<Result<wire::ReplicaComparison>> Verifier::compare_page(metastore::ViewPtr state,
                                                             TopicPartition id, std::string token) {
  wire::ReplicaComparison page;
  const Assignment* row = state->assignment(id.topic, id.partition);
  if (row == nullptr || !row->used) co_return page;
  const std::string history = cat(to_string(id), ' ', row->incarnation.value(), ' ', row->reset_id,
                                  ' ', row->promoted_epoch);
  const std::optional<Remaining> resumed = parse_page_token(token, history);
  if (!token.empty() && !resumed) {
    co_return Error(Errc::invalid_argument,
                    "page_token is not from this partition, or the partition was reset or promoted "
                    "since; start again without it");
  }
  StepDigests replicas = replicas_to_compare(*state, *row, page);
  DigestCall call{std::move(id), row->changed_at};
  co_await ask_all(call, replicas, page);
  for (const auto& [node, first] : replicas) {
    if (first.consumers_damaged)
      page.differences.push_back({wire::ReplicaDifference::Kind::consumer_state, {node}});
  }
  call.frames = resumed.value_or(common_frames(replicas));

  const Deadline deadline = Deadline::after(env_, kPageTime);
  while (replicas.size() > 1 && !call.frames.empty()) {
    if (deadline.passed(env_) || page.differences.size() >= kPageDifferencesMax) {
      page.next_page_token = page_token(call.frames, history);
      break;
    }
    co_await ask_all(call, replicas, page);
    if (!replicas.empty()) call.frames = compare_step(call.frames, replicas, page);
  }
  if (replicas.size() < 2 && page.unchecked.empty()) {
    const std::string& alone = replicas.empty() ? row->owner_node : replicas.begin()->first;
    page.unchecked[alone] = "no other replica is in sync";
  }
  co_return page;
}

Task<void> Verifier::ask_all(DigestCall call, StepDigests& replicas,
                             wire::ReplicaComparison& page) {
  ConcurrentTasks calls(env_);
  std::map<std::string, ConcurrentTasks::Slot<Result<StepDigest>>> slots;
  for (const auto& [node, earlier] : replicas) slots[node] = calls.add(ask_patiently(node, call));
  co_await calls.run();
  replicas.clear();
  for (const auto& [node, slot] : slots) {
    if (const Result<StepDigest>& step = slot->value(); step) {
      replicas[node] = step.value();
    } else {
      page.unchecked[node] = shortened(step.error().text(), kReasonBytesMax, "...");
    }
  }
}

Task<Result<StepDigest>> Verifier::ask_patiently(std::string node, DigestCall call) {
  for (const Deadline patience = Deadline::after(env_, kDigestPatience);;) {
    auto asking = ask(node, call);
    const auto step = co_await with_timeout(env_, kDigestDeadline, std::move(asking));
    if (!step) {
      co_return Error(Errc::unreachable, cat("no response in ", format_duration(kDigestDeadline)));
    }
    if (*step || step->error().code() == Errc::conflict || patience.passed(env_)) co_return *step;
    co_await sleep_for(env_, kDigestRetry);
  }
}

Task<Result<StepDigest>> Verifier::ask(std::string node, DigestCall call) {
  if (node == self_) co_return co_await read_digest(std::move(call));
  NARAD_CO_TRY(const StepDigest step, co_await peer::ask(caller_, std::move(node), kDigest, call));
  if (!answers(step, call.frames)) co_return malformed_message();
  co_return step;
}

// ---- answering ---------------------------------------------------------------------------------

void Verifier::add_route(peer::Server& server) {
  peer::serve(server, kDigest, std::bind_front(&Verifier::read_digest, this));
}

Task<Result<StepDigest>> Verifier::read_digest(DigestCall call) {
  const metastore::ViewPtr state = metastore_.view();
  const Assignment* row = state->assignment(call.id.topic, call.id.partition);
  if (row == nullptr || row->changed_at < call.version)
    co_return Error(Errc::unavailable, "its node has not caught up with the metadata");
  if (row->changed_at > call.version) co_return Error(Errc::conflict, "the replicas have changed");
  const Incarnation incarnation = row->incarnation;
  // This comes first, because opening the partition may repair the state.
  const bool consumers_damaged =
      call.frames.empty() && co_await has_damaged_consumers(call.id, *row);
  if (std::optional<StepDigest> step = co_await read_closed(call, *row)) {
    step->consumers_damaged = consumers_damaged;
    co_return *step;
  }
  NARAD_CO_TRY(const storage::Pin pin, co_await repairer_.open(call.id, incarnation));
  const std::shared_ptr<Partition> log = pin->log;
  const seglog::LogViewPtr view = log->view();
  const Offset segment = call.frames.from.segment;
  if (call.frames.empty() || segment < view->oldest()) {
    co_return StepDigest{
        .oldest = view->oldest(), .committed = log->hwm(), .consumers_damaged = consumers_damaged};
  }

  auto job = [&fs = env_.fs, directory = log->directory(), view, frames = call.frames] {
    return digest_frames(fs, directory, *view, frames, kDigestStepBytes);
  };
  const Result<StepDigest> step = co_await blocking(env_, "replica digest", std::move(job));
  // The log is closed before it is cut or replaced, so the files may no longer match the view.
  if (log->closed()) co_return Error(Errc::unavailable, "its log was closed while it was read");
  if (step && !step.value().damaged) co_return step;
  // Retention removes a file before the view shows that.
  NARAD_CO_TRY(const seglog::LogViewPtr settled, co_await log->quiesced_view());
  if (segment < settled->oldest()) co_return StepDigest{.oldest = settled->oldest()};
  if (step || step.error().os_errno() == EIO) start_repair(call.id, incarnation, segment);
  co_return step;
}

Task<std::optional<StepDigest>> Verifier::read_closed(DigestCall call, Assignment row) {
  storage::Partitions& partitions = repairer_.partitions();
  const std::string* disk_id = row.disk_on(self_);
  const datadir::Disk* disk = disk_id != nullptr ? partitions.data().disk(*disk_id) : nullptr;
  if (disk == nullptr || partitions.find_replica(call.id)) co_return std::nullopt;
  auto job = [&fs = env_.fs, directory = datadir::partition_path(*disk, call.id), id = row.log,
              frames = call.frames]() -> Result<StepDigest> {
    NARAD_TRY(const seglog::LogView view, view_of_files(fs, directory));
    if (id != LogId(0) && view.log != id) return Error(Errc::data_loss, "it has another log");
    if (frames.empty() || frames.from.segment < view.oldest())
      return StepDigest{.oldest = view.oldest(), .committed = view.hwm};
    return digest_frames(fs, directory, view, frames, kDigestStepBytes);
  };
  const Result<StepDigest> step = co_await blocking(env_, "replica digest", std::move(job));
  if (!step || step.value().damaged || partitions.find_replica(call.id)) co_return std::nullopt;
  co_return step.value();
}

Task<bool> Verifier::has_damaged_consumers(TopicPartition id, Assignment row) {
  const std::string* disk_id = row.disk_on(self_);
  const datadir::Disk* disk =
      disk_id != nullptr ? repairer_.partitions().data().disk(*disk_id) : nullptr;
  if (disk == nullptr) co_return false;
  const ConsumerCheck found =
      co_await check_consumers(env_, metastore_.view(), id, row.incarnation,
                               datadir::partition_path(*disk, id), repairer_.confirmed_leases(id));
  if (found.damaged) (void)co_await repairer_.repair_consumers(id, row.incarnation);
  co_return found.damaged;
}

// The scrub finds the damage that is over the limit.
void Verifier::start_repair(const TopicPartition& id, Incarnation incarnation, Offset segment) {
  if (repairing_.size() >= kRepairsWaitingMax || !repairing_.emplace(id, segment).second) return;
  repairs_.spawn("verify: repair", repair(id, incarnation, segment));
}

// The repairer logs the failures that need attention.
Task<void> Verifier::repair(TopicPartition id, Incarnation incarnation, Offset segment) {
  (void)co_await repairer_.open_and_repair(id, incarnation, {segment, segment});
  repairing_.erase({id, segment});
}

}  // namespace narad::scrub
