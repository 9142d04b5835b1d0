#include "internal/offline/fsck/survey.h"

#include <algorithm>
#include <cerrno>

#include "internal/storage/datadir/identity_file.h"
#include "internal/storage/datadir/quarantine.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "internal/storage/datadir/quarantine_salvage.h"
#include "internal/storage/datadir/work_directories.h"
#include "pkg/base/text.h"

namespace narad::fsck {
namespace {

using Names = std::vector<std::string>;

bool is_quarantine_file(std::string_view name) {
  return name == datadir::kQuarantineNoteName || name == datadir::kSalvageRecordName;
}

// Returns the topic in "orders" or, for a quarantined topic, in "orders@<incarnation>".
std::string topic_in_name(const std::string& path, bool quarantined) {
  const std::string name = last_name(path);
  if (quarantined && name.find('@') != name.npos) return name.substr(0, name.rfind('@'));
  return last_name(parent_path(path)) == datadir::kTopicsName ? name : std::string();
}

// Walks over the directories of one target, and adds a unit for each that holds data.
class Walk {
 public:
  // `like` holds the fields that all units of this walk share.
  Walk(Survey& survey, Report& report, const CheckOptions& options, Unit like)
      : survey_(survey),
        fs_(*like.fs, report.counters),
        in_{fs_, report, options, worker_},
        like_(std::move(like)) {}

  Context& in() { return in_; }
  Unit& like() { return like_; }

  void disk(const std::string& root, const Names& names) {
    for (const std::string& name : names) {
      if (!datadir::is_top_level_name(name)) report_stray_name(in_, root, name);
    }
    const std::string topics = join_path(root, datadir::kTopicsName);
    for (const std::string& name : entries(topics)) {
      if (is_volume_entry(name)) continue;
      const std::string path = join_path(topics, name);
      if (!validate_topic_name(name)) {
        in_.report.problem(Code::topic_name_invalid, path, "is not a valid topic name").remedy =
            "move it out of the topics directory";
      } else if (const auto inside = names_in(in_, path)) {
        topic(path, *inside, false);
      }
    }
    for (const std::string& path : work_entries(root, datadir::WorkKind::staging)) staged(path);
    for (const std::string& path : work_entries(root, datadir::WorkKind::quarantine)) {
      if (const auto inside = names_in(in_, path)) topic(path, *inside, true);
    }
  }

  void topic(const std::string& path, const Names& names, bool quarantined) {
    if (!quarantined) ++in_.report.counters.topics;
    // A crash may leave a new directory without the file, and a node quarantines an old one for it.
    const bool required =
        !quarantined && !like_.named && std::ranges::any_of(names, [](const std::string& name) {
          return !is_volume_entry(name) && !name.ends_with(".tmp");
        });
    Unit unit = like_;
    unit.copy.topic = topic_in_name(path, quarantined);
    unit.copy.incarnation = check_incarnation(in_, path, required);
    bool any = false;
    for (const std::string& name : names) {
      if (name == datadir::kIncarnationName || is_volume_entry(name)) continue;
      if (quarantined && is_quarantine_file(name)) continue;
      const std::string inner = join_path(path, name);
      unit.copy.partition = partition_in_name(name);
      if (parse_partition_directory_name(name)) {
        unit.copy.kind = quarantined ? CopyKind::quarantined_topic : CopyKind::partition;
      } else if (unit.copy.partition || fs_.stat(join_path(inner, datadir::kQuarantineNoteName))) {
        unit.copy.kind = CopyKind::quarantined_partition;
      } else {
        report_stray_name(in_, path, name);
        continue;
      }
      unit.quarantined = quarantined ? path : is_quarantined(unit.copy.kind) ? inner : "";
      add(unit, inner);
      any = true;
    }
    if (quarantined && !any) {
      in_.report.note(Code::copy_empty, path, "is a quarantined topic that has no partition");
    }
  }

  // A copy that was given by its own path.
  void copy(const std::string& path, CopyKind kind) {
    Unit unit = like_;
    unit.copy.kind = kind;
    if (is_quarantined(kind)) unit.quarantined = path;
    if (!is_staged(kind)) unit.copy.partition = partition_in_name(last_name(path));
    if (unit.copy.partition) {
      const std::string parent = directory_above(path);
      const bool in_quarantine = is_in_quarantined_topic(*like_.fs, path);
      if (const auto id = datadir::read_topic_incarnation(*like_.fs, parent)) {
        unit.copy.incarnation = id.value();
      }
      unit.copy.topic = topic_in_name(parent, in_quarantine);
      if (in_quarantine) unit.quarantined = parent;
      if (in_quarantine && kind == CopyKind::partition)
        unit.copy.kind = CopyKind::quarantined_topic;
    }
    add(std::move(unit), path);
  }

