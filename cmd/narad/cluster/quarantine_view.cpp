#include "cmd/narad/cluster/quarantine_view.h"

#include <algorithm>
#include <utility>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/view_parts.h"
#include "internal/core/model/operations/presumed_note.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

// Returns text such as "25 records (3.0KiB): offsets 1001 to 1020, 1022, and 4 more".
std::string stranded_text(const PartReport& part) {
  std::string out =
      cat(counted(part.stranded, "record"), " (", short_bytes(part.stranded_bytes), ")");
  std::uint64_t listed = 0;
  for (const auto& [from, to] : part.stranded_offsets) {
    const std::uint64_t first = from.value(), end = to.value();
    out += cat(listed > 0 ? ", " : part.stranded == 1 ? ": offset " : ": offsets ", first);
    if (end - first > 1) out += cat(" to ", end - 1);
    listed += end - first;
  }
  if (listed > 0 && listed < part.stranded) out += cat(", and ", part.stranded - listed, " more");
  return out;
}

bool has_presumed(const PartReport& part) {
  return std::ranges::count(part.unreadable, kPresumedNote) > 0;
}

bool has_gaps(const PartReport& part) {
  return part.unreadable.size() > (has_presumed(part) ? 1U : 0U);
}

bool only_presumed(const CopyReportBody& report) {
  return total_of(report, &PartReport::stranded) == 0 &&
         std::ranges::any_of(report.parts, has_presumed);
}

std::string part_lines(const CopyReportBody& report, const PartReport& part) {
  const auto line = [](std::string_view label, std::string_view text) {
    return cat("  ", left(label, 14), text, "\n");
  };
  const bool is_partition = !part.owner.empty() || !part.unconfirmed.empty();
  std::string out = is_partition             ? cat(report.topic, "/", part.partition)
                    : part.directory.empty() ? report.path
                                             : part.directory;
  if (is_partition && !part.directory.empty()) out += cat(" in ", part.directory);
  out += part.owner.empty() ? "\n" : cat(", owned by ", part.owner, "\n");
  if (!part.unconfirmed.empty()) out += line("not compared", part.unconfirmed);
  if (part.at_owner > 0 || (is_partition && part.unconfirmed.empty())) {
    out += line("at the owner", counted(part.at_owner, "record"));
  }
  if (has_presumed(part)) {
    out +=
        line("skipped", cat(counted(part.acked, "record"),
                            " that consumers have finished, unless the owner's disk was restored"));
  } else if (part.acked > 0) {
    out += line("acked", cat(counted(part.acked, "record"),
                             " that only this copy holds; consumers have "
                             "acked them, so a salvage leaves them out"));
  }
  if (part.stranded > 0) {
    out += line(report.salvaged_at != UnixMillis(0) ? "returned" : "stranded", stranded_text(part));
  }
  if (part.unreadable_records > 0) {
    out += line("unreadable", cat("at least ", counted(part.unreadable_records, "record")));
  }
  for (const std::string& what : part.unreadable) {
    if (what != kPresumedNote) out += line("unreadable", what);
  }
  return out;
}

std::string all_parts(const CopyReportBody& report) {
  std::string out;
  for (const PartReport& part : report.parts) out += part_lines(report, part);
  return out;
}

// The readable records that may exist only in the copy.
std::uint64_t only_here(const CopyReportBody& report) {
  if (report.salvaged_at != UnixMillis(0)) return 0;
  return total_of(report, &PartReport::stranded) + total_of(report, &PartReport::acked);
}

bool all_compared(const CopyReportBody& report) {
  return std::ranges::all_of(report.parts,
                             [](const PartReport& part) { return part.unconfirmed.empty(); });
}

}  // namespace

std::uint64_t total_of(const CopyReportBody& report, std::uint64_t PartReport::* count) {
  std::uint64_t sum = 0;
  for (const PartReport& part : report.parts) sum += part.*count;
  return sum;
}

std::string why_partial(const CopyReportBody& report) {
  if (std::ranges::any_of(report.parts, has_gaps)) {
    return "a part of the copy cannot be read, so its records cannot be returned. Removing the "
           "copy needs --accept-loss";
  }
  if (std::ranges::none_of(report.parts, has_presumed)) return {};
  return cat(
      "the owner has finished the skipped offsets, but has reopened its log since the copy was "
      "made, so it may have had other records there. If its disk was restored, export the records "
      "on node ",
      report.node, " with narad fsck salvage ", shell_path(report.path),
      " --to FILE. Otherwise remove the copy with --accept-loss");
}

Result<CopyReportBody> read_copy_report(std::string body) {
  const Error invalid(Errc::data_loss, "the server's response is not a valid report on a copy");
  return read_response<CopyReportBody>(std::move(body), invalid, "partitions");
}

std::string quarantine_command_line(std::string_view verb, std::string_view node,
                                    std::string_view path) {
  return shell_command(cat("narad cluster quarantine ", verb), {node, path});
}

std::string salvage_page(const CopyReportBody& report, std::uint64_t sent) {
  const std::uint64_t stranded = total_of(report, &PartReport::stranded);
  std::string out = all_parts(report);
  if (report.salvaged_at == UnixMillis(0)) {
    return out + cat("dry run: a salvage would return ", counted(stranded, "record"), " to topic ",
                     report.topic, "\n");
  }
  if (sent > 0) {
    out += cat("returned ", counted(sent, "record"), " to topic ", report.topic, "\n");
  } else if (stranded > 0) {
    out +=
        cat("nothing was sent: the salvage was completed at ", time_text(report.salvaged_at), "\n");
  } else {
    out += "nothing was sent: no readable record is stranded\n";
  }
  if (!report.removable) return out;
  return out + cat("To remove the copy, run ",
                   quarantine_command_line("rm", report.node, report.path), "\n");
}

std::string loss_page(const CopyReportBody& report) {
  const std::string parts = all_parts(report);
  if (report.removable) {
    return cat(parts, "no undelivered record is lost by removing the copy: ",
               report.salvaged_at != UnixMillis(0)
                   ? cat("it was salvaged at ", time_text(report.salvaged_at))
               : total_of(report, &PartReport::at_owner) > 0
                   ? "the owner holds or has finished all of its records"
                   : "it holds none",
               "\n");
  }
  std::string lost;
  if (const std::uint64_t records = only_here(report); records > 0 && !only_presumed(report)) {
    lost = cat(counted(records, "record"),
               all_compared(report) ? " found nowhere else" : " that may exist nowhere else");
  }
  if (lost.empty() && std::ranges::any_of(report.parts, has_presumed)) lost = "the skipped records";
  if (std::ranges::any_of(report.parts, has_gaps))
    lost += cat(lost.empty() ? "" : ", and ", "its unreadable data");
  return cat(parts, "removing the copy loses ", lost, "\n");
}

std::string removal_refusal(const CopyReportBody& report) {
  std::string out = report.dry_run ? "the copy would not be removed: " : "nothing was removed: ";
  if (only_presumed(report)) return out + why_partial(report);
  if (only_here(report) == 0) {
    out +=
        "a part of the copy cannot be read. Inspect it on its node with narad fsck --allow-live ";
    out += shell_path(report.path);
  } else if (all_compared(report)) {
    out += "the copy holds records that are stored nowhere else. Run ";
    out += quarantine_command_line("salvage", report.node, report.path);
  } else {
    out += "no owner has confirmed that it holds the copy's records. Export them on its node with ";
    out += cat("narad fsck salvage ", shell_path(report.path), " --to FILE");
  }
  return out + ", or give the data up with --accept-loss";
}

}  // namespace narad::cli
