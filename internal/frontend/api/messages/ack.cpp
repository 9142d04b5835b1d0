// Handlers for ack, extend and nack, singly and in batches, and the acks that a consume carries.
#include "internal/frontend/api/messages/ack.h"

#include <exception>
#include <utility>

#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/request_body.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/decode.h"
#include "pkg/json/mend.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// Limits of the `receipt_handles` form of the ack route.
constexpr std::size_t kListHandlesMax = 100;
constexpr std::size_t kListBytesMax = 64 * 1024;
// A result repeats its handle up to this length, which exceeds that of any handle a node gives out.
constexpr std::size_t kHandleBytesShown = 100;

std::string_view op_of(SettleMode mode) {
  switch (mode) {
    case SettleMode::ack:
      return "ack";
    case SettleMode::extend:
      return "extend ack";
    case SettleMode::nack:
      return "nack";
    case SettleMode::release:
      return "release";
    case SettleMode::reject:
      return "reject";
  }
  return "ack";
}

struct SettleBatch {
  Settlement how;
  std::vector<std::string> handles;
};

Result<SettleBatch> parse_settle_batch(std::string_view body) {
  SettleBatch batch;
  std::string mode;
  SettleFields fields;
  // No reason may refuse a settlement.
  NARAD_TRY(auto document, json::parse_body(json::with_mended_strings(body)));
  json::Decoder d(document.root());
  d.field("mode", mode).field("handles", batch.handles).field("delay", fields.delay);
  d.field("visibility", fields.visibility)
      .field("late", fields.late)
      .field("reason", fields.reason);
  NARAD_TRY(d.finish());
  NARAD_TRY(fields.mode, parse_settle_mode(mode));
  if (batch.handles.empty() || batch.handles.size() > kSettleMax) {
    return Error(Errc::invalid_argument,
                 cat("handles must contain 1 to ", kSettleMax, " receipt handles"));
  }
  NARAD_TRY(batch.how, resolve_settlement(fields));
  return batch;
}

Result<SettleBatch> parse_handle_list(const http::Query& query, std::string body) {
  SettleBatch batch;
  NARAD_TRY(batch.how, parse_settlement(query));
  NARAD_TRY(auto document, json::parse_body(std::move(body)));
  json::Decoder d(document.root());
  d.field("receipt_handles", batch.handles);
  NARAD_TRY(d.finish());
  if (batch.handles.empty() || batch.handles.size() > kListHandlesMax) {
    return Error(Errc::invalid_argument,
                 cat("receipt_handles must contain 1 to ", kListHandlesMax, " receipt handles"));
  }
  return batch;
}

// Returns the `code` of a 410.
std::string_view gone_code(const Error& error) {
  return is_already_acked(error) ? "already_acked" : "lease_lost";
}

// 502 means that the owner may have applied the request. A request that never left this node gets
// 503.
Error as_reported(const Error& error) {
  const bool not_sent = error.code() == Errc::unreachable && error.has(kNotSent);
  return not_sent ? error.with_code(Errc::owner_down) : error;
}

http::Response refuse_single(LogSink& log, SettleMode mode, const Error& error) {
  if (error.code() != Errc::gone) return fail(log, op_of(mode), error);
  json::Writer w;
  w.begin_object().member("error", error.text()).member("code", gone_code(error)).end_object();
  return http::json_response(410, w.take() + "\n");
}

// A late ack would unlock a key under its new holder, and a late extend would add a second holder.
// So an ordered topic settles only live leases.
void drop_late_if_ordered(const Topic& topic, Settlement& how) {
  if (topic.ordering.ordered) how.late = false;
}

// Returns the earliest end of a lease that is extended now, or nullopt for any other mode.
std::optional<UnixMillis> extended_until(const Context& context, const Topic& topic,
                                         const Settlement& how) {
  if (how.mode != SettleMode::extend) return std::nullopt;
  return context.env.clock.wall_millis().plus(broker::lease_length(topic, how.visibility).count());
}

