// `narad cluster promote-replica`.
#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/cluster/replica_view.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

Task<Result<int>> promote_replica(Session& s) {
  if (refuses_empty(s, {"to"})) co_return kUsage;
  const auto partition = partition_operand(s);
  if (!partition) co_return kUsage;
  const std::string route =
      cat("/v1/cluster/partitions/", http::encode_component(s.args.operand(0)), '/', *partition,
          "/promote?");
  std::string target = route + "dry_run=1";
  if (s.args.given("to")) target += cat("&to=", http::encode_component(s.args.text("to")));
  NARAD_CO_TRY(const auto preview, co_await s.client.call(client::kOk, http::Method::post, target));
  NARAD_CO_TRY(const ReplicaPromotionView plan, read_replica_promotion(preview.body));
  const bool as_text = wants_text(s), dry_run = s.args.flag("dry-run");
  if (as_text) print_out(s.terminal, plan.preview);
  std::string obstacle = plan.refusal;
  if (obstacle.empty() && !dry_run && !s.args.flag("accept-loss")) {
    obstacle = "nothing was changed. To promote the replica, repeat the command with --accept-loss";
  }
  if (dry_run || !obstacle.empty()) {
    if (!as_text) print_json(s.terminal, preview.body);
    if (obstacle.empty()) co_return 0;
    complain(s.terminal, obstacle);
    co_return kRefused;
  }
  // The node and the version confine the promotion to what was shown.
  target =
      cat(route, "accept_loss=1&to=", http::encode_component(plan.to), "&version=", plan.version);
  NARAD_CO_TRY(const auto answer, co_await s.client.call(client::kOk, http::Method::post, target));
  if (as_text) {
    print_out(s.terminal,
              cat("\n", plan.to, " now owns ", s.args.operand(0), '/', *partition, "\n"));
  } else {
    print_json(s.terminal, answer.body);
  }
  co_return 0;
}

int cluster_promote_replica(const Arguments& a, Terminal& t) {
  return run_session(a, t, promote_replica);
}

}  // namespace

CommandSpec promote_replica_command() {
  using enum FlagKind;
  return {
      .name = "promote-replica",
      .operands = "TOPIC PARTITION",
      .operands_min = 2,
      .operands_max = 2,
      .summary = "Make a replica the owner when all in-sync replicas are lost",
      .details =
          "A replicated partition fails over by itself while an in-sync replica can be reached. "
          "Use this command only if those are lost for good, or after narad recover quorum. It "
          "gives up the messages that the "
          "promoted replica lacks.\n\n"
          "The command first prints what each replica holds, and what would be lost. Without "
          "--accept-loss it stops there. It is refused while the owner serves the partition, and "
          "if another replica that responds is further ahead.\n\n"
          "Exit status:\n\n"
          "- 0: the replica was promoted, or with --dry-run could be.\n"
          "- 1: the promotion was refused, or --accept-loss was not given.\n"
          "- 3: the result is unknown. narad cluster explain shows the owner.",
      .flags = {{"to", 0, text, "", "NODE", "the new owner (default: the replica furthest ahead)"},
                {"accept-loss", 0, boolean, "false", "",
                 "give up the messages that the replica lacks"},
                {"dry-run", 0, boolean, "false", "", "show what would be lost, and change nothing"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_promote_replica};
}

}  // namespace narad::cli
