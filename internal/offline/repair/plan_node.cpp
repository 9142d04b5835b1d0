// Plans the repair of node.json, the disk.id files and the metastore. Each of the three names the
// node's disks, so two that agree can correct the third.
#include <algorithm>
#include <set>
#include <span>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/disk_owner.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/offline/repair/plan_parts.h"
#include "internal/storage/datadir/identity_file.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::repair {
namespace {

using datadir::Identity;
using metastore::Member;
using metastore::State;

// Moves and the markers on disk are named after Raft indexes. After an unclean stop the state may
// lack the last entries, so a new log skips their indexes.
constexpr std::uint64_t kIndexGap = 1'000'000;

template <class T>
bool lists(const std::vector<T>& ids, const T& id) {
  return std::ranges::find(ids, id) != ids.end();
}

// Returns the member whose first disk is the data directory, if the metastore has one.
const Member* member_of_disk(const Survey& survey) {
  const std::optional<State>& state = survey.metastore.state;
  const std::optional<std::string>& id = survey.disks.front().id.value;
  const Member* found = nullptr;
  if (!state || !id) return found;
  state->members.for_each([&](const auto& member) {
    if (!member->disks.empty() && member->disks.front() == *id) found = member.get();
  });
  const std::string& owner = survey.metastore.log_node;
  // The metastore of another member of the cluster knows this disk too.
  return found != nullptr && (owner.empty() || owner == found->id) ? found : nullptr;
}

// Returns the member that owns the metastore, for a directory without a usable node.json.
const Member* member_of_metastore(const Survey& survey) {
  const MetastoreFacts& store = survey.metastore;
  if (survey.disks.front().id.value) return member_of_disk(survey);
  return store.state ? store.state->members.find(store.log_node) : nullptr;
}

bool names_other_cluster(const Identity& identity, const State& state) {
  return identity.cluster_id != 0 && !state.cluster_id.empty() &&
         state.cluster_id != to_hex16(identity.cluster_id);
}

// A quorum recovery changes node.json before the metastore.
bool recovery_unfinished(const Survey& survey) {
  const std::optional<Identity>& identity = survey.identity.value;
  const std::optional<State>& state = survey.metastore.state;
  return identity && state &&
         lists(identity->former_clusters, parse_hex16(state->cluster_id).value_or(0));
}

bool founded_with_peers(const Identity& identity) {
  return identity.joined || identity.bootstrap_members.size() > 1;
}

// Returns the member from which node.json must be rebuilt, or null if it is right or none is known.
const Member* identity_source(const Survey& survey) {
  if (survey.identity.health == Health::newer || recovery_unfinished(survey)) return nullptr;
  if (!survey.identity.value) return member_of_metastore(survey);
  const Identity& stored = *survey.identity.value;
  const Member* member = member_of_disk(survey);
  if (member == nullptr) return nullptr;
  const bool has_disks = std::ranges::all_of(
      member->disks, [&](const std::string& id) { return lists(stored.disk_ids, id); });
  const bool right = stored.node_id == member->id && has_disks &&
                     !names_other_cluster(stored, *survey.metastore.state);
  return right ? nullptr : member;
}

Identity rebuild_identity(const Survey& survey, const Member& member) {
  const State& state = *survey.metastore.state;
  Identity identity;
  if (const auto& stored = survey.identity.value) {
    // Another node's file has nothing worth keeping.
    if (stored->node_id == member.id || lists(stored->disk_ids, member.disks.front())) {
      identity.created_at = stored->created_at;
      identity.former_clusters = stored->former_clusters;
    }
  }
  identity.node_id = member.id;
  identity.cluster_id = parse_hex16(state.cluster_id).value_or(0);
  identity.joined = state.members.size() > 1 || survey.metastore.log_has_peers;
  identity.disk_ids = member.disks;
  // A disk that was missing at the last start is known only from the partitions on it.
  state.topics.for_each([&](const auto& row) {
    for (const Assignment& a : row->assignments) {
      const std::string* disk = a.disk_on(member.id);
      // A replica stays listed for a while after its disk has been replaced.
      if (!a.used || disk == nullptr ||
          (a.replicated() && !metastore::is_disk_of(state, member.id, *disk)))
        continue;
      if (!lists(identity.disk_ids, *disk)) identity.disk_ids.push_back(*disk);
    }
  });
  identity.expected_disk_ids.assign(identity.disk_ids.begin() + 1, identity.disk_ids.end());
  return identity;
}

bool holds_messages(const Survey& survey) {
  return !survey.wal.segments.empty() ||
         std::ranges::any_of(survey.disks, [](const DiskFacts& d) { return !d.topics.empty(); });
}

constexpr const char* kStartOver =
    "Without a backup, move the data directory away, start the node with an empty one, and bring "
    "the messages back with `narad fsck salvage`";

// Adds the additional disks that node.json has forgotten although the metastore knows them.
Identity plan_forgotten_disks(const Survey& survey, Plan& plan) {
  Identity identity = *survey.identity.value;
  const std::optional<State>& state = survey.metastore.state;
  if (!state || names_other_cluster(identity, *state)) return identity;
  std::vector<std::string> paths;
  for (const DiskFacts& disk : std::span(survey.disks).subspan(1)) {
    const std::optional<std::string>& id = disk.id.value;
    if (!id || lists(identity.disk_ids, *id)) continue;
    if (!metastore::is_disk_of(*state, identity.node_id, *id)) continue;
    identity.disk_ids.push_back(*id);
    identity.expected_disk_ids.push_back(*id);
    paths.push_back(disk.path);
  }
  if (paths.empty()) return identity;
  const FileRef file{0, datadir::kIdentityName};
  plan.steps.push_back({cat(full_path(survey, file), " does not list ", joined(paths, ", "),
                            ", which the metastore shows to be this node's"),
                        cat("add ", counted(paths.size(), "disk"), " to it"),
                        {},
                        {write_file(file, as_bytes(datadir::encode_identity(identity)))}});
  return identity;
}

std::optional<Identity> plan_identity(const Survey& survey, Plan& plan) {
  const FileRef file{0, datadir::kIdentityName};
  const std::string problem =
      describe_file(survey, file, survey.identity.health, "contradicts the metastore and disk.id");
  if (const Member* member = identity_source(survey)) {
    Identity identity = rebuild_identity(survey, *member);
    plan.steps.push_back(
        {problem,
         cat("rebuild it from the metastore, as node ", identity.node_id, " of cluster ",
             to_hex16(identity.cluster_id), " with ", counted(identity.disk_ids.size(), "disk")),
         {},
         {write_file(file, as_bytes(datadir::encode_identity(identity)))}});
    return identity;
  }
  if (survey.identity.value) return plan_forgotten_disks(survey, plan);
  if (survey.identity.health == Health::newer) {
    plan.obstacles.push_back({problem,
                              "use that release. If no newer release has run here, move the file "
                              "away and repair again"});
  } else if (holds_messages(survey) || survey.metastore.health != Health::missing) {
    plan.obstacles.push_back({cat(problem, ", and the metastore does not say which node this is"),
                              cat("restore the file from a backup. ", kStartOver)});
  } else {
    Step step{problem,
              "set the identity aside; the directory holds no data and starts as a new node",
              {},
              {}};
    if (survey.identity.health == Health::damaged) step.changes.push_back(set_aside(file));
    if (survey.disks.front().id.health != Health::missing) {
      step.changes.push_back(set_aside({0, datadir::kDiskIdName}));
    }
    if (!step.changes.empty()) plan.steps.push_back(std::move(step));
  }
  return std::nullopt;
}

// ---- disk.id ------------------------------------------------------------------------------------

// Returns the disks of `node` that may hold a directory of a partition that the node owns or
// follows. Besides its own disk, those are the ends of its moves between the node's disks.
std::set<std::string> disks_of(const State& state, const std::string& node,
                               const TopicPartition& partition) {
  const Assignment* a = state.assignment(partition.topic, partition.partition);
  if (a == nullptr || a->disk_on(node) == nullptr) return {};
  std::set<std::string> disks{*a->disk_on(node)};
  if (a->target_node == node) disks.insert(a->target_disk);
  if (const PartitionReplica* goal = entry_on(a->goal, node);
      goal != nullptr && !goal->disk.empty()) {
    disks.insert(goal->disk);
  }
  if (a->owned_by_move == RaftIndex(0) && !a->replicated()) return disks;
  state.moves.for_each([&](const auto& move) {
    if (move->incarnation == a->incarnation && move->partition == partition.partition &&
        move->from_node == node && move->to_node == node) {
      disks.insert(move->from_disk);
      disks.insert(move->to_disk);
    }
  });
  return disks;
}

// Returns the ids that a disk may have: those of node.json that no other disk has.
std::vector<std::string> possible_ids(const Survey& survey, const Identity& identity,
                                      const NodeView& node, std::size_t disk) {
  std::vector<std::string> ids = disk == 0 ? identity.disk_ids : identity.expected_disk_ids;
  std::erase_if(ids, [&](const std::string& id) {
    return lists(node.disk_ids, id) || (disk == 0 && lists(identity.expected_disk_ids, id));
  });
  if (node.state == nullptr) return ids;
  std::set<std::string> named;  // by the metastore
  if (disk == 0) {
    const Member* member = node.state->members.find(node.node_id);
    if (member != nullptr && !member->disks.empty()) named.insert(member->disks.front());
  }
  for (const TopicFacts& topic : survey.disks[disk].topics) {
    for (const PartitionFacts& partition : topic.partitions) {
      if (disk != 0) named.merge(disks_of(*node.state, node.node_id, {topic.name, partition.id}));
    }
  }
  // An additional disk that holds only partitions of other nodes is not this node's.
  if (!named.empty() || (disk != 0 && !survey.disks[disk].topics.empty())) {
    std::erase_if(ids, [&](const std::string& id) { return !named.contains(id); });
  }
  return ids;
}

// Plans for an additional disk with an intact id that neither node.json nor the metastore knows.
void plan_unknown_disk(const Survey& survey, std::size_t disk, const std::string& problem,
                       Plan& plan) {
  const DiskFacts& facts = survey.disks[disk];
  if (facts.topics.empty()) {
    plan.steps.push_back({problem,
                          "set the file aside; the disk holds no topic and starts as a new disk",
                          {"If another node still expects this disk, do not confirm"},
                          {set_aside({disk, datadir::kDiskIdName})}});
    return;
  }
  const auto topic =
      std::ranges::find_if(facts.topics, [](const TopicFacts& t) { return !t.partitions.empty(); });
  std::string advice =
      "if this node is a cluster member that has not rejoined yet, start it. If the disk belongs "
      "to another node, return it there. Otherwise ";
  if (topic != facts.topics.end()) {
    const std::string example =
        full_path(survey, {disk, cat(datadir::kTopicsName, "/", topic->name, "/",
                                     partition_directory_name(topic->partitions.front().id))});
    advice += cat(
        "start the node, create the topics again, and bring back each partition, as in "
        "`narad fsck salvage ",
        shell_path(example), " --unacked --produce --topic ", shell_quote(topic->name), "`. Then ");
  }
  plan.obstacles.push_back({cat(problem, ", and the metastore does not know it as this node's"),
                            advice + "empty the directory, and it becomes a new disk"});
}

void plan_disk_id(const Survey& survey, const Identity& identity, std::size_t disk, NodeView& node,
                  Plan& plan) {
  const DiskFacts& facts = survey.disks[disk];
  const FileRef file{disk, datadir::kDiskIdName};
  if (disk != 0 && facts.id.health == Health::missing && facts.topics.empty()) {
    if (possible_ids(survey, identity, node, disk).empty()) return;  // a new disk
    plan.obstacles.push_back(
        {cat(facts.path, " is empty, and a disk of this node was not found"),
         "mount the disk. If it is permanently lost, add its id to storage.lost_disks and give up "
         "its partitions with `narad cluster reset-partition`"});
    return;
  }
  std::vector<std::string> ids = possible_ids(survey, identity, node, disk);
  if (facts.id.value) {
    // node.json lies on the first disk, and with the metastore it outvotes that disk's id.
    const bool outvoted = disk == 0 && node.state != nullptr;
    std::erase_if(ids, [&](const std::string& id) {
      return !outvoted && !differ_in_one_digit(id, *facts.id.value);
    });
  }
  const std::string problem =
      describe_file(survey, file, facts.id.health, "names a disk that node.json does not list");
  if (ids.empty() && disk != 0 && facts.id.value) {
    return plan_unknown_disk(survey, disk, problem, plan);
  }
  if (ids.size() != 1) {
    plan.obstacles.push_back(
        {cat(problem, ", and the other files do not identify the disk"),
         "pass all disks of this node, and only those. If that does not help, restore the file "
         "from a backup"});
    return;
  }
  node.disk_ids[disk] = ids.front();
  plan.steps.push_back({problem,
                        cat("write the id ", ids.front(), ", which node.json lists for this disk"),
                        {},
                        {write_file(file, as_bytes(ids.front() + "\n"))}});
}

// ---- the metastore ------------------------------------------------------------------------------

void warn_about_lag(const Survey& survey, Step& step) {
  const State& state = *survey.metastore.state;
  step.consequences.push_back(cat(
      "If the machine lost power while the node last ran, changes to topics and users after entry ",
      state.applied,
      " may be lost. If other nodes joined just before such a power loss, do not confirm"));
  std::set<std::string> unknown;
  for (const DiskFacts& disk : survey.disks) {
    for (const TopicFacts& topic : disk.topics) {
      const std::optional<Incarnation>& stored = topic.incarnation.value;
      const metastore::TopicRow* row = state.topics.find(topic.name);
      if (!stored || state.was_deleted(topic.name, *stored)) continue;
      if (row == nullptr || row->topic.incarnation != *stored) unknown.insert(topic.name);
    }
  }
  for (const std::string& topic : unknown) {
    step.consequences.push_back(
        cat("The state does not know topic ", topic,
            ". The node quarantines its directory, from which `narad fsck salvage` can read it"));
  }
}

void plan_new_log(const Survey& survey, Plan& plan) {
  const MetastoreFacts& store = survey.metastore;
  Step step{store.problem,
            cat("start a new Raft log, under a new replica id, from the intact state database (",
                counted(store.state->topics.size(), "topic"), ", ",
                counted(store.state->users.size(), "user"), "); this node is the only voter"),
            {},
            store.new_log};
  if (!store.stopped_cleanly) warn_about_lag(survey, step);
  plan.steps.push_back(std::move(step));
}

// Every file goes, so that the node draws a new replica id. A voter that kept its id without its
// log could vote twice in one term.
void plan_rejoin(const Survey& survey, std::string problem, Plan& plan) {
  Step step{std::move(problem),
            "set the metastore aside; the node rejoins its cluster as a new replica",
            {"A majority of the voters must be running without this node. If that is impossible, "
             "run `narad recover quorum` on a member whose metastore is intact"},
            {}};
  for (const std::string& name : survey.metastore.files) {
    step.changes.push_back(set_aside({0, cat(datadir::kMetastoreName, "/", name)}));
  }
  plan.steps.push_back(std::move(step));
}

// Returns the node's metadata, if there is any that can be trusted.
const State* plan_metastore(const Survey& survey, const Identity& identity, Plan& plan) {
  const MetastoreFacts& store = survey.metastore;
  const State* state = store.state ? &*store.state : nullptr;
  const std::string path = full_path(survey, {0, datadir::kMetastoreName});
  const std::string restore = cat("restore ", path, " from a backup. ", kStartOver);
  const bool foreign = (!store.log_node.empty() && store.log_node != identity.node_id) ||
                       (state != nullptr && names_other_cluster(identity, *state));
  if (recovery_unfinished(survey)) {
    plan.obstacles.push_back(
        {cat(path, " is from before a quorum recovery"), "run `narad recover quorum` again"});
  } else if (foreign) {
    std::string problem = cat(path, " belongs to another node or cluster than node.json");
    if (founded_with_peers(identity)) {
      plan_rejoin(survey, std::move(problem), plan);
    } else {
      plan.obstacles.push_back({std::move(problem), restore});
    }
    return nullptr;
  } else if (store.health == Health::missing) {
    if (holds_messages(survey) && !founded_with_peers(identity)) {
      plan.obstacles.push_back(
          {cat(path, " is empty, although the node has data"),
           cat("start a cluster member as it is, and it rejoins. On a single node, ", restore)});
    }
  } else if (store.health == Health::newer) {
    plan.obstacles.push_back({store.problem, "use the release that wrote it"});
  } else if (store.keeping_log) {
    plan.steps.push_back(*store.keeping_log);
  } else if (!store.new_log.empty()) {
    plan_new_log(survey, plan);
  } else if (store.health == Health::damaged) {
    const bool has_peers = store.log_has_peers || (state != nullptr && state->members.size() > 1);
    if (has_peers || (founded_with_peers(identity) && store.log_node.empty())) {
      plan_rejoin(survey, store.problem, plan);
    } else {
      plan.obstacles.push_back({cat(store.problem, ", and its other files cannot replace it"),
                                cat("on a cluster member, move ", path,
                                    " away, and the node rejoins. On a single node, ", restore)});
    }
    return nullptr;  // it may be far behind the directories
  }
  return state;
}

}  // namespace