http::Response with_lease_end(http::Response response, std::optional<UnixMillis> end) {
  if (end) response.headers.add("X-Narad-Lease-Expires-At-Ms", cat(*end));
  return response;
}

// The two batch forms differ in their results: ack:batch repeats each handle, and the
// `receipt_handles` form gives the text of each error.
enum class Form : std::uint8_t { batch, list };

// Writes the members of a result that failed. The text of a 500 is logged instead of shown.
void write_failure(json::Writer& w, Form form, const Error& error, std::string_view op) {
  const int status = status_of(error.code());
  w.member("status", status);
  if (form == Form::list || error.code() == Errc::conflict)
    w.member("error", status == 500 ? cat(op, " failed") : error.text());
  if (error.code() == Errc::gone) w.member("code", gone_code(error));
}

void log_first_internal_error(LogSink& log, std::string_view op,
                              std::span<const Result<void>> outcomes) {
  for (const Result<void>& outcome : outcomes) {
    if (outcome || status_of(outcome.error().code()) != 500) continue;
    (void)fail(log, op, outcome.error());
    return;
  }
}

AckOutcome outcome_of(const Result<void>& result) {
  if (result) return AckOutcome::acked;
  const Error error = as_reported(result.error());
  if (error.code() == Errc::unknown_outcome) return AckOutcome::unknown;
  switch (status_of(error.code())) {
    case 400:
      return AckOutcome::malformed;
    case 404:
      return AckOutcome::topic_deleted;
    case 410:
      return is_already_acked(error) ? AckOutcome::already_acked : AckOutcome::lease_lost;
    case 421:
    case 429:
    case 503:
      return AckOutcome::not_applied;
    case 502:
      return AckOutcome::unknown;
    default:
      return AckOutcome::internal_error;
  }
}

AckReport report_of(LogSink& log, std::span<const Result<void>> outcomes) {
  AckReport report;
  for (const Result<void>& outcome : outcomes) report.acked += outcome ? 1 : 0;
  if (report.acked == outcomes.size()) return report;
  for (const Result<void>& outcome : outcomes) {
    report.outcomes += static_cast<char>(outcome_of(outcome));
  }
  log_first_internal_error(log, "ack", outcomes);
  return report;
}

// A cancellation filter that records a cancellation instead of passing it on.
struct DeferCancellation {
  std::shared_ptr<bool> requested = std::make_shared<bool>(false);
  asio::cancellation_type operator()(asio::cancellation_type) const {
    *requested = true;
    return asio::cancellation_type::none;
  }
};

// Serves both batch forms. REQUIRES: `request` outlives the task.
Task<http::Response> settle_each(Context& context, http::Request& request, Form form) {
  LogSink& log = context.env.log;
  if (is_encoded(request)) {
    auto refusal = co_await decode_body(context, request,
                                        form == Form::list ? kListBytesMax : kMessageBytesMax);
    if (refusal) co_return std::move(*refusal);
  }
  auto parsed = form == Form::list
                    ? parse_handle_list(http::Query(request.query()), std::move(request.body))
                    : parse_settle_batch(request.body);
  if (!parsed) co_return fail(log, "ack", parsed.error());
  SettleBatch batch = std::move(parsed.value());
  const std::string name(request.match.param("topic"));
  const metastore::TopicRowPtr row = context.broker.view()->topics.get(name);
  if (row == nullptr) co_return topic_not_found_response();
  drop_late_if_ordered(row->topic, batch.how);
  const std::optional<UnixMillis> lease_end = extended_until(context, row->topic, batch.how);
  HandleList list;
  list.handles.reserve(batch.handles.size());
  for (const std::string& handle : batch.handles) list.add(handle);
  std::vector<Result<void>> outcomes;
  if (!list.handles.empty()) {
    outcomes = co_await context.broker.settle_batch(name, row->topic.incarnation,
                                                    std::exchange(list.handles, {}), batch.how);
  }
  outcomes = list.with_malformed(std::move(outcomes));
  const std::string_view op = op_of(batch.how.mode);
  log_first_internal_error(log, op, outcomes);
  json::Writer w;
  w.begin_object().key("results").begin_array();
  for (std::size_t i = 0; i < batch.handles.size(); ++i) {
    const Result<void>& outcome = outcomes.at(i);
    w.begin_object();
    if (form == Form::batch)
      w.member("handle", shortened(batch.handles[i], kHandleBytesShown, "..."));
    if (outcome) {
      w.member("status", 204);
    } else {
      write_failure(w, form, as_reported(outcome.error()), op);
    }
    w.end_object();
  }
  w.end_array().end_object();
  co_return with_lease_end(http::json_response(200, w.take() + "\n"), lease_end);
}

}  // namespace

