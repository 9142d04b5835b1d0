// The group `narad cluster`, and its commands `rebalance` and `explain`.
#include "cmd/narad/backup/commands.h"
#include "cmd/narad/cluster/cluster_view.h"
#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/moves/commands.h"
#include "cmd/narad/plans/commands.h"
#include "cmd/narad/setup/commands.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

using http::Method;

Task<Result<int>> rebalance(Session& s) {
  std::string target = "/v1/cluster/rebalance";
  if (s.args.flag("dry-run")) target += "?dry_run=1";
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, Method::post, std::move(target)));
  co_return show_response(s, std::move(answer.body), read_rebalance, rebalance_page);
}

Task<Result<int>> explain(Session& s) {
  const auto partition = partition_operand(s);
  if (!partition) co_return kUsage;
  const std::string topic = http::encode_component(s.args.operand(0));
  NARAD_CO_TRY(auto answer,
               co_await s.client.call(client::kOk, Method::get,
                                      cat("/v1/cluster/explain/", topic, '/', *partition)));
  co_return show_response(s, std::move(answer.body), read_explanation, explanation_page);
}

int cluster_rebalance(const Arguments& a, Terminal& t) { return run_session(a, t, rebalance); }
int cluster_explain(const Arguments& a, Terminal& t) { return run_session(a, t, explain); }

}  // namespace

CommandSpec cluster_group() {
  using enum FlagKind;
  CommandSpec group = {
      .name = "cluster",
      .summary = "Inspect and manage the cluster",
      .details =
          "Except for init, these commands print text on a terminal and JSON otherwise; use -o to "
          "choose.\n\n"
          "Exit status:\n\n"
          "- 0: success.\n"
          "- 1: the request was refused, or a check did not pass.\n"
          "- 2: usage error.\n"
          "- 3: the result is unknown, for example because the broker is unreachable.\n"
          "- 130: --watch or --wait was interrupted.",
      .exit_style = ExitCodeStyle::operators};
  group.children = {
      cluster_init_command(),
      doctor_command(),
      backup_command(),
      restore_command(),
      export_command(),
      import_command(),
      members_command(),
      moves_group(),
      plan_group(),
      pin_command(),
      unpin_command(),
      disks_command(),
      decommission_command(),
      safe_to_stop_command(),
      features_group(),
      throttle_command(),
      {.name = "rebalance",
       .summary = "Start moves that spread partitions evenly over the nodes",
       .details =
           "The leader also rebalances automatically, every few seconds and when nodes join or "
           "leave. Use this command to do it now, or with --dry-run to preview the moves.",
       .flags = {{"dry-run", 0, boolean, "false", "", "show the moves without starting them"},
                 kOutput},
       .connects = true,
       .exit_style = ExitCodeStyle::operators,
       .run = cluster_rebalance},
      quarantine_command(),
      reset_partition_command(),
      promote_replica_command(),
      verify_replicas_command(),
      store_group(),
      adopt_store_command(),
      {.name = "explain",
       .operands = "TOPIC PARTITION",
       .operands_min = 2,
       .operands_max = 2,
       .summary = "Explain why a partition is on its node",
       .details = "Shows the owner of the partition, whether the leader would move it and why, and "
                  "each node's partition count beside its fair share. These are the planner's "
                  "counts: a moving partition counts at its destination, and one that must stay "
                  "where it is may be left out.\n\n"
                  "For a replicated partition, it also shows what each replica holds, and why "
                  "commits wait if they do.",
       .flags = {kOutput},
       .connects = true,
       .exit_style = ExitCodeStyle::operators,
       .run = cluster_explain},
  };
  return group;
}

}  // namespace narad::cli
