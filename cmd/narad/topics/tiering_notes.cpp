#include "cmd/narad/topics/tiering_notes.h"

#include <algorithm>
#include <chrono>

#include "cmd/narad/common/format.h"
#include "pkg/base/text.h"

namespace narad::cli {

std::string tiering_note(const client::TopicInfo& topic) {
  constexpr std::uint64_t kShownSecondsMax = 3'153'600'000;  // 100 years, which Nanos can hold
  std::uint64_t local = 0, remote = 0, lag_bytes = 0, lag_ms = 0;
  for (const client::PartitionStats& p : topic.stats) {
    local += p.size_bytes;
    remote += p.remote_bytes;
    lag_bytes += p.upload_lag_bytes;
    lag_ms = std::max(lag_ms, p.upload_lag_ms);
  }
  if (topic.local_retention_ms == 0 && remote == 0) return "";
  const std::string_view at_least = topic.partial ? "at least " : "";
  const std::string sizes = cat("note: ", at_least, short_bytes(local), " local, ",
                                short_bytes(remote), " in the object store; ");
  if (topic.local_retention_ms == 0) return sizes + "uploads are turned off\n";
  if (lag_bytes == 0) return sizes + (topic.partial ? "upload lag unknown\n" : "no upload lag\n");
  const std::chrono::seconds age(
      static_cast<std::int64_t>(std::min(lag_ms / 1000, kShownSecondsMax)));
  return cat(sizes, "upload lag ", at_least, short_bytes(lag_bytes), " and ", format_duration(age),
             "\n");
}

}  // namespace narad::cli
