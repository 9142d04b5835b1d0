#include "cmd/narad/common/operator.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::cli {

bool wants_text(const Session& s) {
  const std::string output = s.args.text("output");
  return output.empty() ? s.terminal.out_is_terminal() : output == "text";
}

int usage(const Session& s, std::string_view text) {
  complain(s.terminal, cat(text, "; see narad help ", s.args.path().text().substr(6)));
  return kUsage;
}

bool refuses_empty(const Session& s, std::initializer_list<std::string_view> flags) {
  for (const std::string_view flag : flags) {
    if (!s.args.given(flag) || !s.args.text(flag).empty()) continue;
    (void)usage(s, cat("--", flag, " is empty"));
    return true;
  }
  return false;
}

void note_ignored(const Session& s, std::string_view flag, std::string_view when) {
  if (s.args.given(flag)) complain(s.terminal, cat("notice: --", flag, " has no effect ", when));
}

bool is_retryable(const Error& error) {
  return error.code() == Errc::unavailable || error.code() == Errc::unknown_outcome ||
         error.code() == Errc::busy;
}

Task<bool> waited_out(Session& s, Error error, Deadline end) {
  const Nanos wait = std::max<Nanos>(s.client.retry_after(), std::chrono::milliseconds(250));
  if (error.code() != Errc::busy || wait > end.left(s.env)) co_return false;
  co_await sleep_for(s.env, wait);
  co_return true;
}

std::optional<std::uint32_t> partition_operand(const Session& s) {
  const auto partition = parse_number<std::uint32_t>(s.args.operand(1));
  if (!partition) {
    (void)usage(s, cat("invalid partition \"", s.args.operand(1), "\": must be a number"));
  }
  return partition;
}

bool confirmed(Session& s, std::string_view question) {
  print_err(s.terminal, cat(question, " [y/N] "));
  const std::string answer = s.terminal.read_line();
  return answer == "y" || answer == "Y" || answer == "yes";
}

Task<void> interruption(Session& s) { co_await next_signal(s.env); }

Error with_member_hint(Error error, std::string_view on_conflict) {
  if (error.code() == Errc::not_found) {
    return error.with_text(cat(error.text(), "; see narad cluster members"));
  }
  if (error.code() != Errc::conflict || on_conflict.empty()) return error;
  return error.with_text(cat(error.text(), "; see ", on_conflict));
}

}  // namespace narad::cli
