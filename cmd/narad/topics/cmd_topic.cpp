#include <map>

#include "cmd/narad/common/file.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/loss_consent.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/common/view_parts.h"
#include "cmd/narad/topics/commands.h"
#include "cmd/narad/topics/fanout_notes.h"
#include "cmd/narad/topics/job_queue.h"
#include "cmd/narad/topics/loss_questions.h"
#include "cmd/narad/topics/queue_view.h"
#include "cmd/narad/topics/replication_notes.h"
#include "cmd/narad/topics/setting_flags.h"
#include "cmd/narad/topics/tiering_notes.h"
#include "internal/core/model/topics/topic.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"
#include "pkg/json/relaxed.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

using http::Method;

std::string topic_path(std::string_view topic, std::string_view rest = {}) {
  return cat("/v1/topics/", http::encode_component(topic), rest);
}

// Returns --delay in milliseconds, rounded up so that no message is delivered early.
std::int64_t delay_millis(const Arguments& args) {
  return std::chrono::ceil<std::chrono::milliseconds>(args.duration("delay")).count();
}

// Returns the JSON text that --schema gives directly, as @FILE or as "-", or "" without the flag.
Result<std::string> read_schema(const Session& s) {
  if (!s.args.given("schema")) return std::string();
  std::string text = s.args.text("schema");
  if (text == "-") {
    NARAD_TRY(text, s.terminal.read_all(client::kMessageBytesMax));
  } else if (text.starts_with('@')) {
    NARAD_TRY(text, read_whole(text.substr(1), client::kMessageBytesMax));
  }
  const Result<std::string> strict = json::relaxed_to_json(text, json::kPayloadDepthMax);
  if (!strict) {
    return refuse(cat("--schema is not valid JSON: ", strict.error().text(),
                      "; give a JSON Schema, @FILE, or - for standard input"));
  }
  return json::compact(strict.value()).value_or(strict.value());
}

Result<void> check_delay_flag(const Arguments& args) {
  if (delay_millis(args) > kFanoutDelayMillisMax) return refuse("--delay must be at most 365d");
  return ok();
}

void print_topic_warnings(Session& s, std::string topic_json) {
  const auto topic = client::decode_topic(std::move(topic_json));
  if (topic) s.terminal.err(topic_warnings(topic.value()));
}

Task<Result<int>> print_existing_topic(Session& s) {
  NARAD_CO_TRY(const std::string existing, co_await s.client.topic_json(s.args.operand(0)));
  print_data(s, existing);
  complain(s.terminal,
           cat("notice: topic ", s.args.operand(0), " exists; its settings are unchanged"));
  co_return 0;
}

Task<Result<int>> handle_refused_creation(Session& s, Error refusal) {
  if (refusal.code() != Errc::conflict || !s.args.flag("if-not-exists")) co_return refusal;
  // Other conflicts leave no such topic.
  const Result<int> printed = co_await print_existing_topic(s);
  co_return !printed && printed.error().code() == Errc::not_found ? refusal : printed;
}

// The same for --jobs. Another run may have created the queue meanwhile.
Task<Result<int>> handle_refused_job_queue(Session& s, Error refusal) {
  if (refusal.code() != Errc::conflict) co_return refusal;
  NARAD_CO_TRY(const bool is_complete, co_await is_job_queue_complete(s));
  if (!is_complete) co_return refusal;
  co_return co_await print_existing_topic(s);
}

