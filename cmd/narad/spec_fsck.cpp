// The definitions of `narad fsck` and its subcommands.
#include "cmd/narad/commands.h"
#include "cmd/narad/spec_parts.h"

namespace narad::cli {

using enum FlagKind;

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
  CommandSpec group = {.name = "fsck",
                       .operands = "PATH...",
                       .operands_min = 1,
                       .operands_max = kAny,
                       .summary = "Check the data of a stopped node for damage",
                       .details =
                           "Each PATH is a data directory, a partition directory or an ingress WAL "
                           "directory. The check only reads; it repairs nothing.\n\n"
                           "The exit status is the sum of the values that apply:\n\n"
                           "- 0: no problems were found.\n"
                           "- 4: problems were found.\n"
                           "- 8: some data could not be checked.\n"
                           "- 16: usage error.\n"
                           "- 32: the check was interrupted.",
                       .flags = {quick, live, kTextOutput},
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
