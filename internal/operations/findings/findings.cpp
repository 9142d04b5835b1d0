#include "internal/operations/findings/findings.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <tuple>

#include "internal/core/model/disks/disk_fault.h"
#include "internal/operations/findings/node_findings.h"
#include "internal/operations/findings/space_findings.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/json/writer.h"

namespace narad::findings {
namespace {

using enum Severity;

constexpr std::int64_t kDaySeconds = 86'400;
constexpr std::int64_t kExpiryWarningSeconds = 30 * kDaySeconds;
constexpr std::int64_t kExpiryCriticalSeconds = 7 * kDaySeconds;
constexpr std::int64_t kSkewWarningMs = 2'000;
constexpr std::int64_t kSkewCriticalMs = 300'000;  // a node no longer trusts its clock

void check_member(const MemberFacts& m, Collector& out) {
  if (!m.alive) {
    out.add({critical, "node_dead", "Nodes are down.",
             "Start them. Replace one that is lost with narad cluster init --add and narad cluster "
             "decommission."},
            m.id);
  } else if (!m.status_error.empty()) {
    out.add({warning, "node_silent",
             "Nodes did not report their state, so they were not fully checked.",
             "Look at their logs and their /readyz."},
            cat(m.id, ": ", m.status_error));
  }
  if (m.partitions_data_missing > 0) {
    out.add({critical, "disk_fault", "Nodes cannot find the files of partitions that they own.",
             "Mount their disks or restore a backup. If the files are lost, see narad cluster "
             "reset-partition --help."},
            cat(m.id, ": ", counted(m.partitions_data_missing, "partition")));
  }
  if (m.held_until_s != 0) {
    out.add({warning, "node_held",
             "Nodes are held for a stop, so they take no messages and no other node may stop.",
             "Restart each, or end its hold with narad cluster safe-to-stop NODE --release."},
            cat(m.id, ": until ", format_rfc3339(UnixMillis(m.held_until_s * 1000))));
  }
  if (!m.lack_of_room.empty()) {
    out.add({warning, "no_room",
             "Partitions cannot move or get a new replica, because the disks lack room.",
             "Free some space, add a disk or a node, or raise moves.max_disk_percent."},
            m.lack_of_room);
  }
  if (m.quarantined_copies > 0) {
    out.add({warning, "quarantined_copies",
             "Quarantined copies take space, and may hold messages that were never delivered.",
             "List them with narad cluster quarantine, and then salvage or remove each."},
            cat(m.id, ": ", counted(m.quarantined_copies, "copy", "copies")));
  }
}

void check_links(const MemberFacts& m, Collector& out) {
  for (const std::string& link : m.broken_links) {
    out.add({warning, "broken_link", "Links between nodes are broken.",
             "The cluster works around them. Check the firewalls, routes and MTUs between these "
             "nodes, before another link or node fails."},
            link);
  }
}

// A node without a previous secret may be before the first round of a rotation, or after the
// second.
void check_rotation(const Facts& facts, Collector& out) {
  const auto rotating = std::ranges::count(facts.members, true, &MemberFacts::previous_secret);
  if (rotating == 0) return;
  for (const MemberFacts& m : facts.members) {
    if (std::cmp_equal(rotating, facts.members.size())) {
      out.add({warning, "previous_secret", "Every node still accepts the previous cluster secret.",
               "Remove it with narad cluster init --finish-rotation."},
              m.id);
    } else {
      out.add(
          {warning, "previous_secret", "A round of the change of the cluster secret is under way.",
           "Restart every node with its bundle of this round before you begin the next."},
          cat(m.id, m.previous_secret                   ? ": accepts two secrets"
                    : m.alive && m.status_error.empty() ? ": accepts one"
                                                        : ": unknown"));
    }
  }
}

void check_expiry(const MemberFacts& m, std::int64_t now_s, Collector& out) {
  std::set<std::string> seen;  // one certificate often serves clients and the cluster
  for (const CertificateFacts& c : m.certificates) {
    const std::int64_t left = c.expires_s - now_s;
    std::string text = cat(m.id, ": ", c.subject, left > 0 ? " expires at " : " expired at ",
                           format_rfc3339(UnixMillis(c.expires_s * 1000)));
    if (left >= kExpiryWarningSeconds || !seen.insert(text).second) continue;
    const bool urgent = left < kExpiryCriticalSeconds;
    out.add({urgent ? critical : warning, "certificate_expiring",
             urgent ? "Certificates have expired, or will within 7 days."
                    : "Certificates expire within 30 days.",
             "Make new ones, with narad cluster init --renew or your own CA. Install them, and "
             "reload each node and the proxy."},
            std::move(text));
  }
}

void check_clocks(const Facts& facts, Collector& out) {
  std::vector<std::int64_t> offsets;
  for (const MemberFacts& m : facts.members) {
    if (m.clock_offset_ms) offsets.push_back(*m.clock_offset_ms);
  }
  std::ranges::sort(offsets);
  for (const MemberFacts& m : facts.members) {
    if (!m.clock_offset_ms) continue;
    // The offsets are relative to the responding node, whose own clock may be the wrong one.
    // If there are two in the middle, either may be right.
    const std::int64_t low = offsets[(offsets.size() - 1) / 2], high = offsets[offsets.size() / 2];
    const std::int64_t skew = *m.clock_offset_ms - (*m.clock_offset_ms >= high ? low : high);
    if (std::abs(skew) < kSkewWarningMs) continue;
    const bool untrusted = std::abs(skew) >= kSkewCriticalMs;
    out.add({untrusted ? critical : warning, "clock_skew",
             untrusted ? "Clocks differ so much that retention may stop."
                       : "Clocks differ, so delays end early or late.",
             "Check NTP on these machines, with timedatectl or chronyc tracking."},
            cat(m.id, ": ", std::abs(skew) / 1000, " s ", skew > 0 ? "ahead" : "behind"));
  }
}

void check_membership(const Facts& facts, Collector& out) {
  if (facts.leader.empty()) {
    out.add({critical, "no_leader",
             "The node that was asked knows no leader, so its other answers may be out of date.",
             "Start a majority of the voters, and check that they can reach each other. Their "
             "/readyz says what they wait for. If their disks are lost for good, see narad recover "
             "quorum --help."},
            "");
  }
  const auto voters = std::ranges::count(facts.members, true, &MemberFacts::voter);
  std::set<std::string> versions;
  for (const MemberFacts& m : facts.members) {
    if (!m.version.empty()) versions.insert(m.version);
  }
  for (const MemberFacts& m : facts.members) {
    if (m.voter && voters % 2 == 0) {
      out.add(
          {warning, "even_voters",
           "The number of voters is even, which survives no more failures than one voter fewer.",
           "Let a running decommission finish. Otherwise start the nodes that are down, or add a "
           "node."},
          m.id);
    }
    if (versions.size() > 1 && !m.version.empty()) {
      out.add({warning, "mixed_versions", "The nodes run different versions.",
               "Finish the upgrade, one node at a time. narad cluster features shows what waits "
               "for it."},
              cat(m.id, ": ", m.version));
    }
  }
}

void check_disk(const DiskFacts& d, Collector& out) {
  if (!disk_fault::refuses(d.fault) || d.fault == disk_fault::kFull) return;
  out.add({critical, "disk_fault", "Disks do not work.",
           "Repair or mount them, or move their partitions away with narad cluster disks drain."},
          cat(d.node, ": ", d.path, ' ', disk_fault::describe(d.fault)));
}

// The members by id, and the number of zones that can hold a replica.
struct Sites {
  explicit Sites(const Facts& facts) {
    std::set<std::string_view> named;
    for (const MemberFacts& m : facts.members) {
      members[m.id] = &m;
      if (m.zone.empty() || named.insert(m.zone).second) ++zones;
    }
  }
  bool is_alive(const std::string& node) const {
    const auto at = members.find(node);
    return at != members.end() && at->second->alive;
  }
  // Returns a zone that has several of the replicas, or "".
  std::string_view shared_zone(const plans::LayoutPartition& p) const {
    std::set<std::string_view> seen;
    for (const auto& replica : p.goal.empty() ? p.replicas : p.goal) {
      const auto at = members.find(replica.node);
      if (at == members.end() || at->second->zone.empty()) continue;
      if (!seen.insert(at->second->zone).second) return at->second->zone;
    }
    return {};
  }

