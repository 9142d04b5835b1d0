#include "cmd/narad/common/loss_consent.h"

#include <utility>

#include "cmd/narad/common/operator.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/reasons/reasons.h"

namespace narad::cli {

LossConsent::LossConsent(Session& s, std::string action, bool given)
    : s_(s), action_(std::move(action)), given_(given) {}

Result<void> LossConsent::ask(std::string_view warnings) {
  print_err(s_.terminal, warnings);
  if (!s_.terminal.is_interactive())
    return refuse("nothing was changed: to accept this loss, repeat the command with --yes");
  given_ = confirmed(s_, cat("accept this loss, and ", action_, " on ", s_.login.server, "?"));
  return given_ ? ok() : Result<void>(refuse("aborted"));
}

Task<Result<client::Answer>> LossConsent::call(client::Success success, http::Method method,
                                               std::string target, std::string body) {
  const std::string type = body.empty() ? "" : "application/json";
  auto answer = co_await s_.client.call(success, method, target, body, type);
  if (answer || !answer.error().has(reasons::kLossNotAccepted)) co_return answer;
  if (!given_) {
    if (!s_.terminal.is_interactive()) co_return answer;
    NARAD_CO_TRY(ask(cat(answer.error().text(), "\n")));
  }
  target += "?accept_loss=true";
  auto accepted =
      co_await s_.client.call(success, method, std::move(target), std::move(body), type);
  // A response with a body has warnings of its own.
  const std::uint64_t lost = answer.error().number_of(reasons::kLossNotAccepted);
  if (accepted && accepted.value().body.empty() && lost > 0)
    print_err(s_.terminal, cat("warning: gave up ", counted(lost, "unsettled message"), "\n"));
  co_return accepted;
}

}  // namespace narad::cli
