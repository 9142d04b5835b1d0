// Handlers for an operator's commands on the object store.
#include "internal/operations/interface/store.h"
#include "internal/operations/interface/replica_verdicts.h"

#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

using operations::OffsetRange;

Result<operations::Store*> store_of(const Context& context) {
  if (context.options.store != nullptr) return context.options.store;
  return Error(Errc::unavailable, "this listener does not serve the object store");
}

Result<TopicPartition> named_partition(const http::Request& request) {
  const auto index = parse_number<std::uint32_t>(request.match.param("partition"));
  call_of(request).target =
      cat(request.match.param("topic"), '/', request.match.param("partition"));
  if (!index) return bad_input("invalid partition");
  return TopicPartition{std::string(request.match.param("topic")), PartitionId(*index)};
}

Result<std::uint64_t> parse_store_hex(const http::Query& query, std::string_view name) {
  const std::optional<std::string> text = query.first(name);
  if (!text) return std::uint64_t{0};
  if (const auto id = parse_hex16(*text)) return *id;
  return bad_input(cat(name, " must be 16 hex digits"));
}

void write_offset_ranges(json::Writer& w, std::string_view name,
                         const std::vector<OffsetRange>& ranges) {
  w.key(name).begin_array();
  for (const OffsetRange& range : ranges)
    w.begin_object().member("from", range.from).member("to", range.to).end_object();
  w.end_array();
}

void write_stored_topic(json::Writer& w, const operations::StoredTopic& topic) {
  w.begin_object().member("id", to_hex16(topic.id.value())).member("name", topic.name);
  w.member("outcome", topic.outcome).key("partitions").begin_array();
  for (const operations::StoredPartition& p : topic.partitions) {
    w.begin_object().member("oldest_offset", p.offsets.from).member("next_offset", p.offsets.to);
    w.member("acked_below", p.acked_below).member("last_commit_ms", p.last_commit);
    write_offset_ranges(w, "missing", p.missing);
    w.end_object();
  }
  w.end_array().key("notes").begin_array();
  for (const std::string& note : topic.notes) w.value(note);
  w.end_array().end_object();
}

Task<Result<std::string>> run_claim(Context& context) {
  NARAD_CO_TRY(operations::Store* const store, store_of(context));
  NARAD_CO_TRY(co_await store->claim());
  co_return std::string(R"({"claimed":true})");
}

Task<Result<std::string>> run_adopt(Context& context, const http::Request& request) {
  const http::Query query(request.query());
  operations::AdoptRequest asked;
  NARAD_CO_TRY(asked.dry_run, parse_switch(query, "dry_run"));
  NARAD_CO_TRY(asked.store_id, parse_store_hex(query, "store_id"));
  NARAD_CO_TRY(const std::uint64_t after, parse_store_hex(query, "after"));
  asked.after = Incarnation(after);
  NARAD_CO_TRY(operations::Store* const store, store_of(context));
  NARAD_CO_TRY(const operations::AdoptStep step, co_await store->adopt_next(asked));
  call_of(request).target =
      cat(step.topic ? step.topic->name : "", asked.dry_run ? " (dry run)" : "");
  json::Writer w;
  w.begin_object()
      .member("store_id", to_hex16(step.store_id))
      .member("last_written_ms", step.last_written);
  w.key("other_store_ids").begin_array();
  for (const std::uint64_t id : step.other_store_ids) w.value(to_hex16(id));
  w.end_array();
  if (step.topic) write_stored_topic(w.key("topic"), *step.topic);
  co_return w.end_object().take();
}

Task<Result<std::string>> run_give_up(Context& context, const http::Request& request) {
  NARAD_CO_TRY(const TopicPartition id, named_partition(request));
  const http::Query query(request.query());
  NARAD_CO_TRY(const bool accepted, parse_switch(query, "accept_loss"));
  std::optional<Offset> damaged;
  if (const std::optional<std::string> text = query.first("offset")) {
    const auto offset = parse_number<std::uint64_t>(*text);
    if (!offset) co_return bad_input("offset must be a number");
    damaged = Offset(*offset);
  }
  if (!accepted) call_of(request).target += " (dry run)";
  NARAD_CO_TRY(operations::Store* const store, store_of(context));
  NARAD_CO_TRY(const auto ranges, co_await store->give_up(id, damaged, !accepted));
  json::Writer w;
  write_offset_ranges(w.begin_object().member("given_up", accepted), "offsets", ranges);
  const metastore::ViewPtr view = context.broker.view();
  const Assignment* row = view->assignment(id.topic, id.partition);
  const Offset older = row == nullptr || ranges.empty() ? Offset(0) : row->remote.start;
  if (older > Offset(0)) {
    w.member("older_lost_below", older);
    call_of(request).target += operations::and_older_messages(older);
  }
  co_return w.end_object().take();
}

Task<Result<std::string>> run_release(Context& context, const http::Request& request) {
  NARAD_CO_TRY(const TopicPartition id, named_partition(request));
  NARAD_CO_TRY(operations::Store* const store, store_of(context));
  NARAD_CO_TRY(const OffsetRange range, co_await store->release_fork(id));
  json::Writer w;
  co_return w.begin_object().member("from", range.from).member("to", range.to).end_object().take();
}

http::Response store_response(Context& context, const http::Request& request,
                              const Result<std::string>& body) {
  if (body) return http::json_response(200, body.value() + '\n');
  return fail_operation(context, call_of(request), "object store", body.error());
}

}  // namespace

Task<http::Response> claim_store(Context& context, http::Request request) {
  co_return store_response(context, request, co_await run_claim(context));
}

Task<http::Response> adopt_store(Context& context, http::Request request) {
  co_return store_response(context, request, co_await run_adopt(context, request));
}

Task<http::Response> give_up_objects(Context& context, http::Request request) {
  co_return store_response(context, request, co_await run_give_up(context, request));
}

Task<http::Response> release_fork(Context& context, http::Request request) {
  co_return store_response(context, request, co_await run_release(context, request));
}

}  // namespace narad::api
