// Handlers that create, list, get, change and delete topics.
#include <algorithm>

#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/cluster/metastore/rules/topic_rules.h"
#include "internal/frontend/api/member_wait.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/rehearsal.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/api/topics/loss_count.h"
#include "internal/frontend/api/topics/loss_guard.h"
#include "internal/frontend/api/topics/retry_settings.h"
#include "internal/frontend/api/topics/schema_routes.h"
#include "internal/frontend/api/topics/settings.h"
#include "internal/frontend/api/topics/topic_json.h"
#include "internal/frontend/api/topics/topic_page.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

// Adds to the error of a topic change which of its earlier steps have been applied.
http::Response with_applied_steps(http::Response failure, bool settings, bool growth) {
  if ((!settings && !growth) || !failure.body.ends_with("\"}\n")) return failure;
  failure.body.insert(failure.body.size() - 2,
                      cat(R"(,"hint":"the new )", settings ? "settings" : "",
                          settings && growth ? " and " : "", growth ? "partitions" : "",
                          R"( in this request were applied before that, and stay in effect")"));
  return failure;
}

// Checks a new topic against the rest of the cluster. A name that is already taken passes, so that
// the client is told that the topic exists.
Result<void> check_new_topic(const metastore::State& state, const std::string& name) {
  return state.topics.contains(name) ? ok() : metastore::check_a_member_stays(state);
}

// Applies the settings of a change.
Task<Result<ChangeReport>> change_settings(Context& context, const Call& call, LossGuard& guard,
                                           std::string name, metastore::TopicPatch patch) {
  const std::optional<bool> paused = patch.paused;
  if (paused) call.target = cat(name, *paused ? " (pause)" : " (resume)");
  NARAD_CO_TRY(ChangeReport report, co_await guard.alter_topic(name, std::move(patch)));
  // After the response, no node that has confirmed the pause grants a lease.
  if (!paused) co_return report;
  const std::vector<std::string> unconfirmed = co_await context.admin.await_members();
  if (unconfirmed.empty() || !*paused) co_return report;
  report.warnings.push_back(
      cat("these nodes have not confirmed the pause, and may grant leases until they learn of it: ",
          joined(unconfirmed)));
  co_return report;
}

struct RehearsedChange {
  metastore::ViewPtr before, after;
  Topic topic;  // after the change
};

// Tries a change on a copy of the metadata. The arguments outlive the task.
Task<Result<RehearsedChange>> rehearse_change(Context& context, const std::string& name,
                                              const TopicChange& change,
                                              const std::optional<NewSchema>& schema) {
  NARAD_CO_TRY(co_await context.broker.catch_up());
  const metastore::ViewPtr before = context.broker.view();
  Rehearsal rehearsal(context.env, before, context.options.has_store);
  NARAD_CO_TRY(co_await metastore::alter_topic(rehearsal, name, change.settings));
  NARAD_CO_TRY(Topic changed, co_await metastore::alter_topic(rehearsal, name, change.growth));
  if (schema) {
    NARAD_CO_TRY(co_await check_next_schema(context, rehearsal.view()->topics.get(name), *schema));
  }
  co_return RehearsedChange{before, rehearsal.view(), std::move(changed)};
}

// A change of several steps is rehearsed, so that a refusal changes nothing.
bool needs_rehearsal(const Context& context, const TopicChange& change) {
  const int steps = int{change.has_settings()} + int{change.growth.partitions.has_value()} +
                    int{change.schema.has_value()};
  // Without an object store, the first step fails, and says why.
  const bool lacks_store = change.settings.local_retention_ms > 0 && !context.options.has_store &&
                           context.broker.view()->store_id == 0;
  return steps > 1 && !lacks_store;
}

void add_surprises(ChangeReport& report, const Topic& before, const Topic& after,
                   const TopicChange& change) {
  for (std::string& warning : surprises_of(&before, after, change.names_keep_acked))
    report.warnings.push_back(std::move(warning));
}

