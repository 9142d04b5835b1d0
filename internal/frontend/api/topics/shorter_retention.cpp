#include "internal/frontend/api/topics/shorter_retention.h"

#include <chrono>

#include "internal/messages/interface/queues.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::api {
namespace {

constexpr std::size_t kUncountedShownMax = 3;

std::string expiring_warning(const ExpiringCount& count, bool complete, bool dry_run) {
  std::string text = cat(complete ? "" : "at least ", counted(count.total(), "unsettled message"),
                         dry_run ? " would" : " will", " expire under the shorter retention");
  if (count.delayed == 0) return cat(text, ", at once");
  if (count.overdue == 0) return cat(text, ", before being due");
  return cat(text, ": ", count.overdue, " at once, and ", count.delayed, " before being due");
}

std::string uncounted_warning(const messages::ExpiringReport& found) {
  std::vector<std::string> reasons;
  for (const auto& [partition, why] : found.uncounted) {
    if (reasons.size() == kUncountedShownMax) {
      reasons.emplace_back("and more");
      break;
    }
    reasons.push_back(cat("partition ", partition, ": ", why));
  }
  return cat("unsettled messages may expire in ", counted(found.uncounted.size(), "partition"),
             " that could not be counted (", joined(reasons, "; "), ")");
}

std::string waiting_warning(std::chrono::milliseconds needed, std::chrono::milliseconds wanted,
                            bool dry_run) {
  return cat("waiting messages may need a retention of up to ",
             format_duration(std::chrono::ceil<std::chrono::minutes>(needed)),
             " to last until they are due, and ", dry_run ? "would be" : "are now",
             " deleted after ", format_duration(wanted),
             ", undelivered: ", dry_run ? "keep a longer retention" : "raise the retention again",
             ", or reschedule them");
}

}  // namespace

Task<ChangeReport> report_retention(Context& context, metastore::TopicRowPtr topic,
                                    std::optional<std::int64_t> retention_ms, bool dry_run) {
  ChangeReport report;
  messages::Queues* queues = context.options.queues;
  if (!shortens_retention(topic->topic, retention_ms) || queues == nullptr) co_return report;
  const std::chrono::milliseconds wanted(retention_ms.value_or(0));
  // This comes first, because it waits for the delayed messages that are still in a WAL.
  const std::chrono::milliseconds needed = co_await queues->retention_needed(topic);
  const messages::ExpiringReport found = co_await queues->expiring(topic, wanted.count());
  const bool complete = found.uncounted.empty();
  report.expiring = {found.count.total(), complete};
  if (found.count.total() > 0)
    report.warnings.push_back(expiring_warning(found.count, complete, dry_run));
  if (!complete) report.warnings.push_back(uncounted_warning(found));
  // Its advice comes too late for messages that expire at once.
  if (needed >= wanted && (found.count.overdue == 0 || found.count.delayed > 0))
    report.warnings.push_back(waiting_warning(needed, wanted, dry_run));
  co_return report;
}

}  // namespace narad::api
