#include "internal/operations/admin/reset.h"

#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/move_requests.h"
#include "internal/cluster/metastore/rules/reset_rules.h"
#include "internal/core/model/disks/data_missing.h"
#include "internal/core/model/topics/holders.h"
#include "internal/placement/moves/destination/staging_directories.h"
#include "internal/placement/moves/host/remote_source.h"
#include "internal/storage/datadir/quarantine.h"
#include "pkg/reasons/reasons.h"
#include "pkg/seglog/names.h"

namespace narad::admin {
namespace {

constexpr Nanos kAskDeadline = std::chrono::milliseconds(1500);

// Adds the directory to `found` if it has a segment.
Result<void> add_copy(FileSystem& fs, QuarantinedCopy copy, std::vector<QuarantinedCopy>& found) {
  const auto names = fs.list(copy.path);
  if (!names && names.error().code() == Errc::not_found) return ok();
  if (!names) return names.error();
  const auto is_segment = [](const std::string& n) { return n.ends_with(seglog::kSegmentSuffix); };
  if (std::ranges::none_of(names.value(), is_segment)) return ok();
  const auto bytes = tree_bytes(fs, copy.path);
  copy.bytes = bytes ? bytes.value() : 0;  // a move may be changing it
  found.push_back(std::move(copy));
  return ok();
}

// Staging is searched before the partition's own path, so that a concurrent install hides nothing.
Result<void> find_in_topic(FileSystem& fs, const datadir::Disk& disk, const std::string& self,
                           const metastore::TopicRow& row, std::vector<QuarantinedCopy>& found) {
  for (std::uint32_t p = 0; p < row.assignments.size(); ++p) {
    const Assignment& a = row.assignments[p];
    if (!a.used || (a.owner_node == self && a.owner_disk == disk.id)) continue;
    if (has_replica_on(a, self, disk.id)) continue;
    const TopicPartition id{row.topic.name, PartitionId(p)};
    QuarantinedCopy copy;
    copy.topic = id.topic;
    copy.partition = id.partition;
    copy.disk = disk.id;
    if (a.target_node == self) {
      copy.kind = QuarantineKind::staged;
      NARAD_TRY(copy.path, moves::locate_staging(fs, disk.path, id, true));
      NARAD_TRY(add_copy(fs, copy, found));
    }
    copy.kind = QuarantineKind::partition;
    copy.path = datadir::partition_path(disk, id);
    NARAD_TRY(add_copy(fs, std::move(copy), found));
  }
  return ok();
}

Result<QuarantinedCopies> find_unserved(FileSystem& fs, const std::vector<datadir::Disk>& disks,
                                        const std::string& self, const metastore::State& state) {
  QuarantinedCopies out;
  for (const datadir::Disk& disk : disks) {
    if (!disk.missing.empty()) continue;
    for (const metastore::TopicRowPtr& row : state.topics.after("", state.topics.size())) {
      NARAD_TRY(find_in_topic(fs, disk, self, *row, out.copies));
    }
  }
  NARAD_TRY(const auto quarantined, datadir::find_quarantined(fs, disks));
  out.copies.insert(out.copies.end(), quarantined.begin(), quarantined.end());
  const std::size_t shown = std::min(out.copies.size(), kQuarantinedMax);
  out.left_out = out.copies.size() - shown;
  out.copies.resize(shown);
  return out;
}

// Returns the first sentence of a `data_missing` error, without its context and its advice.
std::string finding_of(const Error& missing) {
  std::string_view text = missing.text();
  if (const std::size_t at = text.find("data_missing: "); at != text.npos) text.remove_prefix(at);
  return std::string(text.substr(0, text.find(". ")));
}

std::string state_of(const QuarantinedCopy& copy) {
  if (datadir::is_quarantine_name(copy.path.substr(copy.path.rfind('/') + 1))) return "quarantined";
  return copy.kind == QuarantineKind::staged ? "staged" : "stale";
}

}  // namespace

Task<Result<QuarantinedCopies>> list_unserved_copies(Env& env, const datadir::DataDir& data,
                                                     metastore::ViewPtr view) {
  auto job = [&fs = env.fs, disks = data.disks(), self = data.identity().node_id,
              view = std::move(view)] { return find_unserved(fs, disks, self, *view); };
  co_return co_await blocking(env, "unserved copies", std::move(job));
}

Resets::Resets(Env& env, metastore::Proposer& metastore, storage::Partitions& partitions,
               peer::Caller* peers)
    : env_(env),
      metastore_(metastore),
      partitions_(partitions),
      peers_(peers),
      copies_(env, [this](std::string node, Nanos deadline) {
        return copies_of(std::move(node), deadline);
      }) {}

Task<Result<std::vector<PartitionReset>>> Resets::run(ResetRequest request) {
  if (auto confirmed = co_await metastore_.barrier(metastore::kOrderBarrier); !confirmed) {
    co_return Error(Errc::unavailable,
                    cat("no leader confirmed the current state, so nothing was changed: ",
                        confirmed.error().text()))
        .with_reason(reasons::kNothingChanged);
  }
  // Each command names the rows of this state, so it fails if they change while the nodes are
  // asked.
  const metastore::ViewPtr view = metastore_.view();
  NARAD_CO_TRY(const auto partitions, metastore::covered_by(*view, request));
  std::vector<PartitionReset> reports;
  if (partitions.empty()) co_return reports;
  const metastore::ResetFacts facts = co_await gather(view, partitions.front());
  auto plans = metastore::plan_resets(*view, request, partitions, facts);
  const bool proceed = !request.dry_run && std::ranges::all_of(plans, [](const auto& plan) {
    return plan.report.allowed();
  });
  for (metastore::ResetPlan& plan : plans) {
    Result<void> carried = ok();
    if (proceed) carried = co_await carry_out(plan);
    if (!carried) {
      co_return carried.error().with_context(
          cat("resetting ", to_string(plan.report.partition), " (", reports.size() + 1, " of ",
              plans.size(), "; narad cluster moves --history lists the completed resets)"));
    }
    reports.push_back(std::move(plan.report));
  }
  co_return reports;
}

// A request for several partitions covers none whose owner must be asked.
Task<metastore::ResetFacts> Resets::gather(metastore::ViewPtr view, TopicPartition first) {
  metastore::ResetFacts facts;
  const Assignment row = *view->assignment(first.topic, first.partition);
  if (!row.used) co_return facts;
  if (metastore::must_ask_owner(*view, row)) {
    const Result<void> opened = co_await open_on_owner(std::move(first), row);
    if (opened) co_return facts;
    if (!is_data_missing(opened.error())) {
      facts.owner_error = opened.error().text();
      co_return facts;
    }
    facts.owner_missing = finding_of(opened.error());
  }
  std::vector<std::string> live;
  view->members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    if (m->status == metastore::MemberStatus::alive) live.push_back(m->id);
  });
  const auto answers = co_await copies_.ask(std::move(live), kAskDeadline);
  for (const auto& [node, answer] : answers) {
    if (!answer || answer.value().left_out > 0) facts.unanswered.push_back(node);
    if (!answer) continue;
    for (const QuarantinedCopy& copy : answer.value().copies) {
      if (!copy.partition) continue;
      facts.copies.emplace(TopicPartition{copy.topic, *copy.partition},
                           UnservedCopy{node, state_of(copy), copy.path, copy.bytes});
    }
  }
  co_return facts;
}

