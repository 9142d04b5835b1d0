// Handlers that show and raise the cluster feature level, and the refusal of requests that need a
// higher level.
#include "internal/cluster/metastore/rules/features.h"

#include "internal/core/model/feature_level.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

using metastore::MemberSupport;

// How long a request waits for a level that every member already supports. A new leader raises
// the level only after each member's next heartbeat.
constexpr int kLevelPolls = 100;
constexpr Nanos kLevelPollInterval = std::chrono::milliseconds(100);

constexpr Nanos kFeatureReportDeadline = std::chrono::milliseconds(1500);

struct Survey {
  metastore::ViewPtr view;  // from before the nodes were asked
  std::vector<MemberSupport> members;
};

// Queries every node directly, because a member's row may not have its newest release yet.
Task<Survey> survey(Context& context) {
  const metastore::ViewPtr view = context.broker.view();
  std::vector<std::string> nodes;
  for (const auto& [node, role] : context.admin.cluster_info().roles) nodes.push_back(node);
  std::vector<std::string> asked;
  for (const MemberSupport& m : metastore::member_support(*view, nodes, {})) asked.push_back(m.id);
  const operations::ReportsByNode reports =
      co_await context.admin.move_reports(std::move(asked), kFeatureReportDeadline);
  std::map<std::string, NodeRelease> reported;
  for (const auto& [node, report] : reports) {
    if (report) reported.emplace(node, report.value().release);
  }
  co_return Survey{view, metastore::member_support(*view, nodes, reported)};
}

std::string features_body(std::uint64_t level, const std::vector<MemberSupport>& members) {
  json::Writer w;
  w.begin_object().member("feature_level", level);
  w.member("supported_feature_level", kSupportedFeatureLevel).key("members").begin_array();
  for (const MemberSupport& m : members) {
    w.begin_object().member("id", m.id).member("status", m.dead ? "dead" : "alive");
    if (m.release) {
      w.member("version", m.release->version).member("feature_level", m.release->feature_level);
    }
    w.end_object();
  }
  w.end_array().end_object();
  return w.take() + "\n";
}

http::Response refuse_for(const std::vector<MemberSupport>& nodes, std::string_view what) {
  Refusal refusal;
  refusal.code = "upgrade_needed";
  refusal.text = nodes.empty() ? cat(what, ", which the cluster is about to reach: retry shortly")
                               : cat(what, ": upgrade or start ", metastore::names_of(nodes));
  if (!nodes.empty() && metastore::lacking(nodes, UINT64_MAX, true).empty()) {
    refusal.text += ", or run narad cluster features raise --skip-dead";
  }
  for (const MemberSupport& node : nodes) {
    refusal.reasons.push_back({refusal.code, metastore::names_of({node})});
  }
  return refuse(refusal);
}

}  // namespace

Task<http::Response> get_features(Context& context, http::Request) {
  const Survey found = co_await survey(context);
  co_return http::json_response(200, features_body(found.view->feature_level, found.members));
}

Task<http::Response> raise_features(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const auto skip_dead = parse_raise_query(http::Query(request.query()));
  if (!skip_dead) co_return fail(context.env.log, "raise feature level", skip_dead.error());
  call.target =
      cat("level ", kSupportedFeatureLevel, skip_dead.value() ? ", past dead members" : "");
  if (const auto current = co_await context.broker.catch_up(); !current) {
    co_return fail_operation(context, call, "raise feature level", current.error());
  }
  const Survey found = co_await survey(context);
  if (found.view->feature_level < kSupportedFeatureLevel) {
    const auto nodes = metastore::lacking(found.members, kSupportedFeatureLevel, skip_dead.value());
    if (!nodes.empty()) {
      co_return refuse_for(nodes,
                           cat("cannot raise the feature level to ", kSupportedFeatureLevel));
    }
    const metastore::RaiseFeatureLevel raise{kSupportedFeatureLevel, found.view->versions.members};
    const auto raised = co_await context.admin.raise_feature_level(raise);
    if (!raised) co_return fail_operation(context, call, "raise feature level", raised.error());
  }
  co_return http::json_response(200, features_body(kSupportedFeatureLevel, found.members));
}

Task<std::optional<http::Response>> refuse_below_level(Context& context, std::uint64_t level) {
  (void)co_await context.broker.catch_up();  // without a leader, the local state decides
  if (context.broker.view()->feature_level >= level) co_return std::nullopt;
  const Survey found = co_await survey(context);
  const std::vector<MemberSupport> nodes = metastore::lacking(found.members, level, false);
  // In a new or newly upgraded cluster, the leader is about to raise the level.
  for (int poll = 0; nodes.empty() && poll < kLevelPolls; ++poll) {
    co_await sleep_for(context.env, kLevelPollInterval);
    if (context.broker.view()->feature_level >= level) co_return std::nullopt;
  }
  Error error = Error(Errc::conflict, cat("this request needs cluster feature level ", level))
                    .with_reason(reasons::kFeatureLevel, level);
  if (nodes.empty()) error = error.with_reason(reasons::kLevelRising);
  co_return with_reasons(refuse_for(nodes, error.text()), error);
}

}  // namespace narad::api
