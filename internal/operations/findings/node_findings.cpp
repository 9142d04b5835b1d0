#include "internal/operations/findings/node_findings.h"

#include <map>

#include "internal/core/model/disks/disk_fault.h"
#include "internal/operations/findings/alert_watch.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::findings {
namespace {

constexpr Kind kOtherTrouble{Severity::warning, "node_trouble", "Nodes report troubles.",
                             "Look up each text in the manual's page on troubleshooting, and each "
                             "alert in its page on alerts."};
constexpr Kind kDiskTrouble{
    Severity::critical, "disk_fault", "Nodes cannot use a disk or the files on it.",
    "Repair or mount it, and look up each text in the manual's page on troubleshooting."};
constexpr Kind kFullDiskTrouble{Severity::critical, "disk_fault", "Disks are full.",
                                "Free space or inodes on them, or enlarge them."};

// By the start of the text in /readyz.
constexpr std::pair<std::string_view, Kind> kTroubleKinds[] = {
    {"restored:",
     {Severity::critical, "data_lost",
      "Nodes run on older data than they once had, so messages are lost.",
      "If the newer data still exists, stop the node and put it back, or salvage it. Otherwise "
      "tell the producers. See the manual's page on backups."}},
    {"metastore",
     {Severity::critical, "metastore_fault", "Nodes cannot write their metastore.",
      "Free or repair the disk of the data directory. Restart a node whose replica has stopped."}},
    {"ingress:",
     {Severity::critical, "ingress_fault",
      "Nodes refuse messages, because their ingress WAL is full or fails.",
      "Free or repair the disk, and start the owners that the WAL's messages wait for."}},
    {"partition ",
     {Severity::critical, "commits_refused", "Partitions refuse commits after a failed sync.",
      "Check the disk. A partition recovers by itself once the disk works."}},
    {"leases:",
     {Severity::critical, "leases_damaged",
      "Ordered partitions deliver nothing, because no sound copy of their leases exists.",
      "Check the disk. Delivery resumes by itself after the topic's visibility timeout."}},
    {"consumers:",
     {Severity::critical, "partitions_offline",
      "Consumers wait for a node that may have later messages, leases or acks.",
      "Start that node. If it is running, narad cluster explain TOPIC PARTITION shows its error. "
      "If it is lost for good, go on with narad cluster promote-replica --all."}},
    {"unreadable:",
     {Severity::critical, "partitions_offline",
      "Owners cannot open the files of partitions, so those cannot be consumed.",
      "Check the disk, and make the files readable for the node's user. See the manual's page on "
      "recovery."}},
    {"dispatch:",
     {Severity::warning, "dispatch_behind", "Accepted messages do not reach their partitions.",
      "Start or repair the owners of those partitions, or free space on their replicas' disks."}},
    {"room:",
     {Severity::warning, "no_room", "Replicas cannot be rebuilt, because their disks lack room.",
      "Free some space, or enlarge the disks. If `finished_held` is reported too, settle the "
      "messages that it names."}},
    {"https:",
     {Severity::critical, "certificate_expiring",
      "Nodes serve clients with an expired certificate.", "Replace it, and reload the node."}},
    {"restart:",
     {Severity::warning, "restart_needed",
      "Nodes have changed settings or secrets that a reload does not apply.",
      "Restart them, one at a time."}},
    {"object store:",
     {Severity::critical, "store_failing",
      "Nodes cannot use the object store, so they neither upload nor read tiered messages.",
      "Run narad config check on them, which names the cause."}},
    {"store mismatch:",
     {Severity::critical, "store_mismatch", "Nodes do not have the cluster's object store.",
      "Give all nodes the same tiering.store, and restart those that change. Until then, local "
      "segments may stay."}},
    {"store writer:",
     {Severity::critical, "store_writer",
      "The cluster cannot prove that it alone writes to its object store, so it deletes no "
      "objects.",
      "Stop every copy of the cluster, or set tiering.read_only there. Then run narad cluster "
      "store "
      "claim."}},
    {"store object:",
     {Severity::critical, "store_object_lost", "Consumers wait at objects that cannot be read.",
      "Restore the objects that the node's log names, or run narad cluster store give-up."}},
    {"store fork:",
     {Severity::critical, "store_fork",
      "The object store has messages of another history, which no consumer gets.",
      "Download the objects and salvage them. Then run narad cluster store release-fork."}},
    {"store rule:",
     {Severity::critical, "store_expiry_rule",
      "A lifecycle rule of the bucket deletes or archives objects.",
      "Remove the rule, and restore archived objects. Until then, the affected segments stay on "
      "the disks. If the rule only expires old versions, allow s3:GetLifecycleConfiguration, or "
      "name it in tiering.ignored_rules."}},
    {"store class:",
     {Severity::warning, "store_class",
      "Objects go to a storage class that is not known to stay readable.",
      "If objects of that class can be read without a restore, name the class in "
      "tiering.ignored_rules, and restart the nodes. Otherwise remove the rule. The affected "
      "segments stay on the disks until then."}},
    {"store read-only:",
     {Severity::warning, "store_read_only", "Nodes do not write to the object store.",
      "Unless this is a rehearsal, remove tiering.read_only and restart them."}},
    {"disk", kDiskTrouble},
    {"damaged topic:", kDiskTrouble},
    {"data directory:", kDiskTrouble},
    {"data_missing:", kDiskTrouble}};

const Kind& kind_of_trouble(std::string_view trouble) {
  if (trouble.starts_with("disk_fault:")) {
    const std::string full = cat(": it ", disk_fault::describe(disk_fault::kFull));
    if (trouble.ends_with(full) || trouble.find(full + ':') != std::string_view::npos)
      return kFullDiskTrouble;
  }
  for (const auto& [start, kind] : kTroubleKinds) {
    if (trouble.starts_with(start)) return kind;
  }
  return kOtherTrouble;
}

}  // namespace

