// Checks a partition's consumer state: `consumer.offset`, `consumer.acks`,
// `consumer.deliveries` and `consumer.leases`.
#include <algorithm>

#include "internal/offline/fsck/parts.h"
#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::fsck {
namespace {

using delivery::DecodedJournal;
using delivery::DecodedSnapshot;
using delivery::OffsetRun;
using delivery::Readability;

constexpr const char* kDeliveredAgain =
    "none needed: the node delivers the affected messages again";

class ConsumerCheck {
 public:
  ConsumerCheck(Context& in, const std::string& directory, std::optional<Incarnation> incarnation,
                Offset hwm)
      : in_(in),
        snapshot_path_(join_path(directory, delivery::kSnapshotFileName)),
        journal_path_(join_path(directory, delivery::kJournalFileName)),
        history_path_(join_path(directory, delivery::kHistoryFileName)),
        leases_path_(join_path(directory, delivery::kLeasesFileName)),
        incarnation_(incarnation),
        hwm_(hwm) {}

  void run() {
    check_snapshot();
    check_journal();
    check_history();
    check_leases();
  }

 private:
  void check_snapshot() {
    const SmallFile file = small_file(in_, snapshot_path_, delivery::kConsumerFileBytesMax);
    snapshot_unread_ = !file.bytes && !file.missing;
    if (!file.bytes) return;
    const DecodedSnapshot snapshot = delivery::decode_snapshot(*file.bytes);
    snapshot_unread_ = snapshot.readability == Readability::unknown_version;
    if (!usable(snapshot_path_, snapshot.readability, snapshot.problem, snapshot.id.identity)) {
      return;
    }
    follows_ = snapshot.id.sequence;
    if (snapshot.positions.frontier > hwm_) {
      Finding& f =
          in_.report.problem(Code::consumer_ahead_of_log, snapshot_path_,
                             cat("says that everything below offset ", snapshot.positions.frontier,
                                 " was acked, but the high watermark is ", hwm_));
      f.offsets = Span{hwm_.value(), snapshot.positions.frontier.value()};
      f.remedy =
          "the records in between were committed and are gone: restore them from a backup, or "
          "start the node, which counts them as lost";
    }
    check_runs(snapshot_path_, snapshot.positions.acked_ahead);
  }

  void check_journal() {
    const auto bytes = small_file(in_, journal_path_, delivery::kConsumerFileBytesMax).bytes;
    if (!bytes) return;
    const DecodedJournal journal = delivery::decode_journal(*bytes);
    if (!usable(journal_path_, journal.readability, journal.problem, journal.identity)) return;
    std::uint64_t foreign = 0;
    for (const delivery::JournalEntry& entry : journal.entries) {
      if (entry.sequence == follows_) {
        check_runs(journal_path_, entry.runs);
      } else if (!follows_ || entry.sequence > *follows_) {
        ++foreign;
      }
    }
    if (foreign > 0 && !snapshot_unread_) {
      Finding& f = in_.report.problem(
          Code::consumer_journal_damaged, journal_path_,
          cat("holds ", counted(foreign, "entry", "entries"),
              " of a snapshot that is missing or damaged; the node ignores them"));
      f.remedy = kDeliveredAgain;
    }
    if (journal.problem.empty()) return;
    const Span rest{journal.end, bytes->size()};
    if (delivery::find_journal_entry(*bytes, journal.end + 1, journal.identity)) {
      Finding& f = in_.report.problem(Code::consumer_journal_damaged, journal_path_,
                                      cat(journal.problem, ", and others follow it"));
      f.bytes = rest;
      f.remedy = kDeliveredAgain;
    } else {
      in_.report
          .note(Code::torn_tail, journal_path_,
                "ends with an entry whose write never completed (normal after a crash)")
          .bytes = rest;
    }
  }

