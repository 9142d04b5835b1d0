#pragma once
// Reads the responses of `narad cluster quarantine salvage` and `rm`, and formats them as text.
// Pure.
#include <cstdint>
#include <string>
#include <string_view>

#include "internal/frontend/responses/quarantine.h"
#include "pkg/base/result.h"

namespace narad::cli {

using responses::CopyReportBody;

Result<CopyReportBody> read_copy_report(std::string body);
// Returns the sum of one count over all parts.
std::uint64_t total_of(const CopyReportBody& report, std::uint64_t PartReport::* count);
// Returns why a salvage leaves records that may be needed, or an empty string if it does not.
std::string why_partial(const CopyReportBody& report);

// Returns "narad cluster quarantine VERB NODE PATH", quoted for a shell.
std::string quarantine_command_line(std::string_view verb, std::string_view node,
                                    std::string_view path);

// Returns the outcome of a salvage or of its dry run. `sent` counts the records that this run of
// the command has returned.
std::string salvage_page(const CopyReportBody& report, std::uint64_t sent);
// Returns what the removal of the copy would lose.
std::string loss_page(const CopyReportBody& report);
// Returns why the copy is not removable, and what to do.
std::string removal_refusal(const CopyReportBody& report);

}  // namespace narad::cli