Task<Result<int>> create_topic(Session& s) {
  NARAD_CO_TRY(check_delay_flag(s.args));
  NARAD_CO_TRY(check_setting_flags(s.args));
  NARAD_CO_TRY(const std::string schema, read_schema(s));
  json::Writer w;
  w.begin_object().member("name", s.args.operand(0));
  if (s.args.integer("partitions") > 0) w.member("partitions", s.args.integer("partitions"));
  write_setting_flags(w, s.args, TopicCommand::add);
  if (!schema.empty()) w.key("schema").raw(schema);
  std::string parent = s.args.text("parent");
  if (!parent.empty()) w.member("parent", parent);
  const std::int64_t delay_ms = delay_millis(s.args);
  if (delay_ms > 0) w.member("fanout_delay_ms", delay_ms);
  if (s.args.text("from") == "earliest") w.member("from", "earliest");
  if (s.args.flag("replica")) w.member("replica", true);
  w.end_object();
  if (parent.empty()) {
    if (delay_ms > 0) co_return refuse("--delay needs --parent");
    if (s.args.given("from")) co_return refuse("--from needs --parent");
    if (s.args.flag("replica")) co_return refuse("--replica needs --parent");
  }
  std::string body = w.take();
  Result<client::Answer> created = client::Answer();
  if (s.args.flag("jobs")) {
    NARAD_CO_TRY(const bool is_complete, co_await is_job_queue_complete(s));
    if (is_complete) co_return co_await print_existing_topic(s);
    created = co_await add_job_queue(s, std::move(body));
    if (!created) co_return co_await handle_refused_job_queue(s, created.error());
  } else {
    created = co_await s.client.call(client::kCreated, Method::post, "/v1/topics", std::move(body),
                                     "application/json");
    if (!created) co_return co_await handle_refused_creation(s, created.error());
  }
  client::Answer& answer = created.value();
  print_data(s, answer.body);
  print_topic_warnings(s, answer.body);
  if (s.args.integer("replication-factor") == 0)
    s.terminal.err(co_await one_copy_note(s.client, answer.body));
  if (s.args.flag("replica") && s.args.text("from") != "earliest") {
    s.terminal.err(late_replica_note(std::move(answer.body)));
  }
  co_return 0;
}

Task<Result<int>> add_topic(Session& s) {
  if (!s.args.flag("jobs")) co_return co_await create_topic(s);
  NARAD_CO_TRY(const Arguments args, with_job_settings(s.args));
  Session for_jobs{args, s.terminal, s.env, s.client, s.login};
  NARAD_CO_TRY(const int status, co_await create_topic(for_jobs));
  print_err(s.terminal, co_await job_queue_note(for_jobs));
  co_return status;
}

std::string role_text(const client::TopicInfo& t, bool for_terminal) {
  std::string text = t.role == "parent" ? "parent" : "-";
  const std::string_view replica = for_terminal ? "replica topic of " : "replica of ";
  if (!t.parent.empty()) text = cat(t.replica ? replica : "child of ", t.parent);
  if (const std::chrono::milliseconds delay(t.fanout_delay_ms); delay.count() > 0)
    text += cat(" (delay ", for_terminal ? readable_duration(delay) : format_duration(delay), ")");
  if (t.deduplication_window_ms != 0) text += t.ordered ? " (ordered)" : " (deduplicated)";
  if (t.is_protected) text += " (protected)";
  return t.paused ? text + " (paused)" : text;
}

std::vector<std::string> topic_table(const std::vector<client::TopicInfo>& topics,
                                     std::map<std::string, client::Backlog> sizes) {
  std::vector<Row> rows;
  for (const client::TopicInfo& t : topics) {
    const client::Backlog& size = sizes[t.name];
    rows.push_back(
        {cell_of(t.name), cat(t.partitions), cat(std::max<std::int64_t>(t.replication_factor, 1)),
         t.retention_ms <= 0 ? "forever"
                             : readable_duration(std::chrono::milliseconds(t.retention_ms)),
         unfinished_text(size), finished_text(size), cell_of(t.dead_letter_topic),
         cell_of(role_text(t, true)) + (size.full.empty() ? "" : " (full)")});
  }
  return align({{"NAME"},
                {"PARTITIONS", true},
                {"COPIES", true},
                {"RETENTION", true},
                {"UNFINISHED", true},
                {"FINISHED", true},
                {"DEAD LETTERS"},
                {"ROLE"}},
               rows);
}

std::string topic_row(std::string_view name, std::string_view partitions,
                      std::string_view retention, std::string_view role) {
  return cat(left(name, 32), ' ', right(partitions, 10), ' ', right(retention, 12), "  ", role);
}

std::string topics_json(const std::vector<client::TopicInfo>& topics) {
  json::Writer w;
  w.begin_array();
  for (const client::TopicInfo& t : topics) {
    w.begin_object().member("name", t.name).member("partitions", t.partitions);
    w.member("retention_ms", t.retention_ms).member("role", t.role).member("parent", t.parent);
    w.member("fanout_delay_ms", t.fanout_delay_ms);
    if (t.replica) w.member("replica", true);
    if (t.local_retention_ms != 0) w.member("local_retention_ms", t.local_retention_ms);
    if (t.paused) w.member("paused", true);
    if (t.is_protected) w.member("protected", true);
    if (t.deduplication_window_ms != 0)
      w.member("deduplication_window_ms", t.deduplication_window_ms);
    if (t.ordered) w.member("ordered", true);
    w.end_object();
  }
  w.end_array();
  return cat(w.take(), "\n");
}

