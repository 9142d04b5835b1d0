#include "internal/operations/quarantine/quarantine_service.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/cluster/metastore/latest_loss.h"
#include "internal/cluster/metastore/metastore.h"
#include "internal/operations/quarantine/copy_files.h"
#include "internal/operations/quarantine/part_scan.h"
#include "internal/placement/moves/host/own_source.h"
#include "internal/placement/moves/host/remote_source.h"
#include "internal/storage/datadir/quarantine.h"
#include "pkg/async/shield.h"
#include "pkg/async/timeout.h"
#include "pkg/base/quoting.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::quarantine {
namespace {

using namespace std::chrono_literals;
using datadir::PartProgress;
using datadir::SalvageRecord;
using wire::CopyAction;
using wire::CopyReport;
using wire::CopyRequest;

constexpr std::size_t kStepsMax = 16;  // of one request
constexpr Nanos kWorkTime = 2s;        // a request starts no step after this
constexpr std::size_t kRequestsMax = 8;
constexpr Nanos kBarrierDeadline = 5s;
constexpr Nanos kPeerDeadline = 50s;
constexpr Nanos kSurveyLifetime = 30s;  // between two requests

// The topic is found by its incarnation, because a directory's name may hold only the beginning of
// a long topic name. Null if it does not exist.
metastore::TopicRowPtr topic_of(const metastore::State& view, const FoundCopy& copy) {
  metastore::TopicRowPtr found;
  view.topics.for_each([&](const metastore::TopicRowPtr& row) {
    if (row->topic.incarnation == copy.incarnation) found = row;
  });
  return found;
}

std::string why_no_topic(const FoundCopy& copy) {
  return copy.incarnation
             ? cat("the topic ", copy.listed.topic, " that this copy belongs to no longer exists")
             : std::string("no intact file says which topic this copy belongs to");
}

// Metadata from an older backup may have fewer partitions than the copy's topic once had.
PartitionId home_of(const metastore::TopicRow& topic, const CopyPart& part) {
  return PartitionId(part.partition.value() % static_cast<std::uint32_t>(topic.assignments.size()));
}

// One request, with the copy and the metadata that it works on.
struct Job {
  CopyRequest request;
  FoundCopy copy;
  metastore::ViewPtr view;       // after a barrier
  metastore::TopicRowPtr topic;  // null if it does not exist
  std::uint64_t sent = 0;

  bool sends() const { return request.action == CopyAction::salvage && !request.dry_run; }

  Destination destination(const CopyPart& part) const {
    Destination to;
    if (!topic) {
      to.obstacle = why_no_topic(copy);
      return to;
    }
    to.partition = {topic->topic.name, home_of(*topic, part)};
    const Assignment& row = topic->assignments[to.partition.partition.value()];
    to.incarnation = row.incarnation;
    to.assignment_index = row.changed_at;
    to.owner = row.owner_node;
    const metastore::Member* owner = view->members.find(to.owner);
    if (owner == nullptr) {
      to.obstacle = cat(to_string(to.partition), " has no owner yet: try again later");
    } else if (owner->status != metastore::MemberStatus::alive) {
      to.obstacle = cat("node ", to.owner, ", the owner of ", to_string(to.partition),
                        ", is dead: restart it, or give the partition up with ",
                        shell_command("narad cluster reset-partition",
                                      {to.partition.topic, cat(to.partition.partition)}));
    }
    return to;
  }

  // Returns a text that changes whenever the copy's files or the ownership of its partitions do.
  std::string circumstances() const {
    std::string text = cat(copy.file_id, " ", copy.contents);
    if (!topic) return text;
    for (const CopyPart& part : copy.parts) {
      const Assignment& row = topic->assignments[home_of(*topic, part).value()];
      text += cat(" ", row.owner_node, " ", row.owned_by_move);
    }
    return text;
  }

  RaftIndex latest_loss(PartitionId partition) const {
    return metastore::latest_loss(*view, topic->assignments[partition.value()], partition);
  }

  // Returns the links that may be owed the records of the part.
  std::vector<fanout::PartitionLink> links(const CopyPart& part) const {
    if (!topic) return {};
    return fanout::partition_links(*view, {topic->topic.name, part.partition});
  }

