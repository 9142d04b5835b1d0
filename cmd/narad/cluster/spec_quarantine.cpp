// The definitions of `narad cluster quarantine` and its subcommands.
#include "cmd/narad/commands.h"
#include "cmd/narad/spec_parts.h"

namespace narad::cli {
namespace {

using enum FlagKind;

CommandSpec salvage_command() {
  return {
      .name = "salvage",
      .operands = "NODE PATH",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Return the stranded records of a quarantined copy to their topic",
      .details =
          "NODE and PATH must be given as narad cluster quarantine lists them. The node compares "
          "the copy with the partition's current owner, and appends the records that the owner "
          "lacks to the partition, in order and with their keys. It leaves out records that the "
          "copy shows as acked. The copy stays in place.\n\n"
          "The progress is stored in the copy. After an interruption, run the command again to "
          "continue. A second run of a completed salvage sends nothing.\n\n"
          "Exits 1 if a part of the copy cannot be read. Needs an admin and cluster feature level "
          "3.",
      .flags = {{"dry-run", 0, boolean, "", "", "show what would be returned, and send nothing"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_quarantine_salvage};
}

CommandSpec rm_command() {
  return {
      .name = "rm",
      .operands = "NODE PATH",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Remove a quarantined copy",
      .details =
          "NODE and PATH must be given as narad cluster quarantine lists them. The command first "
          "prints what the removal would lose. It removes the copy if a completed salvage is on "
          "record, or if the partition's owner shows that it holds every record. In any other "
          "case it refuses and exits 1, unless you pass --accept-loss.\n\n"
          "Needs an admin and cluster feature level 3.",
      .flags = {{"accept-loss", 0, boolean, "", "",
                 "remove the copy even if it holds records found nowhere else"},
                {"dry-run", 0, boolean, "", "", "show what would be lost, and remove nothing"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_quarantine_rm};
}

}  // namespace

CommandSpec quarantine_command() {
  return {
      .name = "quarantine",
      .summary = "List the quarantined copies of data on each node",
      .details =
          "A node quarantines a copy of a partition or topic, instead of deleting it, when the "
          "copy may hold data that exists nowhere else. Narad does not remove such a copy unless "
          "you delete its topic. The list shows whether each copy has been salvaged, and the "
          "command to run next.\n\n"
          "Exits 3 if a node did not report its copies, because the list may then be incomplete.",
      .flags = {{"node", 0, text, "", "NODE", "list only the copies on this node"}, kOutput},
      .children = {salvage_command(), rm_command()},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_quarantine};
}

}  // namespace narad::cli
