#include "internal/placement/plans/resolve.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::plans {
namespace {

constexpr std::size_t kNamesShown = 5;
constexpr std::size_t kChangesShown = 20;
constexpr std::size_t kReplicaStemMax = 235;  // leaves room for a suffix in a topic name

// Returns the number that all trailing digits of `id` form, so 14 for "n14" and 4 for "n04".
std::optional<std::uint32_t> trailing_number(std::string_view id) {
  return parse_number<std::uint32_t>(id.substr(id.find_last_not_of("0123456789") + 1));
}

std::string member_list(const Layout& layout) {
  std::vector<std::string> ids;
  for (const LayoutMember& member : layout.members) ids.push_back(member.id);
  return some_of(ids);
}

Result<std::string> disk_named(const LayoutMember& member, std::string_view name) {
  metastore::Member record;
  record.id = member.id;
  for (const LayoutDisk& disk : member.disks) {
    record.disks.push_back(disk.id);
    record.disk_paths.push_back(disk.path);
  }
  auto id = metastore::find_disk(record, name);
  if (id) return id;
  return Error(Errc::not_found, cat(id.error().text(), R"(; "any" lets the node choose)"));
}

// Returns how a file names a disk: by its path if that is known, and not at all if it is the only
// one.
std::string disk_name(const Layout& layout, const std::string& node, const std::string& id) {
  const LayoutMember* member = find_member(layout, node);
  if (member == nullptr) return id;
  const auto disk = std::ranges::find(member->disks, id, &LayoutDisk::id);
  if (disk == member->disks.end()) return id;
  if (member->disks.size() == 1) return {};
  return disk->path.empty() ? id : disk->path;
}

class Resolver {
 public:
  Resolver(const PlanFile& file, const Layout& layout, const ResolveOptions& options)
      : file_(file), layout_(layout), options_(options) {}

  Resolved run() && {
    out_.request.digest = digest_of(file_);
    count_copies();
    for (auto& [name, copies] : topics_) settle_copies(copies);
    for (std::size_t i = 0; i < file_.entries.size(); ++i) place(i);
    write_notices();
    return std::move(out_);
  }

 private:
  // What the entries in Kafka's form say about the copies of one topic.
  struct Copies {
    const LayoutTopic* topic = nullptr;
    std::size_t fewest = SIZE_MAX, most = 0;  // nodes that an entry names
    std::size_t entry_with_fewest = 0, entry_with_most = 0;
    std::vector<std::string> children;  // the replica children once the plan has started
    bool are_replicas = false;          // the lists are sets of replicas, and name no child topics
  };

  void problem(std::size_t entry, std::string rule, std::string detail) {
    if (++out_.problem_count > kProblemsListed) return;
    out_.problems.push_back({entry, std::move(rule), std::move(detail)});
  }

  static bool is_list(const FileEntry& entry) {
    return entry.lists_replicas || entry.to.size() > 1;
  }

  void count_copies() {
    for (std::size_t i = 0; i < file_.entries.size(); ++i) {
      const FileEntry& entry = file_.entries[i];
      const LayoutTopic* topic = find_topic(layout_, entry.partition.topic);
      if (!is_list(entry) || topic == nullptr) continue;
      Copies& copies = topics_[topic->name];
      copies.topic = topic;
      const std::size_t count = entry.to.size();
      if (count < copies.fewest)
        std::tie(copies.fewest, copies.entry_with_fewest) = std::pair(count, i);
      if (count > copies.most) std::tie(copies.most, copies.entry_with_most) = std::pair(count, i);
    }
  }

  void settle_copies(Copies& copies) {
    const LayoutTopic& topic = *copies.topic;
    copies.are_replicas = topic.replication_factor != 0 || (options_.replicate && copies.most > 1);
    if (copies.are_replicas) return settle_factor(copies);
    copies.children = topic.replicas;
    const std::size_t now = 1 + topic.replicas.size();
    if (!options_.change_replicas) {
      const std::string label = cat(topic.name, " (", counted(now, "copy", "copies"), ')');
      if (copies.most > now) surplus_.push_back(label);
      if (copies.fewest < now) short_.push_back(label);
    } else if (copies.fewest != copies.most) {
      note_differing_lengths(copies);
    } else if (copies.most > now && !topic.parent.empty()) {
      problem(copies.entry_with_most, "child_topic",
              cat(topic.name, " is a child of ", topic.parent,
                  ", and a child cannot have replicas; name only one node"));
    } else if (copies.most != now) {
      change_copies(topic, copies.most, copies.children);
    }
  }

