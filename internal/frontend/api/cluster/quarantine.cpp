// Handlers that list, salvage and remove the copies that nodes have quarantined instead of deleting
// them.
#include "internal/frontend/responses/quarantine.h"
#include "internal/frontend/api/cluster/operation_json.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

Refusal refused_removal(const std::string& node, const std::string& path,
                        const wire::CopyReport& report) {
  std::uint64_t only_here = 0;
  std::string unconfirmed;
  bool unreadable = false;
  for (const PartReport& part : report.parts) {
    if (report.salvaged_at == UnixMillis(0)) only_here += part.stranded + part.acked;
    if (unconfirmed.empty()) unconfirmed = part.unconfirmed;
    unreadable = unreadable || !part.unreadable.empty();
  }
  Refusal refusal;
  if (only_here > 0 && unconfirmed.empty()) {
    refusal.reasons.push_back(
        {"not_salvaged", cat(only_here, " of its records are stored nowhere else: run ",
                             shell_command("narad cluster quarantine salvage", {node, path}))});
  } else if (only_here > 0) {
    refusal.reasons.push_back({"unconfirmed", cat(only_here,
                                                  " of its records may be stored nowhere "
                                                  "else, because ",
                                                  unconfirmed)});
  }
  if (unreadable || refusal.reasons.empty()) {
    refusal.reasons.push_back({"unreadable", "a part of it cannot be read"});
  }
  refusal.code = refusal.reasons.front().rule;
  refusal.text = "the copy was not removed: ";
  for (const Reason& reason : refusal.reasons) refusal.text += cat(reason.detail, "; ");
  refusal.text += "to remove it anyway, set accept_loss";
  return refusal;
}

Task<http::Response> work_on_copy(Context& context, http::Request request,
                                  wire::CopyAction action) {
  const Call& call = call_of(request);
  const bool removes = action == wire::CopyAction::remove;
  const std::string_view op = removes ? "remove copy" : "salvage copy";
  const auto query = parse_copy_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, op, query.error());
  if (query.value().path.size() > wire::kCopyPathBytesMax) {
    co_return http::error_response(
        400, cat("path must not be longer than ", wire::kCopyPathBytesMax, " bytes"));
  }
  const std::string node(request.match.param("id"));
  const wire::CopyRequest asked{action, query.value().path, query.value().dry_run,
                                removes && query.value().accept_loss};
  call.target = cat(node, " ", asked.path, asked.accept_loss ? ", accepting loss" : "",
                    asked.dry_run ? " (dry run)" : "");
  const auto result = co_await context.admin.work_on_quarantined(node, asked);
  if (!result && result.error().code() == Errc::conflict) {
    const std::string why = result.error().text();
    co_return refuse({why, "cannot_salvage", {{"cannot_salvage", why}}});
  }
  if (!result) {
    Error error = result.error();
    if (error.code() == Errc::unreachable) {
      error = Error(asked.dry_run ? Errc::unavailable : Errc::unknown_outcome, error.text());
    }
    call.outcome_unknown = error.code() == Errc::unknown_outcome;
    co_return fail(context.env.log, op, error);
  }
  const wire::CopyReport& report = result.value();
  if (removes && report.complete && !report.removed && !asked.dry_run) {
    co_return refuse(refused_removal(node, asked.path, report));
  }
  const responses::CopyReportBody body{report, node, asked.path, asked.dry_run};
  co_return http::json_response(report.complete ? 200 : 202, to_body(body));
}

}  // namespace

Task<http::Response> salvage_quarantined(Context& context, http::Request request) {
  return work_on_copy(context, std::move(request), wire::CopyAction::salvage);
}

Task<http::Response> remove_quarantined(Context& context, http::Request request) {
  return work_on_copy(context, std::move(request), wire::CopyAction::remove);
}

Task<http::Response> list_quarantine(Context& context, http::Request request) {
  auto only = parse_quarantine_query(http::Query(request.query()));
  if (!only) co_return fail(context.env.log, "list quarantine", only.error());
  const metastore::ViewPtr view = context.broker.view();
  std::vector<std::string> nodes;
  if (only.value()) {
    if (!view->members.contains(*only.value())) {
      co_return http::error_response(404, cat("member not found: ", *only.value()));
    }
    nodes.push_back(std::move(*only.value()));
  } else {
    view->members.for_each(
        [&](const std::shared_ptr<const metastore::Member>& m) { nodes.push_back(m->id); });
  }
  const operations::QuarantineByNode found =
      co_await context.admin.quarantine(std::move(nodes), kQuarantineDeadline);
  co_return http::json_response(200, quarantine_body(found));
}

}  // namespace narad::api
