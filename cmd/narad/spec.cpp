#include "cmd/narad/spec.h"

#include "cmd/narad/commands.h"
#include "cmd/narad/spec_parts.h"
#include "pkg/base/text.h"
#include "pkg/client/types.h"

namespace narad::cli {
namespace {

using enum FlagKind;
constexpr std::int64_t kCountMax = 1'000'000'000'000;
constexpr std::int64_t kRateMax = 1'000'000'000;
// Scripts may pass -1 for a partition or an offset; it means the same as omitting the flag.
constexpr std::int64_t kNone = -1;
constexpr std::int64_t kSizeMax = 1 << 30;

constexpr FlagSpec kPasswordStdin = {
    "password-stdin", 0,  boolean,
    "false",          "", "read the password from the first line of standard input"};
constexpr FlagSpec kPasswordFile = {
    "password-file", 0, text, "", "FILE", "read the password from this file"};

// ---- topics

constexpr FlagSpec kRetention = {
    "retention",        0,
    duration,           "0",
    "DURATION|forever", "how long to keep messages, such as 168h (0 = the server's default)"};
constexpr FlagSpec kStrictSchema = {"strict-schema",
                                    0,
                                    boolean,
                                    "false",
                                    "",
                                    "with --schema, assert formats and check later changes at "
                                    "every depth; a strict schema stays strict without this flag"};
constexpr FlagSpec kSchema = {
    "schema",
    0,
    text,
    "",
    "SCHEMA",
    "JSON Schema that every message must match: the JSON text, @FILE, or - for standard input"};
constexpr FlagSpec kMaxDeliveries = {
    "max-deliveries",
    0,
    integer,
    "0",
    "N",
    "move a message to the dead-letter topic after N deliveries without an ack (0 = never)"};
constexpr FlagSpec kDeadLetterTopic = {
    "dead-letter-topic",
    0,
    text,
    "",
    "TOPIC",
    "existing topic that receives the messages that have used up --max-deliveries"};
constexpr FlagSpec kRedeliveryBackoff = {
    "redelivery-backoff",
    0,
    duration,
    "0",
    "DURATION",
    "how long a message waits after a nack or an expired lease, up to 12h (0 = no wait)"};
constexpr FlagSpec kVisibility = {"visibility",
                                  0,
                                  duration,
                                  "0",
                                  "DURATION",
                                  "how long a consumer has to ack a message before it is delivered "
                                  "again, such as 30s (0 = the server's default)"};
constexpr FlagSpec kDelay = {
    "delay",
    0,
    duration,
    "0",
    "DURATION",
    "copy each message to the child this long after the parent committed it, up to 8760h"};
constexpr FlagSpec kFrom = {
    "from",
    0,
    choice,
    "latest",
    "latest|earliest",
    "copy only new messages to the child, or also those that the parent still retains"};

CommandSpec topic_add_command() {
  return {
      .name = "add",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Create a topic",
      .details =
          "Prints the new topic as JSON. Settings that you omit take the server's defaults.\n\n"
          "  narad topic add orders --partitions 6 --retention 168h\n\n"
          "With --parent, the topic is a fan-out child: it gets a copy of every message that the "
          "parent commits from now on. It has the parent's partition count unless you give "
          "another, "
          "and its partitions are placed on other nodes than the parent's.\n\n"
          "  narad topic add orders-retry --parent orders --delay 10m\n"
          "  narad topic add orders-copy --parent orders --replica --from earliest",
      .flags =
          {{"partitions", 0, integer, "0", "N", "number of partitions (0 = the server's default)",
            0, kPartitionMax},
           kRetention,
           kVisibility,
           kSchema,
           kStrictSchema,
           kMaxDeliveries,
           kDeadLetterTopic,
           kRedeliveryBackoff,
           {"parent", 0, text, "", "TOPIC", "create the topic as a fan-out child of this topic"},
           kDelay,
           kFrom,
           {"replica", 0, boolean, "false", "",
            "make the child a second copy of its parent, partition by partition"},
           {"max-in-flight", 0, integer, "0", "N",
            "maximum number of delivered but unacked messages per partition (0 = the server's "
            "default)"},
           {"max-acked-ahead", 0, integer, "0", "N",
            "maximum number of acks per partition that are ahead of the oldest unacked message (0 "
            "= the server's default)"}},
      .connects = true,
      .run = topic_add};
}

CommandSpec topic_edit_command() {
  return {
      .name = "edit",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Change the settings of a topic",
      .details =
          "Changes only the settings that you give, and prints the topic as JSON. Give at "
          "least one.",
      .flags =
          {kRetention,
           kVisibility,
           {"partitions", 0, integer, "0", "N", "new number of partitions; it can only increase", 1,
            kPartitionMax},
           {"max-in-flight", 0, integer, "0", "N",
            "maximum number of delivered but unacked messages per partition", 1},
           {"max-acked-ahead", 0, integer, "0", "N",
            "maximum number of acks per partition that are ahead of the oldest unacked message", 1},
           kSchema,
           kStrictSchema,
           {"schema-base-version", 0, integer, "0", "N",
            "with --schema, fail unless the topic's current schema is version N"},
           kMaxDeliveries,
           kDeadLetterTopic,
           kRedeliveryBackoff},
      .connects = true,
      .run = topic_edit};
}

CommandSpec topic_schema_command() {
  return {.name = "schema",
          .operands = "NAME",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Show the versions of the schema of a topic as JSON",
          .flags = {{"current", 0, boolean, "false", "",
                     "print only the newest schema, or \"no schema\""}},
          .connects = true,
          .run = topic_schema};
}

CommandSpec topic_redrive_command() {
  return {.name = "redrive",
          .operands = "DLQ",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Move the messages of a dead-letter topic to another topic",
          .details =
              "Moves the unacked messages that the topic DLQ holds when the command starts, with "
              "their keys and bytes. Each message is acked only after the target has accepted it, "
              "so a failure can duplicate a message but cannot lose it.\n\n"
              "  narad topic redrive orders-dlq --to orders\n\n"
              "A message that the target refuses, for example because of its schema, is appended "
              "to DLQ again so that it does not hold up the others. If you may not produce to DLQ, "
              "it stays at its offset.\n\n"
              "The exit status is 0 if all messages were moved, and 1 otherwise.",
          .flags = {{"to", 0, text, "", "TOPIC", "topic that receives the messages (required)"}},
          .connects = true,
          .run = topic_redrive};
}

CommandSpec topic_group() {
  CommandSpec group = {
      .name = "topic", .alias = "topics", .summary = "Create, list, change and delete topics"};
  group.children = {
      topic_add_command(),
      {.name = "ls",
       .summary = "List topics",
       .flags = {{"json", 0, boolean, "false", "", "print the list as one line of JSON"}},
       .connects = true,
       .run = topic_ls},
      {.name = "info",
       .operands = "NAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Show the settings and partitions of a topic as JSON",
       .details = "The settings include the schema version and any retry settings. A partition "
                  "whose owner is down has the status owner_unavailable and zeros for its figures, "
                  "and is also named on standard error.\n\n"
                  "If the topic has replicas or is one, each partition lists its copies with their "
                  "nodes and lag.",
       .connects = true,
       .run = topic_info},
      topic_edit_command(),
      topic_schema_command(),
      topic_redrive_command(),
      {.name = "rm",
       .operands = "NAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Delete a topic and all its messages",
       .flags = {{"force", 'f', boolean, "false", "", "do not ask for confirmation"}},
       .connects = true,
       .run = topic_rm},
      {.name = "attach",
       .operands = "PARENT CHILD",
       .operands_min = 2,
       .operands_max = 2,
       .summary = "Attach a fan-out child to a topic",
       .details = "Every message that PARENT commits from now on is copied to the existing topic "
                  "CHILD, at least once. Prints the parent as JSON.\n\n"
                  "With --delay, the retention of PARENT must be at least an hour longer than the "
                  "delay, and producers can no longer write to CHILD.",
       .flags = {kDelay, kFrom},
       .connects = true,
       .run = topic_attach},
      {.name = "detach",
       .operands = "PARENT CHILD",
       .operands_min = 2,
       .operands_max = 2,
       .summary = "Detach a fan-out child from a topic",
       .details = "CHILD becomes a standalone topic and keeps its messages. Messages that have not "
                  "been copied yet, including delayed ones that are not due, are not copied.",
       .connects = true,
       .run = topic_detach},
      {.name = "children",
       .operands = "PARENT",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "List the fan-out children of a topic with their lag",
       .details = "Prints JSON. lag_messages counts the messages that have not been copied yet. "
                  "lag_complete is false while a partition of PARENT has not reported.",
       .connects = true,
       .run = topic_children},
  };
  return group;
}

// ---- messages

constexpr FlagSpec kRaw = {
    "raw",   0,  boolean,
    "false", "", "print only the payloads; text that is not JSON is printed as a JSON string"};
constexpr FlagSpec kMessageOutput = {
    "output",
    'o',
    choice,
    "text",
    "text|jsonl",
    "output format; jsonl prints each message as a line of JSON with the fields of the HTTP API, "
    "and compacts a JSON payload of several lines"};

CommandSpec pub_command() {
  return {
      .name = "pub",
      .operands = "TOPIC [MESSAGE]",
      .operands_min = 1,
      .operands_max = 2,
      .summary = "Produce a message, or one for each line of a file",
      .details =
          "Sends MESSAGE, or the contents of --file if that flag is given. If MESSAGE is "
          "omitted or is \"-\", all of standard input is sent as one message.\n\n"
          "When the command prints \"accepted\", the broker has synced the message to disk.\n\n"
          "  narad pub orders --key customer-42 '{\"order\":1}'\n\n"
          "With --lines, each line of a file or of standard input is one message, and MESSAGE "
          "is the name of the file. Lines end with LF or CRLF and hold at most 1 MiB. Empty "
          "lines and a UTF-8 byte order mark are skipped. Lines are sent in batches, as soon as "
          "they can be read. The command stops at the first line that fails, and says which "
          "lines were accepted.\n\n"
          "  narad pub orders --lines --file orders.jsonl\n"
          "  tail -f app.log | narad pub logs --lines",
      .flags = {{"key", 'k', text, "", "KEY",
                 "message key; messages with the same key go to the same partition and keep "
                 "their order, unless that partition is unavailable"},
                {"partition", 0, integer, "-1", "N", "produce to this partition", kNone,
                 kPartitionMax},
                {"file", 'f', text, "", "PATH", "read the message from this file"},
                {"lines", 0, boolean, "false", "", "send each line of the input as a message"},
                {"count", 0, integer, "1", "N", "send the message N times", 1, kCountMax},
                {"rate", 0, integer, "0", "N",
                 "with --count or --lines, send N messages per second (0 = no limit)", 0,
                 kRateMax}},
      .connects = true,
      .run = pub};
}

CommandSpec sub_command() {
  return {
      .name = "sub",
      .operands = "TOPIC",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Consume and print messages until interrupted",
      .details =
          "Prints each message and then acks it, so other consumers do not receive it. Each line "
          "shows the partition, offset, key, time and payload. A key that is not UTF-8 is shown in "
          "hex and marked (binary).\n\n"
          "With --peek, the command prints new messages as they arrive without leasing or acking "
          "them, so consumers are not affected. It fails if the owner of a partition is down.",
      .flags = {{"peek", 0, boolean, "false", "", "print messages without consuming them"},
                {"partition", 0, integer, "-1", "N", "read only this partition", kNone,
                 kPartitionMax},
                {"from", 0, integer, "-1", "OFFSET",
                 "start at this offset instead of the end (needs --peek and --partition)", kNone},
                {"count", 0, integer, "0", "N",
                 "exit after N messages (the default is to run until interrupted)", 1, kCountMax},
                kRaw,
                kMessageOutput,
                {"no-ack", 0, boolean, "false", "",
                 "do not ack; each message is delivered again after the visibility timeout, and -o "
                 "jsonl shows its receipt handle"}},
      .connects = true,
      .run = sub};
}

CommandSpec replay_command() {
  return {.name = "replay",
          .operands = "TOPIC",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Print a range of messages from a partition",
          .details =
              "Reads stored messages by offset, whether or not they were acked. Consumers are not "
              "affected. Offsets that retention has already deleted are skipped.\n\n"
              "  narad replay orders --partition 0 --from 100 --to 200",
          .flags = {{"partition", 0, integer, "-1", "N", "partition to read (required)", kNone,
                     kPartitionMax},
                    {"from", 0, integer, "-1", "OFFSET",
                     "first offset to read (-1 or omitted = the oldest stored message)", kNone},
                    {"to", 0, integer, "-1", "OFFSET",
                     "stop before this offset (-1 or omitted = the current end of the partition)",
                     kNone},
                    kRaw,
                    kMessageOutput},
          .connects = true,
          .run = replay};
}

CommandSpec bench_command() {
  return {
      .name = "bench",
      .operands = "TOPIC",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Measure produce and consume throughput and latency",
      .details =
          "Produces messages to an existing topic and, with --consume or --verify, then consumes "
          "them. The text report goes to standard error, the JSON report to standard output.\n\n"
          "By default each worker sends its next request when the previous one completes (closed "
          "loop). With --rate, requests follow a fixed schedule and latency is measured from the "
          "scheduled time, so a broker stall shows up in the results.\n\n"
          "With --verify, each message carries a unique id, and the report counts lost, duplicated "
          "and damaged messages. The topic must have no unconsumed messages.\n\n"
          "Exit status:\n\n"
          "- 0: the run finished. Without --verify, this includes runs in which requests failed.\n"
          "- 1: the run could not start, or --verify found a lost or damaged message, or --verify "
          "was given and no message was accepted.",
      .flags = {{"count", 0, integer, "10000", "N", "number of messages to produce", 1, kCountMax},
                {"size", 0, integer, "256", "BYTES", "size of each message", 1, kSizeMax},
                {"workers", 0, integer, "8", "N", "number of concurrent requests", 1,
                 kBenchWorkersMax},
                {"consume", 0, boolean, "false", "",
                 "after producing, consume and ack all messages in the topic"},
                {"batch", 0, integer, "1", "N", "messages per request", 1, client::kConsumeMax},
                {"duration", 0, duration, "0", "DURATION",
                 "stop producing after this time, or at --count if you also give that; requests "
                 "that --rate scheduled before the end are still sent"},
                {"rate", 0, integer, "0", "N",
                 "messages per second (0 = as fast as the broker responds)", 0, kRateMax},
                {"verify", 0, boolean, "false", "",
                 "check that every accepted message is delivered intact (implies --consume)"},
                kTextOutput},
      .connects = true,
      .run = bench};
}

// ---- users and contexts

CommandSpec user_group() {
  FlagSpec grant = {
      "grant",
      0,
      list,
      "",
      "ACTION[:PATTERN,...]",
      "allow produce, consume, create or admin on the matching topics; can be repeated"};
  CommandSpec group = {.name = "user", .summary = "Manage users and their permissions"};
  group.children = {
      {.name = "add",
       .operands = "USERNAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Create a user",
       .details =
           "A grant allows one action on the topics that match its patterns. A pattern is a topic "
           "name, or a prefix followed by \"*\". The actions are:\n\n"
           "- produce: send messages.\n"
           "- consume: receive and ack messages.\n"
           "- create: create topics, and change or delete those topics.\n"
           "- admin: everything. It takes no patterns, and only the built-in admin user can grant "
           "it.\n\n"
           "For example:\n\n"
           "  narad user add billing --user-password pw --grant 'produce:payments,refunds-*'",
       .flags = {{"user-password", 0, text, "", "PASSWORD",
                  "password of the new user; on a terminal, the default is to ask for it"},
                 {"user-password-stdin", 0, boolean, "false", "",
                  "read the password of the new user from a line of standard input"},
                 grant},
       .connects = true,
       .run = user_add},
      {.name = "grant",
       .operands = "USERNAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Replace the grants of a user",
       .details = "The grants that you give replace all existing ones. Without --grant, the user "
                  "loses all grants. For the syntax, see narad help user add.",
       .flags = {grant},
       .connects = true,
       .run = user_grant},
      {.name = "ls", .summary = "List users as JSON", .connects = true, .run = user_ls},
      {.name = "rm",
       .operands = "USERNAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Delete a user",
       .connects = true,
       .run = user_rm},
  };
  return group;
}

CommandSpec ctx_group() {
  CommandSpec group = {.name = "ctx",
                       .summary = "Manage saved connections (contexts)",
                       .details =
                           "A context stores a broker URL and a login under a name. Commands use "
                           "the current context unless a flag or an environment variable overrides "
                           "it. The saved password is sent only to the saved URL.\n\n"
                           "Contexts are stored in contexts.json in $NARAD_CONFIG_DIR, "
                           "$XDG_CONFIG_HOME/narad or ~/.config/narad, whichever is set first. The "
                           "file holds passwords in plain text, and only its owner can read it."};
  group.children = {
      {.name = "add",
       .operands = "NAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Save a connection as a context",
       .details = "Replaces any context with the same name. If there is no current context, the "
                  "new one becomes current.",
       .flags = {{"server", 0, text, "", "URL", "URL of the broker (required)"},
                 {"user", 0, text, "", "NAME", "username to log in with"},
                 {"password", 0, text, "", "PASSWORD", "password to log in with"},
                 kPasswordStdin,
                 kPasswordFile,
                 {"cafile", 0, text, "", "FILE",
                  "PEM file of CA certificates that verify an https:// server"}},
       .run = ctx_add},
      {.name = "select",
       .operands = "NAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Make a context the current one",
       .run = ctx_select},
      {.name = "ls", .summary = "List contexts and mark the current one", .run = ctx_ls},
      {.name = "rm",
       .operands = "NAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Delete a context",
       .run = ctx_rm},
  };
  return group;
}

// ---- cluster

CommandSpec throttle_command() {
  return {.name = "throttle",
          .operands = "[show | set RATE | clear]",
          .operands_max = 2,
          .summary = "Show or set the rate limit for moves",
          .details =
              "- show: print the current limit.\n"
              "- set RATE: set the limit, such as 50MB/s or 8MiB, or off for no limit.\n"
              "- set gentle: copy slowly, at about 10MB/s, to any node that clients write to.\n"
              "- clear: remove the setting, so that each node uses its configured "
              "moves.max_bytes_per_second again.\n\n"
              "You can omit the words show and set.\n\n"
              "RATE limits, per second, the total that each node receives for moves and, "
              "separately, the total that it sends. It overrides moves.max_bytes_per_second on "
              "every node and takes effect at once, also for moves in progress.\n\n"
              "Without a throttle, a move runs at full speed and slows down only while commits on "
              "its source or destination take longer than moves.commit_latency_target. With any "
              "rate, including off, it never slows down for clients.\n\n"
              "If the limit already had that value, the command reports that and exits 0.",
          .flags = {kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_throttle};
}

// ---- cluster

CommandSpec features_group() {
  CommandSpec group = {
      .name = "features",
      .summary = "Show the feature level and the version of each node",
      .details =
          "The feature level determines which features and formats the cluster may use. The leader "
          "raises it once every member runs a release that supports the new level. Until then, a "
          "node can still be rolled back to the older release.",
      .flags = {kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_features};
  group.children = {
      {.name = "raise",
       .summary = "Raise the feature level now",
       .details =
           "You need this only when a dead member keeps the leader from raising the level. It "
           "cannot be undone: afterwards the cluster refuses nodes that run an older release.\n\n"
           "Exit status:\n\n"
           "- 0: the level was raised, or had already been reached.\n"
           "- 1: some nodes must be upgraded first.\n"
           "- 3: the result is unknown.",
       .flags = {{"skip-dead", 0, boolean, "false", "",
                  "do not wait for dead members; they must be upgraded before they can rejoin"},
                 kOutput},
       .connects = true,
       .exit_style = ExitCodeStyle::operators,
       .run = cluster_features_raise}};
  return group;
}

CommandSpec forget_command() {
  return {.name = "forget",
          .operands = "ID",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Remove a Raft server that is not a member",
          .details =
              "A node that was added to Raft but never registered, such as a peer that was never "
              "started, may still count towards the quorum. This command removes it. It refuses a "
              "member; remove a member with narad cluster decommission.",
          .flags = {kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_members_forget};
}

CommandSpec cluster_group() {
  CommandSpec group = {
      .name = "cluster",
      .summary = "Inspect and manage the cluster",
      .details =
          "These commands print text on a terminal and JSON otherwise; use -o to choose.\n\n"
          "Exit status:\n\n"
          "- 0: success.\n"
          "- 1: the request was refused, or a check did not pass.\n"
          "- 2: usage error.\n"
          "- 3: the result is unknown, for example because the broker is unreachable.\n"
          "- 130: --watch or --wait was interrupted.",
      .exit_style = ExitCodeStyle::operators};
  group.children = {
      {.name = "members",
       .summary = "List the nodes of the cluster",
       .details = "Shows each node's status, role, partition count, disk usage and version. DATA "
                  "can be up to 30 seconds old. For a "
                  "node that is being decommissioned, it also shows the remaining work and "
                  "anything that blocks it.",
       .flags =
           {{"watch", 'w', boolean, "false", "", "keep updating until interrupted"},
            {"detail", 0, boolean, "false", "",
             "also show what each node reports about itself; JSON output always includes this"},
            kOutput},
       .children = {forget_command()},
       .connects = true,
       .exit_style = ExitCodeStyle::operators,
       .run = cluster_members},
      moves_group(),
      plan_group(),
      pin_command(),
      unpin_command(),
      disks_command(),
      decommission_command(),
      safe_to_stop_command(),
      features_group(),
      throttle_command(),
      {.name = "rebalance",
       .summary = "Start moves that spread partitions evenly over the nodes",
       .details =
           "The leader also rebalances automatically, every few seconds and when nodes join or "
           "leave. Use this command to do it now, or with --dry-run to preview the moves.",
       .flags = {{"dry-run", 0, boolean, "false", "", "show the moves without starting them"},
                 kOutput},
       .connects = true,
       .exit_style = ExitCodeStyle::operators,
       .run = cluster_rebalance},
      quarantine_command(),
      reset_partition_command(),
      {.name = "explain",
       .operands = "TOPIC PARTITION",
       .operands_min = 2,
       .operands_max = 2,
       .summary = "Explain why a partition is on its node",
       .details = "Shows the owner of the partition, whether the leader would move it and why, and "
                  "each node's partition count beside its fair share. These are the planner's "
                  "counts: a moving partition counts at its destination, and one that must stay "
                  "where it is may be left out.",
       .flags = {kOutput},
       .connects = true,
       .exit_style = ExitCodeStyle::operators,
       .run = cluster_explain},
  };
  return group;
}

// ---- running a broker

CommandSpec server_group() {
  CommandSpec group = {.name = "server",
                       .summary = "Start a development broker, or report on a running one"};
  group.children = {
      {.name = "start",
       .summary = "Start a broker in the foreground",
       .details = "With --dev, the broker listens only on 127.0.0.1, needs no login, and stores "
                  "its data in ~/.narad/data unless you give --data-dir.\n\n"
                  "Without --dev, it uses the same defaults and NARAD_* environment variables as "
                  "narad serve.",
       .flags = {{"dev", 0, boolean, "false", "",
                  "development mode: loopback only, no authentication"},
                 {"port", 0, integer, "7942", "N", "HTTP port to listen on; 0 picks a free port", 0,
                  kPortMax},
                 {"data-dir", 0, text, "", "DIR", "directory to store data in"}},
       .run = server_start},
      {.name = "report",
       .summary = "Show the message count and size of each topic",
       .details = "MESSAGES counts every message ever written to the topic, including those that "
                  "were acked or have expired. Partitions whose owner is down are left out, and "
                  "the row says how many. At most 1000 topics are listed.",
       .connects = true,
       .run = server_report},
  };
  return group;
}

CommandSpec serve_command() {
  return {
      .name = "serve",
      .operands_max = kAny,
      .summary = "Run a broker node",
      .details =
          "Settings come from the defaults, the --config file, NARAD_* environment variables and "
          "flags. Each source overrides the ones before it.\n\n"
          "Signals:\n\n"
          "- SIGTERM or SIGINT: shut down gracefully. A second signal exits immediately.\n"
          "- SIGHUP: reload the log level and the TLS certificates, and reopen the audit log.\n\n"
          "Exit status:\n\n"
          "- 0: the node shut down gracefully.\n"
          "- 1: the node failed, for example because a setting is invalid.\n"
          "- 2: usage error.\n"
          "- 74: syncing data to disk failed.\n"
          "- 77: the node was removed from its cluster, or its cluster was recovered without it.\n"
          "- 78: with --sysexits, the configuration is invalid.\n\n"
          "Under systemd, the node reports when it is listening, and feeds the watchdog.",
      .flags =
          {{"config", 0, text, "", "PATH", "JSON configuration file"},
           {"port", 0, integer, "0", "N", "HTTP port, on all interfaces (sets http.addr)", 0,
            kPortMax},
           {"addr", 0, text, "", "HOST:PORT",
            "HTTP listen address; overrides --port (sets http.addr)"},
           {"cluster-port", 0, integer, "0", "N",
            "port for traffic between nodes, on all interfaces (sets cluster.addr)", 0, kPortMax},
           {"node-id", 0, text, "", "ID",
            "name of this node in the cluster (sets cluster.node_id)"},
           {"data-dir", 0, text, "", "DIR", "directory to store data in (sets storage.data_dir)"},
           {"log-level", 0, text, "", "LEVEL", "lowest level to log: debug, info, warn or error"},
           {"log-format", 0, text, "", "FORMAT", "log format: json or text"},
           {"bootstrap", 0, boolean, "false", "",
            "create a new, separate cluster without waiting for unreachable peers; use it on one "
            "node, and only if the disks of those peers are permanently lost"},
           {"sysexits", 0, boolean, "false", "",
            "exit with status 78 instead of 1 if the configuration is invalid, so that a service "
            "manager does not restart the node"},
           {"pprof-addr", 0, text, "", "ADDR", "ignored; accepted for compatibility"}},
      .exit_style = ExitCodeStyle::operators,
      .run = serve};
}

CommandSpec make_root() {
  CommandSpec root = {.name = "narad",
                      .summary = "A message broker and its command-line client, in one binary",
                      .details =
                          "Narad accepts messages over HTTP and stores them on disk in topics. It "
                          "leases each message to one consumer at a time, and delivers it again "
                          "unless the consumer acknowledges (acks) it.\n\n"
                          "To try it, start a local broker and use it from a second terminal:\n\n"
                          "  narad server start --dev\n"
                          "  narad topic add orders\n"
                          "  narad pub orders hello\n"
                          "  narad sub orders"};
  root.children = {
      serve_command(),
      config_group(),
      server_group(),
      topic_group(),
      pub_command(),
      sub_command(),
      replay_command(),
      bench_command(),
      user_group(),
      ctx_group(),
      cluster_group(),
      fsck_group(),
      recover_group(),
      {.name = "version",
       .summary = "Print the version, and the commit that it was built from",
       .run = version},
      {.name = "completion",
       .operands = "bash|zsh|fish",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Print a shell completion script",
       .details = "To enable completion in the current bash session:\n\n"
                  "  source <(narad completion bash)",
       .run = completion},
      {.name = "help",
       .operands = "[COMMAND...]",
       .operands_max = kAny,
       .summary = "Show help for a command",
       .run = help},
      {.name = "man",
       .summary = "Print the manual page in roff format",
       .details = "To read it:\n\n"
                  "  narad man | man -l -",
       .flags = {{"dir", 0, text, "", "DIR",
                  "instead, write narad.1, one page for each command, and narad.json.5 into the "
                  "subdirectories man1 and man5 of DIR"}},
       .run = man},
  };
  return root;
}

}  // namespace

const CommandSpec& root_command() {
  static const CommandSpec kRoot = make_root();
  return kRoot;
}

const std::vector<FlagSpec>& connection_flags() {
  static const std::vector<FlagSpec> kFlags = {
      {"server", 's', text, "", "URL",
       "URL of the broker (default: NARAD_ADDR, then the current context, then "
       "http://127.0.0.1:7942)"},
      {"user", 'u', text, "", "NAME", "username (default: NARAD_USER, then the current context)"},
      {"password", 'p', text, "", "PASSWORD",
       "password (default: NARAD_PASS, the file in NARAD_PASS_FILE, the current context, then a "
       "prompt if --user is given on a terminal)"},
      kPasswordStdin,
      kPasswordFile,
      {"ctx", 0, text, "", "NAME",
       "use this context instead of the current one; refused if NARAD_ADDR, NARAD_USER, NARAD_PASS "
       "or NARAD_PASS_FILE is set"},
      {"cafile", 0, text, "", "FILE",
       "PEM file of CA certificates that verify an https:// server (default: NARAD_CAFILE, then "
       "the current context, then the system's CAs)"},
      {"timeout", 0, duration, "60s", "DURATION",
       "how long to wait for each response, in addition to the wait of a long poll; 0 selects the "
       "default"}};
  return kFlags;
}

const CommandSpec* find_child(const CommandSpec& group, std::string_view name) {
  for (const CommandSpec& child : group.children) {
    if (child.name == name || (!child.alias.empty() && child.alias == name)) return &child;
  }
  return nullptr;
}

std::string CommandPath::text() const {
  std::string out;
  for (const CommandSpec* step : steps) {
    if (!out.empty()) out += ' ';
    out += step->name;
  }
  return out;
}

}  // namespace narad::cli