  void store(Unit::Type type, const std::string& path) {
    Unit unit = like_;
    unit.type = type;
    add(std::move(unit), path);
  }

  static bool is_in_quarantined_topic(FileSystem& fs, const std::string& path) {
    return partition_in_name(last_name(path)) &&
           fs.stat(join_path(directory_above(path), datadir::kQuarantineNoteName));
  }

  // Lists a directory that need not exist.
  Names entries(const std::string& directory) {
    auto names = fs_.list(directory);
    if (names) return std::move(names).value();
    if (names.error().os_errno() != ENOENT) in_.report.unchecked(directory, names.error());
    return {};
  }

 private:
  // Returns the directories in the disk's work directories of that kind, on all its volumes.
  Names work_entries(const std::string& root, datadir::WorkKind kind) {
    const auto places = datadir::work_directories(fs_, root, kind);
    if (!places) in_.report.unchecked(root, places.error());
    Names paths;
    for (const std::string& place : places ? places.value() : Names()) {
      for (const std::string& name : entries(place)) {
        const auto stat = fs_.stat(join_path(place, name));
        if (stat && !stat.value().is_directory) {
          report_stray_name(in_, place, name);
        } else if (!is_volume_entry(name)) {
          paths.push_back(join_path(place, name));
        }
      }
    }
    return paths;
  }

  void staged(const std::string& path) {
    const bool quarantined = datadir::is_quarantine_name(last_name(path)) ||
                             fs_.stat(join_path(path, datadir::kQuarantineNoteName));
    copy(path, quarantined ? CopyKind::quarantined_staging : CopyKind::staging);
  }

  void add(Unit unit, const std::string& path) {
    const auto stat = fs_.stat(path);
    if (!stat) {
      in_.report.unchecked(path, stat.error());
      return;
    }
    const auto [entry, first] =
        survey_.unit_at.try_emplace(survey_.place(*unit.fs, stat.value()), survey_.units.size());
    if (!first) {
      if (unit.named) survey_.units[entry->second].named = true;
      return;
    }
    unit.copy.path = path;
    unit.volume = stat.value().volume;
    if (const auto bytes = tree_bytes(fs_, path)) unit.bytes = bytes.value();
    survey_.units.push_back(std::move(unit));
  }

  Survey& survey_;
  Worker worker_;
  ReadOnlyFs fs_;
  Context in_;
  Unit like_;
};

// A target and what it was recognised as.
struct Recognised {
  FileSystem* fs = nullptr;
  std::string path;
  Names names;
  Content content = Content::unknown;
};

class Surveyor {
 public:
  Surveyor(Survey& survey, const CheckOptions& options) : survey_(survey), options_(options) {}

  void run(const std::vector<Target>& targets) {
    std::vector<Recognised> all;
    for (const Target& target : targets) look_at(target, all);
    // In this order, a disk finds its node, and a directory inside a disk is already known.
    for (const Recognised& target : all) {
      if (target.content == Content::data_dir) add_node(target);
    }
    for (const Recognised& target : all) {
      if (target.content == Content::disk) add_disk(target);
    }
    for (const auto& node : survey_.nodes) find_remaining_disks(*node);
    for (const Recognised& target : all) {
      if (target.content != Content::data_dir && target.content != Content::disk) add_part(target);
    }
  }

 private:
  static Result<Recognised> read(FileSystem& fs, const std::string& path) {
    NARAD_TRY(Names names, fs.list(path));
    const Content content = recognise(last_name(path), names);
    return Recognised{&fs, path, std::move(names), content};
  }

  void look_at(const Target& target, std::vector<Recognised>& all) {
    std::string path = target.path;
    while (path.size() > 1 && path.ends_with('/')) path.pop_back();
    const auto stat = target.fs->stat(path);
    if (stat && !stat.value().is_directory) {
      survey_.report.unchecked(Code::unrecognised, path, "is a file, not a directory").remedy =
          "give the directory that contains it. To read a segment from the object store, use narad "
          "fsck dump";
      return;
    }
    auto found = stat ? read(*target.fs, path) : Result<Recognised>(stat.error());
    if (!found) {
      survey_.report.unchecked(path, found.error());
      return;
    }
    const Survey::Place place = survey_.place(*target.fs, stat.value());
    if (!seen_.insert(place).second) return;
    survey_.roots.push_back(path);
    if (found.value().content == Content::unknown) return look_inside(found.value(), all);
    all.push_back(std::move(found).value());
  }

