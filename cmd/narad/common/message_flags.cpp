#include "cmd/narad/common/message_flags.h"

#include "cmd/narad/common/session.h"
#include "pkg/base/quoting.h"
#include "pkg/base/rfc3339.h"
#include "pkg/base/text.h"

namespace narad::cli {

Result<client::MessageId> message_id_from(std::string_view text) {
  const auto id = client::MessageId::parse(text);
  if (id && !id->empty()) return *id;
  return refuse(cat("invalid message id \"", printable(text, false),
                    "\": must be a UUID other than all zeros"));
}

Result<DueFlags> read_due_flags(const Arguments& args) {
  if (!args.given("deliver-at")) {
    if (args.duration("delay") > client::kDelayMax) return refuse("--delay must be at most 365d");
    return DueFlags{.delay = args.duration("delay")};
  }
  if (args.given("delay")) return refuse("--delay and --deliver-at cannot be combined");
  const Result<UnixMillis> time = parse_rfc3339(args.text("deliver-at"));
  if (!time) return time.error().with_context("--deliver-at");
  return DueFlags{.deliver_at = time.value()};
}

}  // namespace narad::cli
