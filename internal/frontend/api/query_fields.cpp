#include "internal/frontend/api/query_fields.h"

#include <algorithm>
#include <limits>
#include <tuple>

#include "internal/core/model/messages/attributes.h"
#include "pkg/base/mend.h"
#include "pkg/base/rfc3339.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"

namespace narad::api {
namespace {

constexpr std::size_t kPageMax = 1000;

Error invalid_partition() { return bad_input("invalid partition"); }

// Parses a non-negative integer: an optional '+', then digits, with a value of at most 63 bits.
std::optional<std::uint64_t> parse_index(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  auto n = parse_number<std::uint64_t>(text);
  if (!n || *n > static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max())) {
    return std::nullopt;
  }
  return n;
}

// Returns the parameter's first value. An empty value counts as absent.
std::optional<std::string> given(const http::Query& query, std::string_view name) {
  auto value = query.first(name);
  if (value && value->empty()) value.reset();
  return value;
}

// Returns the parameter's value, rejecting duplicates and bad escapes, as produce requires.
Result<std::optional<std::string>> single(const http::Query& query, std::string_view name) {
  if (query.count(name) > 1) return bad_input(cat(name, " is given more than once"));
  return query.get(name);
}

Result<std::optional<std::uint64_t>> produce_partition(const http::Query& query) {
  NARAD_TRY(auto text, single(query, "partition"));
  if (!text) return std::optional<std::uint64_t>();
  auto n = parse_index(*text);
  if (!n) return invalid_partition();
  return n;
}

Result<bool> parse_payload_encoding(const http::Query& query) {
  const std::optional<std::string> text = given(query, "encoding");
  if (text && *text != "base64") return bad_input("encoding must be base64");
  return text.has_value();
}

// Parses the duration `name`, rounded up to a millisecond. `range` describes [least, most].
Result<std::chrono::milliseconds> parse_bounded(std::string_view name, std::string_view text,
                                                Nanos least, Nanos most, std::string_view range) {
  const auto duration = parse_duration(text);
  if (!duration) return bad_input(cat("invalid ", name, ": ", duration.error().text()));
  if (duration.value() < least || duration.value() > most) {
    return bad_input(cat(name, " must be between ", range));
  }
  return std::chrono::ceil<std::chrono::milliseconds>(duration.value());
}

Result<std::chrono::milliseconds> parse_visibility(std::string_view text) {
  return parse_bounded("visibility", text, std::chrono::milliseconds(1), kVisibilityMax,
                       "1ms and 12h");
}

// Fast path for the usual produce and ack query, which has one parameter: it avoids scanning the
// query once per possible parameter. Returns the value if `name` (including its '=') is the only
// parameter. Returns nullopt for any other query, an empty value or a bad escape.
std::optional<std::string> only_value(const http::Query& query, std::string_view name) {
  const std::string_view raw = query.raw();
  if (!raw.starts_with(name) || raw.size() == name.size()) return std::nullopt;
  if (raw.find('&') != std::string_view::npos) return std::nullopt;
  return http::decode_query(raw.substr(name.size()));
}

// Returns a parameter of a cluster operation. Ignoring a malformed value could run an unintended
// operation, so duplicates and bad escapes are errors. An empty value counts as absent.
Result<std::optional<std::string>> strict_param(const http::Query& query, std::string_view name) {
  NARAD_TRY(auto text, single(query, name));
  if (text && text->empty()) text.reset();
  return text;
}

// Returns a parameter that narrows a cluster operation. An empty value, as from an unset shell
// variable, is an error, because the operation would lose its condition.
Result<std::optional<std::string>> narrowing_param(const http::Query& query, std::string_view name,
                                                   std::string_view if_absent) {
  NARAD_TRY(auto text, single(query, name));
  if (text == "") return bad_input(cat(name, " must not be empty: omit it to ", if_absent));
  return text;
}

// Python and other languages write True and False.
Result<bool> switch_value(std::string_view name, std::string_view text) {
  if (text == "1" || http::equal_ignoring_case(text, "true")) return true;
  if (text == "0" || http::equal_ignoring_case(text, "false")) return false;
  return bad_input(cat(name, " must be 1 or 0"));
}

Result<bool> parse_strict_switch(const http::Query& query, std::string_view name) {
  NARAD_TRY(const auto text, strict_param(query, name));
  return switch_value(name, text.value_or("0"));
}

Result<MessageState> parse_message_state(std::string_view text) {
  for (const MessageState state : kMessageStates) {
    if (text == to_string(state)) return state;
  }
  return bad_input("state must be ready, leased, delayed or exhausted");
}

Result<MessageFilter> parse_filter(const http::Query& query) {
  return resolve_filter({given(query, "key"), given(query, "source"), given(query, "reason"),
                         given(query, "contains"), given(query, "cause")});
}

}  // namespace

