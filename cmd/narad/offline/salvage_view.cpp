#include "cmd/narad/offline/salvage_view.h"

#include "cmd/narad/common/format.h"
#include "internal/offline/fsck/report.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

namespace bits = narad::fsck;
using salvage::Copy;
using salvage::Presence;
using salvage::Verdict;

// The limits of one produce:batch request, with the default of http.max_batch_bytes.
constexpr std::uint64_t kRequestBytesMax = 16u << 20;

std::string copy_text(std::string_view name, const Copy& copy) {
  const salvage::Range offsets{copy.first.value(), copy.end.value()};
  std::string text =
      cat(name, ": ", printable(copy.directory, false), "\n   log ",
          copy.log == LogId(0) ? "unknown" : to_hex16(copy.log.value()), ", ",
          offsets.count() == 0 ? "no offsets" : salvage::describe(offsets, "offset"), "\n");
  if (copy.source_hwm) {
    text += cat("   an unfinished copy; the source had reached offset ", *copy.source_hwm, "\n");
  }
  const Offset committed = std::max(copy.first, copy.committed_end);
  if (copy.replicated && committed < copy.end) {
    text += cat("   a replica; its records from offset ", committed,
                " on may never have been committed\n");
  }
  for (const salvage::Detached& file : copy.detached) {
    text += cat("   not compared: ", format_bytes(file.bytes.count()), " outside the log, in ",
                printable(file.path, false), "\n");
  }
  for (const std::string& remark : copy.remarks) text += cat("   ", printable(remark, false), "\n");
  return text;
}

std::string copy_json(const Copy& copy) {
  json::Writer w;
  w.begin_object().member("path", copy.directory).member("log", to_hex16(copy.log.value()));
  w.member("first_offset", copy.first).member("end_offset", copy.end);
  w.key("not_compared").begin_array();
  for (const salvage::Detached& file : copy.detached) w.value(file.path);
  w.end_array().key("remarks").begin_array();
  for (const std::string& remark : copy.remarks) w.value(remark);
  return w.end_array().end_object().take();
}

std::string verdict_text(const salvage::ComparedRange& range) {
  switch (range.verdict) {
    case Verdict::equal:
      return "equal";
    case Verdict::differ:
      return "differ";
    case Verdict::only_a:
      if (range.judged == RecordVerdict::finished) return "only in A (B has finished them)";
      if (range.judged == RecordVerdict::stranded)
        return "only in A (B never had them, or lost them)";
      return range.b == Presence::expired ? "only in A (B begins later)" : "only in A";
    case Verdict::only_b:
      return range.a == Presence::expired ? "only in B (A begins later)" : "only in B";
    case Verdict::unreadable:
      break;
  }
  if (range.a == range.b) return "unreadable in both";
  return range.a == Presence::unreadable ? "unreadable in A" : "unreadable in B";
}

void write_range(json::Writer& w, std::string_view name, salvage::Range range) {
  if (range.count() == 0) return;
  w.key(name).begin_object().member("from", range.from).member("to", range.to).end_object();
}

}  // namespace

// ---- diff ---------------------------------------------------------------------------------------

std::string DiffView::head() const {
  if (json_) {
    return cat(R"({"version":1,"a":)", copy_json(a_), R"(,"b":)", copy_json(b_), R"(,"ranges":[)");
  }
  std::string text = copy_text("A", a_) + copy_text("B", b_);
  if (a_.log != b_.log && a_.log != LogId(0) && b_.log != LogId(0)) {
    text += "The log ids differ, so these are not copies of one log and no record is equal.\n";
  }
  return cat(text, "\n", left("OFFSETS", 28), right("COUNT", 10), "  RESULT\n");
}

std::string DiffView::range(const salvage::ComparedRange& range) {
  counts_[static_cast<std::size_t>(range.verdict)] += range.count();
  if (range.b_lacks()) b_lacks_ += range.count();
  if (range.b == Presence::record && range.verdict != Verdict::equal) a_lacks_ += range.count();
  if (!json_) {
    return cat(left(cat(range.from, " to ", range.to.value() - 1), 28),
               right(cat(range.count()), 10), "  ", verdict_text(range), "\n");
  }
  json::Writer w;
  w.begin_object().member("from", range.from).member("to", range.to);
  w.member("result", to_string(range.verdict));
  w.member("a", to_string(range.a)).member("b", to_string(range.b));
  if (range.judged) w.member("verdict", to_string(*range.judged));
  return cat(std::exchange(first_range_, false) ? "" : ",", w.end_object().take());
}

int DiffView::status(bool complete) const {
  const bool differ = count(Verdict::differ) + count(Verdict::only_a) + count(Verdict::only_b) > 0;
  const bool unchecked = count(Verdict::unreadable) > 0 || !a_.end_known || !b_.end_known;
  return (differ ? bits::kProblems : 0) | (unchecked ? bits::kUnchecked : 0) |
         (complete ? 0 : bits::kInterrupted);
}