  std::map<std::string_view, const MemberFacts*> members;
  std::size_t zones = 0;
};

void check_partition(const plans::LayoutTopic& topic, std::size_t index, const Sites& sites,
                     Collector& out) {
  const plans::LayoutPartition& p = topic.partitions[index];
  if (p.owner.empty()) return;
  const auto name = [&] { return cat(topic.name, '/', index); };
  const auto is_alive = [&](const std::string& node) { return sites.is_alive(node); };
  const auto working = static_cast<std::uint64_t>(
      p.replicas.empty() ? sites.is_alive(p.owner) : std::ranges::count_if(p.in_sync, is_alive));
  if (working == 0) {
    out.add({critical, "partitions_offline",
             "Partitions have no current copy on a running node, so they cannot be consumed.",
             "Start their nodes. If those are lost, see narad cluster promote-replica --help and "
             "narad cluster reset-partition --help."},
            name());
  } else if (working < topic.replication_factor) {
    out.add({working == 1 ? critical : warning, "missing_replicas",
             working == 1 ? "Replicated partitions have only one working replica."
                          : "Partitions have fewer working replicas than their topics ask for.",
             "Start the nodes that are down, free space on full disks, or wait for running moves. "
             "narad cluster explain "
             "TOPIC PARTITION shows what each replica holds."},
            cat(name(), ": ", working, " of ", topic.replication_factor));
  }
  const std::string_view zone = sites.shared_zone(p);
  if (zone.empty()) return;
  if (sites.zones < topic.replication_factor) {
    out.add({warning, "shared_zone",
             "Replicas share a zone, because there are fewer zones than copies.",
             "Add a node in another zone."},
            cat(name(), ": ", zone));
  } else {
    out.add({warning, "shared_zone", "Replicas share a zone, although another zone is free.",
             "The leader moves them unless they are pinned or moves are paused. See narad cluster "
             "explain TOPIC PARTITION."},
            cat(name(), ": ", zone));
  }
}

// Returns the limits that apply to a copy of the partition between two live nodes.
std::vector<std::string> throttles_of(const std::string& partition,
                                      std::initializer_list<const MemberFacts*> ends,
                                      const ThrottleFacts& throttles) {
  std::vector<std::string> found;
  const auto add = [&](std::string_view name, std::uint64_t rate) {
    if (rate != 0) found.push_back(cat(name, " is ", format_bytes(rate), "/s"));
  };
  if (const auto own = throttles.moves.find(partition); own != throttles.moves.end())
    add("the move's own limit", own->second);
  if (throttles.gentle) found.emplace_back("the cluster's throttle is gentle");
  add("the cluster's throttle", throttles.cluster.value_or(0));
  if (throttles.gentle || throttles.cluster) return found;
  for (const MemberFacts* node : ends) {
    for (const std::string_view setting : node->settings) {
      if (!setting.starts_with(kMoveRateSetting)) continue;
      add(cat("moves.max_bytes_per_second of ", node->id),
          parse_number<std::uint64_t>(setting.substr(kMoveRateSetting.size())).value_or(0));
    }
  }
  return found;
}

void check_repair(const plans::LayoutTopic& topic, std::size_t index, const Sites& sites,
                  const ThrottleFacts& throttles, Collector& out) {
  const plans::LayoutPartition& p = topic.partitions[index];
  const auto is_alive = [&](const std::string& node) { return sites.is_alive(node); };
  if (!is_alive(p.owner) ||
      std::cmp_greater_equal(std::ranges::count_if(p.in_sync, is_alive), topic.replication_factor))
    return;
  for (const auto& replica : p.replicas) {
    if (!is_alive(replica.node) || std::ranges::count(p.in_sync, replica.node) != 0) continue;
    const MemberFacts* receiver = sites.members.at(replica.node);
    const std::string name = cat(topic.name, '/', index);
    const auto limits = throttles_of(name, {sites.members.at(p.owner), receiver}, throttles);
    if (limits.empty() || !receiver->status_error.empty()) continue;
    out.add({warning, "missing_replicas",
             "A move throttle limits how fast missing replicas are restored.",
             "Raise it with narad cluster throttle RATE, or lift it with narad cluster throttle "
             "off. For a move's own limit, see narad cluster moves start --help."},
            cat(name, " to ", replica.node, ": ", joined(limits)));
  }
}

void check_topics(const Facts& facts, Collector& out) {
  const Sites sites(facts);
  for (const plans::LayoutTopic& topic : facts.topics) {
    // A replica topic is itself a further copy of its parent.
    if (topic.replication_factor <= 1 && !topic.replica) {
      out.add(
          {warning, "one_copy", "Topics have one copy, so a lost disk loses their messages.",
           facts.members.size() >= 3 ? "Run narad topic edit TOPIC --replication-factor 3 for each."
                                     : "Three copies need three nodes; see narad cluster init "
                                       "--help. Until then, keep backups."},
          topic.name);
    }
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
      check_partition(topic, i, sites, out);
      check_repair(topic, i, sites, facts.throttles, out);
    }
  }
}

void check_retention(const QueueFacts& q, Collector& out) {
  const auto duration = [](std::int64_t ms) {
    return format_duration(std::chrono::milliseconds(ms));
  };
  // The originals of a replica's messages are in its parent, and only a retention limits its size.
  if (q.retention_ms != 0 && !q.is_replica && !q.topic.empty()) {
    out.add({warning, "topic_expires",
             "Topics have a retention, which also deletes unsettled messages.",
             "Run the command of each topic that must keep them. If every such retention is "
             "intended, give narad cluster doctor --ignore topic_expires."},
            cat(q.topic, ": after ", duration(q.retention_ms), "; narad topic edit ", q.topic,
                " --retention forever",
                q.finished_kept_ms ? " --keep-acked " + duration(*q.finished_kept_ms) : ""));
  }
  if (!q.unattended || q.retention_ms != 0) return;
  out.add({warning, "no_consumers",
           "Topics keep their messages forever, and no consumer has polled them for five minutes, "
           "so they grow until the disks are full.",
           "Start the consumers. If a topic is meant to have none, run its command, which lets "
           "messages go that nobody has consumed."},
          cat(q.topic, ": ", format_bytes(q.unsettled_bytes), "; narad topic edit ", q.topic,
              q.is_parent ? " --fanout-only" : " --retention DURATION"));
}

void check_owner(const QueueFacts& q, Collector& out) {
  if (q.owner_without_grant.empty()) return;
  out.add({warning, "owner_without_grant",
           "Owners have no create grant on their topics, so they cannot change, purge or delete "
           "them.",
           "Run narad user grant USER --grant create:TOPIC, with the user's other grants. If that "
           "user is not to manage the topic, run narad topic edit TOPIC --owner admin."},
          cat(q.topic, ": ", q.owner_without_grant));
}

void check_queue(const QueueFacts& q, Collector& out) {
  const std::string expiry = format_rfc3339(UnixMillis(q.expires_s * 1000));
  if (q.overdue) {
    out.add({critical, "overdue_messages",
             "Unacked messages were past their retention at the upgrade, and will be deleted.",
             "Consume them, or run narad topic edit TOPIC --retention DURATION."},
            cat(q.topic, ": kept until ", expiry));
  } else if (q.expires_s != 0) {
    out.add(
        {warning, "expiring_messages", "Unacked messages are close to the end of their retention.",
         "Consume them, or run narad topic edit TOPIC --retention DURATION."},
        cat(q.topic, ": from ", expiry));
  }
  if (q.paused) {
    out.add({warning, "topic_paused", "Topics are paused, so their consumers get no messages.",
             "Run narad topic resume TOPIC once they may. Retention goes on meanwhile."},
            q.topic);
  }
  if (q.unattended && q.retention_ms != 0) {
    out.add({warning, "no_consumers",
             "Messages are ready, but no consumer has polled their topic for five minutes.",
             "Start the consumers. narad topic consumers TOPIC lists those that poll."},
            q.topic);
  }
  if (q.partitions_at_ack_limit > 0) {
    out.add({warning, "ack_limit",
             "Ready messages wait behind an unacked one, because the limit on acks ahead of it is "
             "reached.",
             "Run narad topic edit TOPIC --max-acked-ahead 100000000 for each."},
            cat(q.topic, ": ", counted(q.partitions_at_ack_limit, "partition")));
  }
  if (q.dead_letter_link == "revoked") {
    out.add(
        {warning, "dead_letter_link",
         "Dead letters stay in their topics, because the user who named the dead-letter topic may "
         "no longer produce to it, or no longer consume the source.",
         "Restore that grant, or run narad topic edit TOPIC --dead-letter-topic NAME as a user who "
         "has it."},
        q.topic);
  } else if (!q.dead_letter_link.empty()) {
    out.add({warning, "dead_letter_link",
             "Topics have a dead-letter link that their owner's grants would not allow.",
             "Confirm each link with narad topic edit TOPIC --dead-letter-topic NAME, or remove it "
             "with --max-deliveries 0."},
            q.topic);
  }
  if (!q.ineffective_attributes.empty()) {
    out.add({warning, "queue_not_protected",
             "SQS queues have a denying Policy or an encryption attribute, which has no effect.",
             "Limit access with grants, and encrypt the disks. Then use SetQueueAttributes to set "
             "Policy and KmsMasterKeyId to an empty text, and SqsManagedSseEnabled to false."},
            cat(q.topic, ": ", q.ineffective_attributes));
  }
  if (!q.parent_link.empty()) {
    out.add(
        {warning, "child_link", "Children let their owner read a parent that it may not consume.",
         "Detach each with narad topic detach PARENT CHILD. If the link is intended, run narad "
         "topic edit CHILD --owner admin."},
        q.topic);
  }
}

void sort_worst_first(std::vector<Finding>& findings) {
  std::ranges::sort(findings, {}, [](const Finding& f) {
    return std::tuple(f.severity, std::ranges::find(kChecks, f.check), std::string_view(f.problem));
  });
}

}  // namespace