bool lists_as_json(const Arguments& args) {
  return args.flag("json") || args.text("output") == "json";
}

Task<Result<int>> list_backlogs(Session& s) {
  NARAD_CO_TRY(const auto backlogs, co_await s.client.backlogs());
  print_out(s.terminal, lists_as_json(s.args)
                            ? backlogs_json(backlogs)
                            : backlog_table(backlogs, s.terminal.out_is_terminal()));
  co_return 0;
}

// Returns the backlogs by topic, or none if the server cannot divide their sizes.
Task<std::map<std::string, client::Backlog>> sizes_of_topics(Session& s) {
  std::map<std::string, client::Backlog> sizes;
  const auto backlogs = co_await s.client.backlogs();
  if (!backlogs) co_return sizes;
  for (const client::Backlog& backlog : backlogs.value()) {
    if (backlog.finished_bytes) sizes[backlog.topic] = backlog;
  }
  co_return sizes;
}

Task<Result<int>> list_topics(Session& s) {
  if (s.args.flag("backlog")) co_return co_await list_backlogs(s);
  NARAD_CO_TRY(auto topics, co_await s.client.all_topics());
  if (lists_as_json(s.args)) {
    // Scripts rely on the "null" of --json.
    print_out(s.terminal, topics.empty() && s.args.flag("json") ? "null\n" : topics_json(topics));
    co_return 0;
  }
  if (topics.empty()) {
    s.terminal.out("no topics\n");
    co_return 0;
  }
  if (s.terminal.out_is_terminal()) {
    const std::vector<std::string> lines = topic_table(topics, co_await sizes_of_topics(s));
    s.terminal.out(cat(s.terminal.faint(lines.front()), "\n"));
    print_out(s.terminal, together({lines.begin() + 1, lines.end()}));
    co_return 0;
  }
  // Scripts rely on these columns.
  std::string out = topic_row("NAME", "PARTITIONS", "RETENTION", "ROLE") + '\n';
  for (const client::TopicInfo& t : topics)
    out +=
        topic_row(t.name, cat(t.partitions), retention_text(t.retention_ms), role_text(t, false)) +
        '\n';
  print_out(s.terminal, out);
  co_return 0;
}

// The notes go to standard error, so that standard output is only the server's JSON.
Task<Result<int>> info(Session& s) {
  NARAD_CO_TRY(auto body, co_await s.client.topic_json(s.args.operand(0)));
  print_data(s, body);
  NARAD_CO_TRY(const auto topic, client::decode_topic(std::move(body)));
  for (const client::PartitionStats& p : topic.stats) {
    if (!p.available()) complain(s.terminal, unavailable_text(topic.name, p));
  }
  s.terminal.err(topic_warnings(topic));
  s.terminal.err(paused_note(topic));
  s.terminal.err(backlog_note(topic));
  s.terminal.err(out_of_sync_note(topic));
  s.terminal.err(tiering_note(topic));
  if (topic.dead_letter_topic_deleted) {
    complain(s.terminal,
             cat("the dead-letter topic ", topic.dead_letter_topic,
                 " was deleted, so messages that have used up their deliveries stay in ",
                 topic.name, "; set one with ",
                 shell_command("narad topic edit", {topic.name}, "--dead-letter-topic NAME")));
  }
  co_return 0;
}

Task<Result<int>> show_schema(Session& s) {
  if (!s.args.flag("current")) {
    co_return co_await print_response(s, client::kOk, Method::get,
                                      topic_path(s.args.operand(0), "/schema"));
  }
  NARAD_CO_TRY(const auto versions, co_await s.client.schema_history(s.args.operand(0)));
  print_data(s, versions.empty() ? "no schema\n" : versions.back().schema);
  co_return 0;
}

std::string edit_body(const Arguments& args, std::string_view schema) {
  json::Writer w;
  w.begin_object();
  if (args.given("partitions")) w.member("partitions", args.integer("partitions"));
  write_setting_flags(w, args, TopicCommand::edit);
  if (!schema.empty()) w.key("schema").raw(schema);
  if (args.given("schema-base-version")) {
    w.member("schema_base_version", args.integer("schema-base-version"));
  }
  w.end_object();
  return w.take();
}