std::optional<std::string> sole_voter(const Survey& survey) {
  const MetastoreFacts& store = survey.metastore;
  if (store.health != Health::damaged || store.keeping_log || store.log_has_peers) {
    return std::nullopt;
  }
  if (!store.state || recovery_unfinished(survey)) return std::nullopt;
  const std::optional<Identity>& identity = survey.identity.value;
  const Member* self = member_of_disk(survey);
  if (self == nullptr && identity) self = store.state->members.find(identity->node_id);
  if (self == nullptr) return std::nullopt;
  bool others_alive = false;
  store.state->members.for_each([&](const auto& member) {
    others_alive |= member->id != self->id && member->status == metastore::MemberStatus::alive;
  });
  // A quorum recovery leaves the former members in the state, as dead members without a vote.
  const bool recovered = identity && !identity->former_clusters.empty();
  if (recovered ? others_alive : store.state->members.size() > 1) return std::nullopt;
  // A node that once had peers is alone only if its state shows that they left.
  const bool peers_left = !store.state->tombstones.empty();
  if (identity && founded_with_peers(*identity) && !recovered && !peers_left) return std::nullopt;
  return self->id;
}

State state_for_new_log(const Survey& survey, const std::string& node) {
  State state = *survey.metastore.state;
  if (survey.metastore.stopped_cleanly) return state;
  state.applied = state.applied.plus(kIndexGap);
  // A partition whose first use was lost with the log would look empty to consumers.
  for (const DiskFacts& disk : survey.disks) {
    for (const TopicFacts& topic : disk.topics) {
      for (const PartitionFacts& partition : topic.partitions) {
        const Assignment* a = state.assignment(topic.name, partition.id);
        if (a == nullptr || a->used || !partition.hwm.value) continue;
        if (a->incarnation != topic.incarnation.value || a->owner_disk != disk.id.value) continue;
        if (a->log != LogId(0) && a->log != partition.hwm.value) continue;
        const metastore::Command mark = metastore::MarkUsed{
            topic.name, a->incarnation, partition.id, node, a->owner_disk, a->log};
        (void)metastore::apply(state, state.applied.next(), mark);
      }
    }
  }
  return state;
}

NodeView plan_node(const Survey& survey, Plan& plan) {
  NodeView node;
  node.disk_ids.resize(survey.disks.size());
  const std::optional<Identity> identity = plan_identity(survey, plan);
  if (!identity) return node;
  node.node_id = identity->node_id;
  node.state = plan_metastore(survey, *identity, plan);
  for (std::size_t disk = 0; disk < survey.disks.size(); ++disk) {
    const std::optional<std::string>& id = survey.disks[disk].id.value;
    if (id && lists(identity->disk_ids, *id)) node.disk_ids[disk] = *id;
  }
  for (std::size_t disk = 0; disk < survey.disks.size(); ++disk) {
    if (node.disk_ids[disk].empty()) plan_disk_id(survey, *identity, disk, node, plan);
  }
  return node;
}

}  // namespace narad::repair