void check_reports(const MemberFacts& member, Collector& out) {
  for (const std::string& trouble : member.troubles) {
    const auto is_this_link = [&](const std::string& link) { return trouble == "link: " + link; };
    if (std::ranges::any_of(member.broken_links, is_this_link)) continue;
    out.add(kind_of_trouble(trouble), cat(member.id, ": ", trouble));
  }
  for (const std::string& alert : member.alerts) {
    // A later release may report an alert that this one does not know.
    const std::string_view name = std::string_view(alert).substr(0, alert.find(':'));
    const Kind* kind = kind_of_alert(name);
    const std::string_view subject =
        std::string_view(alert).substr(std::min(alert.size(), name.size() + 2));
    out.add(kind != nullptr ? *kind : kOtherTrouble,
            is_about_topics(name) && !subject.empty() ? cat(subject, ": ", name, " on ", member.id)
                                                      : cat(member.id, ": ", alert));
  }
}

void check_settings(const std::vector<MemberFacts>& members, Collector& out) {
  std::map<std::string, std::map<std::string, std::vector<std::string>>> nodes;  // by key and value
  for (const MemberFacts& member : members) {
    for (const std::string& setting : member.settings) {
      const std::size_t equals = setting.find('=');
      if (equals != std::string::npos && !setting.starts_with(kMoveRateSetting))
        nodes[setting.substr(0, equals)][setting.substr(equals + 1)].push_back(member.id);
    }
  }
  for (const auto& [key, by_value] : nodes) {
    if (by_value.size() < 2) continue;
    std::vector<std::string> groups;
    for (const auto& [value, ids] : by_value)
      groups.push_back(cat(value.empty() ? "empty" : value, " on ", joined(ids)));
    const bool splits = key == "security.enabled" || key == "security.access_key_secret_file" ||
                        key == "tiering.store";
    out.add({splits ? Severity::critical : Severity::warning, "settings_differ",
             splits ? "The nodes differ in their security or their object store, so requests fail "
                      "on some of them."
                    : "The nodes differ in settings, so the result of a request depends on the "
                      "node that gets it.",
             "Give all nodes the same value, with narad cluster init --set or in each narad.json, "
             "and restart those that change."},
            cat(key, " is ", joined(groups, "; ")));
  }
}

}  // namespace narad::findings
