#include "cmd/narad/topics/queue_view.h"

#include <algorithm>
#include <cmath>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

std::string dead_letter_text(const client::DeadLetter& origin) {
  std::string text =
      cat("dead letter of ", origin.topic, " [p", origin.partition, " @", origin.offset,
          "]: ", origin.reason, " after ", counted(origin.deliveries, "delivery", "deliveries"),
          ", first produced ", time_of_ms(origin.produced_at_ms));
  return origin.detail.empty() ? text : cat(text, ", reason: ", origin.detail);
}

// Returns the rate with one decimal, or "-" if it is unknown.
std::string per_second_text(std::optional<double> rate) {
  if (!rate) return "-";
  const auto tenths = static_cast<std::uint64_t>(std::round(std::clamp(*rate, 0.0, 1e15) * 10));
  return cat(tenths / 10, '.', tenths % 10);
}

std::string size_cell(const client::Backlog& backlog, std::uint64_t bytes) {
  return cat(backlog.complete() ? "" : ">=", format_bytes(bytes));
}

}  // namespace

std::string time_of_ms(std::int64_t unix_ms) {
  constexpr std::int64_t kLastSecond = 253'402'300'799;  // of the year 9999
  return time_text(std::clamp<std::int64_t>(unix_ms / 1000, 0, kLastSecond));
}

std::string cell_of(std::string_view text) { return text.empty() ? "-" : printable(text, false); }

void write_unread_partitions(json::Writer& w, const std::vector<client::UnreadPartition>& unread) {
  w.begin_array();
  for (const client::UnreadPartition& one : unread)
    w.begin_object().member("partition", one.partition).member("error", one.error).end_object();
  w.end_array();
}

