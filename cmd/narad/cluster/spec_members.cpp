// The definitions of `narad cluster decommission` and `narad cluster safe-to-stop`.
#include "cmd/narad/commands.h"
#include "cmd/narad/spec_parts.h"

namespace narad::cli {

using enum FlagKind;

CommandSpec decommission_command() {
  return {
      .name = "decommission",
      .operands = "NODE",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Drain a node and remove it from the cluster",
      .details =
          "Returns once draining has started; the cluster does the rest in the background. A "
          "draining node accepts no new messages or partitions. It leaves the cluster when its "
          "partitions have moved to other nodes and every message in its ingress WAL (the log of "
          "accepted messages) has reached its partition.\n\n"
          "With --wait, the command shows the remaining work and anything that blocks it, until "
          "the node has left.\n\n"
          "A dead node that owns partitions with messages cannot leave. If its disks are lost for "
          "good, --reset-partitions lists those partitions, and with --accept-loss resets them all "
          "before the drain starts (see narad help cluster reset-partition). For a live node, it "
          "covers the partitions on disks that the node no longer has.\n\n"
          "Exit status:\n\n"
          "- 0: draining has started or was already in progress. With --wait, the node has left.\n"
          "- 1: the decommission was refused, or with --dry-run would be; all reasons are listed. "
          "With --wait, also if it was cancelled.\n"
          "- 3: the result is unknown.\n"
          "- 130: --wait was interrupted. The decommission continues.",
      .flags = {{"dry-run", 0, boolean, "false", "",
                 "check whether the node can be decommissioned, and change nothing"},
                {"wait", 0, boolean, "false", "", "show progress until the node has left"},
                {"cancel", 0, boolean, "false", "",
                 "cancel the decommission and the moves that it started"},
                {"wal-lost", 0, boolean, "false", "",
                 "for a dead node: accept the loss of messages in its ingress WAL that have not "
                 "reached their partitions"},
                {"reset-partitions", 0, boolean, "false", "",
                 "first reset the partitions whose messages are lost with the node or its disks"},
                {"accept-loss", 0, boolean, "false", "",
                 "with --reset-partitions: give up the messages of those partitions"},
                {"output", 'o', choice, "", "text|json",
                 "output format of --dry-run (default: text on a terminal, otherwise json)"}},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_decommission};
}

CommandSpec safe_to_stop_command() {
  return {.name = "safe-to-stop",
          .operands = "NODE",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Check whether a node can be stopped temporarily",
          .details =
              "Run this before you restart a node. A node is not safe to stop if:\n\n"
              "- it has the only copy of a partition with messages,\n"
              "- it is the source or destination of a move,\n"
              "- it has accepted messages that have not reached their partitions yet, or\n"
              "- the cluster would lose its quorum without the node's vote.\n\n"
              "The result describes only the present moment. With --hold, a node that is safe to "
              "stop is reserved for the stop until it restarts or the hold expires. A held node "
              "receives no partitions and accepts no messages from clients, and checks of other "
              "nodes count it as stopped.\n\n"
              "Exit status:\n\n"
              "- 0: the node is safe to stop.\n"
              "- 1: the node is not safe to stop; all reasons are listed.\n"
              "- 3: the check could not be completed.",
          .flags = {{"hold", 0, duration, "", "DURATION",
                     "if the node is safe to stop, reserve the stop for this long, such as 10m"},
                    {"release", 0, boolean, "false", "", "end the hold without stopping the node"},
                    kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_safe_to_stop};
}

}  // namespace narad::cli
