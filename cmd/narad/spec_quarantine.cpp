// The definitions of `narad cluster quarantine` and its subcommands.
#include "cmd/narad/commands.h"
#include "cmd/narad/spec_parts.h"

namespace narad::cli {

using enum FlagKind;

CommandSpec quarantine_command() {
  return {
      .name = "quarantine",
      .summary = "List the quarantined copies of data on each node",
      .details =
          "A node quarantines a copy of a partition or topic, instead of deleting it, when the "
          "copy may hold data that exists nowhere else. Narad does not remove such a copy unless "
          "you delete its topic. Inspect it with narad fsck, recover the data that you need, and "
          "then delete it yourself.\n\n"
          "Exits 3 if a node did not report its copies, because the list may then be incomplete.",
      .flags = {{"node", 0, text, "", "NODE", "list only the copies on this node"}, kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_quarantine};
}

}  // namespace narad::cli
