// `narad cluster doctor`: fetches the findings of a cluster, and prints them.
#include <algorithm>

#include "cmd/narad/cluster/commands.h"
#include "cmd/narad/cluster/doctor.h"
#include "cmd/narad/cluster/proxy_certificate.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

// A finding may name every partition.
constexpr std::uint64_t kDoctorResponseBytesMax = std::uint64_t{1} << 30;

Task<Result<int>> examine_cluster(Session& s) {
  const std::vector<std::string> ignored = s.args.list("ignore");
  for (const std::string& check : ignored) {
    if (std::ranges::count(findings::kChecks, check) != 0) continue;
    co_return usage(
        s, cat("--ignore: unknown check \"", check, "\"; use one of ", joined(findings::kChecks)));
  }
  NARAD_CO_TRY(auto answer,
               co_await s.client.call(client::kOk, http::Method::get, "/v1/cluster/findings"));
  NARAD_CO_TRY(std::vector<doctor::Finding> found, doctor::read_findings(std::move(answer.body)));
  const std::vector<findings::MemberFacts> seen = co_await read_proxy_certificates(s);
  findings::add_proxy_findings(seen, s.env.clock.wall_millis().value() / 1000, found);
  std::erase_if(found, [&](const auto& f) { return std::ranges::count(ignored, f.check) != 0; });
  if (wants_text(s)) {
    print_out(s.terminal, doctor::findings_text(found));
  } else {
    print_json(s.terminal, findings::findings_json(found));
  }
  const bool fails = !found.empty() && (s.args.text("fail-on") == "warning" ||
                                        found.front().severity == findings::Severity::critical);
  co_return fails ? kRefused : 0;
}

int cluster_doctor(const Arguments& a, Terminal& t) {
  return run_session(a, t, examine_cluster, {.response_bytes_max = kDoctorResponseBytesMax});
}

}  // namespace

CommandSpec doctor_command() {
  using enum FlagKind;
  return {
      .name = "doctor",
      .summary = "List what puts the cluster at risk, worst first, with remedies",
      .details =
          "It changes nothing. Each finding is critical or a warning, and comes from one of "
          "these checks:\n\n"
          "- no_leader, node_dead, node_silent: there is no leader, or a node is down or does "
          "not report.\n"
          "- data_lost: a node was restored, found damage, or lost records in another way.\n"
          "- leases_damaged: an ordered partition waits, because no sound copy of its leases "
          "exists.\n"
          "- metastore_fault, ingress_fault, commits_refused: a node cannot write its metadata "
          "or its WAL, or a partition takes no commits.\n"
          "- node_trouble: a node lists another trouble in /readyz.\n"
          "- settings_differ: the nodes differ in a setting that they should share.\n"
          "- node_held: a node is held for a stop.\n"
          "- broken_link: two running nodes cannot call each other directly.\n"
          "- partitions_offline: no running node is known to have a current copy of a partition, "
          "or its owner cannot open it.\n"
          "- missing_replicas: replicas are down or out of sync. It is critical if only one "
          "replica is left. The finding also names a move throttle that slows the repair.\n"
          "- one_copy: a topic is not replicated.\n"
          "- topic_expires: a topic has a retention, which also deletes unsettled messages.\n"
          "- shared_zone: replicas of a partition are in the same zone.\n"
          "- even_voters: the number of voters is even.\n"
          "- disk_fault: a disk does not work, or files are missing.\n"
          "- disk_filling: a disk is 80 % full. It is critical if the disk has no free inodes, or "
          "is 90 % full without counting the finished work that can be freed.\n"
          "- disk_growth: at the present growth, a disk will be full before retention frees "
          "enough.\n"
          "- finished_kept: a topic without keep_acked_ms keeps finished work on a disk that is at "
          "risk of filling.\n"
          "- finished_held: a message, a child or an unreadable record keeps much finished "
          "work from being freed.\n"
          "- topic_full: a topic is at one of its limits, or has refused producers within ten "
          "minutes.\n"
          "- certificate_expiring: a node's certificate or CA, or the proxy's certificate, expires "
          "within 30 days. It is critical within 7 days.\n"
          "- clock_skew: a node's clock differs from the median by 2 seconds. It is critical from "
          "5 minutes.\n"
          "- quarantined_copies: a node keeps quarantined copies.\n"
          "- mixed_versions: the nodes run different versions.\n"
          "- previous_secret: a node still accepts the previous cluster secret.\n"
          "- restart_needed: a reload has found changes that only a restart applies.\n"
          "- store_mismatch, store_read_only: a node has no object store, has a different one than "
          "the cluster, or does not write to it.\n"
          "- store_writer: another cluster may write to the object store, so no object is "
          "deleted.\n"
          "- store_object_lost: a read has found an object missing or damaged.\n"
          "- store_fork: the object store has another history of a partition.\n"
          "- store_expiry_rule: a lifecycle rule of the bucket deletes or archives objects.\n"
          "- no_room: partitions cannot move or get a new replica for lack of space.\n"
          "- store_class: objects go to a storage class that is not known to stay readable.\n"
          "- expiring_messages: an unacked message has used 80 % of its retention.\n"
          "- overdue_messages: unacked messages were past their retention at the upgrade to "
          "0.13.0.\n"
          "- ack_limit: max_acked_ahead_per_partition holds back ready messages.\n"
          "- topic_paused: a topic grants no leases.\n"
          "- no_consumers: messages are ready, and nobody has polled for five minutes.\n"
          "- dead_letter_link: the user who set a topic's dead-letter topic, or the topic's owner, "
          "lacks the grants for that link.\n"
          "- child_link: the owner of a child may consume it, but not its parent.\n"
          "- owner_without_grant: the owner of a topic has no create grant on it.\n"
          "- queue_not_protected: an SQS queue has a denying Policy or an encryption attribute, "
          "which has no effect.\n"
          "- messages_expired, consumers_behind, new_dead_letters, dead_letters_stuck, "
          "dispatch_behind, fanout_behind, ids_filling, move_blocked, store_failing, "
          "leader_unstable, "
          "server_errors, slow_node: the condition of an alert holds on a node. The finding "
          "names the alert.\n\n"
          "In JSON, each of the findings has severity, check, problem, affected and remedy.\n\n"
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
