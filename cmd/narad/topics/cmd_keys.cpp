// `narad topic keys`: the keys of a fair topic that have the most messages.
#include <string>
#include <vector>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "cmd/narad/topics/commands.h"
#include "cmd/narad/topics/queue_view.h"
#include "internal/core/model/queues/fairness.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

std::string key_table(const client::KeyList& list) {
  if (list.keys.empty()) return "no keys with unsettled messages\n";
  std::vector<Row> rows;
  for (const client::KeyLoad& load : list.keys) {
    rows.push_back(
        {cat(load.partition), cat(load.waiting), cat(load.in_flight), cat(load.delayed),
         load.limits_reached.empty() ? "-" : printable(joined(load.limits_reached), false),
         load.key.empty() ? "(no key)" : printable(load.key, false)});
  }
  // The key is last, because it may be long and have spaces.
  const std::vector<Column> columns = {{"PARTITION", true}, {"WAITING", true}, {"IN FLIGHT", true},
                                       {"DELAYED", true},   {"HELD BY"},       {"KEY"}};
  return together(align(columns, rows));
}

std::string key_list_json(const client::KeyList& list) {
  json::Writer w;
  w.begin_object().key("keys").begin_array();
  for (const client::KeyLoad& load : list.keys) {
    w.begin_object();
    if (!is_utf8(load.key)) {
      w.member("key", to_base64(as_bytes(load.key)));
      w.member("key_encoding", std::string_view("base64"));
    } else if (!load.key.empty()) {
      w.member("key", load.key);
    }
    w.member("partition", load.partition).member("waiting", load.waiting);
    w.member("in_flight", load.in_flight).member("delayed", load.delayed);
    w.key("limits_reached").begin_array();
    for (const std::string& limit : load.limits_reached) w.value(limit);
    w.end_array().end_object();
  }
  w.end_array().member("total_keys", list.total_keys);
  w.member("unscanned_messages", list.unscanned_messages);
  write_unread_partitions(w.key("unavailable_partitions"), list.unavailable_partitions);
  return w.end_object().take();
}

Task<Result<int>> list_topic_keys(Session& s) {
  const client::KeysOptions options{static_cast<std::uint32_t>(s.args.integer("limit")),
                                    s.args.text("sort") == "in-flight"};
  const auto request = [&] { return s.client.keys(s.args.operand(0), options); };
  NARAD_CO_TRY(const auto list, co_await despite_rate_limit<client::KeyList>(s, request));
  if (s.args.text("output") == "json") {
    print_json(s.terminal, key_list_json(list));
  } else {
    print_out(s.terminal, key_table(list));
    if (list.total_keys > list.keys.size())
      complain(s.terminal,
               cat("notice: these are ", list.keys.size(), " of ", list.total_keys, " keys"));
  }
  if (list.unscanned_messages > 0) {
    complain(s.terminal, cat("notice: the keys of ", counted(list.unscanned_messages, "message"),
                             " are not known yet"));
  }
  for (const client::UnreadPartition& unread : list.unavailable_partitions) {
    complain(s.terminal, printable(cat("partition ", unread.partition,
                                       " did not report its keys: ", unread.error),
                                   false));
  }
  co_return list.unavailable_partitions.empty() ? 0 : 1;
}

int topic_keys(const Arguments& a, Terminal& t) { return run_session(a, t, list_topic_keys); }

}  // namespace

CommandSpec topic_keys_command() {
  using enum FlagKind;
  return {.name = "keys",
          .operands = "TOPIC",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "List the keys of a fair topic that have the most messages",
          .details =
              "WAITING counts the messages that are ready, including those that a limit holds "
              "back. HELD BY names those limits. DELAYED counts those that wait for a delay, a "
              "backoff or the dead-letter topic. The messages without a key have one line for each "
              "partition. The command needs a consume grant.\n\n"
              "The exit status is 1 if a partition does not report. The keys of the others are "
              "still listed.",
          .flags = {{"limit", 0, integer, "20", "N", "list at most N keys", 1, kListedKeysMax},
                    {"sort", 0, choice, "waiting", "waiting|in-flight",
                     "the count by which the keys are chosen and sorted"},
                    kTextOutput},
          .connects = true,
          .run = topic_keys};
}

}  // namespace narad::cli