Result<MessageFilter> resolve_filter(const FilterFields& fields) {
  MessageFilter filter;
  for (const auto& [name, from, to] :
       {std::tuple("key", &fields.key, &filter.key),
        std::tuple("source", &fields.source, &filter.source),
        std::tuple("reason", &fields.reason, &filter.reason),
        std::tuple("contains", &fields.contains, &filter.contains)}) {
    if (!*from) continue;
    *to = **from;
    if (to->empty() || to->size() > kFilterTextBytesMax)
      return bad_input(cat(name, " must have 1 to ", kFilterTextBytesMax, " bytes"));
  }
  if (!fields.cause) return filter;
  filter.cause = parse_hex16(*fields.cause).value_or(0);
  if (filter.cause == 0) return bad_input("cause must be the id of a cause in the topic's summary");
  return filter;
}

Result<bool> parse_switch(const http::Query& query, std::string_view name) {
  return switch_value(name, given(query, name).value_or("0"));
}

Result<ListQuery> parse_list_query(http::Query query) {
  ListQuery out;
  if (auto limit = given(query, "limit")) {
    auto n = parse_index(*limit);
    if (!n || *n == 0) return bad_input("limit must be an integer of at least 1");
    out.limit = static_cast<std::size_t>(std::min<std::uint64_t>(*n, kPageMax));
  }
  out.page_token = given(query, "page_token").value_or("");
  return out;
}

Result<std::optional<std::uint64_t>> parse_stats_query(http::Query query) {
  auto text = given(query, "partition");
  if (!text) return std::optional<std::uint64_t>();
  auto n = parse_index(*text);
  if (!n) return invalid_partition();
  return n;
}

Result<Schedule> parse_schedule(const http::Query& query) {
  Schedule out;
  NARAD_TRY(const auto delay, strict_param(query, "delay"));
  if (delay) {
    NARAD_TRY(out.delay,
              parse_bounded("delay", *delay, Nanos(0), kMessageDelayMax, "0s and 365 days"));
  }
  NARAD_TRY(auto time, narrowing_param(query, "deliver_at", "deliver the message at once"));
  if (!time) return out;
  if (delay) return bad_input("give either delay or deliver_at");
  // The plus sign of an offset becomes a space unless it is escaped.
  constexpr std::size_t kOffsetBytes = 6;
  if (time->size() > kOffsetBytes && *(time->end() - kOffsetBytes) == ' ')
    *(time->end() - kOffsetBytes) = '+';
  const Result<UnixMillis> due = parse_rfc3339(*time);
  if (!due) return due.error().with_context("deliver_at");
  out.deliver_at = due.value();
  return out;
}

Result<std::chrono::milliseconds> delay_until(UnixMillis due, UnixMillis now) {
  const std::chrono::milliseconds delay(due > now ? due.minus(now) : 0);
  if (delay <= kMessageDelayMax) return delay;
  return bad_input("deliver_at must be at most 365 days from now");
}

Result<MessageQuery> parse_message_query(http::Query query) {
  MessageQuery out;
  NARAD_TRY(out.partition, produce_partition(query));
  NARAD_TRY(const auto offset, single(query, "offset"));
  if (offset) {
    const auto n = parse_index(*offset);
    if (!n) return bad_input("invalid offset");
    if (!out.partition) return bad_input("offset needs a partition");
    out.offset = Offset(*n);
  }
  NARAD_TRY(out.base64, parse_payload_encoding(query));
  return out;
}