std::string DiffView::tail(bool complete) const {
  if (json_) {
    json::Writer w;
    w.begin_object();
    for (const Verdict verdict :
         {Verdict::equal, Verdict::differ, Verdict::only_a, Verdict::only_b, Verdict::unreadable}) {
      w.member(to_string(verdict), count(verdict));
    }
    w.member("a_lacks", a_lacks_).member("b_lacks", b_lacks_);
    return cat(R"(],"counts":)", w.end_object().take(), R"(,"result":)", status(complete), "}\n");
  }
  if (!complete) return "\nInterrupted: the remaining offsets were not compared.\n";
  if (status(true) == bits::kClean) return "\nBoth logs hold the same records.\n";
  std::string text = cat("\nB lacks ", counted(b_lacks_, "record"), " of A. A lacks ",
                         counted(a_lacks_, "record"), " of B.\n");
  if ((status(true) & bits::kUnchecked) != 0) {
    text += "Some data could not be compared; narad fsck describes it.\n";
  }
  if (b_lacks_ == 0) return text;
  const std::string command = cat("narad fsck salvage ", shell_path(a_.directory), " --against ",
                                  shell_path(b_.directory), " --to salvaged.ndjson");
  return cat(text, "To save the records that B lacks, run:\n  ", printable(command, false), "\n");
}

// ---- salvage ------------------------------------------------------------------------------------

int SalvageReport::status() const {
  return failure | (tally.damaged_gaps + refused > 0 ? bits::kProblems : 0) |
         (tally.unreadable_gaps > 0 ? bits::kUnchecked : 0);
}

std::string SalvageReport::text() const {
  const std::string where = printable(destination, false);
  std::string out;
  if (produce) {
    out = cat("Sent ", counted(records, "record"), " to topic ", where, ".\n");
  } else if (complete) {
    out =
        cat("Wrote ", counted(records, "record"), " (", format_bytes(bytes), ") to ", where, ".\n");
  }
  const auto add = [&](std::uint64_t count, std::string_view label, std::string_view what) {
    if (count > 0) out += cat(label, counted(count, "record"), what, ".\n");
  };
  add(sent_earlier, "Skipped ", " that an earlier run had sent");
  if (sent_earlier > 0) {
    out +=
        "If the topic has lost records since then, as in a promotion, delete the progress file "
        "and run the command again.\n";
  }
  add(possibly_repeated, "Sent ", " again after a failed attempt, which may have stored them too");
  add(duplicates, "The topic dropped ", " that its deduplication window held already");
  if (!complete) {
    if (!produce) return out;
    return cat(out, "The salvage is not complete. Run the same command again to continue.\n");
  }
  add(tally.held, "Left out ", " that the other copy holds");
  add(tally.acked, "Left out ", wal ? " that had been dispatched" : " that consumers had acked");
  add(tally.other_topics, "Left out ", " of other topics");
  add(refused, "Left out ", " that the broker does not accept; narad fsck dump prints any record");
  add(tally.selected_acked, "Included ",
      wal ? " that had been dispatched; --unacked leaves those out"
          : " that consumers had acked; --unacked leaves those out");
  add(tally.selected_expired, "Included ",
      " from before the other copy's first segment. It may have finished, expired or uploaded "
      "them, so some may have been delivered");
  add(tally.selected_detached, "Included ",
      " from outside the log or from another history (see narad fsck dump), which may also have "
      "been stored elsewhere");
  if (tally.mixed_incarnations) {
    out += "The topic was deleted and created again; records from before that are included.\n";
  }
  if (const std::uint64_t count = tally.damaged_gaps + tally.unreadable_gaps; count > 0) {
    out += cat("Could not read ", counted(count, "range"),
               ", listed above, that may have held more records.\n");
  }
  if (produce) return cat(out, "Progress file: ", printable(progress_file, false), "\n");
  if (records > client::kBatchRecordsMax || bytes > kRequestBytesMax) {
    out += "That is more than one produce:batch request takes. Split it, or use --produce.\n";
  }
  return out;
}

std::string SalvageReport::json() const {
  json::Writer w;
  w.begin_object().member("version", 1).member("result", status()).member("complete", complete);
  w.member(produce ? "topic" : "file", destination).member("records", records);
  if (produce) {
    w.member("sent_earlier", sent_earlier).member("possibly_repeated", possibly_repeated);
    w.member("duplicates", duplicates).member("progress_file", progress_file);
  }
  w.key("left_out").begin_object().member("held", tally.held).member("acked", tally.acked);
  w.member("other_topics", tally.other_topics).member("refused", refused).end_object();
  w.key("included").begin_object().member("acked", tally.selected_acked);
  w.member("expired", tally.selected_expired).member("detached", tally.selected_detached);
  w.end_object().key("gaps").begin_array();
  for (const salvage::Gap& gap : gaps) {
    w.begin_object().member("kind", to_string(gap.kind)).member("path", gap.path);
    write_range(w, "bytes", gap.bytes);
    write_range(w, wal ? "sequences" : "offsets", gap.numbers);
    w.member("open_ended", gap.open_ended).member("detail", gap.detail).end_object();
  }
  return w.end_array().end_object().take() + '\n';
}

}  // namespace narad::cli
