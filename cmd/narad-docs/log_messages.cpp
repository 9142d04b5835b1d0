// Renders docs/log-messages.md from the comments above the log calls.
#include <map>
#include <set>

#include "cmd/narad-docs/reference.h"
#include "pkg/base/text.h"

namespace narad::docs {
namespace {

struct Subject {
  std::string_view heading;
  std::vector<std::string_view> prefixes;  // of source paths
};

// Returns the sections of the page, in order. A message belongs to the subject with the longest
// prefix that matches the file of its explanation.
std::vector<Subject> subjects() {
  return {{"Start, reload and shutdown", {"cmd/narad/", "internal/node/"}},
          {"Security",
           {"internal/security/", "cmd/narad/serve/certificates",
            "internal/operations/monitor/certificate"}},
          {"Members and connections", {"internal/cluster/"}},
          {"Metastore", {"internal/cluster/metastore/", "internal/cluster/raftnode/"}},
          {"Ingress WAL and dispatch",
           {"internal/messages/ingress/", "internal/messages/dispatch/",
            "internal/replication/mirror/"}},
          {"Partition logs", {"internal/storage/partition_log/"}},
          {"Consumers and retention",
           {"internal/storage/delivery/", "internal/storage/partitions/expiry",
            "internal/storage/partitions/retention", "internal/messages/freeing/"}},
          {"Work queues", {"internal/messages/queue_admin/"}},
          {"Dead letters", {"internal/messages/deadletter/"}},
          {"Fan-out", {"internal/messages/fanout/"}},
          {"Disks and directories", {"internal/storage/", "internal/operations/admin/"}},
          {"Clocks", {"internal/storage/partitions/clock"}},
          {"Restored nodes", {"internal/operations/rollback_watch/"}},
          {"Replicas", {"internal/replication/"}},
          {"Moves and decommissions", {"internal/placement/", "internal/messages/broker/drain"}},
          {"Tiered storage", {"internal/storage/tiering/", "internal/operations/store_admin/"}},
          {"Other errors", {""}}};
}

std::size_t subject_of(const std::vector<Subject>& all, std::string_view path) {
  std::size_t best = 0;
  std::size_t length = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    for (const std::string_view prefix : all[i].prefixes) {
      if (!path.starts_with(prefix) || prefix.size() < length) continue;
      best = i;
      length = prefix.size();
    }
  }
  return best;
}

}  // namespace

std::string log_messages_reference(const tidy::Tree& sources) {
  const std::vector<Subject> all = subjects();
  // The messages, by subject and explanation. Those with the same explanation share an entry.
  std::map<std::size_t, std::map<std::string, std::set<std::string>>> messages;
  for (const tidy::LogCall& call : tidy::log_calls_of(sources)) {
    if (call.explanation.empty()) continue;
    messages[subject_of(all, call.path)][call.explanation].insert(
        cat("`", call.message, "`", call.level == "WARN" ? "" : cat(" (", call.level, ")")));
  }
  std::string out;
  for (const auto& [subject, explained] : messages) {
    std::set<std::string> lines;  // in alphabetical order
    for (const auto& [explanation, group] : explained) {
      std::string names;
      for (const std::string& name : group) names += cat(names.empty() ? "" : ",\n  ", name);
      lines.insert(cat("- ", names, ": ", explanation, "\n"));
    }
    out += cat("\n## ", all[subject].heading, "\n\n");
    for (const std::string& line : lines) out += line;
  }
  return out;
}

}  // namespace narad::docs