  void note_differing_lengths(const Copies& copies) {
    problem(
        copies.entry_with_fewest, "copies_differ",
        cat("it names ", counted(copies.fewest, "node"), ", but entry ", copies.entry_with_most + 1,
            " names ", copies.most, "; --change-replicas needs the same number in every entry of ",
            copies.topic->name));
  }

  void settle_factor(const Copies& copies) {
    const LayoutTopic& topic = *copies.topic;
    const std::size_t now = std::max<std::size_t>(topic.replication_factor, 1);
    if (copies.fewest == now && copies.most == now) return;
    if (!options_.change_replicas && !options_.replicate) {
      const bool fewer = copies.fewest < now;
      return problem(fewer ? copies.entry_with_fewest : copies.entry_with_most, "copies_differ",
                     cat("it names ", counted(fewer ? copies.fewest : copies.most, "node"),
                         ", but the replication factor of ", topic.name, " is ", now,
                         "; --replicate or --change-replicas changes the factor"));
    }
    if (copies.fewest != copies.most) return note_differing_lengths(copies);
    out_.request.factor_changes.push_back({topic.name, copies.most});
    if (++changed_topics_ > kChangesShown) return;
    out_.notices.push_back(
        cat("the plan changes the replication factor of ", topic.name, " from ", now, " to ",
            copies.most,
            ", also for its partitions that the file does not list. Estimates leave those "
            "out, and a cancel or revert does not undo the change"));
  }

  // The replicas that were attached last are detached first, because they may lag the most.
  void change_copies(const LayoutTopic& topic, std::size_t wanted,
                     std::vector<std::string>& children) {
    const std::size_t now = 1 + children.size();
    const bool detach = wanted < now;
    std::vector<std::string> changed;
    while (1 + children.size() != wanted) {
      changed.push_back(detach ? children.back() : free_name(topic.name));
      out_.request.replica_changes.push_back({topic.name, changed.back(), detach});
      if (detach) {
        children.pop_back();
      } else {
        children.push_back(changed.back());
      }
    }
    if (++changed_topics_ > kChangesShown) return;
    out_.notices.push_back(cat(
        "the plan changes ", topic.name, " from ", now, " to ", counted(wanted, "copy", "copies"),
        detach ? ": it detaches " : ": it creates ", some_of(changed),
        detach ? ". Nothing is deleted: a detached topic keeps its records and gets no new ones"
               : ", starting at the earliest record of every partition"));
  }

  std::string free_name(const std::string& parent) {
    const std::string stem = cat(parent.substr(0, kReplicaStemMax), "-replica");
    for (std::size_t n = 1;; ++n) {
      std::string name = n == 1 ? stem : cat(stem, '-', n);
      if (find_topic(layout_, name) == nullptr && new_names_.insert(name).second) return name;
    }
  }

  // A large file repeats few places, so each is looked up once.
  const Result<FilePlace>& ids_of(const FilePlace& place) {
    const auto key = std::pair<std::string_view, std::string_view>(place.node, place.disk);
    if (const auto known = places_.find(key); known != places_.end()) return known->second;
    const auto look_up = [&]() -> Result<FilePlace> {
      FilePlace ids;
      NARAD_TRY(ids.node, member_named(layout_, options_.map, place.node));
      if (place.disk.empty()) return ids;
      NARAD_TRY(ids.disk, disk_named(*find_member(layout_, ids.node), place.disk));
      return ids;
    };
    return places_.emplace(key, look_up()).first->second;
  }

  void place(std::size_t index) {
    const FileEntry& entry = file_.entries[index];
    // A partition that does not exist gets one entry, so that the server reports it once.
    const auto copies = topics_.find(entry.partition.topic);
    if (copies != topics_.end() && copies->second.are_replicas)
      return place_replicas(index, copies->second);
    const bool exists = copies != topics_.end() &&
                        entry.partition.partition.value() < copies->second.topic->partitions.size();
    const std::size_t count =
        exists ? std::min(entry.to.size(), 1 + copies->second.children.size()) : 1;
    if (exists) out_.missing_copies += entry.to.size() - count;
    for (std::size_t i = 0; i < count; ++i) {
      const Result<FilePlace>& ids = ids_of(entry.to[i]);
      if (!ids) return problem(index, "no_such_place", ids.error().text());
      const std::string& topic = i == 0 ? entry.partition.topic : copies->second.children[i - 1];
      out_.request.entries.push_back(
          {{topic, entry.partition.partition}, ids.value().node, ids.value().disk, entry.pin});
      out_.file_entry.push_back(index);
    }
  }