  // Accepts a directory such as `topics` or `.moves`, which holds nothing but topics or copies.
  void look_inside(const Recognised& target, std::vector<Recognised>& all) {
    std::vector<Recognised> parts;
    std::string example;
    bool only_parts = true;
    for (const std::string& name : target.names) {
      if (is_volume_entry(name)) continue;
      auto inner = read(*target.fs, join_path(target.path, name));
      const Content content = inner ? inner.value().content : Content::unknown;
      if (content != Content::unknown && example.empty()) example = inner.value().path;
      only_parts = only_parts && (content == Content::topic || content == Content::copy);
      if (only_parts) parts.push_back(std::move(inner).value());
      if (!only_parts && !example.empty()) break;
    }
    if (only_parts && !parts.empty()) {
      std::ranges::move(parts, std::back_inserter(all));
      return;
    }
    survey_.report
        .unchecked(Code::unrecognised, target.path,
                   "is not a data directory of Narad (no node.json, no topics), nor a topic, a "
                   "partition, a copy of one, a mirror, a metastore or an ingress WAL")
        .remedy = example.empty() ? "check the path, and that its volume is mounted"
                                  : cat("give a directory inside it, such as ", example);
  }

  void add_node(const Recognised& target) {
    auto node = std::make_unique<NodeData>();
    node->fs = target.fs;
    Walk walk(survey_, node->report, options_, unit_like(*target.fs, node.get()));
    Context& in = walk.in();
    if (!lock_for_check(in, survey_, *target.fs, target.path)) {
      return survey_.report.merge(std::move(node->report));
    }
    const std::string wal = join_path(target.path, datadir::kIngressName);
    const std::string metastore = join_path(target.path, datadir::kMetastoreName);
    node->has_metastore = !walk.entries(metastore).empty();
    const bool has_data = node->has_metastore || !walk.entries(wal).empty() ||
                          has_name(target.names, datadir::kTopicsName);
    node->identity = check_node_json(in, target.path, has_data);
    const std::string id =
        check_disk_id(in, target.path, node->identity ? &*node->identity : nullptr, has_data);
    node->disks.push_back({id, target.path, {}});
    if (has_name(target.names, datadir::kRepairingName)) {
      in.report.problem(Code::repair_interrupted, target.path,
                        "holds a repair that was interrupted, so no node starts on it");
    }
    walk.like().disk = id;
    walk.disk(target.path, target.names);
    if (has_name(target.names, datadir::kIngressName)) walk.store(Unit::Type::wal, wal);
    if (has_name(target.names, datadir::kMirrorName)) {
      walk.store(Unit::Type::mirror, join_path(target.path, datadir::kMirrorName));
    }
    if (node->has_metastore) walk.store(Unit::Type::metastore, metastore);
    report_hidden_error(in, target.path);
    survey_.nodes.push_back(std::move(node));
  }

  // Returns the first node that lists the disk and does not have it yet.
  NodeData* node_of_disk(const Recognised& target) {
    const auto id = datadir::read_disk_id(*target.fs, target.path);
    for (const auto& node : survey_.nodes) {
      if (id && node->identity && has_name(node->identity->disk_ids, id.value()) &&
          !has_disk(*node, id.value())) {
        return node.get();
      }
    }
    return nullptr;
  }

  static bool has_disk(const NodeData& node, const std::string& id) {
    return std::ranges::find(node.disks, id, &datadir::Disk::id) != node.disks.end();
  }

  void add_disk(const Recognised& target) {
    NodeData* node = node_of_disk(target);
    Report report;
    Walk walk(survey_, report, options_, unit_like(*target.fs, node));
    if (lock_for_check(walk.in(), survey_, *target.fs, target.path)) {
      const std::string id = check_disk_id(walk.in(), target.path, nullptr, true);
      if (node != nullptr) {
        node->disks.push_back({id, target.path, {}});
      } else {
        report
            .note(Code::disk_alone, target.path,
                  "is a further disk of a node whose data directory was not checked, so its "
                  "partitions are not compared with a metastore")
            .remedy = "give the node's data directory as another PATH";
      }
      walk.like().disk = id;
      walk.disk(target.path, target.names);
    }
    report_hidden_error(walk.in(), target.path);
    (node != nullptr ? node->report : survey_.report).merge(std::move(report));
  }