Task<Result<void>> Resets::open_on_owner(TopicPartition partition, Assignment row) {
  if (row.owner_node == self() || peers_ == nullptr) {
    NARAD_CO_TRY(
        co_await partitions_.open(std::move(partition), row.incarnation, storage::OpenFor::read));
    co_return ok();
  }
  MoveRef outside_of_any{std::move(partition), row.incarnation, RaftIndex(0)};
  NARAD_CO_TRY(co_await moves::host::ask_for_listing(*peers_, row.owner_node,
                                                     std::move(outside_of_any), kAskDeadline));
  co_return ok();
}

Task<Result<QuarantinedCopies>> Resets::copies_of(std::string node, Nanos deadline) {
  if (node == self()) {
    co_return co_await list_unserved_copies(env_, partitions_.data(), metastore_.view());
  }
  if (peers_ == nullptr) co_return Error(Errc::unavailable, "this node has no peers");
  co_return co_await moves::host::ask_for_copies(*peers_, std::move(node), deadline);
}

// Proposes the plan's command, and records the outcome in its report.
Task<Result<void>> Resets::carry_out(metastore::ResetPlan& plan) {
  PartitionReset& report = plan.report;
  plan.command.log = LogId(std::max<std::uint64_t>(env_.random.next(), 1));
  plan.command.now = env_.clock.wall_millis();
  metastore::Command command = plan.command;
  auto result = co_await metastore_.propose(command);
  if (!result && result.error().code() == Errc::unknown_outcome) {
    // Repeating the entry is harmless, and its result shows the outcome of both.
    auto again = co_await metastore_.propose(std::move(command));
    if (again) result = std::move(again);
  }
  if (!result) co_return result.error();
  if (!result.value().done()) {
    report.refusal = "changed";
    report.refusal_text = cat("a concurrent change prevented the reset: ", result.value().text);
    report.to.clear();
    report.to_disk.clear();
    co_return ok();
  }
  report.id = std::get<metastore::AssignmentRow>(result.value().row).assignment.reset_id;
  report.log = plan.command.log;
  if (report.from_store) {
    // Operator: This node carried out a [reset](operate/recovery.md#a-partition-has-no-copy-left).
    NARAD_LOG_WARN(env_.log, "an operator reset a partition to its messages in the object store",
                   {"partition", to_string(report.partition)}, {"from", report.owner},
                   {"to", report.to}, {"why", report.cause_text}, {"reset", report.id});
    co_return ok();
  }
  // Operator: This node carried out a [reset](operate/recovery.md#a-partition-has-no-copy-left).
  NARAD_LOG_WARN(env_.log, "an operator reset a partition and gave up its messages",
                 {"partition", to_string(report.partition)}, {"from", report.owner},
                 {"to", report.to}, {"why", report.cause_text}, {"reset", report.id});
  co_return ok();
}

}  // namespace narad::admin