Task<Result<int>> edit(Session& s) {
  if (s.args.given("schema-base-version") && !s.args.given("schema")) {
    co_return refuse("--schema-base-version needs --schema");
  }
  NARAD_CO_TRY(check_setting_flags(s.args));
  NARAD_CO_TRY(const std::string schema, read_schema(s));
  std::string body = edit_body(s.args, schema);
  if (body == "{}")
    co_return refuse("nothing to change: give a setting; see narad help topic edit");
  const std::string target = topic_path(s.args.operand(0));
  if (s.args.flag("dry-run")) {
    NARAD_CO_TRY(const client::Answer preview, co_await dry_run_edit(s, target, std::move(body)));
    print_data(s, preview.body);
    print_topic_warnings(s, preview.body);
    co_return 0;
  }
  LossConsent consent(s, cat("change topic ", s.args.operand(0)), s.args.flag("yes"));
  NARAD_CO_TRY(co_await confirm_retention(s, consent, target, body));
  NARAD_CO_TRY(client::Answer answer,
               co_await consent.call(client::kOk, Method::patch, target, std::move(body)));
  print_data(s, answer.body);
  print_topic_warnings(s, answer.body);
  if (s.args.given("retention")) {
    s.terminal.err(co_await shorter_replicas_note(s.client, std::move(answer.body)));
  }
  co_return 0;
}

Task<Result<int>> remove_topic(Session& s) {
  const std::string& name = s.args.operand(0);
  s.terminal.err(co_await dependants_note(s.client, name));
  LossConsent consent(s, cat("delete topic ", name), s.args.flag("yes") || s.args.flag("force"));
  if (!consent.is_given()) {
    s.terminal.err(co_await children_note(s.client, name));
    print_out(s.terminal, co_await deletion_question(s));
    std::string answer = s.terminal.read_line();
    if (answer != "y" && answer != "Y" && answer != "yes") co_return refuse("aborted");
  }
  NARAD_CO_TRY(const client::Answer deleted,
               co_await consent.call(client::kNoContent, Method::delete_, topic_path(name)));
  s.terminal.out(cat("deleted ", name, "\n"));
  if (!deleted.unconfirmed_nodes.empty()) {
    print_err(s.terminal,
              cat("warning: these nodes did not confirm the deletion, and may accept and then "
                  "discard messages for this name until they reach the leader again: ",
                  printable(deleted.unconfirmed_nodes, false), "\n"));
  }
  co_return 0;
}

Task<Result<int>> attach(Session& s) {
  NARAD_CO_TRY(check_delay_flag(s.args));
  std::string body = client::encode_attach(
      s.args.operand(1), {delay_millis(s.args), s.args.text("from") == "earliest"});
  co_return co_await print_response(s, client::kOk, Method::post,
                                    topic_path(s.args.operand(0), "/children"), std::move(body));
}

Task<Result<int>> detach(Session& s) {
  std::string child = http::encode_component(s.args.operand(1));
  std::string target = topic_path(s.args.operand(0), cat("/children/", child));
  LossConsent consent(s, cat("detach ", s.args.operand(1), " from ", s.args.operand(0)),
                      s.args.flag("yes"));
  NARAD_CO_TRY(co_await consent.call(client::kNoContent, Method::delete_, std::move(target)));
  co_return 0;
}

Task<Result<int>> children(Session& s) {
  return print_response(s, client::kOk, Method::get, topic_path(s.args.operand(0), "/children"));
}

int topic_add(const Arguments& a, Terminal& t) { return run_session(a, t, add_topic); }
int topic_ls(const Arguments& a, Terminal& t) { return run_session(a, t, list_topics); }
int topic_info(const Arguments& a, Terminal& t) { return run_session(a, t, info); }
int topic_schema(const Arguments& a, Terminal& t) { return run_session(a, t, show_schema); }
int topic_edit(const Arguments& a, Terminal& t) { return run_session(a, t, edit); }
int topic_rm(const Arguments& a, Terminal& t) { return run_session(a, t, remove_topic); }
int topic_attach(const Arguments& a, Terminal& t) { return run_session(a, t, attach); }
int topic_detach(const Arguments& a, Terminal& t) { return run_session(a, t, detach); }
int topic_children(const Arguments& a, Terminal& t) { return run_session(a, t, children); }

// Every new schema is strict.
constexpr FlagSpec kStrictSchema = {"strict-schema", 0, FlagKind::boolean, "false"};
constexpr FlagSpec kSchema = {
    "schema",
    0,
    FlagKind::text,
    "",
    "SCHEMA",
    "JSON Schema that every message must match: the JSON text, @FILE, or - for standard input"};
