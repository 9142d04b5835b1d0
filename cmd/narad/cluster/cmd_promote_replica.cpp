// `narad cluster promote-replica`.
#include <algorithm>
#include <set>
#include <span>

#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/cluster/replica_view.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "internal/placement/plans/messages.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

constexpr std::uint64_t kLayoutBytesMax = std::uint64_t{1} << 30;
constexpr Nanos kOpeningTime = std::chrono::seconds(3);
// Each request waits about two seconds for a node that does not respond.
constexpr std::size_t kPartitionsAtOnce = 64;
constexpr std::string_view kNeedsConsent =
    "nothing was changed. To promote, repeat the command with --accept-loss";

struct Outcome {
  std::string response;  // of the promotion, or else of its dry run
  std::string refusal;   // empty if the promotion is allowed
};

bool only_shows(const Session& s) { return s.args.flag("dry-run") || !s.args.flag("accept-loss"); }

std::string promotion_route(const std::string& topic, std::uint64_t partition) {
  return cat("/v1/cluster/partitions/", http::encode_component(topic), '/', partition, "/promote?");
}

// Makes the promotion of one partition if the flags say so, and describes it in `text`.
Task<Result<Outcome>> promote(Session& s, std::string topic, std::uint64_t partition,
                              std::string& text) {
  const std::string route = promotion_route(topic, partition);
  std::string target = route + "dry_run=1";
  if (s.args.given("to")) target += cat("&to=", http::encode_component(s.args.text("to")));
  NARAD_CO_TRY(auto preview, co_await s.client.call(client::kOk, http::Method::post, target));
  NARAD_CO_TRY(const ReplicaPromotionView plan, read_replica_promotion(preview.body));
  text = plan.preview;
  if (only_shows(s) || !plan.refusal.empty()) co_return Outcome{preview.body, plan.refusal};
  // The node and the version confine the promotion to what was shown.
  target =
      cat(route, "accept_loss=1&to=", http::encode_component(plan.to), "&version=", plan.version);
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, http::Method::post, target));
  text += cat("\n", plan.to, " now owns ", topic, '/', partition, "\n");
  co_return Outcome{std::move(answer.body), ""};
}

int status_if_allowed(Session& s) {
  if (s.args.flag("dry-run") || s.args.flag("accept-loss")) return 0;
  complain(s.terminal, kNeedsConsent);
  return kRefused;
}

Task<Result<bool>> owner_serves(Session& s, TopicPartition id) {
  const std::string target = promotion_route(id.topic, id.partition.value()) + "dry_run=1";
  NARAD_CO_TRY(auto preview, co_await s.client.call(client::kOk, http::Method::post, target));
  NARAD_CO_TRY(const ReplicaPromotionView plan, read_replica_promotion(std::move(preview.body)));
  co_return plan.owner_serves;
}

using Partitions = std::span<const TopicPartition>;

Partitions take_group(Partitions& left) {
  const Partitions group = left.first(std::min(left.size(), kPartitionsAtOnce));
  left = left.subspan(group.size());
  return group;
}

Task<Result<std::vector<TopicPartition>>> not_served(Session& s, Partitions left) {
  std::vector<TopicPartition> found;
  while (!left.empty()) {
    const Partitions group = take_group(left);
    ConcurrentTasks all(s.env);
    std::vector<ConcurrentTasks::Slot<Result<bool>>> answers;
    for (const TopicPartition& id : group) answers.push_back(all.add(owner_serves(s, id)));
    co_await all.run();
    for (std::size_t i = 0; i < group.size(); ++i) {
      NARAD_CO_TRY(const bool serves, std::move(**answers[i]));
      if (!serves) found.push_back(group[i]);
    }
  }
  co_return found;
}

// Returns the members that do not respond now, whether or not they are marked dead yet.
Task<Result<std::set<std::string>>> silent_members(Session& s) {
  NARAD_CO_TRY(auto answer, co_await s.client.call(client::kOk, http::Method::get,
                                                   "/v1/cluster/members?detail=1"));
  const Error unreadable(Errc::data_loss, "the server's response is not a valid list of members");
  NARAD_CO_TRY(const json::Document document, read_object(std::move(answer.body), unreadable));
  std::set<std::string> silent;
  const auto members = Fields(document.root()).objects("members");
  if (!members) co_return unreadable;
  for (const Fields& member : *members) {
    if (!member.text("status_error").empty()) silent.insert(member.text("id"));
  }
  co_return silent;
}

// Returns the replicated partitions that have no in-sync replica on a live node, or whose owner
// waits for one that does not respond.
Task<Result<std::vector<TopicPartition>>> offline_partitions(Session& s,
                                                             const plans::Layout& layout) {
  NARAD_CO_TRY(const std::set<std::string> silent, co_await silent_members(s));
  const auto is_silent = [&](const std::string& node) { return silent.contains(node); };
  const auto is_dead = [&](const std::string& node) {
    const auto member = std::ranges::find(layout.members, node, &plans::LayoutMember::id);
    return member == layout.members.end() || member->status == "dead";
  };
  std::vector<TopicPartition> offline, in_doubt;
  for (const plans::LayoutTopic& topic : layout.topics) {
    for (std::uint32_t index = 0; index < topic.partitions.size(); ++index) {
      const plans::LayoutPartition& p = topic.partitions[index];
      if (!p.used || p.replicas.empty()) continue;
      if (std::ranges::all_of(p.in_sync, is_dead)) {
        offline.push_back({topic.name, PartitionId(index)});
      } else if (std::ranges::any_of(p.in_sync, is_dead) ||
                 (!is_silent(p.owner) && std::ranges::any_of(p.in_sync, is_silent))) {
        in_doubt.push_back({topic.name, PartitionId(index)});
      }
    }
  }
  if (in_doubt.empty()) co_return offline;
  // An idle owner finds out that it must wait only once a question has made it open the partition.
  NARAD_CO_TRY(co_await not_served(s, in_doubt));
  co_await sleep_for(s.env, kOpeningTime);
  NARAD_CO_TRY(const auto waiting, co_await not_served(s, in_doubt));
  offline.insert(offline.end(), waiting.begin(), waiting.end());
  co_return offline;
}

