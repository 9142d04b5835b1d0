#include "pkg/client/queues.h"

#include <algorithm>

#include "pkg/client/response_json.h"
#include "pkg/http/query.h"
#include "pkg/json/writer.h"

namespace narad::client {
namespace {

void count_ready(Backlog& b) {
  b.ready = b.messages - std::min(b.messages, b.in_flight + b.delayed + b.exhausted);
}

std::optional<double> read_rate(json::Fields& r, std::string_view name) {
  const auto rate = r.find(name, json::Kind::number);
  if (!rate) return std::nullopt;
  return rate->as_double().value_or(0);
}

Result<Backlog> read_backlog(json::Value value) {
  Backlog b;
  json::Fields r(value, kResponse);
  r.field("name", b.topic).field("backlog", b.messages).field("in_flight", b.in_flight);
  r.field("delayed", b.delayed).field("exhausted", b.exhausted);
  r.field("partitions_unavailable", b.partitions_unavailable);
  b.produced_per_second = read_rate(r, "produced_per_second");
  b.settled_per_second = read_rate(r, "settled_per_second");
  b.failed_per_second = read_rate(r, "failed_per_second");
  b.dead_lettered_per_second = read_rate(r, "dead_lettered_per_second");
  r.field("consumers", b.consumers).field("paused", b.paused).field("behind_key", b.behind_key);
  r.field("size_bytes", b.size_bytes).field("finished_bytes", b.finished_bytes);
  r.field("full", b.full)
      .field("in_parent", b.in_parent)
      .field("in_parent_complete", b.in_parent_complete);
  NARAD_TRY(r.finish());
  count_ready(b);
  return b;
}

Result<Peeked> read_peeked(json::Value value) {
  Peeked peeked;
  NARAD_TRY(peeked.message, read_received(value));
  json::Fields r(value, kResponse);
  r.field("state", peeked.state).field("ready_at_ms", peeked.ready_at_ms);
  r.field("behind_key", peeked.behind_key).field("reason", peeked.reason);
  if (const auto given = r.find("holder", json::Kind::object)) {
    Holder& who = peeked.holder.emplace();
    json::Fields h(*given, kResponse);
    h.field("user", who.user)
        .field("client", who.client)
        .field("address", who.address)
        .field("api", who.api);
    NARAD_TRY(h.finish());
  }
  NARAD_TRY(r.finish());
  return peeked;
}

Result<UnreadPartition> read_unread_partition(json::Value value) {
  UnreadPartition unread;
  json::Fields r(value, kResponse);
  r.field("partition", unread.partition).field("error", unread.error);
  NARAD_TRY(r.finish());
  return unread;
}

Result<PartitionId> read_partition_number(json::Value value) {
  const auto number = json::as<std::uint32_t>(value);
  if (!number) return malformed("expected the number of a partition");
  return PartitionId(*number);
}

Result<Consumer> read_consumer(json::Value value) {
  Consumer c;
  json::Fields r(value, kResponse);
  r.field("user", c.user).field("client", c.client).field("address", c.address).field("api", c.api);
  r.field("last_poll_at_ms", c.last_poll_at_ms).field("waiting_polls", c.waiting_polls);
  r.field("deliveries", c.deliveries).field("in_flight", c.in_flight);
  c.acks_per_second = read_rate(r, "acks_per_second").value_or(0);
  c.nacks_per_second = read_rate(r, "nacks_per_second").value_or(0);
  c.expiries_per_second = read_rate(r, "expiries_per_second").value_or(0);
  NARAD_TRY(r.finish());
  return c;
}

// A cause of one page, with the pattern that its details share with those of other pages.
Result<std::pair<Cause, std::string>> read_cause(json::Value value) {
  Cause c;
  std::string pattern;
  json::Fields r(value, kResponse);
  r.field("id", c.id).field("source", c.source).field("reason", c.reason).field("detail", c.detail);
  r.field("pattern", pattern).field("messages", c.messages).field("returnable", c.returnable);
  r.field("first_at_ms", c.first_at_ms).field("last_at_ms", c.last_at_ms);
  NARAD_TRY(r.finish());
  return std::pair(std::move(c), std::move(pattern));
}

constexpr std::pair<const char*, std::string MessageFilter::*> kFilterFields[] = {
    {"key", &MessageFilter::key},
    {"source", &MessageFilter::source},
    {"reason", &MessageFilter::reason},
    {"contains", &MessageFilter::contains},
    {"cause", &MessageFilter::cause}};

Result<KeyLoad> read_key_load(json::Value value) {
  KeyLoad load;
  std::string encoding;
  json::Fields r(value, kResponse);
  r.field("key", load.key).field("key_encoding", encoding).field("partition", load.partition);
  r.field("waiting", load.waiting)
      .field("in_flight", load.in_flight)
      .field("delayed", load.delayed);
  read_names(r, "limits_reached", load.limits_reached);
  NARAD_TRY(r.finish());
  if (encoding != "base64") return load;
  const auto key = parse_base64(load.key);
  if (!key) return malformed("key is not valid base64");
  load.key = to_text(*key);
  return load;
}

Result<UnavailableNode> read_unavailable_node(json::Value value) {
  UnavailableNode node;
  json::Fields r(value, kResponse);
  r.field("node", node.node).field("error", node.error);
  NARAD_TRY(r.finish());
  return node;
}

Result<MessageId> read_message_id(json::Value value) {
  const auto id = MessageId::parse(json::as<std::string_view>(value).value_or(""));
  if (!id) return malformed("an id is not a UUID");
  return *id;
}

Result<Redrive> read_redrive(json::Value value) {
  Redrive d;
  json::Fields r(value, kResponse);
  r.field("id", d.id).field("topic", d.topic).field("state", d.state).field("user", d.user);
  r.field("to", d.options.to).field("count", d.options.count).field("rate", d.options.rate);
  r.field("started_at_ms", d.started_at_ms).field("total", d.total).field("moved", d.moved);
  r.field("refused", d.refused).field("skipped", d.skipped).field("problem", d.problem);
  read_names(r, "refusals", d.refusals);
  if (const auto filter = r.find("filter", json::Kind::object)) {
    json::Fields f(*filter, kResponse);
    for (const auto& [name, field] : kFilterFields) f.field(name, d.options.filter.*field);
  }
  NARAD_TRY(d.unavailable_partitions,
            read_list(r, "unavailable_partitions", read_partition_number));
  NARAD_TRY(auto ids, read_list(r, "ids", read_message_id));
  if (!ids.empty()) d.options.ids = std::move(ids);
  NARAD_TRY(d.missing_ids, read_list(r, "missing_ids", read_message_id));
  if (d.id == 0 || d.state.empty()) return malformed("expected a redrive");
  return d;
}

}  // namespace

Backlog backlog_of(const TopicInfo& topic, std::optional<PartitionId> only) {
  Backlog b{.topic = topic.name, .paused = topic.paused};
  for (const PartitionStats& p : topic.stats) {
    if (only && p.index != *only) continue;
    const bool known =
        p.available() && p.complete && (p.backlog || p.oldest_offset >= p.high_watermark);
    if (!known) ++b.partitions_unavailable;
    b.messages += p.backlog.value_or(0);
    b.in_flight += p.in_flight;
    b.delayed += p.delayed;
    b.exhausted += p.exhausted;
  }
  count_ready(b);
  return b;
}

std::string filter_query(const MessageFilter& filter) {
  std::string query;
  for (const auto& [name, field] : kFilterFields) {
    if (!(filter.*field).empty())
      query += cat('&', name, '=', http::encode_component(filter.*field));
  }
  return query;
}

void write_filter(json::Writer& w, const MessageFilter& filter) {
  w.begin_object();
  for (const auto& [name, field] : kFilterFields) {
    if (!(filter.*field).empty()) w.member(name, filter.*field);
  }
  w.end_object();
}

std::string encode_redrive(const RedriveOptions& options) {
  json::Writer w;
  w.begin_object();
  if (!options.to.empty()) w.member("to", options.to);
  if (options.count != 0) w.member("count", options.count);
  if (options.rate != 0) w.member("rate", options.rate);
  if (!options.filter.empty()) write_filter(w.key("filter"), options.filter);
  if (options.ids) {
    w.key("ids").begin_array();
    for (const MessageId& id : *options.ids) w.value(id.text());
    w.end_array();
  }
  return w.end_object().take();
}

std::string encode_reschedule(std::chrono::nanoseconds delay, bool force) {
  return cat(R"({"delay_ms":)", std::chrono::ceil<std::chrono::milliseconds>(delay).count(),
             force ? R"(,"force":true})" : "}");
}

std::string encode_reschedule(UnixMillis deliver_at, bool force) {
  return cat(R"({"deliver_at":")", format_rfc3339(deliver_at),
             force ? R"(","force":true})" : R"("})");
}

