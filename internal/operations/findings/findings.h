#pragma once
// The checks behind GET /v1/cluster/findings and `narad cluster doctor`. Pure.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/disks/disk_share.h"
#include "internal/core/model/disks/held_space.h"
#include "internal/placement/plans/messages.h"

namespace narad::findings {

struct CertificateFacts {
  std::string subject;
  std::int64_t expires_s = 0;
};

struct MemberFacts {
  std::string id;
  bool alive = true;
  bool voter = true;
  std::string zone = {};
  std::string version = {};       // empty: unknown
  std::string status_error = {};  // why the member's report is missing
  std::optional<std::int64_t> clock_offset_ms = {};
  std::vector<CertificateFacts> certificates = {};
  bool previous_secret = false;
  std::uint64_t quarantined_copies = 0;
  std::uint64_t partitions_data_missing = 0;
  std::vector<std::string> broken_links = {};
  std::int64_t held_until_s = 0;  // 0: not held for a stop
  // As in wire::HostStatus.
  std::vector<std::string> troubles = {};
  std::vector<std::string> alerts = {};
  std::vector<std::string> settings = {};
  std::string lack_of_room = {};  // for the copies that must leave it, or that it has lost
};

struct DiskFacts {
  std::string node, path;
  std::string fault = {};
  std::uint64_t total_bytes = 0;  // 0: unknown
  std::uint64_t available_bytes = 0;
  std::string id = {};
};

// One entry of GET /v1/backlog.
struct QueueFacts {
  std::string topic;  // empty if the caller may not know it; only its space is then given
  std::uint64_t partitions_at_ack_limit = 0;
  std::string dead_letter_link = {};
  std::int64_t expires_s = 0;  // 0: no unacked message is close to it
  bool overdue = false;
  std::string parent_link = {};
  bool paused = false;
  bool unattended = false;  // messages have been ready for minutes, and no consumer has polled
  std::string ineffective_attributes = {};  // those of an SQS queue that promise a protection
  std::string full = {};                    // the setting whose limit is reached
  bool keeps_finished = false;              // only retention deletes its settled messages
  std::vector<DiskShare> on_disks = {};
  HeldSpace held = {};  // in the partition `held_in`, whose owner is `held_on`
  PartitionId held_in{0};
  std::string held_on = {};
  std::int64_t retention_ms = 0;  // 0: forever
  // How long its finished work stays now, unless the retention does not affect that.
  std::optional<std::int64_t> finished_kept_ms = {};
  bool is_replica = false, is_parent = false;
  std::uint64_t unsettled_bytes = 0;
  std::string owner_without_grant = {};  // the owner, if it lacks a create grant on the topic
};

// The limits on copying that are in the metadata, in bytes per second.
struct ThrottleFacts {
  std::optional<std::uint64_t> cluster = {};  // replaces the nodes' settings; 0: no limit
  bool gentle = false;
  std::map<std::string, std::uint64_t> moves = {};  // by "topic/partition"
};

struct Facts {
  std::int64_t now_s = 0;
  std::string leader = {};
  std::vector<MemberFacts> members = {};
  std::vector<DiskFacts> disks = {};
  std::vector<plans::LayoutTopic> topics = {};
  std::vector<QueueFacts> queues = {};
  ThrottleFacts throttles = {};
};

enum class Severity : std::uint8_t { critical, warning };
std::string_view to_string(Severity severity);

// The names of the checks, which scripts rely on. Findings of one severity are in this order.
inline constexpr std::string_view kChecks[] = {"data_lost",
                                               "no_leader",
                                               "partitions_offline",
                                               "node_dead",
                                               "metastore_fault",
                                               "disk_fault",
                                               "missing_replicas",
                                               "commits_refused",
                                               "leases_damaged",
                                               "ingress_fault",
                                               "certificate_expiring",
                                               "disk_filling",
                                               "disk_growth",
                                               "finished_kept",
                                               "finished_held",
                                               "topic_full",
                                               "node_silent",
                                               "node_trouble",
                                               "broken_link",
                                               "settings_differ",
                                               "store_mismatch",
                                               "store_object_lost",
                                               "store_writer",
                                               "store_fork",
                                               "store_expiry_rule",
                                               "store_class",
                                               "store_read_only",
                                               "one_copy",
                                               "topic_expires",
                                               "shared_zone",
                                               "even_voters",
                                               "clock_skew",
                                               "quarantined_copies",
                                               "mixed_versions",
                                               "previous_secret",
                                               "node_held",
                                               "restart_needed",
                                               "messages_expired",
                                               "overdue_messages",
                                               "expiring_messages",
                                               "ack_limit",
                                               "topic_paused",
                                               "no_consumers",
                                               "consumers_behind",
                                               "dead_letters_stuck",
                                               "new_dead_letters",
                                               "dead_letter_link",
                                               "child_link",
                                               "owner_without_grant",
                                               "queue_not_protected",
                                               "dispatch_behind",
                                               "fanout_behind",
                                               "ids_filling",
                                               "no_room",
                                               "move_blocked",
                                               "store_failing",
                                               "leader_unstable",
                                               "server_errors",
                                               "slow_node"};

struct Finding {
  Severity severity = Severity::warning;
  std::string check;
  std::string problem;
  std::vector<std::string> affected;  // nodes, disks, topics or partitions, each with its details
  std::string remedy;
};

// Returns the findings, worst first.
std::vector<Finding> diagnose(const Facts& facts);

// Adds the certificates that a client has seen at `servers`, unless a node has reported them too.
void add_proxy_findings(const std::vector<MemberFacts>& servers, std::int64_t now_s,
                        std::vector<Finding>& findings);
std::string findings_json(const std::vector<Finding>& findings);

}  // namespace narad::findings
