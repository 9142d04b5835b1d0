#include "cmd/narad/offline/fsck_progress.h"

#include <algorithm>
#include <cmath>

#include "cmd/narad/common/format.h"
#include "pkg/base/text.h"

namespace narad::cli {

std::string progress_line(const CheckProgress& progress) {
  constexpr std::size_t kBarColumns = 20;
  constexpr double kSecondsLeftMax = 999 * 3600;
  const std::uint64_t done = std::min(progress.bytes_done, progress.bytes_total);
  const double share = progress.bytes_total == 0
                           ? 1
                           : static_cast<double>(done) / static_cast<double>(progress.bytes_total);
  std::string bar(static_cast<std::size_t>(share * kBarColumns), '#');
  bar.resize(kBarColumns, '.');
  const std::string line =
      cat("[", bar, "] ", right(cat(static_cast<int>(share * 100), "%"), 4), "  ",
          format_bytes(done), " of ", format_bytes(progress.bytes_total));
  const double seconds = std::chrono::duration<double>(progress.elapsed).count();
  if (progress.bytes_read == 0 || seconds <= 0) return line;
  const double rate = static_cast<double>(progress.bytes_read) / seconds;
  const double left_s =
      std::min(std::ceil(static_cast<double>(progress.bytes_total - done) / rate), kSecondsLeftMax);
  return cat(line, ", ", format_bytes(static_cast<std::uint64_t>(rate)), "/s, ",
             format_duration(std::chrono::seconds(static_cast<std::int64_t>(left_s))), " left")
      .substr(0, 79);
}

}  // namespace narad::cli