Result<ProduceQuery> parse_produce_query(http::Query query) {
  ProduceQuery out;
  if (query.raw().empty()) return out;
  if (auto key = only_value(query, "key=")) {
    out.key = std::move(*key);
    return out;
  }
  NARAD_TRY(auto key, single(query, "key"));
  NARAD_TRY(out.partition, produce_partition(query));
  NARAD_TRY(out.schedule, parse_schedule(query));
  NARAD_TRY(auto deduplication_id, single(query, "deduplication_id"));
  if (deduplication_id) {
    NARAD_TRY(check_deduplication_id(*deduplication_id));
    out.deduplication_id = std::move(*deduplication_id);
  }
  if (key) out.key = std::move(*key);
  return out;
}

Result<std::optional<std::uint64_t>> parse_batch_query(http::Query query) {
  return produce_partition(query);
}

Result<ConsumeQuery> parse_consume_query(http::Query query, const Options& options) {
  ConsumeQuery out;
  if (query.raw().empty()) return out;
  if (auto text = given(query, "partition")) {
    out.partition = parse_index(*text);
    if (!out.partition) return invalid_partition();
  }
  if (auto text = given(query, "offset")) {
    auto n = parse_index(*text);
    if (!n) return bad_input("invalid offset");
    if (!out.partition) return bad_input("offset needs a partition");
    out.offset = Offset(*n);
  }
  if (auto text = given(query, "max")) {
    auto n = parse_index(*text);
    if (!n || *n == 0 || *n > kConsumeMax) {
      return bad_input(cat("max must be an integer from 1 to ", kConsumeMax));
    }
    if (out.offset)
      return bad_input("max cannot be combined with offset: a replay reads one message");
    out.max = static_cast<std::uint32_t>(*n);
  }
  if (auto text = given(query, "wait")) {
    auto wait = parse_duration(*text);
    if (!wait) return bad_input(cat("invalid wait: ", wait.error().text()));
    const Nanos ceiling =
        options.max_consume_wait > Nanos(0) ? options.max_consume_wait : kWaitCeiling;
    out.wait = std::clamp(wait.value(), Nanos(0), ceiling);
    out.wait_clamped = wait.value() > ceiling;
  }
  NARAD_TRY(out.local_only, parse_switch(query, "local_only"));
  NARAD_TRY(out.base64, parse_payload_encoding(query));
  if (auto text = given(query, "visibility")) {
    if (out.offset)
      return bad_input("visibility cannot be combined with offset: a replay takes no lease");
    NARAD_TRY(out.visibility, parse_visibility(*text));
  }
  return out;
}

Result<SettleMode> parse_settle_mode(std::string_view text) {
  if (text == "ack") return SettleMode::ack;
  if (text == "extend") return SettleMode::extend;
  if (text == "nack") return SettleMode::nack;
  if (text == "release") return SettleMode::release;
  if (text == "reject") return SettleMode::reject;
  return bad_input("mode must be ack, extend, nack, release or reject");
}

Result<Settlement> resolve_settlement(const SettleFields& fields) {
  const SettleMode mode = fields.mode;
  Settlement out(mode);
  if (fields.delay) {
    if (mode != SettleMode::nack && mode != SettleMode::release) {
      return bad_input("delay is only allowed with a nack (extend=0, or mode nack) or a release");
    }
    NARAD_TRY(out.delay,
              parse_bounded("delay", *fields.delay, Nanos(0), kRedeliveryDelayMax, "0s and 12h"));
  }
  if (fields.visibility) {
    if (mode != SettleMode::extend) {
      return bad_input("visibility is only allowed with an extend (extend=true, or mode extend)");
    }
    NARAD_TRY(out.visibility, parse_visibility(*fields.visibility));
  }
  // A worker may send `late` with every settlement. The other modes need a live lease.
  out.late = fields.late && (mode == SettleMode::ack || mode == SettleMode::extend);
  if (!fields.reason || fields.reason->empty()) return out;
  // Its sender has probably forgotten the mode, and the ack would lose the job.
  if (mode == SettleMode::ack) return bad_input("reason is only allowed with mode reject or nack");
  if (mode == SettleMode::reject || mode == SettleMode::nack)
    out.reason = mended(*fields.reason, kRejectReasonBytesMax);
  return out;
}

