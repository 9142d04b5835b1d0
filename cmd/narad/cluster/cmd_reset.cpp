// `narad cluster reset-partition`, and the resets of `narad cluster decommission`.
#include "cmd/narad/cluster/cmd_reset.h"

#include <algorithm>

#include "cmd/narad/cluster/cluster_view.h"
#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

using http::Method;

constexpr std::string_view kConsequences =
    "\nA reset gives up every message that the partition holds, acked or not, and its consumer\n"
    "position. Only the lost disk knows how many messages those are. The partition starts again "
    "at\n"
    "offset 0, and earlier receipt handles stop working. Messages that wait in the ingress WALs "
    "of\n"
    "live nodes are kept and delivered. If the old owner or its disk returns, its copy is "
    "quarantined\n"
    "with everything that it committed, and can be salvaged.\n";

constexpr std::string_view kStoreConsequences =
    "\nA partition that is rebuilt from the object store keeps the offsets shown, and new "
    "messages\n"
    "follow them. It gives up the messages that were not uploaded, its acks and its fan-out "
    "cursors,\n"
    "so consumers and child topics get every kept message again. Earlier receipt handles stop\n"
    "working. Messages that wait in the ingress WALs of live nodes are kept and delivered. If the "
    "old\n"
    "owner or its disk returns, its copy is quarantined and can be salvaged.\n";

constexpr std::string_view kNothingCovered =
    "Nothing to reset: the node has no messages that are known to be lost with it or with a disk.\n"
    "If it is down, wait until it is marked dead. If it reports data_missing for single "
    "partitions,\n"
    "reset each of them by name.\n";

// A response of the reset routes, as text.
struct Resets {
  std::size_t count = 0;
  std::size_t kept_in_store = 0;      // partitions that are rebuilt from the object store
  std::size_t given_up_in_store = 0;  // partitions whose messages in the store are given up
  std::string plan;                   // what each reset gives up
  std::string done;                   // one line for each completed reset
  std::string refusal;  // why the first refused reset is refused; empty if all are allowed
};

std::string copy_lines(const Fields& copy) {
  const std::string node = copy.text("node");
  const std::string state = copy.text("state");
  std::string out = cat("  copy:      ", node, " has a ", state, " copy of ",
                        short_bytes(copy.count("bytes")), " at ", copy.text("path"), "\n");
  if (state == "quarantined") {
    out += cat("             after the reset, run ",
               shell_command("narad cluster quarantine salvage", {node, copy.text("path")}), "\n");
  } else if (state == "stale") {
    out +=
        "             a reset quarantines it; then recover it with narad cluster quarantine "
        "salvage\n";
  }
  return out;
}

std::string remote_offsets(const Fields& remote) {
  return cat("offsets ", remote.count("start_offset"), " to ", remote.count("end_offset") - 1, " (",
             short_bytes(remote.count("bytes")), ")");
}

std::string consequences_of(const Resets& resets) {
  if (resets.kept_in_store == 0) return std::string(kConsequences);
  if (resets.kept_in_store == resets.count) return std::string(kStoreConsequences);
  return cat(kStoreConsequences,
             "\nFor the partitions with nothing in the object store:", kConsequences);
}

std::string plan_lines(const std::string& name, const Fields& r) {
  std::string out =
      cat(name, "\n  owner:     ", r.text("owner"), ", disk ", r.text("owner_disk"), "\n");
  if (r.text("cause").empty()) return out;
  out += cat("  lost:      ", r.text("cause_detail"), "\n");
  if (const std::uint64_t older = r.count("older_lost_below"); older > 0) {
    out += cat("  also lost: any unsettled message below offset ", older,
               " whose copy was not uploaded\n");
  }
  if (const auto remote = r.object("remote")) {
    out += cat("  in store:  ", remote_offsets(*remote),
               remote->flag("kept") ? " are kept\n" : " are given up\n");
  }
  const std::vector<Fields> copies = r.objects("copies").value_or(std::vector<Fields>());
  for (const Fields& copy : copies) out += copy_lines(copy);
  const std::vector<std::string> unanswered = r.texts("unanswered");
  for (const std::string& node : unanswered) {
    out += cat("  copy:      ", node, " did not list its copies, and may have one\n");
  }
  const std::vector<Fields> replicas = r.objects("replicas").value_or(std::vector<Fields>());
  for (const Fields& replica : replicas) {
    out += cat("  copy:      ", replica.text("topic"), '/', r.count("partition"), " on ",
               replica.text("node"), ", which a reset leaves as it is\n");
  }
  if (copies.empty() && unanswered.empty() && replicas.empty())
    out += "  copy:      no live node has one\n";
  if (!r.flag("allowed")) return cat(out, "  refused:   ", r.text("rule"), "\n");
  return cat(out, "  new owner: ", r.text("to"), ", disk ", r.text("to_disk"), "\n");
}