  // Offsets past the high watermark are not reported: the node drops them when it opens the log.
  void check_history() {
    const auto bytes = small_file(in_, history_path_, delivery::kHistoryFileBytesMax).bytes;
    if (!bytes) return;
    const delivery::DecodedHistory history = delivery::decode_history(*bytes);
    if (history.readability == Readability::unknown_version) {
      report_newer_format(in_, history_path_, history.problem);
      return;
    }
    const bool foreign = incarnation_ && history.identity != incarnation_->value();
    if (history.problem.empty() && !foreign) return;
    in_.report
        .problem(Code::delivery_counts_damaged, history_path_,
                 history.problem.empty() ? "belongs to another incarnation of the topic"
                                         : history.problem)
        .remedy =
        "none needed: the node starts its delivery counts again, and loses no message or ack";
  }

  void check_leases() {
    const auto bytes = small_file(in_, leases_path_, delivery::kConsumerFileBytesMax).bytes;
    if (!bytes) return;
    const delivery::DecodedLeases leases =
        delivery::decode_leases(*bytes, incarnation_.value_or(Incarnation(0)).value());
    if (leases.readability == Readability::unknown_version) {
      report_newer_format(in_, leases_path_, leases.problem);
    } else if (leases.readability == Readability::damaged) {
      in_.report.problem(Code::consumer_journal_damaged, leases_path_, leases.problem).remedy =
          "none needed if another replica has the leases. Otherwise leased messages are "
          "delivered again, in an ordered topic after one visibility timeout";
    }
  }

  bool usable(const std::string& path, Readability readability, const std::string& problem,
              std::uint64_t identity) {
    if (readability == Readability::unknown_version) {
      report_newer_format(in_, path, problem);
      return false;
    }
    if (readability == Readability::damaged) {
      const Code code =
          path == snapshot_path_ ? Code::consumer_snapshot_damaged : Code::consumer_journal_damaged;
      in_.report.problem(code, path, problem).remedy = kDeliveredAgain;
      return false;
    }
    if (incarnation_ && identity != incarnation_->value()) {
      in_.report
          .problem(Code::consumer_state_foreign, path,
                   cat("belongs to incarnation ", to_hex16(identity), " of the topic, not to ",
                       to_hex16(incarnation_->value())))
          .remedy = kDeliveredAgain;
      return false;
    }
    return true;
  }

  void check_runs(const std::string& path, const std::vector<OffsetRun>& runs) {
    for (const OffsetRun& run : runs) {
      if (run.end <= hwm_) continue;
      Finding& f = in_.report.problem(
          Code::consumer_ahead_of_log, path,
          cat("holds acks of records that do not exist: the high watermark is ", hwm_));
      f.offsets = Span{std::max(run.begin, hwm_).value(), run.end.value()};
      f.remedy =
          "the records were committed and are gone: restore them from a backup, or start the node, "
          "which counts them as lost";
    }
  }

  Context& in_;
  const std::string snapshot_path_;
  const std::string journal_path_;
  const std::string history_path_;
  const std::string leases_path_;
  const std::optional<Incarnation> incarnation_;
  const Offset hwm_;
  std::optional<std::uint64_t> follows_;  // sequence of the snapshot
  bool snapshot_unread_ = false;          // a snapshot exists but could not be checked
};

}  // namespace

std::optional<Incarnation> incarnation_of_consumer_state(Context& in,
                                                         const std::string& directory) {
  // check_consumer_state() reports the files that cannot be read.
  const auto read = [&](const char* name) {
    return read_file(in.fs, join_path(directory, name), delivery::kConsumerFileBytesMax);
  };
  if (const auto file = read(delivery::kSnapshotFileName)) {
    const DecodedSnapshot snapshot = delivery::decode_snapshot(file.value());
    if (snapshot.readability == Readability::intact) return Incarnation(snapshot.id.identity);
  }
  if (const auto file = read(delivery::kJournalFileName)) {
    const DecodedJournal journal = delivery::decode_journal(file.value());
    if (journal.readability == Readability::intact) return Incarnation(journal.identity);
  }
  return std::nullopt;
}

void check_consumer_state(Context& in, const std::string& directory,
                          std::optional<Incarnation> incarnation, Offset hwm) {
  ConsumerCheck(in, directory, incarnation, hwm).run();
}

}  // namespace narad::fsck