Task<http::Response> preview_change(Context& context, metastore::TopicRowPtr old,
                                    TopicChange change, std::optional<NewSchema> schema) {
  const auto changed = co_await rehearse_change(context, old->topic.name, change, schema);
  if (!changed) co_return fail(context.env.log, "alter topic", changed.error());
  const RehearsedChange& rehearsed = changed.value();
  std::vector<TopicLoss> losses = co_await count_losses(context, rehearsed.before, rehearsed.after);
  ChangeReport report = losses.empty() ? ChangeReport() : std::move(losses.front().report);
  report.dry_run = true;
  add_surprises(report, old->topic, rehearsed.topic, change);
  co_return http::json_response(200, topic_body(rehearsed.topic, report));
}

// Applies the steps of a change in order. After the rehearsal, only another request or a failure
// stops one, and the earlier ones then stay applied.
Task<http::Response> apply_change(Context& context, const Call& call, LossGuard guard,
                                  metastore::TopicRowPtr old, TopicChange change,
                                  std::optional<NewSchema> schema) {
  const std::string& name = old->topic.name;
  Result<ChangeReport> report = ChangeReport();
  if (change.has_settings())
    report = co_await change_settings(context, call, guard, name, change.settings);
  if (!report) co_return fail_write(context, call, "alter topic", report.error());
  if (change.growth.partitions) {
    auto altered = co_await guard.alter_topic(name, change.growth);
    if (!altered) {
      co_return with_applied_steps(fail_write(context, call, "alter topic", altered.error()),
                                   change.has_settings(), false);
    }
  }
  if (schema) {
    auto added = co_await add_schema(context, name, std::move(*schema));
    if (!added) {
      co_return with_applied_steps(fail_write(context, call, "alter topic", added.error()),
                                   change.has_settings(), change.growth.partitions.has_value());
    }
  }
  const metastore::ViewPtr view = context.broker.view();
  const metastore::TopicRow* row = view->topics.find(name);
  if (row == nullptr) co_return topic_not_found_response();
  add_surprises(report.value(), old->topic, row->topic, change);
  co_return http::json_response(200, topic_body(row->topic, report.value()));
}

Task<http::Response> create_requested_topic(Context& context, http::Request request) {
  const Call& call = call_of(request);
  auto body = read_create(std::move(request.body));
  if (!body) co_return fail(context.env.log, "create topic", body.error());
  call.target = body.value().name;
  if (auto denied = check_create(call.caller, body.value().name)) co_return std::move(*denied);
  if (!body.value().parent.empty()) {
    auto denied = check_manage(call.caller, *context.broker.view(), body.value().parent);
    if (denied) co_return std::move(*denied);
  }
  const bool replica = body.value().replica;
  const bool names_keep_acked = body.value().settings.keep_acked.has_value();
  if (body.value().inherits()) {
    if (auto current = co_await context.broker.catch_up(); !current) {
      co_return fail_write(context, call, "create topic", current.error());
    }
  }
  const metastore::TopicRowPtr parent = context.broker.view()->topics.get(body.value().parent);
  add_default_backoff(body.value().settings.retries);
  auto spec = resolve_create(std::move(body.value()), context.options, kHttpApi,
                             parent ? &parent->topic : nullptr);
  if (!spec) co_return fail(context.env.log, "create topic", spec.error());
  metastore::TopicSpec& settings = spec.value().topic;
  settings.check_letter_case = true;
  settings.owner = security::name_of(call.caller);
  if (auto refusal = co_await prepare_first_schema(context, request, settings)) {
    co_return std::move(*refusal);
  }
  if (auto refusal = refuse_retries(context, call, settings.name, settings.retries)) {
    co_return std::move(*refusal);
  }
  if (const auto allowed = check_new_topic(*context.broker.view(), settings.name); !allowed)
    co_return fail(context.env.log, "create topic", allowed.error());
  if (!spec.value().link.parent.empty()) {
    co_return co_await create_child(context, call, std::move(spec.value()),
                                    names_keep_acked || replica);
  }
  auto topic = co_await context.broker.create_topic(std::move(settings));
  if (!topic) co_return fail_write(context, call, "create topic", topic.error());
  const ChangeReport report{surprises_of(nullptr, topic.value(), names_keep_acked)};
  co_return http::json_response(201, topic_body(topic.value(), report));
}

}  // namespace