Result<Resets> read_resets(std::string body) {
  const Error unreadable(Errc::unknown_outcome, "the server's response is not a list of resets");
  NARAD_TRY(const json::Document document, read_object(std::move(body), unreadable));
  const auto partitions = Fields(document.root()).objects("partitions");
  if (!partitions) return unreadable;
  Resets out;
  out.count = partitions->size();
  for (const Fields& r : *partitions) {
    const std::string name = cat(r.text("topic"), '/', r.count("partition"));
    out.plan += plan_lines(name, r);
    if (!r.flag("allowed") && out.refusal.empty()) out.refusal = r.text("detail");
    const auto remote = r.object("remote");
    if (remote) ++(remote->flag("kept") ? out.kept_in_store : out.given_up_in_store);
    if (!r.flag("reset")) continue;
    out.done += cat(name, " was reset: ", r.text("to"), " serves it as log ", r.text("log_id"),
                    " (move ", r.count("id"), ")\n");
    if (!remote) continue;
    out.done += cat("  ", remote_offsets(*remote), " in the object store ",
                    remote->flag("kept")
                        ? "are kept; later messages, the acks and the fan-out cursors are lost\n"
                        : "were given up\n");
  }
  return out;
}

// What happens to the messages that are in the object store.
enum class InStore : std::uint8_t { as_requested, keep };

// Shows what the resets at `target` would give up, and carries them out if the flags say so.
// `target` ends in '?' or '&'. `obstacle`, if not empty, refuses them. Returns the exit status.
Task<Result<int>> preview_and_reset(Session& s, std::string target, InStore in_store, bool as_text,
                                    std::string obstacle) {
  NARAD_CO_TRY(auto preview,
               co_await s.client.call(client::kOk, Method::post, target + "dry_run=1"));
  NARAD_CO_TRY(Resets planned, read_resets(preview.body));
  // A node of the previous release keeps them only on request, and it may get the next request.
  if (in_store == InStore::keep && planned.kept_in_store + planned.given_up_in_store > 0) {
    target += "from_store=1&";
    NARAD_CO_TRY(preview, co_await s.client.call(client::kOk, Method::post, target + "dry_run=1"));
    NARAD_CO_TRY(planned, read_resets(preview.body));
  }
  if (obstacle.empty()) obstacle = planned.refusal;
  if (planned.count == 0) (as_text ? print_out : print_err)(s.terminal, kNothingCovered);
  if (as_text && planned.count > 0) {
    print_out(s.terminal, cat(planned.plan, obstacle.empty() ? consequences_of(planned) : ""));
  }
  const bool only_look = s.args.flag("dry-run") || planned.count == 0;
  if (obstacle.empty() && !only_look && !s.args.flag("accept-loss")) {
    obstacle =
        cat("nothing was changed. To give up ",
            planned.kept_in_store > 0
                ? "the acks, the fan-out cursors and the messages that are not in the object store"
                : "those messages",
            ", repeat the command with --accept-loss");
  }
  if (only_look || !obstacle.empty()) {
    if (!as_text) print_json(s.terminal, preview.body);
    if (obstacle.empty()) co_return 0;
    complain(s.terminal, obstacle);
    co_return kRefused;
  }
  NARAD_CO_TRY(auto answer,
               co_await s.client.call(client::kOk, Method::post, target + "accept_loss=1"));
  if (!as_text) {
    print_json(s.terminal, answer.body);
    co_return 0;
  }
  NARAD_CO_TRY(const Resets carried, read_resets(std::move(answer.body)));
  print_out(s.terminal, cat("\n", carried.done));
  co_return 0;
}

std::string member_target(const std::string& node) {
  return cat("/v1/cluster/members/", http::encode_component(node), "/reset-partitions?");
}