  void place_replicas(std::size_t index, const Copies& copies) {
    const FileEntry& entry = file_.entries[index];
    const bool changes_factor =
        copies.fewest == copies.most && (options_.change_replicas || options_.replicate);
    // settle_factor() has reported a list of another length.
    if (is_list(entry) && !changes_factor && entry.to.size() != copies.topic->replication_factor)
      return;
    ReplicaList places;
    for (const FilePlace& place : entry.to) {
      const Result<FilePlace>& ids = ids_of(place);
      if (!ids) return problem(index, "no_such_place", ids.error().text());
      places.push_back({ids.value().node, ids.value().disk});
    }
    out_.request.entries.push_back({entry.partition,
                                    places.front().node,
                                    places.front().disk,
                                    entry.pin,
                                    {places.begin() + 1, places.end()}});
    out_.file_entry.push_back(index);
  }

  // A partition that is already at its destination is not worth a notice: that is the plan's work.
  void note_moved_since() {
    std::vector<std::string> moved;
    for (const FileEntry& entry : file_.entries) {
      if (entry.lists_replicas || entry.from.empty()) continue;
      const LayoutPartition* now = find_partition(layout_, entry.partition);
      const Result<FilePlace>& from = ids_of(entry.from.front());
      if (now == nullptr || !from) continue;
      const std::string& first = now->replicas.empty() ? now->owner : now->replicas.front().node;
      if (from.value().node == first) continue;
      const Result<FilePlace>& to = ids_of(entry.to.front());
      if (to && to.value().node != first) moved.push_back(to_string(entry.partition));
    }
    if (moved.empty()) return;
    out_.notices.push_back(
        cat("partitions have moved to other nodes since the plan was made: ", some_of(moved)));
  }

  void write_notices() {
    std::vector<std::string>& notices = out_.notices;
    if (changed_topics_ > kChangesShown) {
      notices.push_back(cat("the plan changes the number of copies of ",
                            counted(changed_topics_ - kChangesShown, "more topic"),
                            "; narad cluster plan show -o json lists them all"));
    }
    if (!surplus_.empty()) {
      notices.push_back(cat(R"("replicas" names more nodes than there are copies of )",
                            some_of(surplus_),
                            ". The surplus nodes are ignored; --change-replicas adds the copies"));
    }
    if (!short_.empty()) {
      notices.push_back(cat(R"("replicas" names fewer nodes than there are copies of )",
                            some_of(short_),
                            ". The other copies stay; --change-replicas detaches them"));
    }
    const auto has_children = [&](const auto& item) {
      const Copies& copies = item.second;
      return !copies.are_replicas && (copies.most > 1 || !copies.topic->replicas.empty());
    };
    if (std::ranges::any_of(topics_, has_children)) {
      notices.emplace_back(
          "the further copies of a topic without replication are asynchronous: each is a child "
          "topic "
          "that can lag behind, and does not take over when the owner fails; --replicate makes "
          "real replicas");
    }
    note_moved_since();
    const std::string& origin = file_.computed_from.cluster_id;
    if (!origin.empty() && origin != layout_.cluster_id) {
      notices.push_back(cat("the plan was generated for the cluster ", quoted_name(origin),
                            ", but this is ", quoted_name(layout_.cluster_id)));
    }
    notices.insert(notices.end(), file_.notices.begin(), file_.notices.end());
  }

