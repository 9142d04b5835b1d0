#include "cmd/narad/topics/filter_flags.h"

#include "pkg/base/text.h"

namespace narad::cli {

std::vector<FlagSpec> with_filter_flags(std::vector<FlagSpec> others) {
  using enum FlagKind;
  others.insert(
      others.begin(),
      {{"key", 0, text, "", "KEY", "only the messages with this key"},
       {"source", 0, text, "", "TOPIC", "only the dead letters that come from this topic"},
       {"reason", 0, text, "", "TEXT",
        "only the messages with this text in the reason of their failure"},
       {"contains", 0, text, "", "TEXT", "only the messages with this text in their payload"},
       {"cause", 0, text, "", "ID", "only the messages of this cause; see narad topic causes"}});
  return others;
}

Result<client::MessageFilter> read_filter_flags(const Arguments& args) {
  for (const char* flag : {"key", "source", "reason", "contains", "cause"}) {
    if (args.given(flag) && args.text(flag).empty())
      return Error(Errc::invalid_argument, cat("--", flag, " is empty"));
  }
  return client::MessageFilter{args.text("key"), args.text("source"), args.text("reason"),
                               args.text("contains"), args.text("cause")};
}

}  // namespace narad::cli