Result<Settlement> parse_settlement(const http::Query& query) {
  SettleFields fields;
  const std::string extend = query.first("extend").value_or("");
  if (extend == "true" || extend == "1") {
    fields.mode = SettleMode::extend;
  } else if (extend == "0") {
    fields.mode = SettleMode::nack;
  } else if (!extend.empty() && extend != "false") {
    return bad_input("extend must be true or 1 (extend), 0 (nack), or false (ack)");
  }
  if (const auto text = given(query, "mode")) {
    NARAD_TRY(const SettleMode mode, parse_settle_mode(*text));
    if (!extend.empty() && mode != fields.mode) {
      return bad_input("mode and extend ask for different outcomes: give only mode");
    }
    fields.mode = mode;
  }
  NARAD_TRY(single(query, "delay"));
  fields.delay = given(query, "delay");
  fields.visibility = given(query, "visibility");
  // check_clear_outcome() refuses the reason of any other mode.
  if (fields.mode == SettleMode::reject || fields.mode == SettleMode::nack)
    fields.reason = given(query, "reason");
  NARAD_TRY(fields.late, parse_switch(query, "late"));
  return resolve_settlement(fields);
}

Result<void> check_clear_outcome(const http::Query& query) {
  if (query.raw().starts_with("receipt_handle=") && query.raw().find('&') == std::string_view::npos)
    return ok();
  const std::optional<std::string> mode = query.first("mode"), extend = query.first("extend");
  if (mode == "" || (!mode && extend == ""))
    return bad_input(
        "mode is empty, so nothing was settled: give ack, extend, nack, release or reject");
  const bool fails = mode ? mode == "nack" || mode == "reject" : extend == "0";
  if (!fails && given(query, "reason"))
    return bad_input("only mode=nack and mode=reject take a reason, so nothing was settled");
  return ok();
}

Result<SettleQuery> parse_settle_query(http::Query query) {
  SettleQuery out;
  if (auto handle = only_value(query, "receipt_handle=")) {
    NARAD_TRY(out.handle, parse_receipt_handle(*handle));
    return out;
  }
  NARAD_TRY(auto handle, query.get("receipt_handle"));
  if (!handle || handle->empty()) return bad_input("receipt_handle required as a query parameter");
  NARAD_TRY(out.how, parse_settlement(query));
  NARAD_TRY(out.handle, parse_receipt_handle(*handle));
  return out;
}

Result<PeekQuery> parse_peek_query(http::Query query) {
  PeekQuery out;
  if (auto text = given(query, "partition")) {
    const auto partition = parse_index(*text);
    if (!partition) return invalid_partition();
    out.partition = *partition;
    out.one_partition = true;
  }
  if (auto text = given(query, "page_token")) {
    const std::size_t colon = text->find(':');
    const auto partition = parse_index(text->substr(0, colon));
    const auto offset = parse_index(text->substr(colon + 1));
    if (colon == text->npos || !partition || !offset ||
        (out.one_partition && *partition != out.partition)) {
      return bad_input("invalid page_token: pass the next_page_token of the same query");
    }
    out.partition = *partition;
    out.offset = Offset(*offset);
  }
  if (auto text = given(query, "limit")) {
    const auto n = parse_index(*text);
    if (!n || *n == 0 || *n > kConsumeMax) {
      return bad_input(cat("limit must be an integer from 1 to ", kConsumeMax));
    }
    out.limit = static_cast<std::uint32_t>(*n);
  }
  if (auto text = given(query, "state")) {
    NARAD_TRY(out.state, parse_message_state(*text));
  }
  NARAD_TRY(out.filter, parse_filter(query));
  NARAD_TRY(out.base64, parse_payload_encoding(query));
  return out;
}