std::string_view to_string(Severity severity) {
  return severity == critical ? "critical" : "warning";
}

void add_proxy_findings(const std::vector<MemberFacts>& servers, std::int64_t now_s,
                        std::vector<Finding>& findings) {
  Collector out;
  for (const MemberFacts& server : servers) check_expiry(server, now_s, out);
  for (Finding& fresh : std::move(out).take()) {
    const auto known = std::ranges::find(findings, fresh.problem, &Finding::problem);
    if (known == findings.end()) {
      findings.push_back(std::move(fresh));
      continue;
    }
    for (std::string& text : fresh.affected) {
      const std::string certificate = text.substr(text.find(": "));
      const auto names_it = [&](const std::string& other) { return other.ends_with(certificate); };
      if (std::ranges::none_of(known->affected, names_it))
        known->affected.push_back(std::move(text));
    }
  }
  sort_worst_first(findings);
}

std::vector<Finding> diagnose(const Facts& facts) {
  Collector out;
  check_membership(facts, out);
  check_clocks(facts, out);
  check_rotation(facts, out);
  for (const MemberFacts& member : facts.members) {
    check_member(member, out);
    check_links(member, out);
    check_expiry(member, facts.now_s, out);
    check_reports(member, out);
  }
  check_settings(facts.members, out);
  for (const DiskFacts& disk : facts.disks) check_disk(disk, out);
  check_space(facts, out);
  check_topics(facts, out);
  for (const QueueFacts& queue : facts.queues) {
    check_retention(queue, out);
    check_owner(queue, out);
    check_queue(queue, out);
  }
  std::vector<Finding> all = std::move(out).take();
  sort_worst_first(all);
  return all;
}

std::string findings_json(const std::vector<Finding>& findings) {
  json::Writer w;
  w.begin_object().member("version", 1).key("findings").begin_array();
  for (const Finding& f : findings) {
    w.begin_object().member("severity", to_string(f.severity)).member("check", f.check);
    w.member("problem", f.problem).key("affected").begin_array();
    for (const std::string& affected : f.affected) w.value(affected);
    w.end_array().member("remedy", f.remedy).end_object();
  }
  w.end_array().end_object();
  return w.take();
}

}  // namespace narad::findings
