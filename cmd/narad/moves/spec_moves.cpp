// The definitions of `narad cluster moves` and its subcommands.
#include "cmd/narad/commands.h"
#include "cmd/narad/spec_parts.h"

namespace narad::cli {
namespace {

using enum FlagKind;
constexpr std::int64_t kMovesMax = 1000;  // per response

CommandSpec moves_start_command() {
  return {.name = "start",
          .operands = "TOPIC PARTITION",
          .operands_min = 2,
          .operands_max = 2,
          .summary = "Move a partition to another node or disk",
          .details =
              "Returns once the move has started. The current owner serves the partition until the "
              "move completes. If the partition is already moving to a different destination, the "
              "new move replaces that one.\n\n"
              "Exits 0 also if the partition is already on that node or moving to it.\n\n"
              "  narad cluster moves start orders 3 --to n4\n"
              "  narad cluster moves start orders 3 --disk /mnt/b",
          .flags = {{"to", 0, text, "", "NODE",
                     "destination node (default with --disk: the current owner)"},
                    {"disk", 0, text, "", "DISK",
                     "destination disk, by path or id (default: the node's emptiest disk)"},
                    {"max-rate", 0, text, "", "RATE",
                     "rate limit for this move, such as 5MB/s; the cluster throttle also applies"},
                    kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_moves_start};
}

CommandSpec moves_abort_command() {
  return {
      .name = "abort",
      .operands = "[TOPIC PARTITION]",
      .operands_max = 2,
      .summary = "Abort one or more moves",
      .details =
          "The partition stays on its current owner.\n\n"
          "Do not abort a move whose source is dead or has lost its disk, because the destination "
          "may hold the only copy. Any other move is safe to abort at any stage.\n\n"
          "With --all or --node, the command lists the moves in progress, asks for "
          "confirmation, and aborts them one at a time. A move that has ended by then is "
          "reported and is not undone.\n\n"
          "Exit status:\n\n"
          "- 0: every selected move was aborted, or --all or --node matched no moves.\n"
          "- 1: a move was not aborted, or you did not confirm. The output shows where the "
          "partition is and where it is moving.\n"
          "- 3: the result of an abort is unknown.",
      .flags = {{"target", 0, text, "", "NODE",
                 "abort the move only if this node is its destination"},
                {"all", 0, boolean, "false", "", "abort all moves in progress"},
                {"node", 0, text, "", "NODE", "abort all moves from or to this node"},
                {"yes", 'y', boolean, "false", "", "do not ask for confirmation"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_moves_abort};
}

CommandSpec moves_pause_command() {
  return {
      .name = "pause",
      .operands = "[TOPIC PARTITION]",
      .operands_max = 2,
      .summary = "Pause one or more moves",
      .details =
          "A paused move keeps the data that it has copied, and the current owner keeps serving "
          "the partition. If the move has frozen the partition, the partition is unfrozen first. "
          "An ownership change that is already being committed is not interrupted.\n\n"
          "A pause with --node or --all also applies to moves that start later, until you resume "
          "it.\n\n"
          "If the pause was already set, the command reports that and exits 0.",
      .flags = {{"all", 0, boolean, "false", "", "pause all moves"},
                {"node", 0, text, "", "NODE", "pause all moves from or to this node"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_moves_pause};
}

CommandSpec moves_resume_command() {
  return {.name = "resume",
          .operands = "[TOPIC PARTITION]",
          .operands_max = 2,
          .summary = "Resume paused moves",
          .details =
              "Removes the pause that was set with the same arguments. For example, --all does not "
              "remove the pause of a single move or of a node. A move stays paused while another "
              "pause applies to it. narad cluster moves shows the pauses of each move.",
          .flags = {{"all", 0, boolean, "false", "", "remove the pause that was set with --all"},
                    {"node", 0, text, "", "NODE", "remove the pause that was set for this node"},
                    kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_moves_resume};
}

}  // namespace

CommandSpec moves_group() {
  CommandSpec group = {
      .name = "moves",
      .summary = "List and control partition moves between nodes",
      .details =
          "A move copies a partition from its owner (the source) to another node (the "
          "destination), which then becomes the owner. Near the end, the partition is briefly "
          "frozen while the last records are copied.\n\n"
          "Prints one line per move in progress. The columns include:\n\n"
          "- COPIED and RATE: how much the destination has copied, and how fast.\n"
          "- LEFT: the estimated time left, or \"stalled\" if no data has arrived for 30 seconds.\n"
          "- FROZEN: how long the partition has been frozen.\n"
          "- HELD UP BY: the problem or pause that blocks the move, or the node whose commit "
          "latency slows it.\n\n"
          "On a terminal, --watch redraws the list every second. Otherwise it prints a line for "
          "each change, or with -o json the whole list whenever it changes. Interrupting --watch "
          "exits 130 and does not affect the moves.",
      .flags = {{"watch", 'w', boolean, "false", "", "keep updating until interrupted"},
                {"detail", 0, boolean, "false", "", "show each destination's full progress report"},
                {"history", 0, boolean, "false", "",
                 "list the moves that have ended, newest first"},
                {"limit", 0, integer, "20", "N", "with --history, list at most N moves", 1,
                 kMovesMax},
                {"node", 0, text, "", "NODE", "list only moves from or to this node"},
                {"topic", 0, text, "", "TOPIC",
                 "list only moves of this topic; exits 1 if it is unknown"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_moves};
  group.children = {
      {.name = "show",
       .operands = "ID",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Show the details of one move, in progress or ended",
       .details = "ID is the number of the move, as printed by narad cluster moves with --detail "
                  "or --history.",
       .flags = {kOutput},
       .connects = true,
       .exit_style = ExitCodeStyle::operators,
       .run = cluster_moves_show},
      moves_start_command(),
      moves_abort_command(),
      moves_pause_command(),
      moves_resume_command(),
      moves_promote_command(),
  };
  return group;
}

}  // namespace narad::cli
