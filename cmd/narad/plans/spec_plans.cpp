// The definitions of `narad cluster plan`, `pin` and `unpin`.
#include <utility>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/plans/cmd_plan.h"
#include "cmd/narad/plans/commands.h"

namespace narad::cli {
namespace {

constexpr FlagSpec kMap = {
    "map", 0,         FlagKind::list,
    "",    "ID=NODE", "the member that a Kafka broker id stands for; repeat it or use commas"};
constexpr FlagSpec kMaxRate = {
    "max-rate",
    0,
    FlagKind::text,
    "",
    "RATE",
    "rate limit that the plan's moves share, such as 50MB/s, or off; it ends with the plan"};
constexpr FlagSpec kChangeReplicas = {
    "change-replicas", 0,  FlagKind::boolean,
    "false",           "", "give each topic as many copies as its entries name nodes"};
constexpr FlagSpec kReplicate = {
    "replicate",
    0,
    FlagKind::boolean,
    "false",
    "",
    "like --change-replicas, but a topic with one copy gets replicas instead of replica topics"};
constexpr FlagSpec kAllRows = {"all",   0,  FlagKind::boolean,
                               "false", "", "list every partition, not only the first 20"};
constexpr FlagSpec kWait = {"wait",  0,  FlagKind::boolean,
                            "false", "", "wait until the plan has ended"};

CommandSpec plan_generate_command() {
  using enum FlagKind;
  return {
      .name = "generate",
      .summary = "Print a plan that spreads partitions evenly",
      .details =
          "Spreads the partitions of the selected topics, and of their replica topics, over the "
          "nodes that can receive partitions. It changes nothing. With --by count, the plan has as "
          "few moves as possible. Among such plans, the command prefers the one that spreads each "
          "topic most evenly, and then the one that spreads the bytes most evenly. It does not put "
          "two copies of a partition on one node while another node can take one.\n\n"
          "For a replicated topic, the plan first spreads the replicas over zones. It then evens "
          "out the replicas among the nodes, and finally the owners.\n\n"
          "With only --drain, the plan moves the partitions of those nodes and no others.\n\n"
          "A pinned partition stays, unless it is on a node that --to or --drain excludes, or "
          "you give --move-pinned. Nodes can be named by their Kafka broker ids.\n\n"
          "  narad cluster plan generate --topics orders --to n1,n2,n4 > plan.json",
      .flags = {{"topics", 0, list, "", "TOPIC,...", "topics to spread"},
                {"topics-file", 0, text, "", "FILE",
                 "read the topics from a Kafka topics-to-move file; - is standard input"},
                {"all", 0, boolean, "false", "", "spread all topics"},
                {"to", 0, list, "", "NODE,...",
                 "the only nodes that may keep or receive the partitions"},
                {"drain", 0, list, "", "NODE,...", "nodes that the partitions must leave"},
                {"by", 0, choice, "count", "count|bytes", "what to even out"},
                {"move-pinned", 0, boolean, "false", "", "also move pinned partitions"},
                {"ignore-zones", 0, boolean, "false", "", "do not spread replicas over zones"},
                {"format", 0, choice, "narad", "narad|kafka", "form of the plan file"},
                kMap,
                kJsonOutput},
      .run = cluster_plan_generate};
}

CommandSpec plan_show_command() {
  return {.name = "show",
          .operands = "FILE",
          .summary = "Check a plan and show what it costs",
          .details =
              "Shows the moves, the bytes on each node before and after, the estimated time and "
              "freezes, and the moves that will not converge. It changes nothing. Give the flags "
              "that you will give to execute.\n\n"
              "Exits 1 if execute would refuse the plan.",
          .flags = {kMaxRate, kMap, kChangeReplicas, kReplicate, kAllRows, kOutput},
          .run = cluster_plan_show};
}

CommandSpec plan_execute_command() {
  return {.name = "execute",
          .operands = "FILE",
          .summary = "Start a plan",
          .details =
              "Checks the whole file first, and changes nothing if any entry is wrong. The cluster "
              "then records the plan and runs it, also across restarts and leader changes. A "
              "partition that is moving elsewhere is redirected. Each partition is pinned when it "
              "arrives.\n\n"
              "To change the rate of a running plan, execute it again with another --max-rate, or "
              "with --max-rate off to lift its limit.\n\n"
              "With --wait, the command exits 0 only if every partition has arrived. Interrupting "
              "it exits 130 and does not affect the plan.\n\n"
              "  narad cluster plan execute plan.json --max-rate 50MB/s --wait",
          .flags = {kMaxRate, kWait, kMap, kChangeReplicas, kReplicate, kOutput},
          .run = cluster_plan_execute};
}

CommandSpec plan_verify_command() {
  using enum FlagKind;
  return {.name = "verify",
          .operands = "FILE|ID",
          .summary = "Show how far a plan has got",
          .details =
              "Reports each partition as done, moving, not started or elsewhere, and exits 0 only "
              "if all are done. It changes nothing: the rate limit of a plan ends by itself.\n\n"
              "If a Kafka file names more nodes than a topic has copies, the command says so and "
              "checks the copies that exist. With --change-replicas it exits 1 instead.",
          .flags = {{"wait", 0, boolean, "false", "",
                     "wait while any of the partitions is queued or moving"},
                    kMap,
                    {"change-replicas", 0, boolean, "false", "", "also check the number of copies"},
                    kAllRows,
                    kOutput},
          .run = cluster_plan_verify};
}

CommandSpec plan_cancel_command() {
  return {.name = "cancel",
          .operands = "FILE|ID",
          .summary = "Stop a plan, and keep what is done",
          .details =
              "Aborts the plan's moves and drops its queued entries. Partitions that have arrived "
              "stay where they are. A FILE may hold only some entries of a running plan.\n\n"
              "A move whose source is dead continues, because its destination may hold the only "
              "copy. The command then exits 1.",
          .flags = {kMap, kOutput},
          .run = cluster_plan_cancel};
}

CommandSpec plan_revert_command() {
  return {.name = "revert",
          .operands = "FILE|ID",
          .summary = "Print a plan that moves the partitions back",
          .details =
              "It changes nothing until you execute the plan that it prints. For a generated file, "
              "that plan leads to where the partitions were when the file was generated. For a "
              "Kafka file or an ID, it leads to where they were when the plan was executed. It "
              "restores pins, but does not undo --change-replicas.\n\n"
              "  narad cluster plan revert plan.json | narad cluster plan execute -",
          .flags = {kJsonOutput},
          .run = cluster_plan_revert};
}

CommandSpec for_operators(CommandSpec command) {
  command.connects = true;
  command.exit_style = ExitCodeStyle::operators;
  return command;
}

CommandSpec with_one_operand(CommandSpec command) {
  command.operands_min = command.operands_max = 1;
  return for_operators(std::move(command));
}

}  // namespace

CommandSpec plan_group() {
  return {
      .name = "plan",
      .summary = "Move many partitions according to a plan file",
      .details =
          "A plan names a node for each copy of its partitions. FILE is a plan from generate, a "
          "reassignment file for kafka-reassign-partitions.sh, or the pasted output of that "
          "tool's --generate. A FILE of - is standard input. ID is a number from narad cluster "
          "plan list; write ./12 for a file whose name is a number.\n\n"
          "Broker id 4 names the member 4, or the only member whose id ends in that number. "
          "Otherwise give --map 4=NODE.",
      .children = {for_operators(plan_generate_command()), with_one_operand(plan_show_command()),
                   with_one_operand(plan_execute_command()),
                   with_one_operand(plan_verify_command()), with_one_operand(plan_cancel_command()),
                   with_one_operand(plan_revert_command()),
                   for_operators({.name = "list",
                                  .alias = "ls",
                                  .summary = "List running and recent plans, newest first",
                                  .flags = {kOutput},
                                  .run = cluster_plan_list})},
      .exit_style = ExitCodeStyle::operators};
}

CommandSpec pin_command() {
  return for_operators(
      {.name = "pin",
       .operands = "[TOPIC [PARTITION]]",
       .operands_max = 2,
       .summary = "Keep partitions on their nodes, or list the pinned ones",
       .details = "Automatic rebalancing does not move a pinned partition. A plan, a manual move "
                  "or a drain still does. Without PARTITION, the command pins every partition of "
                  "the topic. Without TOPIC, it lists the pinned partitions.",
       .flags = {kOutput},
       .run = cluster_pin});
}

CommandSpec unpin_command() {
  using enum FlagKind;
  return for_operators(
      {.name = "unpin",
       .operands = "[TOPIC [PARTITION]]",
       .operands_max = 2,
       .summary = "Let automatic rebalancing move partitions again",
       .details = "Removes the pins that narad cluster pin, a plan or a manual move has set. "
                  "Without PARTITION, the command unpins every partition of the topic.",
       .flags = {{"all", 0, boolean, "false", "", "unpin the partitions of all topics"}, kOutput},
       .run = cluster_unpin});
}

}  // namespace narad::cli