Result<KeysQuery> parse_keys_query(http::Query query) {
  KeysQuery out;
  if (auto text = given(query, "limit")) {
    const auto n = parse_index(*text);
    if (!n || *n == 0 || *n > kListedKeysMax)
      return bad_input(cat("limit must be an integer from 1 to ", kListedKeysMax));
    out.limit = static_cast<std::uint32_t>(*n);
  }
  const std::string sort = given(query, "sort").value_or("waiting");
  if (sort != "waiting" && sort != "in_flight")
    return bad_input("sort must be waiting or in_flight");
  if (sort == "in_flight") out.order = KeyOrder::in_flight;
  return out;
}

Result<PurgeQuery> parse_purge_query(http::Query query) {
  PurgeQuery out;
  NARAD_TRY(out.dry_run, parse_switch(query, "dry_run"));
  NARAD_TRY(out.partial, parse_switch(query, "partial"));
  NARAD_TRY(out.forget_ids, parse_switch(query, "forget_ids"));
  return out;
}

Result<DiscardQuery> parse_discard_query(http::Query query) {
  DiscardQuery out;
  FilterFields fields;
  for (const auto& [name, field] :
       {std::pair("key", &fields.key), std::pair("source", &fields.source),
        std::pair("reason", &fields.reason), std::pair("contains", &fields.contains),
        std::pair("cause", &fields.cause)}) {
    NARAD_TRY(*field, narrowing_param(query, name, "discard without this condition"));
  }
  NARAD_TRY(out.filter, resolve_filter(fields));
  if (out.filter.empty()) {
    return bad_input(
        "a discard needs a key, source, reason, contains or cause in the query; to settle every "
        "message, use the purge route");
  }
  NARAD_TRY(const auto state, narrowing_param(query, "state", "discard in every state"));
  if (state) {
    NARAD_TRY(out.state, parse_message_state(*state));
  }
  NARAD_TRY(out.partition, produce_partition(query));
  NARAD_TRY(out.dry_run, parse_strict_switch(query, "dry_run"));
  return out;
}

Result<MovesQuery> parse_moves_query(http::Query query) {
  MovesQuery out;
  NARAD_TRY(out.detail, parse_switch(query, "detail"));
  NARAD_TRY(out.history, parse_switch(query, "history"));
  if (auto limit = given(query, "limit")) {
    auto n = parse_index(*limit);
    if (!n || *n == 0) return bad_input("limit must be an integer of at least 1");
    out.limit = static_cast<std::size_t>(std::min<std::uint64_t>(*n, kMovesShownMax));
  }
  out.topic = given(query, "topic").value_or("");
  out.node = given(query, "node").value_or("");
  return out;
}

Result<bool> parse_members_query(http::Query query) { return parse_switch(query, "detail"); }

Result<DrainQuery> parse_drain_query(http::Query query) {
  DrainQuery out;
  NARAD_TRY(out.dry_run, parse_strict_switch(query, "dry_run"));
  NARAD_TRY(out.wal_lost, parse_strict_switch(query, "wal_lost"));
  return out;
}

Result<ResetQuery> parse_reset_query(http::Query query) {
  ResetQuery out;
  NARAD_TRY(out.dry_run, parse_strict_switch(query, "dry_run"));
  NARAD_TRY(out.accept_loss, parse_strict_switch(query, "accept_loss"));
  NARAD_TRY(out.from_store, parse_strict_switch(query, "from_store"));
  NARAD_TRY(out.give_up_store, parse_strict_switch(query, "give_up_store"));
  if (out.from_store && out.give_up_store)
    return bad_input("from_store and give_up_store contradict each other: give only one");
  NARAD_TRY(const auto to, narrowing_param(query, "to", "allow any member"));
  out.to = to.value_or("");
  return out;
}

Result<PromoteReplicaQuery> parse_promote_replica_query(http::Query query) {
  PromoteReplicaQuery out;
  NARAD_TRY(out.dry_run, parse_strict_switch(query, "dry_run"));
  NARAD_TRY(out.accept_loss, parse_strict_switch(query, "accept_loss"));
  NARAD_TRY(const auto to, narrowing_param(query, "to", "promote the replica furthest ahead"));
  out.to = to.value_or("");
  NARAD_TRY(const auto text, narrowing_param(query, "version", "accept any version"));
  if (!text) return out;
  const auto version = parse_index(*text);
  if (!version) return bad_input("version must be the number that a dry run returned");
  out.version = RaftIndex(*version);
  return out;
}

