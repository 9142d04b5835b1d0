#pragma once
// LossConsent gets the user's consent to a loss of unsettled messages, at most once for a command.
// The consent is --yes, or the answer to a question on a terminal.
#include <string>
#include <string_view>

#include "cmd/narad/common/session.h"

namespace narad::cli {

class LossConsent {
 public:
  // `action` is like "detach audit from orders". The session outlives the object.
  LossConsent(Session& s, std::string action, bool given);

  bool is_given() const { return given_; }
  // Prints the warnings of a dry run, which are whole lines, and fails unless the user agrees. A
  // node of release 0.15.0 refuses no loss, but its dry run counts that of a shorter retention.
  Result<void> ask(std::string_view warnings);
  // Sends the request. If the server refuses a loss and the user agrees to it, sends the request
  // again with accept_loss. The first one never has that parameter, which release 0.15.0 refuses in
  // an import. REQUIRES: `target` has no query.
  Task<Result<client::Answer>> call(client::Success success, http::Method method,
                                    std::string target, std::string body = {});

 private:
  Session& s_;
  const std::string action_;
  bool given_;
};

}  // namespace narad::cli
