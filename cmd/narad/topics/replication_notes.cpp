#include "cmd/narad/topics/replication_notes.h"

#include <algorithm>
#include <map>
#include <utility>

#include "cmd/narad/common/format.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {

Task<std::string> one_copy_note(Client& client, std::string topic_json) {
  const auto topic = client::decode_topic(std::move(topic_json));
  if (!topic || topic.value().replication_factor > 1 || topic.value().replica) co_return "";
  const auto members = co_await client.members();
  if (!members || members.value().size() < 2) co_return "";
  co_return cat(
      "note: the topic has one copy, so a lost disk loses its messages. To keep more "
      "copies, run ",
      shell_command("narad topic edit", {topic.value().name},
                    cat("--replication-factor ", std::min<std::size_t>(members.value().size(), 3))),
      "\n");
}

std::string out_of_sync_note(const client::TopicInfo& topic) {
  std::map<std::string, std::vector<PartitionId>> behind;
  std::map<std::string, std::size_t> waiting;
  for (const client::PartitionStats& p : topic.stats) {
    if (!p.commits_wait.empty()) ++waiting[p.commits_wait];
    for (const std::string& node : p.replica_nodes) {
      if (std::ranges::count(p.in_sync_nodes, node) + std::ranges::count(p.adding_nodes, node) == 0)
        behind[node].push_back(p.index);
    }
  }
  std::string note;
  for (const auto& [why, partitions] : waiting) {
    note += cat("note: commits wait in ", counted(partitions, "partition"), ": ",
                printable(why, false), "\n");
  }
  for (const auto& [node, partitions] : behind) {
    note +=
        cat("note: ", printable(node, false), " is out of sync for ",
            counted(partitions.size(), "partition"), "; see ",
            shell_command("narad cluster explain", {topic.name, cat(partitions.front())}), "\n");
  }
  return note;
}

}  // namespace narad::cli