  // Returns the salvage on record as far as it still counts, and a fresh start for the rest. A
  // reset or a promotion may have given up both the records that were at the owner and those that
  // were returned.
  SalvageRecord progress_on_record() const {
    const bool counts = copy.record && copy.record->contents == copy.contents &&
                        copy.record->parts.size() == copy.parts.size();
    SalvageRecord record = counts ? *copy.record : SalvageRecord();
    record.contents = copy.contents;
    record.parts.resize(copy.parts.size());
    for (std::size_t i = 0; i < copy.parts.size(); ++i) {
      const CopyPart& part = copy.parts[i];
      PartProgress& progress = record.parts[i];
      const RaftIndex loss = topic ? latest_loss(home_of(*topic, part)) : progress.reset_id;
      if (counts && progress.reset_id == loss) continue;
      record.completed_at = UnixMillis(0);
      progress = PartProgress();
      progress.reset_id = loss;
      progress.report.directory = shortened(part.name, kCopyTextBytesMax);
      progress.report.partition = part.partition;
      progress.done = !part.problem.empty();
      if (progress.done) count_unreadable(progress.report, part.problem, 0);
    }
    return record;
  }

  CopyReport report(const SalvageRecord& progress) const {
    CopyReport out;
    out.topic = topic ? topic->topic.name : copy.listed.topic;
    out.complete = std::ranges::all_of(progress.parts, &PartProgress::done);
    out.sent = sent;
    out.salvaged_at = progress.completed_at;
    for (const PartProgress& part : progress.parts) out.parts.push_back(part.report);
    RemovalCase removal;
    removal.salvage = progress.state();
    if (out.complete) removal.examined = out.parts;
    out.removable = may_remove(removal);
    return out;
  }
};

// The progress of a dry run, or of the examination before a removal.
struct Survey {
  std::string circumstances;
  SalvageRecord progress;
  Nanos last_used{0};
};

// A survey reports what is still stranded, so the records that an unfinished salvage has returned
// count as held by the owner.
SalvageRecord without_returned(SalvageRecord record) {
  for (PartProgress& part : record.parts) {
    part.report.at_owner += std::exchange(part.report.stranded, 0);
    part.report.stranded_bytes = 0;
    part.report.stranded_offsets.clear();
  }
  return record;
}

}  // namespace

struct Service::Impl {
  Impl(Env& e, const datadir::DataDir& d, metastore::Proposer& m, moves::Source& source,
       peer::Caller* p, RemoteOf r)
      : env(e),
        data(d),
        metastore(m),
        peers(p),
        remote_of(std::move(r)),
        own(source),
        turn(e),
        stopped(e),
        shield(e) {
    if (peers != nullptr) remote.emplace(*peers, node_id(), own);
  }

  const std::string& node_id() const { return data.identity().node_id; }
  moves::SourceCalls& owners() {
    if (remote) return *remote;
    return own;
  }

  Task<void> until_stopped();
  Task<Result<CopyReport>> work_until_stopped(CopyRequest request);
  Task<Result<CopyReport>> work(CopyRequest request);
  Task<Result<void>> read_metadata(Job& job);
  Task<Result<CopyReport>> salvage(Job& job, SalvageRecord progress);
  Task<Result<CopyReport>> survey(Job& job, SalvageRecord on_record);
  Task<Result<void>> advance(Job& job, SalvageRecord& progress);
  Task<Result<void>> store(const Job& job, SalvageRecord progress);
  Task<Result<void>> remove(const Job& job);

  Env& env;
  const datadir::DataDir& data;
  metastore::Proposer& metastore;
  peer::Caller* const peers;
  const RemoteOf remote_of;
  moves::host::OwnSource own;
  std::optional<moves::host::RemoteSource> remote;
  dispatch::CommitTarget* target = nullptr;
  bool stopping = false;
  std::size_t requests = 0;  // running or waiting for their turn
  std::map<std::pair<std::string, CopyAction>, Survey> surveys;
  Mutex turn;
  Event stopped;
  Shield shield;
};

Task<void> Service::Impl::until_stopped() {
  while (!stopping) co_await stopped.wait();
}

// Only a stop cancels the work. A cancelled blocking job can outlive its turn, and must not meet
// that of a later request.
Task<Result<CopyReport>> Service::Impl::work_until_stopped(CopyRequest request) {
  auto working = work(std::move(request));
  auto stop = until_stopped();
  auto result = co_await result_before(std::move(working), std::move(stop));
  --requests;
  if (result) co_return std::move(*result);
  co_return Error(Errc::unknown_outcome, cat("node ", node_id(), " is stopping"));
}