// Returns the exit status, and appends to the JSON list `responses`.
Task<int> promote_group(Session& s, Partitions group, std::string& responses) {
  std::vector<std::string> texts(group.size());
  ConcurrentTasks all(s.env);
  std::vector<ConcurrentTasks::Slot<Result<Outcome>>> outcomes;
  for (std::size_t i = 0; i < group.size(); ++i)
    outcomes.push_back(all.add(promote(s, group[i].topic, group[i].partition.value(), texts[i])));
  co_await all.run();
  int status = 0;
  for (std::size_t i = 0; i < group.size(); ++i) {
    const Result<Outcome>& outcome = **outcomes[i];
    if (wants_text(s)) print_out(s.terminal, cat(to_string(group[i]), ":\n", texts[i], "\n"));
    if (!outcome) {
      const Error error = outcome.error().with_context(to_string(group[i]));
      status = std::max(status, report(s.terminal, error, ExitCodeStyle::operators));
      continue;
    }
    responses += cat(responses.empty() ? "" : ",", outcome.value().response);
    if (outcome.value().refusal.empty()) continue;
    complain(s.terminal, cat(to_string(group[i]), ": ", outcome.value().refusal));
    status = std::max<int>(status, kRefused);
  }
  co_return status;
}

Task<Result<int>> promote_all(Session& s) {
  NARAD_CO_TRY(auto answer,
               co_await s.client.call(client::kOk, http::Method::get, "/v1/cluster/layout"));
  NARAD_CO_TRY(const auto layout, plans::decode<plans::Layout>(std::move(answer.body)));
  NARAD_CO_TRY(const auto offline, co_await offline_partitions(s, layout));
  std::string responses;
  int status = 0;
  for (Partitions left = offline; !left.empty();) {
    const int of_group = co_await promote_group(s, take_group(left), responses);
    status = std::max(status, of_group);
  }
  if (!wants_text(s)) print_json(s.terminal, cat(R"({"partitions":[)", responses, "]}"));
  if (offline.empty()) {
    if (wants_text(s)) print_out(s.terminal, "no partition needs a promotion\n");
    co_return 0;
  }
  co_return std::max(status, status_if_allowed(s));
}

Task<Result<int>> promote_replica(Session& s) {
  if (refuses_empty(s, {"to"})) co_return kUsage;
  if (s.args.operands().size() != (s.args.flag("all") ? 0 : 2))
    co_return usage(s, "give either TOPIC and PARTITION, or --all");
  if (s.args.flag("all")) co_return co_await promote_all(s);
  const auto partition = partition_operand(s);
  if (!partition) co_return kUsage;
  std::string text;
  Result<Outcome> result = co_await promote(s, s.args.operand(0), *partition, text);
  if (wants_text(s)) print_out(s.terminal, text);
  NARAD_CO_TRY(const Outcome outcome, std::move(result));
  if (!wants_text(s)) print_json(s.terminal, outcome.response);
  if (outcome.refusal.empty()) co_return status_if_allowed(s);
  complain(s.terminal, outcome.refusal);
  co_return kRefused;
}

int cluster_promote_replica(const Arguments& a, Terminal& t) {
  return run_session(a, t, promote_replica, {.response_bytes_max = kLayoutBytesMax});
}

}  // namespace

CommandSpec promote_replica_command() {
  using enum FlagKind;
  return {
      .name = "promote-replica",
      .operands = "[TOPIC PARTITION]",
      .operands_min = 0,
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
          "With --all, the command promotes a replica of every replicated partition that has no "
          "in-sync replica on a live node, or whose owner waits for an in-sync replica that does "
          "not respond. If one promotion is refused, it continues with the others. First start "
          "every node that still has its disks.\n\n"
          "Exit status:\n\n"
          "- 0: the replica was promoted, or with --dry-run could be.\n"
          "- 1: a promotion was refused, or --accept-loss was not given.\n"
          "- 3: the result is unknown. narad cluster explain shows the owner.",
      .flags = {{"to", 0, text, "", "NODE", "the new owner (default: the replica furthest ahead)"},
                {"all", 0, boolean, "false", "", "promote a replica of every offline partition"},
                {"accept-loss", 0, boolean, "false", "",
                 "give up the messages that the replica lacks"},
                {"dry-run", 0, boolean, "false", "", "show what would be lost, and change nothing"},
                kOutput},
      .connects = true,
      .exit_style = ExitCodeStyle::operators,
      .run = cluster_promote_replica};
}

}  // namespace narad::cli