Task<Result<int>> reset_partition(Session& s) {
  if (refuses_empty(s, {"node", "to"})) co_return kUsage;
  const std::string node = s.args.text("node");
  if (s.args.operands().size() != (node.empty() ? 2u : 0u)) {
    co_return usage(s, "give either TOPIC and PARTITION, or --node");
  }
  std::string target = member_target(node);
  if (node.empty()) {
    const auto partition = partition_operand(s);
    if (!partition) co_return kUsage;
    target = cat("/v1/cluster/partitions/", http::encode_component(s.args.operand(0)), '/',
                 *partition, "/reset?");
  }
  if (s.args.given("to")) {
    target += cat("to=", http::encode_component(s.args.text("to")), '&');
  }
  const bool from_store = s.args.flag("from-store"), gives_up = s.args.flag("give-up-store");
  if (from_store && gives_up)
    co_return usage(s, "--from-store and --give-up-store cannot be combined");
  if (from_store) target += "from_store=1&";
  if (gives_up) target += "give_up_store=1&";
  const InStore in_store = from_store || gives_up ? InStore::as_requested : InStore::keep;
  co_return co_await preview_and_reset(s, std::move(target), in_store, wants_text(s),
                                       std::string());
}

int cluster_reset_partition(const Arguments& a, Terminal& t) {
  return run_session(a, t, reset_partition);
}

}  // namespace

// No message is given up for a decommission that would be refused anyway.
Task<Result<std::optional<int>>> reset_for_decommission(Session& s, std::string verdict_target) {
  NARAD_CO_TRY(auto answer,
               co_await s.client.call(client::kOk, Method::post, std::move(verdict_target)));
  NARAD_CO_TRY(const VerdictBody verdict, read_verdict(std::move(answer.body)));
  const auto blocker = std::ranges::find_if(verdict.drain.reasons, [](const DrainObstacle& r) {
    return r.hopeless && r.rule != "dead_owner";
  });
  std::string obstacle;
  if (!verdict.draining && blocker != verdict.drain.reasons.end()) {
    obstacle = cat("nothing was reset, because the decommission would still be refused: ",
                   blocker->detail);
  } else if (s.args.flag("dry-run") && !verdict.outlook.obstacle.empty()) {
    obstacle = cat("the decommission would not finish: ", verdict.outlook.obstacle);
  }
  std::string target = member_target(s.args.operand(0));
  const bool as_text = s.args.flag("dry-run") ? wants_text(s) : s.args.text("output") != "json";
  NARAD_CO_TRY(const int status, co_await preview_and_reset(s, std::move(target), InStore::keep,
                                                            as_text, std::move(obstacle)));
  co_return status != 0 || s.args.flag("dry-run") ? std::optional(status) : std::nullopt;
}

CommandSpec reset_partition_command() {
  using enum FlagKind;
  return {
      .name = "reset-partition",
      .operands = "[TOPIC PARTITION]",
      .operands_min = 0,
      .operands_max = 2,
      .summary = "Give up a partition whose disk is lost, and serve it again",
      .details =
          "A partition that is not tiered loses all its messages and its consumer position, and "
          "starts again at offset 0 on a live node. Messages that wait for it in ingress WALs are "
          "then delivered. "
          "If the old owner or its disk returns, its copy is quarantined and can be salvaged.\n\n"
          "A reset is allowed only if the owner is marked dead or reports data_missing, and no "
          "running move has copied any of the partition. The command first prints what would be "
          "lost, and which live nodes hold a copy. Without --accept-loss it stops there.\n\n"
          "A tiered partition keeps the messages that are in the object store, "
          "at their offsets. It loses only the messages that were not uploaded, its acks and its "
          "fan-out cursors. With --give-up-store, the uploaded messages are given up too.\n\n"
          "With --node instead of a partition, it resets every partition with messages of a dead "
          "node, or those on disks that a live node no longer has. If the check refuses one of "
          "them, none is reset.\n\n"
          "Exit status:\n\n"
          "- 0: the partition was reset, or with --dry-run could be.\n"
          "- 1: the reset was refused, or --accept-loss was not given.\n"
          "- 3: the result is unknown. narad cluster moves --history lists completed resets.",
      .flags = {{"to", 0, text, "", "NODE",
                 "the new owner (default: the node with the fewest partitions)"},
                {"node", 0, text, "", "NODE", "reset all lost partitions of this node"},
                {"from-store", 0, boolean, "false", "",
                 "refuse the reset if the partition has never been tiered"},
                {"give-up-store", 0, boolean, "false", "",
                 "give up the messages that are in the object store too"},
                {"accept-loss", 0, boolean, "false", "", "give up the messages of the partition"},
                {"dry-run", 0, boolean, "false", "",
                 "check whether the partition can be reset, and change nothing"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_reset_partition};
}

}  // namespace narad::cli
