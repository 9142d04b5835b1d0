// `narad cluster doctor`: collects the state of a cluster, and prints what doctor.h finds in it.
#include <algorithm>

#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/cluster/doctor.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/query.h"

namespace narad::cli {
namespace {

// The layout lists every partition.
constexpr std::uint64_t kDoctorResponseBytesMax = std::uint64_t{1} << 30;

Task<Result<doctor::Facts>> collect_facts(Session& s) {
  constexpr http::Method kGet = http::Method::get;
  doctor::Facts facts{s.env.clock.wall_millis().value() / 1000};
  NARAD_CO_TRY(auto members,
               co_await s.client.call(client::kOk, kGet, "/v1/cluster/members?detail=1"));
  NARAD_CO_TRY(doctor::read_member_facts(std::move(members.body), facts));
  NARAD_CO_TRY(auto disks, co_await s.client.call(client::kOk, kGet, "/v1/cluster/disks"));
  NARAD_CO_TRY(doctor::read_disk_facts(std::move(disks.body), facts));
  // A stale layout is available without a leader.
  NARAD_CO_TRY(auto answer,
               co_await s.client.call(client::kOk, kGet, "/v1/cluster/layout?stale=true"));
  auto layout = plans::decode<plans::Layout>(std::move(answer.body));
  if (!layout) {
    co_return Error(Errc::data_loss,
                    cat("cannot read the server's response: ", layout.error().text()));
  }
  facts.topics = std::move(layout.value().topics);
  for (std::string token;;) {
    const std::string target =
        cat("/v1/backlog?limit=1000&page_token=", http::encode_component(token));
    NARAD_CO_TRY(auto page, co_await s.client.call(client::kOk, kGet, target));
    NARAD_CO_TRY(std::string next, doctor::read_queue_facts(std::move(page.body), facts));
    if (next <= token) break;
    token = std::move(next);
  }
  co_return facts;
}

Task<Result<int>> examine_cluster(Session& s) {
  const std::vector<std::string> ignored = s.args.list("ignore");
  for (const std::string& check : ignored) {
    if (std::ranges::count(doctor::kChecks, check) != 0) continue;
    co_return usage(
        s, cat("--ignore: unknown check \"", check, "\"; use one of ", joined(doctor::kChecks)));
  }
  NARAD_CO_TRY(const doctor::Facts facts, co_await collect_facts(s));
  std::vector<doctor::Finding> findings = doctor::diagnose(facts);
  std::erase_if(findings, [&](const auto& f) { return std::ranges::count(ignored, f.check) != 0; });
  if (wants_text(s)) {
    print_out(s.terminal, doctor::findings_text(findings));
  } else {
    print_json(s.terminal, doctor::findings_json(findings));
  }
  const bool fails = !findings.empty() && (s.args.text("fail-on") == "warning" ||
                                           findings.front().severity == doctor::Severity::critical);
  co_return fails ? kRefused : 0;
}

int cluster_doctor(const Arguments& a, Terminal& t) {
  return run_session(a, t, examine_cluster, {.response_bytes_max = kDoctorResponseBytesMax});
}

}  // namespace

CommandSpec doctor_command() {
  using enum FlagKind;
  return {.name = "doctor",
          .summary = "List what puts the cluster at risk, worst first, with remedies",
          .details =
              "It changes nothing. Each finding is critical or a warning, and comes from one of "
              "these checks:\n\n"
              "- no_leader, node_dead, node_silent: there is no leader, or a node is down or does "
              "not report.\n"
              "- broken_link: two running nodes cannot call each other directly.\n"
              "- partitions_offline: no running node has a current copy of a partition.\n"
              "- missing_replicas: replicas are down or out of sync. Critical if one is left.\n"
              "- one_copy: a topic is not replicated.\n"
              "- shared_zone: replicas of a partition are in the same zone.\n"
              "- even_voters: the number of voters is even.\n"
              "- disk_fault: a disk does not work, or files are missing.\n"
              "- disk_filling: a disk is 80 % full. Critical from 90 %.\n"
              "- certificate_expiring: a node's certificate or CA expires within 30 days. Critical "
              "within 7.\n"
              "- clock_skew: a clock is 2 seconds from the median. Critical from 5 minutes.\n"
              "- quarantined_copies: a node keeps quarantined copies.\n"
              "- mixed_versions: the nodes run different versions.\n"
              "- previous_secret: a node still accepts the previous cluster secret.\n"
              "- expiring_messages: an unacked message has used 80 % of its retention.\n"
              "- overdue_messages: unacked messages were past their retention at the upgrade to "
              "0.13.0.\n"
              "- ack_limit: max_acked_ahead_per_partition holds back ready messages.\n"
              "- dead_letter_link: the grants of a dead-letter link's maker, or of the topic's "
              "owner, do not allow the link.\n"
              "- child_link: the owner of a child may consume it, but not its parent.\n\n"
              "Nodes before release 0.12.0 do not report their clocks and certificates. In JSON, "
              "each of the findings has severity, check, problem, affected and remedy.\n\n"
              "Exit status:\n\n"
              "- 0: nothing was found, or only warnings with --fail-on critical.\n"
              "- 1: something was found, or the login or a connection flag is wrong.\n"
              "- 3: no node gave the information.",
          .flags = {{"fail-on", 0, choice, "warning", "warning|critical",
                     "the mildest finding that makes the exit status 1"},
                    {"ignore", 0, list, "", "CHECK", "leave out the findings of this check"},
                    kOutput},
          .connects = true,
          .exit_style = ExitCodeStyle::operators,
          .run = cluster_doctor};
}

}  // namespace narad::cli
