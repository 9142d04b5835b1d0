// The definitions of `narad fsck` and its subcommands.
#include "cmd/narad/commands.h"
#include "cmd/narad/offline/offline.h"
#include "cmd/narad/spec_parts.h"

namespace narad::cli {

using enum FlagKind;

namespace {

constexpr std::string_view kDetails =
    "Each PATH is recognised by its content: a data directory, a further disk of a node, a topic "
    "directory, a partition, a staging directory, a quarantined copy, a metastore or an ingress "
    "WAL. "
    "The data directories of several nodes are also compared with each other. To see which records "
    "of a copy are stranded, give the owner's copy or data directory as another PATH.\n\n"
    "Without --repair or --undo, the check only reads. With them, the PATHs are the data directory "
    "of one stopped node and its further disks. A repair prints its plan, asks for confirmation, "
    "and saves every file that it replaces.\n\n"
    "The exit status is the sum of the values that apply:\n\n"
    "- 0: no problems were found.\n"
    "- 1: something was repaired.\n"
    "- 4: problems were found: damage, or a copy that may hold stranded records.\n"
    "- 8: some data could not be checked, or --max-duration ended the check.\n"
    "- 16: usage error.\n"
    "- 32: the check was interrupted.";

}  // namespace

CommandSpec fsck_group() {
  FlagSpec live = {
      "allow-live",
      0,
      boolean,
      "false",
      "",
      "check even if a running node has the data open; writes in progress may look like damage"};
  FlagSpec quick = {"quick", 0,  boolean,
                    "false", "", "check only the headers in partition segments, not the payloads"};
  FlagSpec wal_quick = quick;
  wal_quick.help = "no effect; a WAL is always checked in full";
  CommandSpec group = {
      .name = "fsck",
      .operands = "PATH...",
      .operands_min = 1,
      .operands_max = kAny,
      .summary = "Check the data of a stopped node, or a quarantined copy",
      .details = kDetails,
      .flags = {quick,
                live,
                {"max-duration", 0, duration, "0", "DURATION",
                 "stop after this time, and save the state for --resume (0: no limit)"},
                {"resume", 0, boolean, "false", "",
                 "continue the saved check of the same PATHs, if there is one"},
                {"state-file", 0, text, "", "FILE",
                 "where the state for --resume is kept (default: a file in $XDG_STATE_HOME/narad "
                 "or ~/.local/state/narad)"},
                {"repair", 0, boolean, "false", "",
                 "repair what can be repaired, after showing the plan, and then check"},
                {"undo", 0, boolean, "false", "", "take back the latest repair"},
                {"yes", 'y', boolean, "false", "",
                 "with --repair or --undo, do not ask for confirmation"},
                kAuditFileFlag,
                kTextOutput},
      .exit_style = ExitCodeStyle::fsck,
      .run = fsck};
  group.children = {
      {.name = "wal",
       .operands = "DIR",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Check every record of an ingress WAL",
       .details = "The ingress WAL is the log in which a node stores accepted messages until they "
                  "reach their partitions. The exit status is the same as for narad fsck.",
       .flags = {wal_quick, live, kTextOutput},
       .exit_style = ExitCodeStyle::fsck,
       .run = fsck_wal},
      fsck_dump_command(),
      fsck_diff_command(),
      fsck_salvage_command()};
  return group;
}

}  // namespace narad::cli
