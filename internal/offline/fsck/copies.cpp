// Finds the stranded records of stale and quarantined copies, and says what to do about each copy.
#include <algorithm>

#include "internal/cluster/metastore/latest_loss.h"
#include "internal/core/model/operations/presumed_note.h"
#include "internal/core/model/operations/quarantine_reason.h"
#include "internal/offline/fsck/survey.h"
#include "internal/offline/salvage/compare_copies.h"
#include "internal/offline/salvage/copy_reader.h"
#include "internal/storage/datadir/quarantine_salvage.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::fsck {
namespace {

constexpr std::size_t kRangesMax = 16;

// Whether `candidate` can be the owner's copy of the partition that `copy` belongs to.
bool may_own(const Unit& candidate, const Copy& copy) {
  const Copy& other = candidate.copy;
  if (candidate.type != Unit::Type::copy || other.kind != CopyKind::partition) return false;
  if (!candidate.has_log || !other.log) return false;
  if (other.log == copy.log) return true;
  return copy.incarnation && copy.partition && other.incarnation == copy.incarnation &&
         other.partition == copy.partition;
}

// Prefers the copy that a metastore names, and then the one that moved last.
const Unit* find_owner(const Survey& survey, const Copy& copy) {
  const auto rank = [](const Unit& unit) {
    return std::tuple(unit.owned, unit.copy.marker ? unit.copy.marker->move_id : RaftIndex(0),
                      unit.copy.end_offset);
  };
  const Unit* best = nullptr;
  for (const Unit& unit : survey.units) {
    if (may_own(unit, copy) && (best == nullptr || rank(unit) > rank(*best))) best = &unit;
  }
  return best;
}

class CopyJudge {
 public:
  CopyJudge(Unit& unit, const Unit* owner)
      : unit_(unit), copy_(unit.copy), report_(unit.report), owner_(owner) {}

  void run() {
    if (owner_ != nullptr && copy_.topic.empty()) copy_.topic = owner_->copy.topic;
    if (owner_ != nullptr && !copy_.partition) copy_.partition = owner_->copy.partition;
    if (copy_.kind == CopyKind::staging) return judge_staging();
    find_stranded();
    if (copy_.kind == CopyKind::stale) return judge_stale();
    judge_quarantined();
  }

 private:
  std::string salvage_command() const {
    std::string command = cat("narad fsck salvage ", shell_path(copy_.path));
    if (owner_ != nullptr) {
      command += cat(" --against ", shell_path(owner_->copy.path));
    } else if (copy_.kind == CopyKind::quarantined_partition) {
      command += " --against OWNER_COPY";
    }
    return command + " --to records.ndjson";
  }

  // A running node accepts a copy's path only as it lists it.
  std::string online_command(std::string_view verb) const {
    if (copy_.node.empty() || !unit_.quarantined.starts_with('/')) return {};
    return shell_command(cat("narad cluster quarantine ", verb), {copy_.node, unit_.quarantined});
  }

  std::string salvage_remedy() const {
    const std::string online = online_command("salvage");
    std::string remedy = cat("run ", copy_.next_command);
    if (!online.empty()) remedy += cat(", or, while the node runs, ", online);
    return remedy;
  }

  void find_stranded() {
    if (!copy_.read_whole) return;
    const bool empty = copy_.records == 0 && (copy_.log || copy_.bytes + copy_.cut_bytes == 0);
    if (empty && copy_.cut_bytes == 0) {
      copy_.stranded.emplace();
    } else if (owner_ != nullptr || empty) {
      compare();
    } else if (const auto offsets = stranded_in_note(copy_.why)) {
      copy_.stranded = Stranded{
          offsets->to.minus(offsets->from), {{offsets->from.value(), offsets->to.value()}}, {}};
    }
  }

  // Whether the owner's log may have the offset only in the object store.
  bool only_in_store(std::uint64_t offset) const {
    const Copy& owner = owner_->copy;
    const auto covers = [&](const Span& span) { return span.from <= offset && offset < span.to; };
    if (owner_->row != nullptr && offset < owner_->row->remote.start.value()) return false;
    if (offset < owner.first_offset.value()) return owner_->stored_end > Offset(0);
    return offset < owner_->stored_end.value() &&
           (offset >= owner.end_offset.value() || std::ranges::any_of(owner_->skipped, covers));
  }

