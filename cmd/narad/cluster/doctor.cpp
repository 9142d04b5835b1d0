#include "cmd/narad/cluster/doctor.h"

#include <algorithm>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli::doctor {

using findings::Severity;

Result<std::vector<Finding>> read_findings(std::string body) {
  const Error unreadable(Errc::data_loss, "the server's response is not a list of findings");
  NARAD_TRY(const json::Document document, read_object(std::move(body), unreadable));
  const auto listed = Fields(document.root()).objects("findings");
  if (!listed) return unreadable;
  std::vector<Finding> all;
  for (const Fields& f : *listed) {
    all.push_back({f.text("severity") == "warning" ? Severity::warning : Severity::critical,
                   f.text("check"), f.text("problem"), f.texts("affected"), f.text("remedy")});
  }
  return all;
}

std::string findings_text(const std::vector<Finding>& findings) {
  constexpr std::size_t kAffectedShownMax = 8;
  if (findings.empty()) return "No problems found.\n";
  std::string text;
  for (const Finding& f : findings) {
    text += cat(to_string(f.severity), ' ', f.check, ": ", f.problem, '\n');
    const std::size_t shown = std::min(f.affected.size(), kAffectedShownMax);
    for (std::size_t i = 0; i < shown; ++i)
      text += cat("    ", printable(f.affected[i], false), '\n');
    if (shown < f.affected.size())
      text += cat("    and ", f.affected.size() - shown, " more, which -o json lists\n");
    text += cat("  Remedy: ", f.remedy, "\n\n");
  }
  const auto urgent = static_cast<std::size_t>(
      std::ranges::count(findings, Severity::critical, &Finding::severity));
  return cat(text, counted(urgent, "critical finding"), ", ",
             counted(findings.size() - urgent, "warning"), ".\n");
}

}  // namespace narad::cli::doctor
