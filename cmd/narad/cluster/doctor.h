#pragma once
// The checks of `narad cluster doctor`, and the text and JSON of their findings. Pure.
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/placement/plans/messages.h"
#include "pkg/base/result.h"

namespace narad::cli::doctor {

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
};

struct DiskFacts {
  std::string node, path;
  std::string fault = {};
  std::uint64_t total_bytes = 0;  // 0: unknown
  std::uint64_t available_bytes = 0;
};

// One entry of GET /v1/backlog.
struct QueueFacts {
  std::string topic;
  std::uint64_t partitions_at_ack_limit = 0;
  std::string dead_letter_link = {};
  std::int64_t expires_s = 0;  // 0: no unacked message is close to it
  bool overdue = false;
  std::string parent_link = {};
};

struct Facts {
  std::int64_t now_s = 0;
  std::string leader = {};
  std::vector<MemberFacts> members = {};
  std::vector<DiskFacts> disks = {};
  std::vector<plans::LayoutTopic> topics = {};
  std::vector<QueueFacts> queues = {};
};

// These add the responses of GET /v1/cluster/members?detail=1 and /v1/cluster/disks to `facts`.
Result<void> read_member_facts(std::string body, Facts& facts);
Result<void> read_disk_facts(std::string body, Facts& facts);
// The same for a page of /v1/backlog. Returns the token of the next page, or an empty string.
Result<std::string> read_queue_facts(std::string body, Facts& facts);

enum class Severity : std::uint8_t { critical, warning };

// The names of the checks, which scripts rely on. Findings of one severity are in this order.
inline constexpr std::array<std::string_view, 21> kChecks = {
    "no_leader",       "partitions_offline", "node_dead",
    "disk_fault",      "missing_replicas",   "certificate_expiring",
    "disk_filling",    "node_silent",        "broken_link",
    "one_copy",        "shared_zone",        "even_voters",
    "clock_skew",      "quarantined_copies", "mixed_versions",
    "previous_secret", "overdue_messages",   "expiring_messages",
    "ack_limit",       "dead_letter_link",   "child_link"};

struct Finding {
  Severity severity = Severity::warning;
  std::string_view check;
  std::string problem;
  std::vector<std::string> affected;  // nodes, disks, topics or partitions, each with its details
  std::string remedy;
};

// Returns the findings, worst first.
std::vector<Finding> diagnose(const Facts& facts);

std::string findings_text(const std::vector<Finding>& findings);
std::string findings_json(const std::vector<Finding>& findings);

}  // namespace narad::cli::doctor