  // Counts the intact records that the owner lacks. Without an owner, that is all of them.
  void compare() {
    Counters counters;
    ReadOnlyFs own_fs(*unit_.fs, counters);
    ReadOnlyFs owner_fs(owner_ != nullptr ? *owner_->fs : *unit_.fs, counters);
    auto ours = salvage::describe_copy(own_fs, copy_.path,
                                       owner_ != nullptr ? *owner_->copy.log : LogId(0));
    if (!ours) return fail(ours.error());
    std::optional<salvage::OwnerFiles> theirs;
    Stranded stranded;
    if (owner_ != nullptr) {
      const auto described = salvage::describe_copy(owner_fs, owner_->copy.path);
      if (!described) return fail(described.error());
      theirs.emplace(own_fs, ours.value(), owner_fs, described.value());
      stranded.against = owner_->copy.path;
    }
    salvage::CopyReadOptions options;
    options.detached = is_quarantined(copy_.kind);  // the sweep keeps those of a stale copy
    const auto reader = salvage::read_copy(own_fs, std::move(ours).value(), std::move(options));
    while (const auto item = reader->next()) {
      const auto* record = std::get_if<salvage::Record>(&*item);
      if (record == nullptr) continue;  // the check of the copy has reported the gaps
      const bool in_store = theirs && only_in_store(record->number);
      const RecordVerdict verdict =
          theirs ? theirs->verdict_on(*record, in_store) : RecordVerdict::stranded;
      if (is_redundant(verdict)) continue;
      if (verdict != RecordVerdict::stranded) {
        doubt_ = in_store
                     ? "records that the owner keeps only in the object store, which may lack them"
                     : "records at offsets that the owner has removed. Its files do not prove that "
                       "it has finished the same ones, but a running owner may";
        continue;
      }
      ++stranded.records;
      if (!stranded.offsets.empty() && stranded.offsets.back().to == record->number) {
        ++stranded.offsets.back().to;
      } else if (stranded.offsets.size() < kRangesMax) {
        stranded.offsets.push_back({record->number, record->number + 1});
      }
    }
    report_.counters.bytes_read += counters.bytes_read;
    for (const ReadOnlyFs* fs : {&own_fs, &owner_fs}) {
      if (fs->first_error()) return fail(*fs->first_error());
    }
    // The sweep knows more about a stale copy, and deletes none without proof.
    if (!doubt_.empty() && stranded.records == 0 && is_quarantined(copy_.kind)) return;
    // Without an owner, records that were cut from the log are not known to be stranded.
    if (theirs || stranded.records == 0) copy_.stranded = std::move(stranded);
  }

  void fail(const Error& error) {
    report_.unchecked(Code::unreadable, copy_.path,
                      cat("could not be compared with the owner's copy: ", error.text()));
  }

  Finding& report_stranded(Code code, std::string_view what) {
    const Stranded& stranded = *copy_.stranded;
    Finding& f =
        report_.problem(code, copy_.path,
                        cat(what, counted_with_commas(stranded.records, "stranded record"),
                            stranded.against.empty() ? std::string(", by its quarantine note")
                                                     : cat(" that ", stranded.against, " lacks")));
    if (stranded.offsets.size() == 1) f.offsets = stranded.offsets.front();
    copy_.next_command = salvage_command();
    return f;
  }

  void judge_staging() {
    const std::string what =
        cat("is the staging directory of a move, and holds ", describe_records(copy_));
    // Outside a data directory, nothing shows that the move goes on.
    if (unit_.named && copy_.unfinished()) {
      copy_.next_command = salvage_command();
      report_.problem(Code::copy_unfinished, copy_.path, what).remedy =
          cat("none needed while the move runs. If its source is lost, run ", copy_.next_command);
      return;
    }
    report_.note(Code::move_staged, copy_.path, what).remedy =
        "none needed: the node continues the move, or disposes of the copy if the move has ended";
  }

  void judge_stale() {
    if (copy_.stranded && copy_.stranded->records > 0) {
      Finding& f = report_stranded(Code::stale_copy_ahead,
                                   "is a stale copy that is ahead of its owner: it has ");
      f.remedy = cat("start the node, which quarantines the copy, or run ", copy_.next_command);
      return;
    }
    Finding& f = report_.note(Code::stale_copy, copy_.path,
                              "is a stale copy: the partition's owner is on another node or disk");
    f.remedy = "none needed: the node deletes it once the owner has shown the same records";
  }

