// `narad server report`: messages and bytes of every topic.
#include <set>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/serve/commands.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

constexpr std::size_t kTopicsMax = 1000;

std::string row(std::string_view topic, std::string_view partitions, std::string_view messages,
                std::string_view size, std::string_view owners, std::string_view role) {
  return cat(left(topic, 28), ' ', right(partitions, 6), ' ', right(messages, 12), ' ',
             right(size, 10), ' ', right(owners, 7), "  ", role, "\n");
}

struct Totals {
  std::uint64_t partitions = 0;
  std::uint64_t unavailable = 0;  // partitions that the other figures leave out
  std::uint64_t messages = 0;
  std::uint64_t bytes = 0;
  std::set<std::string> owners;
};

// Returns the last column: `role`, followed by a note if partitions were left out.
std::string with_note(std::string_view role, std::uint64_t unavailable, std::uint64_t partitions) {
  if (unavailable == 0) return std::string(role);
  return cat(role, role.empty() ? "[" : " [", unavailable, " of ", partitions,
             " partitions unavailable]");
}

// Returns the topic's line of text, and writes its figures into the open object of `w`.
std::string report_row(const client::TopicInfo& topic, Totals& totals, json::Writer& w) {
  std::uint64_t messages = 0;
  std::uint64_t bytes = 0;
  std::uint64_t unavailable = 0;
  std::set<std::string> owners;
  for (const client::PartitionStats& p : topic.stats) {
    if (!p.available()) {
      ++unavailable;
      continue;
    }
    messages += p.high_watermark.value();
    bytes += p.size_bytes;
    if (!p.owner_node.empty()) owners.insert(p.owner_node);
  }
  totals.messages += messages;
  totals.bytes += bytes;
  totals.unavailable += unavailable;
  totals.owners.insert(owners.begin(), owners.end());
  w.member("messages", messages).member("size_bytes", bytes).member("owners", owners.size());
  w.member("role", topic.role).member("partitions_unavailable", unavailable);
  return row(topic.name, cat(topic.partitions), cat(messages), short_bytes(bytes),
             cat(owners.size()), with_note(topic.role, unavailable, topic.partitions));
}

Task<Result<int>> run_report(Session& s) {
  // A page may be short or empty if the server hides the topics that the user may not read.
  NARAD_CO_TRY(auto topics, co_await s.client.all_topics());
  if (topics.size() > kTopicsMax) {
    complain(s.terminal, cat("the report covers only the first ", kTopicsMax, " of ", topics.size(),
                             " topics"));
    topics.resize(kTopicsMax);
  }
  const bool as_json = s.args.text("output") == "json";
  if (topics.empty() && !as_json) {
    s.terminal.out("no topics\n");
    co_return 0;
  }
  std::string header = row("TOPIC", "PARTS", "MESSAGES", "SIZE", "OWNERS", "ROLE");
  std::string out;
  Totals totals;
  json::Writer w;
  w.begin_array();
  for (const client::TopicInfo& listed : topics) {
    totals.partitions += listed.partitions;
    auto topic = co_await s.client.topic(listed.name);
    w.begin_object().member("name", listed.name).member("partitions", listed.partitions);
    if (topic) {
      out += report_row(topic.value(), totals, w);
    } else {
      totals.unavailable += listed.partitions;
      out += cat(left(listed.name, 28), " (stats unavailable: ", topic.error().text(), ")\n");
      w.member("partitions_unavailable", listed.partitions).member("error", topic.error().text());
    }
    w.end_object();
  }
  if (as_json) {
    print_json(s.terminal, w.end_array().take());
    co_return 0;
  }
  out += row("total", cat(totals.partitions), cat(totals.messages), short_bytes(totals.bytes),
             cat(totals.owners.size()), with_note("", totals.unavailable, totals.partitions));
  s.terminal.out(s.terminal.faint(header));
  print_out(s.terminal, out);
  co_return 0;
}

int server_report(const Arguments& a, Terminal& t) { return run_session(a, t, run_report); }

}  // namespace

CommandSpec server_report_command() {
  return {.name = "report",
          .summary = "Show the message count and size of each topic",
          .details =
              "MESSAGES counts every message ever written to the topic, including those that "
              "were acked or have expired. Partitions whose owner is down are left out, and "
              "the row says how many. At most 1000 topics are listed.",
          .flags = {kTextOutput},
          .connects = true,
          .run = server_report};
}

}  // namespace narad::cli