  const PlanFile& file_;
  const Layout& layout_;
  const ResolveOptions& options_;
  std::map<std::string_view, Copies> topics_;
  std::map<std::pair<std::string_view, std::string_view>, Result<FilePlace>> places_;
  std::set<std::string> new_names_;
  std::vector<std::string> surplus_, short_;
  std::size_t changed_topics_ = 0;
  Resolved out_;
};

// Returns the broker id of each member that has one.
std::map<std::string, std::string> broker_ids(const Layout& layout, const BrokerMap& map) {
  std::map<std::string, std::string> ids;
  for (const auto& [broker, member] : map) ids.emplace(member, broker);
  for (const LayoutMember& member : layout.members) {
    const auto number = trailing_number(member.id);
    if (!number) continue;
    const auto named = member_named(layout, map, cat(*number));
    if (named && named.value() == member.id) ids.emplace(member.id, cat(*number));
  }
  return ids;
}

// Returns where the partition and each of its replicas will be, or nothing if two of them share a
// node, one has no owner or one is in a replicated topic, which Kafka's form cannot express.
std::vector<FilePlace> places_of_copies(const Layout& layout, const TopicPartition& partition,
                                        const std::map<TopicPartition, FilePlace>& moved) {
  std::vector<std::string> topics = find_topic(layout, partition.topic)->replicas;
  topics.insert(topics.begin(), partition.topic);
  std::vector<FilePlace> places;
  for (const std::string& topic : topics) {
    const LayoutTopic* known = find_topic(layout, topic);
    if (known != nullptr && known->replication_factor != 0) return {};
    const TopicPartition copy{topic, partition.partition};
    FilePlace place;
    if (const auto planned = moved.find(copy); planned != moved.end()) {
      place = planned->second;
    } else if (const LayoutPartition* now = find_partition(layout, copy)) {
      place.node = now->target.empty() ? now->owner : now->target;
    }
    if (place.node.empty() || std::ranges::count(places, place.node, &FilePlace::node) > 0)
      return {};
    places.push_back(std::move(place));
  }
  return places;
}

}  // namespace

const LayoutTopic* find_topic(const Layout& layout, std::string_view name) {
  const auto at = std::ranges::lower_bound(layout.topics, name, std::less<>(), &LayoutTopic::name);
  return at != layout.topics.end() && at->name == name ? &*at : nullptr;
}

const LayoutPartition* find_partition(const Layout& layout, const TopicPartition& partition) {
  const LayoutTopic* topic = find_topic(layout, partition.topic);
  const std::size_t index = partition.partition.value();
  return topic != nullptr && index < topic->partitions.size() ? &topic->partitions[index] : nullptr;
}

const LayoutMember* find_member(const Layout& layout, std::string_view id) {
  const auto at = std::ranges::lower_bound(layout.members, id, std::less<>(), &LayoutMember::id);
  return at != layout.members.end() && at->id == id ? &*at : nullptr;
}

Assignment as_assignment(const LayoutPartition& partition) {
  Assignment a;
  a.owner_node = partition.owner;
  a.owner_disk = partition.disk;
  a.replicas = partition.replicas;
  a.goal = partition.goal;
  a.adding = partition.adding;
  a.move_id = RaftIndex(partition.goal.empty() ? 0 : 1);
  return a;
}

Result<BrokerMap> parse_broker_map(const std::vector<std::string>& items) {
  BrokerMap map;
  for (const std::string& item : items) {
    const std::size_t equals = item.find('=');
    if (equals == 0 || equals == std::string::npos || equals + 1 == item.size()) {
      return Error(Errc::invalid_argument,
                   cat("invalid --map ", quoted_name(item), ": write ID=NODE, such as 4=n4"));
    }
    const std::string member = item.substr(equals + 1);
    const auto at = map.emplace(item.substr(0, equals), member).first;
    if (at->second != member) {
      return Error(Errc::invalid_argument,
                   cat("--map gives two nodes for ", quoted_name(at->first)));
    }
  }
  return map;
}

Result<std::string> member_named(const Layout& layout, const BrokerMap& map,
                                 std::string_view name) {
  const auto mapped = map.find(name);
  const std::string_view id = mapped == map.end() ? name : std::string_view(mapped->second);
  if (find_member(layout, id) != nullptr) return std::string(id);
  const auto number = parse_number<std::uint32_t>(name);
  if (!number || mapped != map.end()) {
    return Error(Errc::not_found, cat(quoted_name(id), mapped == map.end() ? "" : " (from --map)",
                                      " is not a member; the members are ", member_list(layout)));
  }
  std::vector<std::string> matches;
  for (const LayoutMember& member : layout.members) {
    if (trailing_number(member.id) == number) matches.push_back(member.id);
  }
  if (matches.size() == 1) return matches.front();
  return Error(Errc::not_found,
               cat("broker id ", *number,
                   matches.empty() ? cat(" matches none of the members ", member_list(layout))
                                   : cat(" matches several members: ", some_of(matches)),
                   "; name its node with --map ", *number, "=NODE"));
}