std::optional<http::Response> check_json_type(const http::Request& request) {
  constexpr std::string_view kJson = "application/json";
  const std::string_view type = request.headers.get("Content-Type").value_or(kJson);
  // The first comparison saves an allocation for the usual spelling.
  if (type == kJson || media_type(type) == kJson) return std::nullopt;
  return http::error_response(415, "Content-Type must be application/json");
}

Task<AckReport> apply_acks(Context& context, const Topic& topic, HandleList list) {
  // A Shield would cost a spawned task for each request.
  const DeferCancellation deferred;
  co_await asio::this_coro::reset_cancellation_state(deferred, asio::disable_cancellation());
  AckReport report;
  std::exception_ptr failure;
  try {
    if (list.size() == 1 && list.malformed.empty()) {
      const Result<void> outcome = co_await context.broker.settle(
          topic.name, topic.incarnation, list.handles.front(), SettleMode::ack);
      report = report_of(context.env.log, {&outcome, 1});
    } else {
      std::vector<Result<void>> outcomes;
      if (!list.handles.empty()) {
        outcomes = co_await context.broker.settle_batch(
            topic.name, topic.incarnation, std::exchange(list.handles, {}), SettleMode::ack);
      }
      report = report_of(context.env.log, list.with_malformed(std::move(outcomes)));
    }
  } catch (...) {
    failure = std::current_exception();
  }
  co_await clear_cancellation();
  if (failure) std::rethrow_exception(failure);
  if (*deferred.requested) throw boost::system::system_error(asio::error::operation_aborted);
  co_return report;
}

Task<http::Response> ack(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  if (const Result<void> clear = check_clear_outcome(http::Query(request.query())); !clear)
    co_return fail(log, "ack", clear.error());
  if (!request.body.empty() && http::Query(request.query()).count("receipt_handle") == 0) {
    if (request.body.size() > kListBytesMax) co_return too_large();
    co_return co_await settle_each(context, request, Form::list);
  }
  auto query = parse_settle_query(http::Query(request.query()));
  if (!query) co_return fail(log, "ack", query.error());
  Settlement& how = query.value().how;
  const std::string name(request.match.param("topic"));
  const metastore::TopicRowPtr row = context.broker.view()->topics.get(name);
  if (row == nullptr) co_return topic_not_found_response();
  drop_late_if_ordered(row->topic, how);
  const std::optional<UnixMillis> lease_end = extended_until(context, row->topic, how);
  auto settled =
      co_await context.broker.settle(name, row->topic.incarnation, query.value().handle, how);
  if (settled) co_return with_lease_end(http::empty_response(204), lease_end);
  co_return refuse_single(log, how.mode, as_reported(settled.error()));
}

Task<http::Response> ack_batch(Context& context, http::Request request) {
  if (auto refusal = check_json_type(request)) co_return std::move(*refusal);
  co_return co_await settle_each(context, request, Form::batch);
}

}  // namespace narad::api
