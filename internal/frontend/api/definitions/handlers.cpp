// POST /v1/cluster/export and POST /v1/cluster/import.
#include "internal/frontend/api/definitions/importer.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/rehearsal.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/api/topics/loss_count.h"
#include "internal/frontend/api/topics/loss_guard.h"
#include "pkg/base/words.h"
#include "pkg/env/blocking.h"
#include "pkg/http/query.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

// Clients and proxies wait longer than this for a response.
constexpr Nanos kImportTimeMax = std::chrono::seconds(15);

http::Response import_response(const ImportReport& report, bool dry_run) {
  json::Writer w;
  w.begin_object().member("dry_run", dry_run).member("complete", report.complete);
  for (const auto& [name, texts] :
       {std::pair("changes", &report.changes), std::pair("notes", &report.notes)}) {
    w.key(name).begin_array();
    for (const std::string& text : *texts) w.value(text);
    w.end_array();
  }
  if (!report.warnings.empty()) {
    w.key("warnings").begin_array();
    for (const std::string& text : report.warnings) w.value(text);
    w.end_array();
  }
  return http::json_response(200, w.end_object().take() + '\n');
}

// A dry run reports the losses, and any other import must pass the guard. The arguments outlive the
// task.
Task<Result<ImportReport>> rehearse_import(Context& context, security::Caller caller,
                                           LossGuard& guard, const Definitions& wanted,
                                           bool dry_run, bool only_paused) {
  const metastore::ViewPtr before = context.broker.view();
  Rehearsal rehearsal(context.env, before, context.options.has_store);
  Importer importer(context, std::move(caller), guard, &rehearsal);
  importer.change_only_paused(only_paused);
  NARAD_CO_TRY(co_await importer.run(wanted, std::nullopt));
  ImportReport report = importer.report();
  if (!dry_run) {
    NARAD_CO_TRY(co_await guard.check_whole_request(before, rehearsal.view()));
    co_return report;
  }
  const std::vector<TopicLoss> losses = co_await count_losses(context, before, rehearsal.view());
  for (const TopicLoss& loss : losses) {
    for (const std::string& warning : loss.report.warnings)
      report.warnings.push_back(cat("topic ", loss.topic, ": ", warning));
  }
  co_return report;
}

}  // namespace

Task<http::Response> export_definitions(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const Result<bool> secrets = parse_switch(http::Query(request.query()), "secrets");
  if (!secrets) co_return fail(context.env.log, "export", secrets.error());
  call.target = secrets.value() ? "definitions with secrets" : "definitions";
  if (secrets.value() && !security::is_root(call.caller))
    co_return forbidden("only root can export password hashes and access keys");
  if (auto current = co_await context.broker.catch_up(); !current)
    co_return fail(context.env.log, "export", current.error());
  auto job = [view = context.security.access_keys().for_export(*context.broker.view()),
              with = secrets.value(), check = context.options.check_queue_attribute] {
    return encode_definitions(*view, with, check);
  };
  std::string body = co_await blocking(context.env, "export", std::move(job));
  http::Response response = http::json_response(200, std::move(body));
  response.no_store = true;
  co_return response;
}

Task<http::Response> import_definitions(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const auto refused = [&](const Error& error) {
    if (error.has(reasons::kTopicProtected) || error.has(reasons::kLossNotAccepted) ||
        error.has(reasons::kFeatureLevel))
      return fail(context.env.log, "import", error);
    const Errc code = error.code() == Errc::forbidden ? Errc::forbidden : Errc::invalid_argument;
    return fail(context.env.log, "import",
                Error(code, cat(error.text(), "; nothing was changed"))
                    .with_reason(reasons::kNothingChanged));
  };
  const Result<bool> dry_run = parse_switch(http::Query(request.query()), "dry_run");
  if (!dry_run) co_return refused(dry_run.error());
  const Result<bool> only_paused = parse_switch(http::Query(request.query()), "only_paused");
  if (!only_paused) co_return refused(only_paused.error());
  Result<LossGuard> guard = LossGuard::of(context, request);
  if (!guard) co_return refused(guard.error());
  call.target = dry_run.value() ? "definitions (dry run)" : "definitions";
  auto job = [text = std::move(request.body)] { return decode_definitions(text); };
  Result<Definitions> wanted = co_await blocking(context.env, "read definitions", std::move(job));
  if (!wanted) co_return refused(wanted.error());
  if (auto current = co_await context.broker.catch_up(); !current)
    co_return fail(context.env.log, "import", current.error());
  co_await drop_unusable_attributes(context, wanted.value());
  const Result<ImportReport> rehearsed = co_await rehearse_import(
      context, call.caller, guard.value(), wanted.value(), dry_run.value(), only_paused.value());
  if (!rehearsed) co_return refused(rehearsed.error());
  if (dry_run.value()) co_return import_response(rehearsed.value(), true);

  Importer importer(context, call.caller, guard.value(), nullptr);
  importer.change_only_paused(only_paused.value());
  const Result<void> done =
      co_await importer.run(wanted.value(), Deadline::after(context.env, kImportTimeMax));
  const std::string made = counted(importer.report().changes.size(), "change");
  call.target = cat("definitions (", made, ")");
  call.details = importer.report().changes;
  if (done) co_return import_response(importer.report(), false);
  // The rehearsal has passed, so another request has created that topic or user since, perhaps an
  // earlier attempt of this import. A repeat takes that into account.
  const Error error = done.error().code() == Errc::exists
                          ? done.error().with_code(Errc::unavailable)
                          : done.error();
  co_return fail_operation(context, call, "import",
                           error.with_text(cat(error.text(), "; the import stopped after ", made,
                                               ", and can be repeated")));
}

}  // namespace narad::api
