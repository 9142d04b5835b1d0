#include "internal/operations/findings/alert_watch.h"

#include <functional>

#include "pkg/base/text.h"

namespace narad::findings {
namespace {

using namespace std::chrono_literals;
using metrics::Registry;
using metrics::Sample;
using Reading = AlertWatch::Reading;
using Readings = std::map<std::string, Reading>;  // by subject
using Reader = std::function<Readings(const Registry&, UnixMillis)>;

constexpr AlertWatch::Time kRiseWindow = 10min;

enum class Test : std::uint8_t {
  above,          // the value exceeds the limit
  rose,           // its rise within the window does
  rose_or_above,  // the value rose, or the total is above 0
  share,          // the rise of the value, as a share of that of the total, exceeds the limit
  stalled,        // the value exceeds the limit, and the total has not risen
};

struct AlertRule {
  std::string_view alert;
  Reader read;
  Test test;
  double limit;
  AlertWatch::Time lasts;  // how long the condition must hold
  Kind kind;
};

// Both combine the series that have the same value of the label `by`.
Reader sum(std::string_view metric, std::string_view by = {}) {
  return [=](const Registry& registry, UnixMillis) {
    Readings out;
    registry.for_each(metric, [&](const Sample& s) {
      if (s.value > 0) out[std::string(s.label(by))].value += s.value;
    });
    return out;
  };
}
Reader highest(std::string_view metric, std::string_view by) {
  return [=](const Registry& registry, UnixMillis) {
    Readings out;
    registry.for_each(metric, [&](const Sample& s) {
      if (s.value <= 0) return;
      double& value = out[std::string(s.label(by))].value;
      value = std::max(value, s.value);
    });
    return out;
  };
}

Readings with_totals(Readings values, const Readings& totals) {
  for (const auto& [subject, total] : totals) values[subject].total = total.value;
  return values;
}

Readings read_poll_ages(const Registry& registry, UnixMillis now) {
  Readings out = sum("narad_poller_last_success_timestamp_seconds", "loop")(registry, now);
  for (auto& [loop, polled] : out)
    polled.value = static_cast<double>(now.value()) / 1000 - polled.value;
  return out;
}

Readings read_server_errors(const Registry& registry, UnixMillis) {
  Reading requests;
  registry.for_each("narad_http_requests_total", [&](const Sample& s) {
    const std::string_view route = s.label("route");
    if (route.find("/v1/") == std::string_view::npos && !route.starts_with("SQS ")) return;
    requests.total += s.value;
    if (s.label("status").starts_with('5')) requests.value += s.value;
  });
  return {{"", requests}};
}

Readings read_expired(const Registry& registry, UnixMillis now) {
  return with_totals(sum("narad_consumer_expired_messages_total", "topic")(registry, now),
                     sum("narad_consumer_dropped_messages", "topic")(registry, now));
}

Readings read_disk_use(const Registry& registry, UnixMillis now) {
  Readings out = with_totals(sum("narad_disk_available_bytes", "path")(registry, now),
                             sum("narad_disk_total_bytes", "path")(registry, now));
  for (auto& [path, space] : out) space.value = space.total > 0 ? 1 - space.value / space.total : 0;
  return out;
}

Readings read_id_use(const Registry& registry, UnixMillis now) {
  const double limit = sum("narad_ordering_memory_limit_bytes", "use")(registry, now)["ids"].value;
  if (limit == 0) return {};
  const double all = sum("narad_ordering_memory_bytes", "use")(registry, now)["ids"].value;
  const double copies = sum("narad_ordering_copied_ids_bytes")(registry, now)[""].value;
  return {{"all ids", {all / limit}}, {"copies to children", {2 * copies / limit}}};
}

Readings read_slow_syncs(const Registry& registry, UnixMillis) {
  Readings out;
  for (const auto& [subject, metric] :
       {std::pair("partitions", "narad_storage_fsync_duration_seconds"),
        std::pair("ingress WAL", "narad_ingress_append_duration_seconds"),
        std::pair("metastore", "narad_raft_append_duration_seconds")}) {
    Reading& syncs = out[subject];
    registry.for_each(metric, [&](const Sample& s) {
      syncs.value += static_cast<double>(s.histogram->count_above(0.5));
      syncs.total += static_cast<double>(s.histogram->count());
    });
  }
  return out;
}

Readings read_clock_distrust(const Registry& registry, UnixMillis now) {
  return {{"", {1 - sum("narad_clock_trusted")(registry, now)[""].value}}};
}

Readings read_move_progress(const Registry& registry, UnixMillis now) {
  return with_totals(sum("narad_moves_inflight")(registry, now),
                     sum("narad_moves_bytes_total")(registry, now));
}

Readings read_forced_promotions(const Registry& registry, UnixMillis now) {
  return {{"", sum("narad_moves_total", "outcome")(registry, now)["force_promoted"]}};
}

Readings read_full_topics(const Registry& registry, UnixMillis) {
  Readings out;
  registry.for_each("narad_produce_rejections_total", [&](const Sample& s) {
    if (s.label("reason") == "topic_full") out[std::string(s.label("topic"))].value += s.value;
  });
  return out;
}

// A delay child is behind on purpose.
Readings read_fanout_lag(const Registry& registry, UnixMillis now) {
  Readings out = sum("narad_fanout_lag_messages", "child")(registry, now);
  registry.for_each("narad_fanout_due_lag_seconds",
                    [&](const Sample& s) { out.erase(std::string(s.label("child"))); });
  return out;
}

const std::vector<AlertRule> kAlertRules = {
    {"NaradMetricsStale",
     read_poll_ages,
     Test::above,
     300,
     0s,
     {Severity::warning, "slow_node",
      "Nodes have not updated their gauges for five minutes, so a disk may hang.",
      "Check the disks of these nodes."}},
    {"NaradServerErrors",
     read_server_errors,
     Test::share,
     0.05,
     10min,
     {Severity::warning, "server_errors", "More than 5 % of the requests to these nodes fail.",
      "Their logs and the bodies of the failed responses give the cause."}},
    {"NaradEventLoopStalled",
     highest("narad_event_loop_longest_pause_seconds", "loop"),
     Test::above,
     1,
     0s,
     {Severity::warning, "slow_node",
      "Nodes stood still for more than a second within the last two minutes.",
      "Check whether their machines are overloaded, swap, or have used up a CPU quota."}},
    {"NaradConsumersBehind",
     highest("narad_oldest_unconsumed_message_age_seconds", "topic"),
     Test::above,
     900,
     0s,
     {Severity::warning, "consumers_behind", "Messages have been unacked for more than 15 minutes.",
      "Start or add consumers. narad topic info TOPIC shows whether one message keeps failing."}},
    {"NaradMessagesExpiredUnacked",
     read_expired,
     Test::rose_or_above,
     0,
     0s,
     {Severity::critical, "messages_expired",
      "Retention has deleted messages that no consumer had acked.",
      "Raise the retention with narad topic edit TOPIC --retention DURATION, and get the consumers "
      "working."}},
    {"NaradRecordsUnreadable",
     sum("narad_consumer_corrupt_skipped_total", "topic"),
     Test::rose,
     0,
     0s,
     {Severity::critical, "data_lost",
      "Consumers have skipped damaged records within the last ten minutes.",
      "Check the disk. narad fsck shows the damage, and narad fsck salvage recovers what is "
      "left."}},
    {"NaradDataLost",
     sum("narad_data_loss_events_total", "kind"),
     Test::above,
     0,
     0s,
     {Severity::critical, "data_lost",
      "Nodes have found that stored data is lost. They report this until they restart.",
      "Each node's log says what is lost, and what can be salvaged."}},
    {"NaradNewDeadLetters",
     sum("narad_dead_letter_messages_total", "topic"),
     Test::rose,
     0,
     0s,
     {Severity::warning, "new_dead_letters",
      "Messages went to a dead-letter topic within the last ten minutes.",
      "Run narad topic causes on the dead-letter topic, which narad topic info names. Fix a cause, "
      "and send its messages back with narad topic redrive --cause."}},
    {"NaradDeadLettersBlocked",
     sum("narad_dead_letter_blocked_messages", "topic"),
     Test::above,
     0,
     5s,
     {Severity::warning, "dead_letters_stuck", "Messages cannot reach their dead-letter topic.",
      "The node's log gives the cause. If a disk is nearly full, free space, or let workers have "
      "the messages again with narad topic edit TOPIC --max-deliveries 0. Otherwise repair that "
      "topic, or name another with narad topic edit TOPIC --dead-letter-topic NAME."}},
    {"NaradTopicFull",
     read_full_topics,
     Test::rose,
     0,
     0s,
     {Severity::warning, "topic_full",
      "Full topics have refused producers within the last ten minutes.",
      "Add consumers, or raise the limit with narad topic edit TOPIC --max-backlog or "
      "--max-size."}},
    {"NaradDeduplicationIdsFilling",
     read_id_use,
     Test::above,
     0.8,
     0s,
     {Severity::warning, "ids_filling",
      "Deduplication ids use over 80 % of their memory. At the limit, produces get 503, or copies "
      "wait.",
      "Shorten deduplication_window_ms, or raise storage.ordering_memory_bytes."}},
    {"NaradDispatchBehind",
     sum("narad_ingress_dispatch_backlog_records"),
     Test::above,
     10'000,
     10min,
     {Severity::warning, "dispatch_behind",
      "Nodes accept messages faster than their partitions take them.",
      "Check the disks and the replicas of the owners, or add partitions."}},
    {"NaradMessagesRerouted",
     sum("narad_dispatch_rerouted_total"),
     Test::rose,
     0,
     0s,
     {Severity::warning, "dispatch_behind",
      "Messages went to another partition than their own within the last ten minutes, which "
      "changes their order.",
      "Find out why the owner took no commits. That is expected after a stop of all nodes, if one "
      "of them started late. The restart of a single node reroutes nothing in a replicated "
      "topic."}},
    {"NaradDiskAlmostFull",
     read_disk_use,
     Test::above,
     0.9,
     0s,
     {Severity::warning, "disk_filling", "Volumes have less than a tenth of their space left.",
      "Free some space, or enlarge them."}},
    {"NaradDiskSlow",
     read_slow_syncs,
     Test::share,
     0.01,
     10min,
     {Severity::warning, "slow_node", "Syncs take more than half a second.",
      "Check these disks, and what else uses them."}},
    {"NaradMostSyncsSlow",
     highest("narad_disk_slow_seconds", "path"),
     Test::above,
     29,
     0s,
     {Severity::warning, "slow_node",
      "Most syncs on these disks take more than 100 ms, which slows every partition that has a "
      "replica there.",
      "Check whether the volumes are throttled or failing, and what else uses them. To go on "
      "without one, stop its node."}},
    {"NaradOrphanDirectories",
     sum("narad_orphan_topic_dirs"),
     Test::above,
     0,
     1min,
     {Severity::warning, "quarantined_copies",
      "Nodes have topic directories without a topic.incarnation file.",
      "Examine them with narad fsck."}},
    {"NaradClockUntrusted",
     read_clock_distrust,
     Test::above,
     0,
     1min,
     {Severity::warning, "clock_skew", "Nodes do not trust their clocks, so nothing expires there.",
      "Check NTP on these machines, with timedatectl or chronyc tracking. If the clocks are right, "
      "as after a long stop, create the file clock.confirmed in each node's data directory."}},
    {"NaradLeaderUnstable",
     sum("narad_raft_leader_changes_total"),
     Test::rose,
     3,
     5min,
     {Severity::warning, "leader_unstable", "The Raft leader keeps changing.",
      "Unless nodes were restarted, check the network and the disks of the voters."}},
    {"NaradMetastoreLarge",
     sum("narad_metastore_fsm_bytes"),
     Test::above,
     1e9,
     0s,
     {Severity::warning, "metastore_fault", "The metadata takes more than a gigabyte.",
      "Delete the topics that are no longer used, with their schemas."}},
    {"NaradCommitsWait",
     sum("narad_partitions_waiting_for_replicas"),
     Test::above,
     0,
     5s,
     {Severity::critical, "commits_refused",
      "Partitions refuse commits until more of their replicas respond.",
      "Start the nodes that are down, or free space on full disks. narad cluster explain TOPIC "
      "PARTITION shows what each "
      "replica holds."}},
    {"NaradMoveBlocked",
     sum("narad_moves_blocked", "reason"),
     Test::above,
     0,
     1min,
     {Severity::warning, "move_blocked", "Moves are blocked.", "narad cluster moves shows why."}},
    {"NaradMoveStalled",
     read_move_progress,
     Test::stalled,
     0,
     30min,
     {Severity::warning, "move_blocked", "The moves to these nodes receive no data.",
      "narad cluster moves shows what they wait for."}},
    {"NaradPartitionForcePromoted",
     read_forced_promotions,
     Test::rose,
     0,
     0s,
     {Severity::critical, "data_lost",
      "Nodes have taken over a partition from a dead node within the last ten minutes, perhaps "
      "without its last messages.",
      "Keep the dead node's disk, and salvage it."}},
    {"NaradDecommissionBlocked",
     sum("narad_decommission_blocked", "node"),
     Test::above,
     0,
     1h,
     {Severity::warning, "move_blocked", "Nodes have been unable to leave for an hour.",
      "narad cluster members shows what they wait for."}},
    {"NaradFanoutBehind",
     read_fanout_lag,
     Test::above,
     10'000,
     1min,
     {Severity::warning, "fanout_behind",
      "Children are more than 10,000 records behind their parents.",
      "Check whether the children are full, and their owners with narad topic info CHILD."}},
    {"NaradDelayedMessagesLate",
     highest("narad_fanout_due_lag_seconds", "child"),
     Test::above,
     30,
     0s,
     {Severity::warning, "fanout_behind",
      "Records that are due have not reached their delay children.",
      "Check the owners of the children with narad topic info CHILD."}},
    {"NaradFanoutDroppedRecords",
     sum("narad_fanout_child_dropped_messages", "child"),
     Test::rose,
     0,
     0s,
     {Severity::critical, "data_lost", "Children will never get some records of their parents.",
      "Raise the parent's retention, and check its disk."}},
    {"NaradUploadsBehind",
     highest("narad_tiering_upload_lag_seconds", "topic"),
     Test::above,
     900,
     0s,
     {Severity::warning, "store_failing",
      "Uploads are more than 15 minutes behind, so segments stay on the disks.",
      "Check the object store with narad config check, and tiering.upload_bytes_per_second."}},
    {"NaradStoreRequestsFailing",
     sum("narad_tiering_request_errors_total"),
     Test::rose,
     0,
     0s,
     {Severity::warning, "store_failing",
      "Requests to the object store have failed within the last ten minutes.",
      "The node's log gives the cause. narad config check tests the store."}},
};

// The alerts whose conditions other checks find, from the cluster's state or a node's troubles.
constexpr std::pair<std::string_view, std::string_view> kChecksOfOtherAlerts[] = {
    {"NaradNodeDown", "node_silent"},
    {"NaradMemberDead", "node_dead"},
    {"NaradNoLeader", "no_leader"},
    {"NaradHeartbeatsFailing", "node_trouble"},
    {"NaradMetastoreStopped", "metastore_fault"},
    {"NaradMetastoreStalled", "metastore_fault"},
    {"NaradMessagesExpiringSoon", "expiring_messages"},
    {"NaradNoConsumers", "no_consumers"},
    {"NaradIngressWalFailed", "ingress_fault"},
    {"NaradDiskFault", "disk_fault"},
    {"NaradDataMissing", "disk_fault"},
    {"NaradPartitionsRefuseCommits", "commits_refused"},
    {"NaradCopiesQuarantined", "quarantined_copies"},
    {"NaradCertificateExpiring", "certificate_expiring"},
    {"NaradHttpsCertificateExpiring", "certificate_expiring"},
    {"NaradPartitionsUnderReplicated", "missing_replicas"},
    {"NaradPartitionsOffline", "partitions_offline"}};

bool holds(const AlertRule& rule, Reading now, Reading rise) {
  switch (rule.test) {
    case Test::above:
      return now.value > rule.limit;
    case Test::rose:
      return rise.value > rule.limit;
    case Test::rose_or_above:
      return rise.value > rule.limit || now.total > 0;
    case Test::share:
      return rise.value > rule.limit * rise.total;
    case Test::stalled:
      return now.value > rule.limit && rise.total == 0;
  }
  return false;
}

}  // namespace

const Kind* kind_of_alert(std::string_view name) {
  const auto rule = std::ranges::find(kAlertRules, name, &AlertRule::alert);
  return rule == kAlertRules.end() ? nullptr : &rule->kind;
}

bool is_about_topics(std::string_view alert) {
  constexpr std::string_view kAlerts[] = {
      "NaradConsumersBehind", "NaradMessagesExpiredUnacked", "NaradRecordsUnreadable",
      "NaradNewDeadLetters",  "NaradDeadLettersBlocked",     "NaradTopicFull",
      "NaradFanoutBehind",    "NaradDelayedMessagesLate",    "NaradFanoutDroppedRecords",
      "NaradUploadsBehind"};
  return std::ranges::count(kAlerts, alert) > 0;
}

std::string_view check_of_alert(std::string_view name) {
  if (const Kind* kind = kind_of_alert(name)) return kind->check;
  for (const auto& [alert, check] : kChecksOfOtherAlerts) {
    if (alert == name) return check;
  }
  return {};
}

// A sum falls when one of its series is removed, which is no rise.
Reading AlertWatch::Track::rise(Reading reading, Time now, Time window) {
  const Reading step{std::max(reading.value - last.value, 0.0),
                     std::max(reading.total - last.total, 0.0)};
  last = reading;
  if (step.value > 0 || step.total > 0) increases.emplace_back(now, step);
  while (!increases.empty() && now - increases.front().first > window) increases.pop_front();
  Reading all;
  for (const auto& [at, each] : increases) all = {all.value + each.value, all.total + each.total};
  return all;
}

void AlertWatch::look(const Registry& registry, Time now, UnixMillis wall) {
  firing_.clear();
  for (const AlertRule& rule : kAlertRules) {
    const Readings readings = rule.read(registry, wall);
    std::map<std::string, Track>& tracks = tracks_[rule.alert];
    std::erase_if(tracks, [&](const auto& item) { return !readings.contains(item.first); });
    for (const auto& [subject, reading] : readings) {
      Track& track = tracks[subject];
      const Reading rise =
          rule.test == Test::above ? Reading() : track.rise(reading, now, kRiseWindow);
      track.since =
          holds(rule, reading, rise) ? std::optional(track.since.value_or(now)) : std::nullopt;
      if (track.since && now - *track.since >= rule.lasts)
        firing_.push_back(cat(rule.alert, subject.empty() ? "" : ": ", subject));
    }
  }
}

}  // namespace narad::findings