Task<Result<void>> Service::Impl::read_metadata(Job& job) {
  const auto barrier = co_await metastore.barrier(kBarrierDeadline);
  if (!barrier) {
    co_return as_unavailable(barrier.error()).with_context("cannot confirm the partition's owner");
  }
  job.view = metastore.view();
  job.topic = topic_of(*job.view, job.copy);
  co_return ok();
}

Task<Result<CopyReport>> Service::Impl::work(CopyRequest request) {
  const Mutex::Guard guard = co_await turn.lock();
  Job job;
  job.request = std::move(request);
  auto find = [&fs = env.fs, disks = data.disks(), path = job.request.path] {
    return find_copy(fs, disks, path);
  };
  NARAD_CO_TRY(job.copy, co_await blocking(env, "find a quarantined copy", std::move(find)));
  const bool removes = job.request.action == CopyAction::remove && !job.request.dry_run;
  RemovalCase unexamined;
  unexamined.accept_loss = job.request.accept_loss;
  CopyReport report;
  if (removes && may_remove(unexamined)) {
    report.topic = job.copy.listed.topic;
    report.complete = true;
  } else {
    NARAD_CO_TRY(co_await read_metadata(job));
    SalvageRecord progress = job.progress_on_record();
    if (progress.state() != SalvageState::started) {
      report = job.report(progress);
    } else if (job.request.action == CopyAction::salvage) {
      NARAD_CO_TRY(report, co_await salvage(job, std::move(progress)));
    } else {
      NARAD_CO_TRY(report, co_await survey(job, std::move(progress)));
    }
    if (!removes || !report.removable) co_return report;
  }
  // Proof: may_remove() holds. Either the operator has accepted the loss, or a completed salvage of
  // these very files is on record and no reset or promotion has followed it, or the owners have
  // shown every record and a barrier after that showed the same owners.
  NARAD_CO_TRY(co_await remove(job));
  report.removed = true;
  co_return report;
}

Task<Result<CopyReport>> Service::Impl::salvage(Job& job, SalvageRecord progress) {
  if (!job.copy.is_directory || !job.topic) {
    const std::string why =
        job.copy.is_directory ? why_no_topic(job.copy) : job.copy.parts.front().problem;
    co_return Error(Errc::conflict,
                    cat("the copy cannot be salvaged on a running node: ", why,
                        ". To export its records, run this on node ", node_id(),
                        ": narad fsck salvage ", shell_path(job.request.path), " --to FILE"));
  }
  if (job.request.dry_run) co_return co_await survey(job, std::move(progress));
  std::erase_if(surveys,
                [&job](const auto& entry) { return entry.first.first == job.request.path; });
  NARAD_CO_TRY(co_await advance(job, progress));
  const bool complete = std::ranges::all_of(progress.parts, &PartProgress::done);
  if (complete) progress.completed_at = std::max(env.clock.wall_millis(), UnixMillis(1));
  NARAD_CO_TRY(co_await store(job, progress));
  if (complete) {
    NARAD_LOG_INFO(env.log, "salvaged a quarantined copy", {"path", job.request.path},
                   {"returned", progress.returned()}, {"state", to_string(progress.state())});
  }
  co_return job.report(progress);
}

Task<Result<CopyReport>> Service::Impl::survey(Job& job, SalvageRecord on_record) {
  std::erase_if(surveys, [now = env.clock.mono()](const auto& entry) {
    return now - entry.second.last_used > kSurveyLifetime;
  });
  const std::pair key(job.request.path, job.request.action);
  Survey current{job.circumstances(), without_returned(std::move(on_record))};
  const auto earlier = surveys.extract(key);
  if (earlier && earlier.mapped().circumstances == current.circumstances) {
    current = earlier.mapped();
  }
  NARAD_CO_TRY(co_await advance(job, current.progress));
  CopyReport report = job.report(current.progress);
  if (!report.complete) {
    current.last_used = env.clock.mono();
    surveys.emplace(key, std::move(current));
  } else if (report.removable) {
    // The answers count only if they came from nodes that still own the partitions.
    NARAD_CO_TRY(co_await read_metadata(job));
    if (job.circumstances() != current.circumstances) report.complete = report.removable = false;
  }
  co_return report;
}

