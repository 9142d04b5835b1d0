#include "cmd/narad/work/verdict.h"

#include <algorithm>

#include "cmd/narad/work/error_line.h"
#include "internal/core/model/queues/receipt.h"
#include "pkg/base/mend.h"
#include "pkg/base/text.h"

namespace narad::cli::work {
namespace {

// EX_DATAERR and EX_TEMPFAIL of sysexits.h.
constexpr int kExitReject = 65, kExitSnooze = 75;

std::string with_line(const std::string& status, std::string_view line) {
  line = without_blanks(line);
  return line.empty() ? status : cat(status, ": ", line);
}

}  // namespace

Verdict verdict_with_reason(Ending ending, std::string_view reason) {
  return {ending, mended(reason, kRejectReasonBytesMax)};
}

Verdict verdict_of_command(const CommandEnd& end) {
  if (end.signal == 0 && end.exit_status == 0) return {Ending::ack};
  const int status = end.signal == 0 ? end.exit_status : 0;
  const Ending ending = status == kExitReject   ? Ending::reject
                        : status == kExitSnooze ? Ending::snooze
                                                : Ending::nack;
  if (const std::string_view own = without_blanks(end.own_reason); !own.empty())
    return verdict_with_reason(ending, own);
  const std::string how =
      end.signal == 0 ? cat("exit status ", status) : cat("killed by signal ", end.signal);
  return verdict_with_reason(ending, with_line(how, end.last_line));
}

Verdict verdict_of_response(int status, std::string_view body,
                            std::optional<std::chrono::nanoseconds> retry_after) {
  if (status >= 200 && status < 300) return {Ending::ack};
  const Ending ending = status == 422                      ? Ending::reject
                        : (status == 429 || status == 503) ? Ending::snooze
                                                           : Ending::nack;
  Verdict verdict =
      verdict_with_reason(ending, with_line(cat("HTTP ", status), first_line_of_body(body)));
  // A delay of 0 would repeat the job without a pause.
  if (ending == Ending::snooze && retry_after)
    verdict.delay = std::clamp<Nanos>(*retry_after, std::chrono::seconds(1), kRedeliveryDelayMax);
  return verdict;
}

}  // namespace narad::cli::work