  // Returns true if a salvage that could read everything is on record.
  bool read_salvage() {
    const auto stored = datadir::read_salvage_record(*unit_.fs, unit_.quarantined);
    if (!stored) report_.unchecked(unit_.quarantined, stored.error());
    if (!stored || !stored.value()) return false;
    const datadir::SalvageRecord& record = *stored.value();
    const std::string returned = counted_with_commas(record.returned(), "record");
    if (record.state() == SalvageState::started) {
      copy_.salvaged = cat("a salvage was interrupted after it had returned ", returned);
      return false;
    }
    copy_.salvaged = cat("a salvage completed at ", format_rfc3339(record.completed_at),
                         " and returned ", returned, " to the topic");
    const auto is_before_loss = [this](const datadir::PartProgress& part) {
      const PartitionId partition = part.report.partition;
      if (owner_ == nullptr || owner_->state == nullptr || partition != copy_.partition)
        return false;
      const Assignment* row = owner_->state->assignment(owner_->copy.topic, partition);
      return row != nullptr &&
             part.reset_id != metastore::latest_loss(*owner_->state, *row, partition);
    };
    if (std::ranges::any_of(record.parts, is_before_loss)) {
      copy_.salvaged += "; the partition has been reset or promoted since";
      return false;
    }
    if (record.state() == SalvageState::complete) return true;
    const auto is_presumed = [](const datadir::PartProgress& part) {
      return std::ranges::count(part.report.unreadable, kPresumedNote) ==
             std::ssize(part.report.unreadable);
    };
    copy_.salvaged +=
        std::ranges::all_of(record.parts, is_presumed)
            ? "; it skipped records that are finished unless the owner's disk was restored"
            : "; some ranges could not be read";
    return false;
  }

  void judge_quarantined() {
    const bool salvaged = read_salvage();
    const bool none_stranded = copy_.stranded && copy_.stranded->records == 0;
    // Records that cannot be read may be the stranded ones.
    const bool sound = !report_.damaged() && report_.count(Kind::unchecked) == 0;
    if (salvaged) return report_settled(Code::copy_salvaged, cat("; ", copy_.salvaged));
    if (none_stranded && sound && copy_.stranded->against.empty()) {
      return report_settled(Code::copy_empty, " that holds no record");
    }
    if (none_stranded && sound) {
      return report_settled(Code::copy_redundant, cat(" without stranded records, as ",
                                                      copy_.stranded->against, " shows"));
    }
    if (copy_.stranded && !none_stranded) {
      Finding& f = report_stranded(Code::copy_stranded, "is a quarantined copy with ");
      f.remedy = salvage_remedy();
      return;
    }
    copy_.next_command = salvage_command();
    if (!doubt_.empty()) {
      report_.problem(Code::copy_unproven, copy_.path, cat("is a quarantined copy with ", doubt_))
          .remedy = salvage_remedy();
      return;
    }
    const bool unfinished = copy_.unfinished();
    report_
        .problem(unfinished ? Code::copy_unfinished : Code::copy_unproven, copy_.path,
                 unfinished ? cat("is an unfinished copy with ", describe_records(copy_),
                                  ", which may exist nowhere else")
                            : std::string("is a quarantined copy that may hold stranded records"))
        .remedy = salvage_remedy();
  }

  void report_settled(Code code, std::string_view how) {
    // The command removes a quarantined topic as a whole, so it is not suggested for one partition.
    if (unit_.quarantined == copy_.path) copy_.next_command = online_command("rm");
    report_.note(code, copy_.path, cat("is a quarantined copy", how)).remedy =
        copy_.next_command.empty() ? std::string("it is no longer needed")
                                   : cat("remove it with ", copy_.next_command);
  }

  Unit& unit_;
  Copy& copy_;
  Report& report_;
  const Unit* const owner_;  // null if it is not among the targets
  std::string_view doubt_;  // the records that are neither stranded nor redundant, if there are any
};

}  // namespace

void judge_copies(Survey& survey) {
  for (Unit& unit : survey.units) {
    const CopyKind kind = unit.copy.kind;
    if (kind == CopyKind::partition || kind == CopyKind::installed || kind == CopyKind::incoming)
      continue;
    CopyJudge(unit, find_owner(survey, unit.copy)).run();
  }
}

}  // namespace narad::fsck