Resolved resolve(const PlanFile& file, const Layout& layout, const ResolveOptions& options) {
  return Resolver(file, layout, options).run();
}

void add_problems(Resolved& resolved, const PlanCheck& check) {
  resolved.problem_count += check.problem_count;
  for (Problem problem : check.problems) {
    if (problem.entry && *problem.entry < resolved.file_entry.size()) {
      problem.entry = resolved.file_entry[*problem.entry];
    } else {
      problem.entry.reset();
    }
    resolved.problems.push_back(std::move(problem));
  }
  std::ranges::sort(resolved.problems, {},
                    [](const Problem& p) { return std::tie(p.entry, p.detail); });
  resolved.problems.resize(std::min(resolved.problems.size(), kProblemsListed));
}

PlanFile to_file(const std::vector<Placement>& placements, const Layout& layout) {
  PlanFile file;
  file.computed_from = {layout.cluster_id, RaftIndex(layout.index), {}};
  for (const Placement& placement : placements) {
    const LayoutPartition* now = find_partition(layout, placement.partition);
    if (now == nullptr) continue;
    FileEntry& entry = file.entries.emplace_back();
    entry.partition = placement.partition;
    const auto named = [&](const PartitionReplica& r) {
      return FilePlace{r.node, disk_name(layout, r.node, r.disk)};
    };
    entry.to = {named({placement.to, placement.disk})};
    std::ranges::transform(placement.followers, std::back_inserter(entry.to), named);
    if (!now->owner.empty())
      std::ranges::transform(original_replicas(as_assignment(*now)), std::back_inserter(entry.from),
                             named);
    entry.pin = placement.pin;
    entry.was_pinned = now->pinned;
  }
  return file;
}

PlanFile to_kafka_form(const PlanFile& file, const Layout& layout, const BrokerMap& map) {
  std::map<TopicPartition, FilePlace> moved;
  std::map<TopicPartition, std::vector<FilePlace>> entries;
  for (const FileEntry& entry : file.entries) {
    if (entry.to.size() > 1) {
      entries[entry.partition] = entry.to;
    } else {
      moved.emplace(entry.partition, entry.to.front());
    }
  }
  for (const auto& [partition, place] : moved) {
    const LayoutTopic* topic = find_topic(layout, partition.topic);
    const LayoutTopic* root = topic && topic->replica ? find_topic(layout, topic->parent) : topic;
    std::vector<FilePlace> places;
    if (root != nullptr)
      places = places_of_copies(layout, {root->name, partition.partition}, moved);
    if (places.empty()) {
      entries[partition] = {place};
    } else {
      entries[{root->name, partition.partition}] = std::move(places);
    }
  }
  const std::map<std::string, std::string> ids = broker_ids(layout, map);
  std::set<std::string> unnumbered;
  PlanFile out;
  for (auto& [partition, places] : entries) {
    for (FilePlace& place : places) {
      const auto id = ids.find(place.node);
      if (id == ids.end()) unnumbered.insert(place.node);
      if (id != ids.end()) place.node = id->second;
    }
    FileEntry& entry = out.entries.emplace_back();
    entry.partition = partition;
    entry.to = std::move(places);
    entry.lists_replicas = true;
  }
  if (!unnumbered.empty()) {
    out.notices.push_back(
        cat("no broker id names ", some_of({unnumbered.begin(), unnumbered.end()}),
            ", so the file has member ids there, which only Narad reads; to write "
            "numbers, use --map ID=NODE"));
  }
  return out;
}

std::string some_of(const std::vector<std::string>& names) {
  std::string out;
  const std::size_t shown = std::min(names.size(), kNamesShown);
  for (std::size_t i = 0; i < shown; ++i) {
    out += cat(i == 0 ? "" : i + 1 == names.size() ? " and " : ", ", names[i]);
  }
  return shown == names.size() ? out : cat(out, " and ", names.size() - shown, " more");
}

}  // namespace narad::plans