http::Response fail_write(Context& context, const Call& call, std::string_view op,
                          const Error& error) {
  if (error.code() == Errc::unknown_outcome) call.outcome_unknown = true;
  const bool control_plane =
      error.code() == Errc::unavailable || error.code() == Errc::unknown_outcome;
  return fail(context.env.log, op,
              control_plane ? error.with_context("control plane temporarily unavailable") : error);
}

http::Response fail_operation(Context& context, const Call& call, std::string_view op,
                              const Error& error) {
  if (error.code() != Errc::unknown_outcome) return fail_write(context, call, op, error);
  call.outcome_unknown = true;
  return fail(context.env.log, op, error);
}

Task<http::Response> create_topic(Context& context, http::Request request) {
  http::Response response = co_await create_requested_topic(context, std::move(request));
  // A missing dead-letter topic has a reason of its own.
  if (response.status == 400 && !response.headers.get(reasons::kHeader))
    response.headers.add(reasons::kHeader, std::string(reasons::kInvalidSettings.name));
  co_return response;
}

Task<http::Response> list_topics(Context& context, http::Request request) {
  auto query = parse_list_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, "list topics", query.error());
  const auto [rows, next] =
      readable_topics(*context.broker.view(), query.value(), call_of(request).caller);
  co_return http::json_response(200, topic_list_body(rows, next));
}

Task<http::Response> get_topic(Context& context, http::Request request) {
  auto wanted = parse_stats_query(http::Query(request.query()));
  if (!wanted) co_return fail(context.env.log, "get topic", wanted.error());
  const std::string name(request.match.param("topic"));
  // The topic may have just been created through another node.
  if (!context.broker.view()->topics.contains(name)) (void)co_await context.broker.catch_up();
  const metastore::ViewPtr view = context.broker.view();
  const metastore::TopicRowPtr row = view->topics.get(name);
  if (row == nullptr) co_return topic_not_found_response();
  if (auto denied = check_read(call_of(request).caller, row->topic)) {
    co_return std::move(*denied);
  }
  std::optional<PartitionId> partition;
  if (wanted.value()) {
    auto in_topic = partition_in(row->topic, *wanted.value());
    if (!in_topic) co_return fail(context.env.log, "get topic", in_topic.error());
    partition = in_topic.value();
  }
  // Both queries may have to wait for the same node, so they run at the same time.
  ConcurrentTasks queries(context.env);
  const auto stats = queries.add(context.broker.partial_partition_stats(name, partition));
  auto lags = std::make_shared<std::optional<std::vector<ChildLag>>>(std::in_place);
  if (row->topic.replica || !metastore::replicas_of(*view, *row).empty()) {
    lags =
        queries.add(lag_of_children(context, view, row->topic.replica ? row->topic.parent : name));
  }
  co_await queries.run();
  if (!stats->value()) co_return fail(context.env.log, "get topic", stats->value().error());
  co_return http::json_response(200,
                                topic_body(*view, *row, stats->value().value(), lags->value()));
}

