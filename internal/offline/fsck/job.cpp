#include "internal/offline/fsck/job.h"

#include <algorithm>

#include "internal/offline/fsck/survey.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "pkg/base/text.h"

namespace narad::fsck {
namespace {

void read_quarantine_note(Context& in, Unit& unit) {
  for (const std::string& directory : {unit.copy.path, unit.quarantined}) {
    const datadir::QuarantineNote note = datadir::read_quarantine_note(in.fs, directory);
    if (note.since == UnixMillis(0) && note.why.empty()) continue;
    unit.copy.why = note.why;
    unit.copy.quarantined_at = note.since;
    return;
  }
}

void check_unit(Unit& unit, const CheckOptions& options, Worker& worker) {
  ReadOnlyFs fs(*unit.fs, unit.report.counters);
  Context in{fs, unit.report, options, worker};
  worker.bytes_left = unit.bytes;
  const std::string& path = unit.copy.path;
  if (unit.type == Unit::Type::wal) {
    check_wal_files(in, path);
  } else if (unit.type == Unit::Type::mirror) {
    check_mirror_files(in, path);
  } else if (unit.type == Unit::Type::metastore) {
    MetastoreView view = check_metastore_files(in, path);
    if (unit.node != nullptr) unit.node->view = std::move(view);
  } else {
    unit.has_log = check_copy_files(in, unit.copy);
    if (unit.has_log) read_remote_list(in, unit);
    if (!unit.quarantined.empty()) read_quarantine_note(in, unit);
  }
  report_hidden_error(in, path);
  unit.checked = !worker.stopped;
  if (unit.checked) worker.advance(worker.bytes_left, false);
}

}  // namespace

struct Job::Impl {
  struct Disk {
    std::vector<Unit*> units;
    Worker worker;
  };
  CheckOptions options;
  std::optional<IntactSegments> earlier;
  Survey survey;
  std::vector<Disk> disks;
};

Job::Job(const std::vector<Target>& targets, const CheckOptions& options,
         std::optional<IntactSegments> earlier)
    : impl_(new Impl{options, std::move(earlier), survey_targets(targets, options), {}}) {
  std::vector<Impl::Disk>& disks = impl_->disks;
  // Only segments can be resumed, so the rest waits for the run that gets past all of them.
  for (const bool copies : {true, false}) {
    for (Unit& unit : impl_->survey.units) {
      if ((unit.type == Unit::Type::copy) != copies) continue;
      auto disk = std::ranges::find_if(disks, [&](const Impl::Disk& d) {
        return d.units.front()->fs == unit.fs && d.units.front()->volume == unit.volume;
      });
      if (disk == disks.end()) disk = disks.emplace(disks.end());
      disk->units.push_back(&unit);
      if (impl_->earlier) disk->worker.earlier = &*impl_->earlier;
    }
  }
}

Job::~Job() = default;

std::size_t Job::disks() const { return impl_->disks.size(); }
std::vector<std::string> Job::roots() const { return impl_->survey.roots; }

std::uint64_t Job::bytes() const {
  std::uint64_t sum = 0;
  for (const Unit& unit : impl_->survey.units) sum += unit.bytes;
  return sum;
}

void Job::run(std::size_t disk, const Monitor& monitor) {
  Worker& worker = impl_->disks.at(disk).worker;
  worker.monitor = monitor;
  for (Unit* unit : impl_->disks[disk].units) {
    if (!worker.stopped) check_unit(*unit, impl_->options, worker);
  }
}

bool Job::stopped() const {
  return std::ranges::any_of(impl_->disks, [](const Impl::Disk& d) { return d.worker.stopped; });
}

IntactSegments Job::intact() const {
  IntactSegments all = impl_->earlier.value_or(IntactSegments());
  for (const Impl::Disk& disk : impl_->disks) {
    for (const auto& [key, segment] : disk.worker.intact) all.insert_or_assign(key, segment);
  }
  return all;
}

Report Job::finish() {
  Survey& survey = impl_->survey;
  for (Unit& unit : survey.units) {
    if (unit.node != nullptr) unit.copy.node = unit.node->id();
  }
  if (!stopped()) check_ownership(survey, impl_->options);
  check_remote_logs(survey);
  if (!stopped()) {
    report_absent_data(survey, impl_->options);
    judge_copies(survey);
  }
  for (Unit& unit : survey.units) {
    if (is_staged(unit.copy.kind) || is_quarantined(unit.copy.kind)) {
      unit.report.edit([](Finding& finding) { finding.in_copy = true; });
    }
  }
  suggest_repairs(survey);
  Report report = std::move(survey.report);
  for (const auto& node : survey.nodes) report.merge(std::move(node->report));
  for (Unit& unit : survey.units) {
    const bool listed = unit.named || unit.copy.kind != CopyKind::partition;
    if (unit.type == Unit::Type::copy && unit.checked && listed) report.copies.push_back(unit.copy);
    report.merge(std::move(unit.report));
  }
  for (const Impl::Disk& disk : impl_->disks) {
    const auto first = std::ranges::find(disk.units, false, &Unit::checked);
    if (first == disk.units.end()) continue;
    const auto more = disk.units.end() - first - 1;
    std::string what = "the check was stopped before the end of this directory";
    if (more > 0) what += cat(", and before ", more, " more on its disk");
    report
        .unchecked(Code::stopped_early, (*first)->copy.path,
                   what + "; copies and metastores were not compared")
        .remedy = "run the same command with --resume";
  }
  return report;
}

const RemotePlan& Job::remote_plan() const { return impl_->survey.remote; }

}  // namespace narad::fsck