constexpr FlagSpec kDelay = {
    "delay",
    0,
    FlagKind::duration,
    "0",
    "DURATION",
    "copy each message to the child this long after the parent committed it, up to 365d"};
constexpr FlagSpec kFrom = {
    "from",
    0,
    FlagKind::choice,
    "latest",
    "latest|earliest",
    "copy only new messages to the child, or also those that the parent still retains"};

CommandSpec topic_add_command() {
  using enum FlagKind;
  return {
      .name = "add",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Create a topic",
      .details =
          "Prints the new topic. Settings that you omit take the server's defaults. With those, "
          "unsettled messages stay forever, and finished work is freed after 1h.\n\n"
          "  narad topic add orders --partitions 6\n\n"
          "With --jobs, the topic is a job queue, which sets failing jobs aside. The command "
          "creates the dead-letter topic NAME-dead first, and then NAME with 10 deliveries and a "
          "backoff of 1s that triples up to 1h. Both get a retention of forever, and free finished "
          "work after 1h. Other flags override these choices. --retention, --keep-acked, "
          "--replication-factor and --min-in-sync apply to both topics. The command fails if "
          "either topic exists with other settings. With --if-not-exists and an existing queue, it "
          "compares only their retention and the name of the dead-letter topic. After an "
          "interruption, repeat the command.\n\n"
          "  narad topic add mail --jobs\n\n"
          "In a cluster, a topic has three copies by default, and survives a lost disk.\n\n"
          "With --deduplication-window or --ordered, the partition count is fixed.\n\n"
          "  narad topic add payments --ordered --partitions 12\n\n"
          "With --local-retention, the topic is tiered: older messages are kept only in the object "
          "store that the nodes' tiering.store names. --retention still says how long a message is "
          "kept in all.\n\n"
          "  narad topic add events --retention 90d --local-retention 1h\n\n"
          "With --parent, the topic is a fan-out child: it gets a copy of every message that the "
          "parent commits from now on. It has the parent's partition count unless you give "
          "another, "
          "and its partitions are placed on other nodes than the parent's.\n\n"
          "  narad topic add orders-retry --parent orders --delay 10m\n"
          "  narad topic add orders-copy --parent orders --replica --from earliest",
      .flags = with_setting_flags(
          TopicCommand::add,
          {"partitions", 0, integer, "0", "N", "number of partitions (0 = the server's default)", 0,
           kPartitionMax},
          {{"jobs", 0, boolean, "false", "", "create a job queue with its dead-letter topic"},
           kSchema,
           {"parent", 0, text, "", "TOPIC", "create the topic as a fan-out child of this topic"},
           kDelay,
           kFrom,
           {"replica", 0, boolean, "false", "",
            "make the child a replica topic, which copies its parent partition by partition"},
           {"if-not-exists", 0, boolean, "false", "",
            "if the topic exists, print it and succeed; its settings are not changed, and only "
            "--jobs compares any"},
           kOutput}),
      .retired_flags = {kStrictSchema},
      .connects = true,
      .run = topic_add};
}

CommandSpec topic_edit_command() {
  using enum FlagKind;
  return {
      .name = "edit",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Change the settings of a topic",
      .details =
          "Changes only the settings that you give, and prints the topic. Give at "
          "least one. Warnings go to standard error.\n\n"
          "A shorter retention and --fanout-only can give up unsettled messages. If they would, or "
          "if that is unknown, the command shows the count, and asks on a terminal. Otherwise it "
          "fails unless you give --yes.\n\n"
          "--local-retention off stops the uploads of a tiered topic. The messages in the object "
          "store stay readable until they expire.\n\n"
          "After --replication-factor, the cluster adds or removes replicas in the background; "
          "narad cluster moves shows them. "
          "A topic that had one copy gets a min_in_sync of 2 once every partition has two replicas "
          "in sync.",
      .flags = with_setting_flags(
          TopicCommand::edit,
          {"partitions", 0, integer, "0", "N", "new number of partitions; it can only increase", 1,
           kPartitionMax},
          {kSchema,
           {"schema-base-version", 0, integer, "0", "N",
            "with --schema, fail unless the topic's current schema is version N"},
           {"dry-run", 0, boolean, "false", "",
            "print the topic as it would be, and the warnings, without changing it"},
           kYes,
           kOutput}),
      .retired_flags = {kStrictSchema},
      .connects = true,
      .run = topic_edit};
}

