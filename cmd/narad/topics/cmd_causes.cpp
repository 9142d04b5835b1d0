// `narad topic causes`: the dead letters of a topic, counted by source and cause.
#include <algorithm>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "cmd/narad/topics/commands.h"
#include "cmd/narad/topics/filter_flags.h"
#include "cmd/narad/topics/queue_view.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

std::string cause_table(const std::vector<client::Cause>& causes) {
  if (causes.empty()) return "no messages\n";
  std::vector<Row> rows;
  rows.reserve(causes.size());
  for (const client::Cause& c : causes) {
    rows.push_back({cat(c.messages), cell_of(c.source), cell_of(c.reason), time_of_ms(c.last_at_ms),
                    cell_of(c.id),
                    c.source.empty()   ? "(not dead letters)"
                    : c.detail.empty() ? "(no reason given)"
                                       : cell_of(c.detail)});
  }
  // The detail is last, because it may be long and have spaces.
  return together(
      align({{"MESSAGES", true}, {"SOURCE"}, {"REASON"}, {"LAST"}, {"CAUSE"}, {"DETAIL"}}, rows));
}

std::string causes_json(const client::CauseSummary& summary) {
  json::Writer w;
  w.begin_object().key("causes").begin_array();
  for (const client::Cause& c : summary.causes) {
    w.begin_object().member("id", c.id).member("source", c.source).member("reason", c.reason);
    w.member("detail", c.detail).member("messages", c.messages).member("returnable", c.returnable);
    w.member("first_at_ms", c.first_at_ms).member("last_at_ms", c.last_at_ms).end_object();
  }
  w.end_array().member("other_messages", summary.other_messages);
  write_unread_partitions(w.key("unavailable_partitions"), summary.unavailable_partitions);
  return w.end_object().take();
}

Task<void> point_to_dead_letters(Session& s, std::string name) {
  const auto topic = co_await s.client.topic(name);
  if (!topic || topic.value().dead_letter_topic.empty()) co_return;
  complain(s.terminal, cat("notice: the dead letters of ", name, " are in ",
                           cell_of(topic.value().dead_letter_topic)));
}

Task<Result<int>> list_topic_causes(Session& s) {
  const std::string& name = s.args.operand(0);
  NARAD_CO_TRY(const client::MessageFilter filter, read_filter_flags(s.args));
  const auto request = [&] { return s.client.causes(name, filter); };
  NARAD_CO_TRY(auto summary, co_await despite_rate_limit<client::CauseSummary>(s, request));
  const auto limit = static_cast<std::size_t>(s.args.integer("limit"));
  for (; limit != 0 && summary.causes.size() > limit; summary.causes.pop_back())
    summary.other_messages += summary.causes.back().messages;
  if (s.args.text("output") == "json") {
    print_json(s.terminal, causes_json(summary));
  } else {
    if (!summary.causes.empty() || summary.unavailable_partitions.empty())
      print_out(s.terminal, cause_table(summary.causes));
    if (std::ranges::all_of(summary.causes, [](const auto& c) { return c.source.empty(); }))
      co_await point_to_dead_letters(s, name);
    if (summary.other_messages > 0)
      complain(s.terminal,
               cat("notice: other causes have ", counted(summary.other_messages, "message")));
    const auto first =
        std::ranges::find_if(summary.causes, [](const auto& c) { return c.returnable > 0; });
    if (first != summary.causes.end() && filter.empty() && s.terminal.out_is_terminal()) {
      print_err(
          s.terminal,
          cat("note: send one cause back with ",
              printable(shell_command("narad topic redrive", {name}, cat("--cause ", first->id)),
                        false),
              "\n"));
    }
  }
  for (const client::UnreadPartition& unread : summary.unavailable_partitions)
    complain(
        s.terminal,
        printable(cat("partition ", unread.partition, " cannot be read: ", unread.error), false));
  co_return summary.unavailable_partitions.empty() ? 0 : 1;
}

int topic_causes(const Arguments& a, Terminal& t) { return run_session(a, t, list_topic_causes); }

}  // namespace

CommandSpec topic_causes_command() {
  return {.name = "causes",
          .operands = "DLQ",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Count the dead letters of a topic by source and cause",
          .details =
              "A cause is a source, a reason, and the text that a consumer gave with its reject or "
              "its last nack. Texts that differ only in numbers, ids, addresses, paths or quoted "
              "values count as one cause, and the parts that differ are shown as *. Texts with "
              "different error codes count as different causes.\n\n"
              "  narad topic causes orders-dlq\n"
              "  narad topic peek orders-dlq --cause $cause\n"
              "  narad topic redrive orders-dlq --cause $cause\n"
              "  narad topic discard orders-dlq --cause $cause\n\n"
              "The exit status is 1 if a partition cannot be read. The others are still counted.",
          .flags = with_filter_flags(
              {{"limit", 0, FlagKind::integer, "20", "N", "list at most N causes (0 = all)"},
               kTextOutput}),
          .connects = true,
          .run = topic_causes};
}

}  // namespace narad::cli
