#pragma once
// Reads the responses of `narad cluster quarantine salvage` and `rm`, and formats them as text.
// Pure.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/result.h"

namespace narad::cli {

// The findings in one partition directory of a copy. docs/cluster-api.md describes the fields.
struct CopyPartView {
  std::string directory, owner, unconfirmed;
  std::uint64_t partition = 0;
  std::uint64_t at_owner = 0, acked = 0, stranded = 0, stranded_bytes = 0, unreadable_records = 0;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> stranded_offsets;  // [first, end)
  std::vector<std::string> unreadable;
};

struct CopyReportView {
  std::string node, path, topic;
  bool dry_run = false, complete = false, removable = false, removed = false;
  std::uint64_t sent = 0;
  std::int64_t salvaged_at = 0;  // Unix seconds; 0 if no completed salvage is on record
  std::vector<CopyPartView> parts;

  // Returns the sum of one count over all parts.
  std::uint64_t total(std::uint64_t CopyPartView::* count) const;
  bool has_unreadable() const;
};
Result<CopyReportView> read_copy_report(std::string body);

// Returns "narad cluster quarantine VERB NODE PATH", quoted for a shell.
std::string quarantine_command_line(std::string_view verb, std::string_view node,
                                    std::string_view path);

// Returns the outcome of a salvage or of its dry run. `sent` counts the records that this run of
// the command has returned.
std::string salvage_page(const CopyReportView& report, std::uint64_t sent);
// Returns what the removal of the copy would lose.
std::string loss_page(const CopyReportView& report);
// Returns why the copy is not removable, and what to do.
std::string removal_refusal(const CopyReportView& report);

}  // namespace narad::cli