Result<std::string> parse_verify_replicas_query(http::Query query) {
  NARAD_TRY(const auto token, strict_param(query, "page_token"));
  return token.value_or("");
}

Result<std::uint64_t> parse_hold_query(http::Query query) {
  NARAD_TRY(const auto text, strict_param(query, "hold_ms"));
  const auto ms = text ? parse_index(*text) : std::nullopt;
  if (ms && *ms >= metastore::kHoldMsMin && *ms <= metastore::kHoldMsMax) return *ms;
  return bad_input(cat("hold_ms must be an integer from ", metastore::kHoldMsMin, " to ",
                       metastore::kHoldMsMax));
}

Result<bool> parse_raise_query(http::Query query) {
  return parse_strict_switch(query, "skip_dead");
}

Result<LayoutQuery> parse_layout_query(http::Query query) {
  LayoutQuery out;
  NARAD_TRY(out.sizes, parse_strict_switch(query, "sizes"));
  NARAD_TRY(out.stale, parse_strict_switch(query, "stale"));
  return out;
}

Result<bool> parse_rebalance_query(http::Query query) {
  return parse_strict_switch(query, "dry_run");
}

Result<std::optional<std::string>> parse_abort_query(http::Query query) {
  return narrowing_param(query, "target", "allow any destination");
}

Result<PromoteQuery> parse_promote_query(http::Query query) {
  // An empty value is an error: treating it as absent would drop a condition of the request.
  const auto condition = [&](std::string_view name) -> Result<std::optional<std::uint64_t>> {
    NARAD_TRY(const auto text, strict_param(query, name));
    const auto number = parse_index(text.value_or(""));
    if (!number && query.count(name) > 0) return bad_input(cat(name, " must be a whole number"));
    return number;
  };
  PromoteQuery out;
  NARAD_TRY(out.dry_run, parse_strict_switch(query, "dry_run"));
  NARAD_TRY(out.request.accept_loss, parse_strict_switch(query, "accept_loss"));
  NARAD_TRY(out.request.records, condition("records"));
  NARAD_TRY(const auto id, condition("id"));
  NARAD_TRY(const auto dead_mark, condition("dead_mark"));
  if (id) out.request.move_id = RaftIndex(*id);
  if (dead_mark) out.request.dead_mark = RaftIndex(*dead_mark);
  return out;
}

Result<std::string> parse_pause_query(http::Query query) {
  NARAD_TRY(const auto node, narrowing_param(query, "node", "select all moves"));
  return node.value_or("");
}

Result<std::optional<std::string>> parse_quarantine_query(http::Query query) {
  return strict_param(query, "node");
}

Result<DiskQuery> parse_disk_query(http::Query query) {
  DiskQuery out;
  NARAD_TRY(auto disk, strict_param(query, "disk"));
  if (!disk) return bad_input("disk is required: a path or id that GET /v1/cluster/disks lists");
  out.disk = std::move(*disk);
  NARAD_TRY(out.dry_run, parse_strict_switch(query, "dry_run"));
  return out;
}

Result<CopyQuery> parse_copy_query(http::Query query) {
  CopyQuery out;
  NARAD_TRY(auto path, strict_param(query, "path"));
  if (!path) return bad_input("path is required: give it as GET /v1/cluster/quarantine lists it");
  out.path = std::move(*path);
  NARAD_TRY(out.dry_run, parse_strict_switch(query, "dry_run"));
  NARAD_TRY(out.accept_loss, parse_strict_switch(query, "accept_loss"));
  return out;
}

Result<PartitionId> partition_in(const Topic& topic, std::uint64_t partition) {
  if (partition >= topic.partitions) return invalid_partition();
  return PartitionId(static_cast<std::uint32_t>(partition));
}

}  // namespace narad::api
