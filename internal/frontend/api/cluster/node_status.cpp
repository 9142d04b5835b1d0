#include "internal/frontend/api/cluster/node_status.h"

#include <algorithm>

#include "internal/core/model/topics/replica_moves.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// A worker's phase is coarser than the phase in the move's report.
std::string_view worker_phase(std::string_view phase) {
  if (phase == "freezing" || phase == "draining" || phase == "fencing") return "frozen";
  if (phase == "installing" || phase == "flipping" || phase == "done") return "flip_pending";
  if (phase == "waiting_for_source" || phase == "blocked") return phase;
  return "copying";
}

std::string_view kind_in_status(QuarantineKind kind) {
  if (kind == QuarantineKind::topic) return "topic_incarnation";
  return kind == QuarantineKind::staged ? "staging" : "partition";
}

void write_quarantine(json::Writer& w, const QuarantinedCopies& kept) {
  std::uint64_t bytes = 0;
  for (const QuarantinedCopy& copy : kept.copies) bytes += copy.bytes;
  w.key("quarantine").begin_object().member("copies", kept.copies.size() + kept.left_out);
  w.member("bytes", bytes).key("list").begin_array();
  for (std::size_t i = 0; i < std::min(kept.copies.size(), kQuarantinedInStatus); ++i) {
    const QuarantinedCopy& copy = kept.copies[i];
    w.begin_object().member("kind", kind_in_status(copy.kind)).member("topic", copy.topic);
    w.member("partition", copy.partition ? std::int64_t{copy.partition->value()} : -1);
    w.member("dir", copy.path).member("bytes", copy.bytes);
    w.member("mod_time", format_rfc3339(copy.modified)).end_object();
  }
  w.end_array().end_object();
}

// Writes nothing if it returns an error.
Result<void> write_status(json::Writer& w, const metastore::State& state,
                          const metastore::Member& member, const operations::ReportsByNode& reports,
                          const operations::QuarantineByNode& quarantined) {
  NARAD_TRY(const wire::MoveReports* report, answer_of(reports, member));
  if (!report->ingress) {
    return Error(Errc::unavailable,
                 cat("the ingress WAL of node ", member.id, " is not open: see its /readyz"));
  }
  NARAD_TRY(const QuarantinedCopies* kept, answer_of(quarantined, member));
  w.key("node_status").begin_object().member("node", member.id);
  w.member("draining", report->ingress->draining);
  w.member("produce_in_flight", report->ingress->produce_in_flight);
  w.member("dispatch_backlog", report->ingress->dispatch_backlog);
  write_quarantine(w, *kept);
  w.key("moves").begin_array();
  for (const wire::MoveReport& move : report->moves) {
    const Assignment* row =
        state.assignment(move.move.partition.topic, move.move.partition.partition);
    write_worker(w, state, row != nullptr && !row->goal.empty() ? ends_of(*row).to.node : member.id,
                 move);
  }
  w.end_array().end_object();
  return ok();
}

}  // namespace

void write_worker(json::Writer& w, const metastore::State& state, const std::string& target,
                  const wire::MoveReport& report) {
  const TopicPartition& partition = report.move.partition;
  w.begin_object().member("topic", partition.topic).member("partition", partition.partition);
  w.member("source", report.source).member("target", target);
  const metastore::MoveRecord* record = state.moves.find(metastore::move_key(report.move.move_id));
  if (record != nullptr && record->started.value() > 0) {
    w.member("started_at", format_rfc3339(record->started));
  }
  w.member("phase", worker_phase(report.phase)).member("attempts", report.attempts);
  w.member("copied_bytes", report.bytes_done);
  if (!report.last_error.empty()) w.member("last_error", report.last_error);
  if (report.blocked == "copy_unverifiable" || report.blocked == "source_dead_copy_behind") {
    w.member("blocked", report.blocked);
  }
  w.end_object();
}

void write_node_status(json::Writer& w, const metastore::State& state,
                       const metastore::Member& member, const operations::ReportsByNode& reports,
                       const operations::QuarantineByNode& quarantined) {
  const Result<void> written = write_status(w, state, member, reports, quarantined);
  if (!written) w.member("status_error", written.error().text());
}

}  // namespace narad::api