Result<BacklogPage> decode_backlog_page(std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  BacklogPage page;
  json::Fields r(document.root(), kResponse);
  r.field("next_page_token", page.next_page_token);
  NARAD_TRY(page.topics, read_list(r, "topics", read_backlog));
  return page;
}

Result<PeekPage> decode_peek_page(std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  PeekPage page;
  json::Fields r(document.root(), kResponse);
  r.field("next_page_token", page.next_page_token).field("examined", page.examined);
  NARAD_TRY(page.messages, read_list(r, "messages", read_peeked));
  NARAD_TRY(page.unavailable_partitions,
            read_list(r, "unavailable_partitions", read_unread_partition));
  if (!r.has("messages")) return malformed("expected a list of messages");
  return page;
}

Result<Peeked> decode_peeked(std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  return read_peeked(document.root());
}

Result<ConsumerList> decode_consumers(std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  ConsumerList list;
  json::Fields r(document.root(), kResponse);
  r.field("truncated", list.truncated).field("partitions_unavailable", list.partitions_unavailable);
  NARAD_TRY(list.consumers, read_list(r, "consumers", read_consumer));
  NARAD_TRY(list.unavailable_nodes, read_list(r, "unavailable_nodes", read_unavailable_node));
  if (!r.has("consumers")) return malformed("expected a list of consumers");
  return list;
}

