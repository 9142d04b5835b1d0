// `narad cluster features`: shows and raises the cluster feature level.
#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

Result<std::string> features_page(std::string body) {
  const Error unreadable(Errc::data_loss, "the server's response has no feature level");
  NARAD_TRY(const json::Document document, read_object(std::move(body), unreadable));
  const Fields f(document.root());
  const auto members = f.objects("members");
  const std::uint64_t level = f.count("feature_level"),
                      supported = f.count("supported_feature_level");
  if (!members || level == 0) return unreadable;
  std::vector<Row> rows;
  std::string waited_for;
  for (const Fields& m : *members) {
    const auto supports = m.maybe("feature_level");
    rows.push_back({m.text("id"), m.text("status"), supports ? m.text("version") : "-",
                    supports ? cat(*supports) : "-"});
    if (supports.value_or(0) < supported)
      waited_for += cat(waited_for.empty() ? "" : ", ", m.text("id"));
  }
  std::string page =
      cat("cluster feature level: ", level, "\n\n",
          together(align({{"NODE"}, {"STATUS"}, {"VERSION"}, {"SUPPORTS", true}}, rows)));
  if (level < supported && !waited_for.empty()) {
    page +=
        cat("\nLevel ", supported, " needs these nodes upgraded and running: ", waited_for, "\n");
  }
  return page;
}

Task<Result<int>> print_features(Session& s, http::Method method, std::string target) {
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, method, std::move(target)));
  co_return show_response(s, std::move(answer.body), features_page, std::identity());
}

Task<Result<int>> show_features(Session& s) {
  return print_features(s, http::Method::get, "/v1/cluster/features");
}

Task<Result<int>> raise_level(Session& s) {
  return print_features(
      s, http::Method::post,
      cat("/v1/cluster/features/raise", s.args.flag("skip-dead") ? "?skip_dead=1" : ""));
}

int cluster_features(const Arguments& a, Terminal& t) { return run_session(a, t, show_features); }
int cluster_features_raise(const Arguments& a, Terminal& t) {
  return run_session(a, t, raise_level);
}

}  // namespace

CommandSpec features_group() {
  using enum FlagKind;
  CommandSpec group = {
      .name = "features",
      .summary = "Show the feature level and the version of each node",
      .details =
          "The feature level determines which features and formats the cluster may use. The leader "
          "raises it once every member runs a release that supports the new level. Until then, a "
          "node can still be rolled back to the older release.",
      .flags = {kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_features};
  group.children = {
      {.name = "raise",
       .summary = "Raise the feature level now",
       .details =
           "You need this only when a dead member keeps the leader from raising the level. It "
           "cannot be undone: afterwards the cluster refuses nodes that run an older release.\n\n"
           "Exit status:\n\n"
           "- 0: the level was raised, or had already been reached.\n"
           "- 1: some nodes must be upgraded first.\n"
           "- 3: the result is unknown.",
       .flags = {{"skip-dead", 0, boolean, "false", "",
                  "do not wait for dead members; they must be upgraded before they can rejoin"},
                 kOutput},
       .connects = true,
       .exit_style = ExitCodeStyle::operators,
       .run = cluster_features_raise}};
  return group;
}

}  // namespace narad::cli