std::optional<double> parse_backoff_multiplier(std::string_view text) {
  const std::size_t point = std::min(text.find('.'), text.size());
  std::string decimals(text.substr(std::min(point + 1, text.size())));
  if (decimals.size() > 2 || text.ends_with('.')) return std::nullopt;
  decimals.resize(2, '0');
  const auto percent = parse_number<std::uint32_t>(cat(text.substr(0, point), decimals));
  if (!percent || *percent < 100 || *percent > 10'000) return std::nullopt;
  return *percent / 100.0;
}

std::string topic_warnings(const client::TopicInfo& topic) {
  std::string out;
  for (const std::string& warning : topic.warnings) {
    out += cat("warning: ", printable(warning, false), "\n");
  }
  return out;
}

std::string paused_note(const client::TopicInfo& topic) {
  if (!topic.paused) return "";
  return cat("note: the topic is paused, so it delivers no messages until ",
             printable(shell_command("narad topic resume", {topic.name}), false), "\n");
}

std::string backlog_note(const client::TopicInfo& topic) {
  const client::Backlog backlog = client::backlog_of(topic);
  if (backlog.messages == 0 && !topic.partial) return "";
  return cat("note: backlog: ", backlog_text(backlog), "\n");
}

std::string unfinished_text(const client::Backlog& b) {
  if (!b.finished_bytes) return "-";
  return size_cell(b, b.size_bytes - std::min(b.size_bytes, *b.finished_bytes));
}

std::string finished_text(const client::Backlog& b) {
  return b.finished_bytes ? size_cell(b, *b.finished_bytes) : "-";
}

std::string backlog_table(const std::vector<client::Backlog>& backlogs, bool with_sizes) {
  if (backlogs.empty()) return "no topics\n";
  const bool has_keys =
      std::ranges::any_of(backlogs, [](const auto& b) { return b.behind_key.has_value(); });
  const bool has_children =
      std::ranges::any_of(backlogs, [](const auto& b) { return b.in_parent.has_value(); });
  std::vector<Row> rows;
  for (const client::Backlog& b : backlogs) {
    const std::string unavailable = counted(b.partitions_unavailable, "partition");
    rows.push_back({printable(b.topic, false), cat(b.messages), cat(b.ready), cat(b.in_flight),
                    cat(b.delayed), cat(b.exhausted),
                    b.complete() ? "yes" : cat("no: ", unavailable, " unavailable"),
                    per_second_text(b.produced_per_second), per_second_text(b.settled_per_second),
                    b.consumers ? cat(*b.consumers) : "-", b.paused ? "yes" : "no"});
    if (has_keys) rows.back().push_back(b.behind_key ? cat(*b.behind_key) : "-");
    if (has_children)
      rows.back().push_back(b.in_parent ? cat(b.in_parent_complete ? "" : ">=", *b.in_parent)
                                        : "-");
    if (!with_sizes) continue;
    rows.back().insert(rows.back().end(), {per_second_text(b.failed_per_second), unfinished_text(b),
                                           finished_text(b)});
    if (!b.full.empty()) rows.back().front() += " (full)";
  }
  std::vector<Column> columns{{"NAME"},
                              {"BACKLOG", true},
                              {"READY", true},
                              {"LEASED", true},
                              {"DELAYED", true},
                              {"EXHAUSTED", true},
                              {"COMPLETE"},
                              {"PRODUCED/S", true},
                              {"SETTLED/S", true},
                              {"CONSUMERS", true},
                              {"PAUSED"}};
  if (has_keys) columns.push_back({"BEHIND KEY", true});
  if (has_children) columns.push_back({"IN PARENT", true});
  if (with_sizes)
    columns.insert(columns.end(), {{"FAILED/S", true}, {"UNFINISHED", true}, {"FINISHED", true}});
  return together(align(columns, rows));
}

std::string backlogs_json(const std::vector<client::Backlog>& backlogs) {
  json::Writer w;
  w.begin_array();
  for (const client::Backlog& b : backlogs) {
    w.begin_object().member("name", b.topic).member("backlog", b.messages).member("ready", b.ready);
    w.member("in_flight", b.in_flight)
        .member("delayed", b.delayed)
        .member("exhausted", b.exhausted);
    w.member("partitions_unavailable", b.partitions_unavailable).member("complete", b.complete());
    if (b.produced_per_second) w.member("produced_per_second", *b.produced_per_second);
    if (b.settled_per_second) w.member("settled_per_second", *b.settled_per_second);
    if (b.failed_per_second) w.member("failed_per_second", *b.failed_per_second);
    if (b.dead_lettered_per_second)
      w.member("dead_lettered_per_second", *b.dead_lettered_per_second);
    if (b.behind_key) w.member("behind_key", *b.behind_key);
    if (b.in_parent)
      w.member("in_parent", *b.in_parent).member("in_parent_complete", b.in_parent_complete);
    if (b.consumers) w.member("consumers", *b.consumers);
    w.member("paused", b.paused);
    if (b.finished_bytes)
      w.member("size_bytes", b.size_bytes).member("finished_bytes", *b.finished_bytes);
    if (!b.full.empty()) w.member("full", b.full);
    w.end_object();
  }
  return w.end_array().take() + '\n';
}

std::string peeked_text(const client::Peeked& peeked, std::int64_t utc_offset_s,
                        bool for_terminal) {
  const client::Received& m = peeked.message;
  std::string out = message_line(m, utc_offset_s, for_terminal);
  const auto add = [&out](const std::string& line) {
    out += cat("    ", printable(line, false), "\n");
  };
  const std::int64_t until_ms = std::max(peeked.ready_at_ms, m.lease_expires_at_ms);
  add(cat(peeked.state, peeked.behind_key ? ", behind its key" : "",
          until_ms == 0 ? "" : cat(" until ", time_of_ms(until_ms)), ", ",
          counted(m.delivery_count, "delivery", "deliveries"), ", id ", m.id.text()));
  if (const auto& who = peeked.holder; who && for_terminal) {
    add(cat("held by ", who->client.empty() ? "a client" : who->client,
            who->address.empty() ? "" : " at ", who->address,
            who->user.empty() ? "" : cat(", user ", who->user)));
  }
  if (!peeked.reason.empty() && for_terminal) add(cat("last failure: ", peeked.reason));
  for (const client::Header& header : m.headers) {
    add(header.binary ? cat("binary header ", header.name, "=", to_base64(as_bytes(header.value)))
                      : cat("header ", header.name, "=", header.value));
  }
  if (m.dead_letter) add(dead_letter_text(*m.dead_letter));
  return out;
}

std::string peeked_json(const client::Peeked& peeked) {
  json::Writer w;
  write_message_members(w.begin_object(), peeked.message, true);
  if (peeked.message.delivery_count == 0) w.member("delivery_count", 0);
  w.member("state", peeked.state);
  if (peeked.behind_key) w.member("behind_key", true);
  if (peeked.ready_at_ms != 0) w.member("ready_at_ms", peeked.ready_at_ms);
  if (!peeked.reason.empty()) w.member("reason", peeked.reason);
  if (const auto& who = peeked.holder) {
    w.key("holder").begin_object().member("user", who->user).member("client", who->client);
    w.member("address", who->address).member("api", who->api).end_object();
  }
  return w.end_object().take();
}

std::string consumer_table(const client::ConsumerList& list, bool with_leases) {
  if (list.consumers.empty()) {
    return list.unavailable_nodes.empty() ? "no consumers in the last five minutes\n"
                                          : "no consumers on the nodes that reported\n";
  }
  std::vector<Row> rows;
  for (const client::Consumer& c : list.consumers) {
    rows.push_back({cell_of(c.user), cell_of(c.address), cell_of(c.api),
                    c.last_poll_at_ms == 0 ? "unknown" : time_of_ms(c.last_poll_at_ms),
                    cat(c.waiting_polls), cat(c.deliveries), cell_of(c.client)});
    if (!with_leases) continue;
    const auto rate = [&c](double value) { return c.in_flight ? per_second_text(value) : "-"; };
    rows.back().insert(rows.back().end() - 1,
                       {c.in_flight ? cat(*c.in_flight) : "-", rate(c.acks_per_second),
                        rate(c.nacks_per_second), rate(c.expiries_per_second)});
  }
  // The client's name is last, because it may be long and have spaces.
  std::vector<Column> columns = {{"USER"},          {"ADDRESS"},          {"API"},   {"LAST POLL"},
                                 {"WAITING", true}, {"DELIVERIES", true}, {"CLIENT"}};
  if (with_leases)
    columns.insert(columns.end() - 1,
                   {{"HOLDS", true}, {"ACKS/S", true}, {"NACKS/S", true}, {"EXPIRIES/S", true}});
  return together(align(columns, rows));
}

std::string consumers_json(const client::ConsumerList& list) {
  json::Writer w;
  w.begin_object().key("consumers").begin_array();
  for (const client::Consumer& c : list.consumers) {
    w.begin_object().member("user", c.user).member("client", c.client).member("address", c.address);
    w.member("api", c.api).member("last_poll_at_ms", c.last_poll_at_ms);
    w.member("waiting_polls", c.waiting_polls).member("deliveries", c.deliveries);
    if (c.in_flight) {
      w.member("in_flight", *c.in_flight).member("acks_per_second", c.acks_per_second);
      w.member("nacks_per_second", c.nacks_per_second)
          .member("expiries_per_second", c.expiries_per_second);
    }
    w.end_object();
  }
  w.end_array()
      .member("partitions_unavailable", list.partitions_unavailable)
      .member("complete", list.complete());
  w.member("truncated", list.truncated).key("unavailable_nodes").begin_array();
  for (const client::UnavailableNode& n : list.unavailable_nodes) {
    w.begin_object().member("node", n.node).member("error", n.error).end_object();
  }
  return w.end_array().end_object().take();
}

std::vector<std::string> consumer_list_gaps(const client::ConsumerList& list) {
  std::vector<std::string> lines;
  for (const client::UnavailableNode& n : list.unavailable_nodes) {
    lines.push_back(
        printable(cat("node ", n.node, " did not report its consumers: ", n.error), false));
  }
  if (list.partitions_unavailable > 0)
    lines.push_back(cat("notice: the leases of ", counted(list.partitions_unavailable, "partition"),
                        " are not known yet"));
  if (list.truncated) lines.emplace_back("notice: there are more consumers than the nodes list");
  return lines;
}

std::string redrive_summary(const client::Redrive& r) {
  const std::string_view sources = r.moved == 1 ? "its source" : "their sources";
  std::string text = cat("moved ", counted(r.moved, "message"), " from ", r.topic, " to ",
                         r.options.to.empty() ? sources : std::string_view(r.options.to));
  if (r.refused > 0) {
    text += cat("; ", counted(r.refused, "was refused and stays", "were refused and stay"), " in ",
                r.topic);
  }
  if (r.skipped > 0) {
    text += cat("; ", counted(r.skipped, "was not ready and stays", "were not ready and stay"),
                " in ", r.topic);
  }
  if (!r.missing_ids.empty()) {
    text += cat("; ", counted(r.missing_ids.size(), "id was", "ids were"), " not found");
  }
  return printable(text, false) + '\n';
}

std::vector<std::string> redrive_problems(const client::Redrive& r) {
  std::vector<std::string> lines;
  for (const std::string& refusal : r.refusals) {
    const bool needs_target = refusal.ends_with("name a target");
    lines.push_back(cat("refused the message at ", refusal, needs_target ? " with --to" : ""));
  }
  if (r.refused > r.refusals.size()) {
    lines.push_back(cat("refused ", counted(r.refused - r.refusals.size(), "more message")));
  }
  if (r.skipped > 0) {
    lines.push_back(cat("skipped ", counted(r.skipped, "leased, delayed or exhausted message"),
                        ", counting those behind one of their key", "; see ",
                        shell_command("narad topic peek", {r.topic})));
  }
  for (const client::MessageId& id : r.missing_ids) {
    lines.push_back(cat(r.topic, " has no unacked message ", id.text()));
  }
  for (const PartitionId partition : r.unavailable_partitions) {
    lines.push_back(
        cat("left out partition ", partition, " of ", r.topic, ", because its owner was down"));
  }
  if (r.state == "cancelled") lines.push_back(cat("redrive ", r.id, " was cancelled"));
  if (r.state == "failed") lines.push_back(cat("redrive ", r.id, " failed: ", r.problem));
  if (r.running() && !r.problem.empty())
    lines.push_back(cat("redrive ", r.id, " waits: ", r.problem));
  for (std::string& line : lines) line = printable(line, false);
  return lines;
}

std::string redrive_json(const client::Redrive& r) {
  json::Writer w;
  w.begin_object().member("id", r.id).member("topic", r.topic).member("state", r.state);
  w.member("to", r.options.to).member("started_at_ms", r.started_at_ms).member("total", r.total);
  w.member("moved", r.moved).member("refused", r.refused).member("skipped", r.skipped);
  if (!r.options.filter.empty()) client::write_filter(w.key("filter"), r.options.filter);
  if (r.options.ids) {
    w.key("missing_ids").begin_array();
    for (const client::MessageId& id : r.missing_ids) w.value(id.text());
    w.end_array();
  }
  w.key("problems").begin_array();
  for (const std::string& problem : redrive_problems(r)) w.value(problem);
  return w.end_array().end_object().take();
}

std::string redrives_json(const std::vector<client::Redrive>& redrives) {
  json::Writer w;
  w.begin_array();
  for (const client::Redrive& r : redrives) w.raw(redrive_json(r));
  return w.end_array().take() + '\n';
}

std::string redrive_table(const std::vector<client::Redrive>& redrives) {
  if (redrives.empty()) return "no redrives\n";
  std::vector<Row> rows;
  for (const client::Redrive& r : redrives) {
    rows.push_back({cat(r.id), printable(r.state, false), time_of_ms(r.started_at_ms),
                    r.options.to.empty() ? "(sources)" : printable(r.options.to, false),
                    cat(r.total), cat(r.moved), cat(r.refused), cat(r.skipped)});
  }
  const std::vector<Column> columns = {
      {"ID", true},      {"STATE"},       {"STARTED"},       {"TO"},
      {"BACKLOG", true}, {"MOVED", true}, {"REFUSED", true}, {"SKIPPED", true}};
  const std::string problems = together(redrive_problems(redrives.front()));
  return cat(together(align(columns, rows)), problems.empty() ? "" : "\n", problems);
}

}  // namespace narad::cli