Task<http::Response> change_topic(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const std::string name(request.match.param("topic"));
  const Result<bool> dry_run = parse_switch(http::Query(request.query()), "dry_run");
  if (!dry_run) co_return fail(context.env.log, "alter topic", dry_run.error());
  if (dry_run.value()) call.target = cat(name, " (dry run)");
  const Result<LossGuard> guard = LossGuard::of(context, request);
  if (!guard) co_return fail(context.env.log, "alter topic", guard.error());
  auto parsed = parse_change(std::move(request.body), context.options);
  if (!parsed) co_return fail(context.env.log, "alter topic", parsed.error());
  TopicChange change = std::move(parsed.value());
  if (change.settings.owner && !security::is_admin(call.caller))
    co_return forbidden("only an admin can give a topic to another owner");
  std::optional<NewSchema> schema;
  if (change.schema) {
    // Only a caller who may change the topic may make the node compile a schema.
    auto denied = check_manage(call.caller, *context.broker.view(), name);
    if (denied) co_return std::move(*denied);
    auto read =
        co_await read_schema(context, request, name, *change.schema, change.schema_base_version);
    if (!read) co_return fail(context.env.log, "alter topic", read.error());
    schema = std::move(read.value());
  }
  const metastore::ViewPtr before = context.broker.view();
  if (auto denied = check_manage(call.caller, *before, name)) co_return std::move(*denied);
  const metastore::TopicRowPtr old = before->topics.get(name);
  if (old == nullptr) co_return topic_not_found_response();
  if (change.settings.is_protected == false && !security::is_admin(call.caller)) {
    if (old->topic.is_protected) co_return forbidden("only an admin can lift a topic's protection");
    change.settings.is_protected.reset();  // this node may not have heard of a protection yet
  }
  // A protected child binds its parent.
  if (change.settings.is_protected == true && !old->topic.is_protected &&
      !old->topic.parent.empty()) {
    auto denied = check_manage(call.caller, *before, old->topic.parent);
    if (denied) co_return std::move(*denied);
  }
  change.names_keep_acked = change.settings.keep_acked.has_value();
  keep_archive(old->topic, change.settings, change.resets_retention);
  call.details = describe_patch(old->topic, change.settings);
  if (change.growth.partitions)
    call.details.push_back(
        cat("partitions ", old->topic.partitions, " to ", *change.growth.partitions));
  if (schema) call.details.push_back(cat("schema after version ", old->schemas.size()));
  const std::uint32_t factor =
      change.settings.replication_factor.value_or(old->topic.replication_factor);
  if (change.settings.min_in_sync > factor) {
    co_return http::error_response(
        400, cat("min_in_sync must not exceed replication_factor, which is ", factor));
  }
  if (change.growth.partitions > old->topic.partitions) {
    const Result<void> allowed = metastore::check_a_member_stays(*before);
    if (!allowed) co_return fail(context.env.log, "alter topic", allowed.error());
  }
  if (auto refusal = refuse_retries(context, call, name, change.settings.retries)) {
    co_return std::move(*refusal);
  }
  if (schema) {
    auto refusal = co_await check_schema_preconditions(context, call, name, *schema);
    if (refusal) co_return std::move(*refusal);
  }
  if (dry_run.value())
    co_return co_await preview_change(context, old, std::move(change), std::move(schema));
  if (needs_rehearsal(context, change)) {
    const auto possible = co_await rehearse_change(context, name, change, schema);
    if (!possible) co_return fail_write(context, call, "alter topic", possible.error());
  }
  co_return co_await apply_change(context, call, guard.value(), old, std::move(change),
                                  std::move(schema));
}

Task<http::Response> delete_topic(Context& context, http::Request request) {
  const std::string name(request.match.param("topic"));
  Result<LossGuard> guard = LossGuard::of(context, request);
  if (!guard) co_return fail(context.env.log, "delete topic", guard.error());
  auto deleted = co_await guard.value().delete_topic(name);
  if (!deleted) co_return fail_write(context, call_of(request), "delete topic", deleted.error());
  // A member that does not know of it would confirm messages for the deleted topic, even after one
  // with the same name has been created.
  co_return co_await once_members_know(context, http::empty_response(204));
}

}  // namespace narad::api