Task<Result<void>> Service::Impl::advance(Job& job, SalvageRecord& progress) {
  const Deadline until = Deadline::after(env, kWorkTime);
  std::size_t steps = 0;
  const auto may_go_on = [&] { return steps == 0 || (steps < kStepsMax && !until.passed(env)); };
  for (std::size_t i = 0; i < progress.parts.size() && may_go_on(); ++i) {
    PartProgress& part = progress.parts[i];
    if (part.done) continue;
    ScanOrder order{job.copy.path_of(job.copy.parts[i]), job.destination(job.copy.parts[i])};
    order.deduplicated = job.topic && job.topic->topic.ordering.deduplicates();
    order.owner_optional = job.request.action == CopyAction::remove;
    order.remote = remote_of(order.to.partition);
    order.links = job.links(job.copy.parts[i]);
    if (job.sends()) order.target = target;
    // The origin is durable before a record is committed under it.
    if (job.sends() && part.origin == OriginId(0) && order.to.obstacle.empty()) {
      part.origin = OriginId(env.random.next() | 1);
      NARAD_CO_TRY(co_await store(job, progress));
    }
    PartScan scan(env, owners(), std::move(order), part);
    for (; !part.done && may_go_on(); ++steps) {
      NARAD_CO_TRY(const std::uint64_t sent, co_await scan.step());
      job.sent += sent;
      if (sent > 0) {
        NARAD_CO_TRY(co_await store(job, progress));
      }
    }
  }
  co_return ok();
}

Task<Result<void>> Service::Impl::store(const Job& job, SalvageRecord progress) {
  auto write = [&fs = env.fs, path = job.request.path, progress = std::move(progress)] {
    return datadir::write_salvage_record(fs, path, progress);
  };
  const auto written = co_await blocking(env, "write a salvage record", std::move(write));
  if (written) co_return ok();
  co_return as_unavailable(written.error()).with_context("cannot store the salvage's progress");
}

// REQUIRES (proof): may_remove() holds for job.copy.
Task<Result<void>> Service::Impl::remove(const Job& job) {
  auto work = [&fs = env.fs, seen = job.copy]() -> Result<void> {
    // The topic may have been deleted and created again, and another copy put at this path.
    NARAD_TRY(const FoundCopy now, find_copy(fs, {seen.disk}, seen.listed.path));
    if (now.file_id != seen.file_id || now.contents != seen.contents) {
      return Error(Errc::unavailable, "the copy has changed since it was examined: try again");
    }
    // Proof: our REQUIRES, and the files are the ones that it is about.
    const auto removed = datadir::remove_quarantined(fs, seen.disk, seen.listed.path);
    if (!removed) return Error(Errc::unknown_outcome, removed.error().text());
    return ok();
  };
  NARAD_CO_TRY(co_await blocking(env, "remove a quarantined copy", std::move(work)));
  NARAD_LOG_INFO(env.log, "removed a quarantined copy at an operator's request",
                 {"path", job.request.path}, {"bytes", job.copy.listed.bytes},
                 {"accept_loss", job.request.accept_loss ? "yes" : "no"});
  co_return ok();
}

Service::Service(Env& env, const datadir::DataDir& data, metastore::Proposer& metastore,
                 moves::Source& source, peer::Caller* peers, RemoteOf remote_of)
    : impl_(std::make_unique<Impl>(env, data, metastore, source, peers, std::move(remote_of))) {}
Service::~Service() = default;

void Service::start(dispatch::CommitTarget& target) { impl_->target = &target; }

Task<void> Service::stop() {
  impl_->stopping = true;
  impl_->stopped.notify_all();
  return impl_->shield.drain();
}

Task<Result<CopyReport>> Service::run(std::string node, CopyRequest request) {
  if (node == impl_->node_id()) co_return co_await run_here(std::move(request));
  if (impl_->peers == nullptr || !impl_->metastore.view()->members.contains(node)) {
    co_return Error(Errc::not_found, cat("member not found: ", node));
  }
  co_return co_await moves::host::ask_to_work_on_copy(*impl_->peers, std::move(node),
                                                      std::move(request), kPeerDeadline);
}

Task<Result<CopyReport>> Service::run_here(CopyRequest request) {
  Impl& s = *impl_;
  if (s.target == nullptr || s.stopping) {
    co_return Error(Errc::unavailable, cat("node ", s.node_id(), " is starting or stopping"));
  }
  if (s.requests == kRequestsMax) {
    co_return Error(Errc::busy, cat("node ", s.node_id(), " already has ", kRequestsMax,
                                    " requests about quarantined copies: try again later"));
  }
  ++s.requests;
  auto working = s.work_until_stopped(std::move(request));
  co_return co_await s.shield.run("quarantined copy", std::move(working));
}

}  // namespace narad::quarantine
