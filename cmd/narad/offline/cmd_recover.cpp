// `narad recover`: offline recovery of a node's data directory.
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/offline/commands.h"
#include "cmd/narad/offline/offline.h"
#include "internal/offline/quorum_recovery/quorum.h"
#include "pkg/base/text.h"
#include "pkg/env/real/real_fs.h"
#include "pkg/env/real/system.h"

namespace narad::cli {
namespace {

std::string next_steps(const quorum_recovery::Recovered& recovered) {
  return cat("\nNode ", recovered.plan.node, " is now the only voter of cluster ",
             to_hex16(recovered.cluster_id), ".\nIts earlier node.json and metastore are in ",
             recovered.backup,
             ".\n\nNext:\n"
             "  1. Start this node with its usual configuration.\n"
             "  2. Start the other machines, wiped or without their metastore directory.\n"
             "  3. When every node that has kept its disks is back, run\n"
             "     narad cluster promote-replica --all.\n"
             "  4. Give up each partition that has no copy left with\n"
             "     narad cluster reset-partition, and remove each member that will not return\n"
             "     with narad cluster decommission.\n");
}

Result<void> run_recovery(const Arguments& args, Terminal& terminal) {
  const std::string& data_dir = args.operand(0);
  NARAD_TRY(run_as_owner_of(data_dir));
  RealFs fs;
  RealRandom random;
  std::optional<OfflineAudit> audit;
  std::string target;
  const auto prepare = [&](const quorum_recovery::QuorumPlan& plan) -> Result<void> {
    print_out(terminal, quorum_recovery::describe(plan));
    if (!args.flag("yes")) {
      NARAD_TRY(ask_to_proceed(terminal, "Is a majority of the voters permanently lost?"));
    }
    NARAD_TRY(audit, OfflineAudit::open(fs, data_dir, args.text("audit-file")));
    target = cat("node ", plan.node, " of cluster ", plan.cluster_id, " at term ", plan.last_term,
                 ", index ", plan.last_index);
    return ok();
  };
  std::optional<Error> declined;
  const auto confirm = [&](const quorum_recovery::QuorumPlan& plan) {
    if (auto prepared = prepare(plan); !prepared) declined = prepared.error();
    return !declined;
  };
  const auto outcome =
      quorum_recovery::recover_quorum(fs, random, {data_dir, wall_clock_now(), confirm});
  if (declined) return *declined;
  Result<void> result = outcome ? Result<void>(ok()) : Result<void>(outcome.error());
  if (audit) audit->record(terminal, "recover_quorum", target, result);
  if (outcome) print_out(terminal, next_steps(*outcome.value()));
  return result;
}

int recover_quorum(const Arguments& args, Terminal& terminal) {
  const Result<void> result = run_recovery(args, terminal);
  if (!result) complain(terminal, result.error().text());
  return result ? 0 : 1;
}

}  // namespace

CommandSpec recover_group() {
  const CommandSpec quorum = {
      .name = "quorum",
      .operands = "DATA_DIR",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Make a stopped node the only voter, after a majority is permanently lost",
      .details =
          "Use this only if a majority of the voters is lost together with their disks. If they "
          "can be started again, start them: the cluster then resumes and loses nothing.\n\n"
          "Stop the node first. The command prints where the metadata of this node ends and what "
          "will be lost, and asks before it changes anything. If several nodes survived, compare "
          "that output, and recover only the one with the highest term and index.\n\n"
          "The other machines must stay off or be wiped. The cluster gets a new id. A former "
          "member that reaches the cluster exits with status 77, and deletes nothing. That member "
          "can rejoin with its messages once its metastore directory is moved away.\n\n"
          "The earlier node.json and metastore are kept in DATA_DIR/before-recovery. If the "
          "command "
          "is interrupted, run it again. It exits 1 if it is refused, is not confirmed or fails.",
      .flags = {kYes, kAuditFileFlag},
      .exit_style = ExitCodeStyle::operators,
      .run = recover_quorum};
  return {.name = "recover",
          .summary = "Recover a cluster from the data directory of a stopped node",
          .children = {quorum},
          .exit_style = ExitCodeStyle::operators};
}

}  // namespace narad::cli