Result<KeyList> decode_keys(std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  KeyList list;
  json::Fields r(document.root(), kResponse);
  r.field("total_keys", list.total_keys).field("unscanned_messages", list.unscanned_messages);
  NARAD_TRY(list.keys, read_list(r, "keys", read_key_load));
  NARAD_TRY(list.unavailable_partitions,
            read_list(r, "unavailable_partitions", read_unread_partition));
  if (!r.has("keys")) return malformed("expected a list of keys");
  return list;
}

Result<std::string> add_causes(CauseSummary& summary, std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  std::string next;
  std::uint64_t others = 0;
  json::Fields r(document.root(), kResponse);
  r.field("next_page_token", next).field("other_messages", others);
  NARAD_TRY(auto causes, read_list(r, "causes", read_cause));
  NARAD_TRY(auto unread, read_list(r, "unavailable_partitions", read_unread_partition));
  if (!r.has("causes")) return malformed("expected a list of causes");
  summary.other_messages += others;
  std::ranges::move(unread, std::back_inserter(summary.unavailable_partitions));
  for (auto& [more, pattern] : causes) {
    const auto known = std::ranges::find(summary.causes, more.id, &Cause::id);
    if (known == summary.causes.end()) {
      summary.causes.push_back(std::move(more));
      continue;
    }
    if (known->detail != more.detail) known->detail = pattern;
    known->messages += more.messages;
    known->returnable += more.returnable;
    known->first_at_ms = std::min(known->first_at_ms, more.first_at_ms);
    known->last_at_ms = std::max(known->last_at_ms, more.last_at_ms);
  }
  std::ranges::sort(summary.causes, [](const Cause& a, const Cause& b) {
    return a.messages != b.messages ? a.messages > b.messages : a.id < b.id;
  });
  return next;
}

Result<RedrivePreview> decode_redrive_preview(std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  RedrivePreview preview;
  json::Fields r(document.root(), kResponse);
  r.field("total", preview.total)
      .field("movable", preview.movable)
      .field("complete", preview.complete);
  NARAD_TRY(preview.missing_ids, read_list(r, "missing_ids", read_message_id));
  if (!r.has("movable")) return malformed("expected the count of a redrive");
  return preview;
}

Result<Purged> decode_purged(std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  Purged purged;
  json::Fields r(document.root(), kResponse);
  r.field("messages", purged.messages);
  read_names(r, "obstacles", purged.obstacles);
  NARAD_TRY(r.finish());
  if (!r.has("messages")) return malformed("expected the number of purged messages");
  return purged;
}

Result<Redrive> decode_redrive(std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  return read_redrive(document.root());
}

Result<std::vector<Redrive>> decode_redrives(std::string text) {
  NARAD_TRY(const auto document, parse_response(std::move(text)));
  json::Fields r(document.root(), kResponse);
  return read_list(r, "redrives", read_redrive);
}

}  // namespace narad::client
