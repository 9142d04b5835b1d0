#include "cmd/narad/cluster/quarantine_view.h"

#include <algorithm>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

CopyPartView read_part(const Fields& f) {
  CopyPartView part;
  part.directory = f.text("directory");
  part.owner = f.text("owner");
  part.unconfirmed = f.text("unconfirmed");
  part.partition = f.count("partition");
  part.at_owner = f.count("at_owner");
  part.acked = f.count("acked");
  part.stranded = f.count("stranded");
  part.stranded_bytes = f.count("stranded_bytes");
  part.unreadable_records = f.count("unreadable_records");
  part.unreadable = f.texts("unreadable");
  const auto spans = f.objects("stranded_offsets");
  for (const Fields& span : spans.value_or(std::vector<Fields>())) {
    const std::uint64_t first = span.count("first"), end = span.count("end");
    if (first < end) part.stranded_offsets.emplace_back(first, end);
  }
  return part;
}

// Returns text such as "25 records (3.0KiB): offsets 1001 to 1020, 1022, and 4 more".
std::string stranded_text(const CopyPartView& part) {
  std::string out =
      cat(counted(part.stranded, "record"), " (", short_bytes(part.stranded_bytes), ")");
  std::uint64_t listed = 0;
  for (const auto& [first, end] : part.stranded_offsets) {
    out += cat(listed > 0 ? ", " : part.stranded == 1 ? ": offset " : ": offsets ", first);
    if (end - first > 1) out += cat(" to ", end - 1);
    listed += end - first;
  }
  if (listed > 0 && listed < part.stranded) out += cat(", and ", part.stranded - listed, " more");
  return out;
}

std::string part_lines(const CopyReportView& report, const CopyPartView& part) {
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
  if (part.acked > 0) {
    out += line("acked", cat(counted(part.acked, "record"),
                             " that only this copy holds; consumers have "
                             "acked them, so a salvage leaves them out"));
  }
  if (part.stranded > 0) {
    out += line(report.salvaged_at != 0 ? "returned" : "stranded", stranded_text(part));
  }
  if (part.unreadable_records > 0) {
    out += line("unreadable", cat("at least ", counted(part.unreadable_records, "record")));
  }
  for (const std::string& what : part.unreadable) out += line("unreadable", what);
  return out;
}

std::string all_parts(const CopyReportView& report) {
  std::string out;
  for (const CopyPartView& part : report.parts) out += part_lines(report, part);
  return out;
}

// The readable records that may exist only in the copy.
std::uint64_t only_here(const CopyReportView& report) {
  if (report.salvaged_at != 0) return 0;
  return report.total(&CopyPartView::stranded) + report.total(&CopyPartView::acked);
}

bool all_compared(const CopyReportView& report) {
  return std::ranges::all_of(report.parts,
                             [](const CopyPartView& part) { return part.unconfirmed.empty(); });
}

}  // namespace

std::uint64_t CopyReportView::total(std::uint64_t CopyPartView::* count) const {
  std::uint64_t sum = 0;
  for (const CopyPartView& part : parts) sum += part.*count;
  return sum;
}

bool CopyReportView::has_unreadable() const {
  return std::ranges::any_of(parts,
                             [](const CopyPartView& part) { return !part.unreadable.empty(); });
}

Result<CopyReportView> read_copy_report(std::string body) {
  const Error invalid(Errc::data_loss, "the server's response is not a valid report on a copy");
  NARAD_TRY(const json::Document document, read_object(std::move(body), invalid));
  const Fields f(document.root());
  const auto parts = f.objects("partitions");
  if (!parts) return invalid;
  CopyReportView report;
  report.node = f.text("node");
  report.path = f.text("path");
  report.topic = f.text("topic");
  report.dry_run = f.flag("dry_run");
  report.complete = f.flag("complete");
  report.removable = f.flag("removable");
  report.removed = f.flag("removed");
  report.sent = f.count("sent");
  report.salvaged_at = f.time("salvaged_at");
  for (const Fields& part : *parts) report.parts.push_back(read_part(part));
  return report;
}

std::string quarantine_command_line(std::string_view verb, std::string_view node,
                                    std::string_view path) {
  return shell_command(cat("narad cluster quarantine ", verb), {node, path});
}

std::string salvage_page(const CopyReportView& report, std::uint64_t sent) {
  const std::uint64_t stranded = report.total(&CopyPartView::stranded);
  std::string out = all_parts(report);
  if (report.salvaged_at == 0) {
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

std::string loss_page(const CopyReportView& report) {
  const std::string parts = all_parts(report);
  if (report.removable) {
    return cat(parts, "no undelivered record is lost by removing the copy: ",
               report.salvaged_at != 0 ? cat("it was salvaged at ", time_text(report.salvaged_at))
               : report.total(&CopyPartView::at_owner) > 0 ? "the owner holds all of its records"
                                                           : "it holds none",
               "\n");
  }
  std::string lost;
  if (const std::uint64_t records = only_here(report); records > 0) {
    lost = cat(counted(records, "record"),
               all_compared(report) ? " found nowhere else" : " that may exist nowhere else");
  }
  if (report.has_unreadable()) lost += cat(lost.empty() ? "" : ", and ", "its unreadable data");
  return cat(parts, "removing the copy loses ", lost, "\n");
}

std::string removal_refusal(const CopyReportView& report) {
  std::string out = report.dry_run ? "the copy would not be removed: " : "nothing was removed: ";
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