CommandSpec topic_ls_command() {
  using enum FlagKind;
  return {.name = "ls",
          .summary = "List topics",
          .details =
              "In a terminal, the list also shows the copies and the dead-letter topic. It also "
              "divides the size of one copy of each topic into unfinished and finished work. For a "
              "script, use --backlog --output json.",
          .flags =
              {{"backlog", 0, boolean, "false", "",
                "show how many messages are ready, leased and delayed, the rates and the number of "
                "consumers, instead of the settings"},
               {"json", 0, boolean, "false", "",
                "like --output json, but an empty list of topics is null"},
               kTextOutput},
          .connects = true,
          .run = topic_ls};
}

CommandSpec topic_info_command() {
  return {
      .name = "info",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Show the settings and partitions of a topic",
      .details =
          "The settings include the schema version and any retry settings. A partition whose owner "
          "is down has the status owner_unavailable, and its figures are zero. The command names "
          "such partitions on standard error. It also reports a pause, the totals of a backlog, "
          "and any warnings about the settings there.\n\n"
          "In a replicated topic, each partition lists its replica_nodes and "
          "in_sync_nodes. Nodes that are out of sync are named on standard error.\n\n"
          "In a tiered topic, size_bytes counts the local segments and remote_bytes those in "
          "the object store. upload_lag_bytes and upload_lag_ms describe the sealed segments "
          "that are not uploaded yet. The totals go to standard error.\n\n"
          "If the topic has replica topics or is one, each partition lists its copies with their "
          "nodes and lag.",
      .flags = {kOutput},
      .connects = true,
      .run = topic_info};
}

CommandSpec topic_schema_command() {
  using enum FlagKind;
  return {.name = "schema",
          .operands = "NAME",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Show the versions of the schema of a topic",
          .flags = {{"current", 0, boolean, "false", "",
                     "print only the newest schema, or \"no schema\""},
                    kJsonOutput},
          .connects = true,
          .run = topic_schema};
}

CommandSpec topic_rm_command() {
  return {.name = "rm",
          .operands = "NAME",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Delete a topic and all its messages",
          .details =
              "Before it asks for confirmation, the command names the topic's children, its "
              "parent if it is a replica topic, and the topics that send their dead letters to "
              "it. The question names the server, and counts the unsettled messages.\n\n"
              "If one of its children still lacks messages, a second question counts those. "
              "Without a terminal, that needs --yes.",
          .flags = {kYes, kForceAsYes},
          .connects = true,
          .run = topic_rm};
}

}  // namespace

CommandSpec topic_group() {
  CommandSpec group = {
      .name = "topic", .alias = "topics", .summary = "Create, list, change and delete topics"};
  group.children = {
      topic_add_command(),
      topic_ls_command(),
      topic_info_command(),
      topic_edit_command(),
      topic_schema_command(),
      topic_peek_command(),
      topic_causes_command(),
      topic_message_command(),
      topic_delete_message_command(),
      topic_reschedule_command(),
      topic_pause_command(),
      topic_resume_command(),
      topic_consumers_command(),
      topic_keys_command(),
      topic_purge_command(),
      topic_discard_command(),
      topic_redrive_command(),
      topic_rm_command(),
      {.name = "attach",
       .operands = "PARENT CHILD",
       .operands_min = 2,
       .operands_max = 2,
       .summary = "Attach a fan-out child to a topic",
       .details = "Every message that PARENT commits from now on is copied to the existing topic "
                  "CHILD, at least once. Prints the parent.\n\n"
                  "With --delay, the retention of PARENT must be at least an hour longer than the "
                  "delay, and producers can no longer write to CHILD.",
       .flags = {kDelay, kFrom, kOutput},
       .connects = true,
       .run = topic_attach},
      {.name = "detach",
       .operands = "PARENT CHILD",
       .operands_min = 2,
       .operands_max = 2,
       .summary = "Detach a fan-out child from a topic",
       .details =
           "CHILD becomes a standalone topic and keeps its messages. Messages that have not "
           "been copied yet, including delayed ones that are not due, are not copied. "
           "If there are any, or if that is unknown, the command shows their count, and asks "
           "on a terminal. Otherwise it fails unless you give --yes.",
       .flags = {kYes},
       .connects = true,
       .run = topic_detach},
      {.name = "children",
       .operands = "PARENT",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "List the fan-out children of a topic with their lag",
       .details = "lag_messages counts the messages that have not been copied yet. "
                  "lag_complete is false while a partition of PARENT has not reported.",
       .flags = {kOutput},
       .connects = true,
       .run = topic_children},
  };
  return group;
}

}  // namespace narad::cli