  void find_remaining_disks(NodeData& node) {
    if (!node.identity) return;
    Names wanted = node.identity->expected_disk_ids;
    std::erase_if(wanted, [&](const std::string& id) { return has_disk(node, id); });
    if (wanted.empty()) return;
    const std::vector<datadir::Disk> near = find_disks_near(*node.fs, node.root(), wanted);
    for (const std::string& id : wanted) {
      // Of several directories with the same id, all but one are copies.
      if (std::ranges::count(near, id, &datadir::Disk::id) == 1) {
        add_found_disk(node, std::ranges::find(near, id, &datadir::Disk::id)->path);
      }
      if (has_disk(node, id)) continue;
      node.absent_disks.push_back(id);
      node.report
          .unchecked(Code::disk_not_given, node.root(),
                     cat("has a further disk, ", id, ", which could not be checked"))
          .remedy = "give each directory of storage.data_dirs as another PATH";
    }
  }

  void add_found_disk(NodeData& node, const std::string& path) {
    const auto stat = node.fs->stat(path);
    const auto found = read(*node.fs, path);
    if (!stat || !found || !seen_.insert(survey_.place(*node.fs, stat.value())).second) return;
    survey_.roots.push_back(path);
    node.report.note(Code::disk_found, path,
                     cat("is a further disk of ", node.root(), ", and was checked with it"));
    add_disk(found.value());
  }

  // A directory that is, or was, a part of a disk.
  void add_part(const Recognised& target) {
    FileSystem& fs = *target.fs;
    Report report;
    Walk walk(survey_, report, options_, unit_like(fs, nullptr));
    walk.like().named = true;
    const std::string name = last_name(target.path);
    const CopyKind kind = target.content == Content::copy
                              ? kind_of_copy(fs, target.path, target.names)
                              : CopyKind::partition;
    const bool quarantined =
        is_quarantined(kind) || Walk::is_in_quarantined_topic(fs, target.path) ||
        has_name(target.names, datadir::kQuarantineNoteName) ||
        (target.content == Content::topic && parse_hex16(name.substr(name.rfind('@') + 1, 16)) &&
         name.find('@') != name.npos);
    const std::string disk = enclosing_disk(fs, target.path);
    if (!disk.empty()) name_node(fs, disk, walk.like());
    // A node does not write to the records of a quarantined copy, so it may go on running.
    if (disk.empty() || quarantined || lock_for_check(walk.in(), survey_, fs, disk)) {
      if (target.content == Content::wal) walk.store(Unit::Type::wal, target.path);
      if (target.content == Content::mirror) walk.store(Unit::Type::mirror, target.path);
      if (target.content == Content::metastore) walk.store(Unit::Type::metastore, target.path);
      if (target.content == Content::topic) walk.topic(target.path, target.names, quarantined);
      if (target.content == Content::copy) walk.copy(target.path, kind);
    }
    report_hidden_error(walk.in(), target.path);
    survey_.report.merge(std::move(report));
  }

  static void name_node(FileSystem& fs, const std::string& disk, Unit& unit) {
    const auto file = read_file(fs, join_path(disk, datadir::kIdentityName), kSmallFileBytesMax);
    if (!file) return;
    unit.data_dir = disk;
    if (const auto identity = datadir::decode_identity(file.value())) {
      unit.copy.node = identity.value().node_id;
    }
  }

  static Unit unit_like(FileSystem& fs, NodeData* node) {
    Unit unit;
    unit.fs = &fs;
    unit.node = node;
    return unit;
  }

  Survey& survey_;
  const CheckOptions& options_;
  std::set<Survey::Place> seen_;  // the roots
};

}  // namespace

Survey::Place Survey::place(FileSystem& fs, const FileStat& directory) {
  const auto at =
      static_cast<std::size_t>(std::ranges::find(file_systems, &fs) - file_systems.begin());
  if (at == file_systems.size()) file_systems.push_back(&fs);
  return {at, directory.volume, directory.id};
}

Survey survey_targets(const std::vector<Target>& targets, const CheckOptions& options) {
  Survey survey;
  Surveyor(survey, options).run(targets);
  return survey;
}

}  // namespace narad::fsck
