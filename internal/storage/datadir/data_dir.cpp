#include "internal/storage/datadir/data_dir.h"

#include <algorithm>
#include <iterator>
#include <span>

#include "internal/core/model/operations/quarantine_reason.h"
#include "internal/storage/datadir/identity_file.h"
#include "internal/storage/datadir/misplaced.h"
#include "internal/storage/datadir/names.h"
#include "internal/storage/datadir/quarantine.h"
#include "internal/storage/datadir/quarantine_note.h"
#include "internal/storage/datadir/work_directories.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/env/log.h"
#include "pkg/seglog/names.h"

namespace narad::datadir {
namespace {

constexpr std::uint64_t kSmallFileBytesMax = 64 * 1024;

// Lists a directory, without the entries that a volume mounted there may always have.
Result<std::vector<std::string>> list_content(FileSystem& fs, const std::string& directory) {
  NARAD_TRY(auto names, fs.list(directory));
  std::erase_if(names, is_volume_entry);
  return names;
}

Result<void> write_identity(FileSystem& fs, const std::string& path, const Identity& identity) {
  return replace_file(fs, path, as_bytes(encode_identity(identity)));
}

Result<bool> holds_anything(FileSystem& fs, const std::string& directory) {
  for (const char* name : {kTopicsName, kIngressName, kMetastoreName}) {
    const std::string path = join_path(directory, name);
    NARAD_TRY(bool there, exists(fs, path));
    if (!there) continue;
    NARAD_TRY(auto names, list_content(fs, path));
    if (!names.empty()) return true;
  }
  return false;
}

// Returns the operands with which `narad fsck` finds all disks of a node.
std::string disk_operands(const std::string& data_dir, const std::vector<std::string>& more_dirs) {
  std::string words = shell_path(data_dir);
  for (const std::string& path : more_dirs) words += cat(" ", shell_path(path));
  return words;
}

std::string repair_command(const DataDirOptions& options) {
  return cat("`narad fsck --repair ", disk_operands(options.data_dir, options.more_dirs), "`");
}

bool lists(const std::vector<std::string>& ids, const std::string& id) {
  return std::ranges::find(ids, id) != ids.end();
}

// Returns true if the directory has neither a disk.id nor any data.
bool is_blank(const Disk& disk) { return disk.id.empty() && disk.missing.empty(); }

// Finds out which disk a directory is.
Result<Disk> identify_disk(FileSystem& fs, const std::string& path, const Identity& identity,
                           const DataDirOptions& options) {
  const std::string advice = cat("stop the node and run ", repair_command(options));
  Disk disk;
  disk.path = path;
  auto made = make_directories(fs, path);
  auto id = made ? read_disk_id(fs, path) : made.error();
  if (id) {
    disk.id = id.value();
    if (lists(identity.disk_ids, disk.id)) return disk;
    disk.missing = path == options.data_dir
                       ? cat("disk.id in ", path, " names disk ", disk.id,
                             ", which the node.json beside it does not list; ", advice)
                       : why_unlisted(fs, disk, repair_command(options));
    return disk;
  }
  if (!made || id.error().code() != Errc::not_found) {
    disk.missing = id.error().text();
    if (id.error().os_errno() == 0) disk.missing += cat("; ", advice);
    return disk;
  }
  NARAD_TRY(bool used, holds_anything(fs, path));
  if (used) {
    disk.missing = cat(path, " holds data but no disk.id; ", advice);
  }
  return disk;
}

// Marks the disks that are `expected` but were found in no directory as missing. A volume that is
// not mounted looks like a new disk. Data written there would land on the wrong file system and be
// hidden by the next mount.
void note_absent_disks(std::vector<Disk>& disks, std::vector<std::string> expected) {
  for (const Disk& disk : disks) std::erase(expected, disk.id);
  if (expected.empty()) return;
  std::string absent;
  for (const std::string& id : expected)
    absent += cat("disk ", id, " of this node was not found; ");
  absent +=
      "mount it at a directory listed in storage.data_dirs and restart the node, or, if it is "
      "permanently lost, add its id to storage.lost_disks";
  std::size_t accounted_for = 0;  // absent disks that an unusable directory already reports
  for (Disk& disk : std::span(disks).subspan(1)) {
    if (is_blank(disk)) disk.missing = cat(disk.path, " is empty");
    // A directory with an id is another disk, which the node may yet take back.
    if (disk.missing.empty() || !disk.id.empty()) continue;
    disk.missing += cat(": ", absent);
    ++accounted_for;
  }
  for (std::size_t i = accounted_for; i < expected.size(); ++i) disks.push_back({"", "", absent});
}

// node.json first: a disk.id that it does not list would be taken for another node's disk. The
// other way round, a crash leaves a listed id that no disk carries, which nothing refers to.
Result<void> adopt_disk(FileSystem& fs, Random& random, const std::string& identity_path,
                        Identity& identity, Disk& disk) {
  disk.id = to_hex16(random.next());
  identity.disk_ids.push_back(disk.id);
  NARAD_TRY(write_identity(fs, identity_path, identity));
  return replace_file(fs, join_path(disk.path, kDiskIdName), as_bytes(disk.id + "\n"));
}

// Locks an additional disk. A disk that is full or read-only may not take a new LOCK file, and is
// used without one, because its partitions can still be consumed.
Result<void> lock_additional_disk(FileSystem& fs, const std::string& path,
                                  const std::string& holder,
                                  std::vector<std::unique_ptr<File>>& locks) {
  auto lock = lock_disk(fs, path, holder);
  if (!lock && lock.error().os_errno() == 0) return lock.error();
  if (lock) locks.push_back(std::move(lock).value());
  return ok();
}

Result<void> make_fixed_directories(FileSystem& fs, const Disk& disk) {
  for (const char* name : {kTopicsName, kQuarantineName, kDeletedName}) {
    NARAD_TRY(make_directories(fs, join_path(disk.path, name)));
  }
  return ok();
}

// Returns the disks that `options` names, each either ready for use or with the reason why it is
// not. Adds new disks to `identity` and node.json, and the locks of additional disks to `locks`.
Result<std::vector<Disk>> open_disks(FileSystem& fs, Random& random, const DataDirOptions& options,
                                     Identity& identity,
                                     std::vector<std::unique_ptr<File>>& locks) {
  const std::string identity_path = join_path(options.data_dir, kIdentityName);
  NARAD_TRY(Disk first, identify_disk(fs, options.data_dir, identity, options));
  if (!first.missing.empty()) return Error(Errc::data_loss, first.missing);
  std::vector<Disk> disks{std::move(first)};
  for (const std::string& path : options.more_dirs) {
    NARAD_TRY(Disk disk, identify_disk(fs, path, identity, options));
    disks.push_back(std::move(disk));
  }
  std::vector<std::string> expected = identity.expected_disk_ids;
  for (const std::string& id : options.lost_disks) std::erase(expected, id);
  note_absent_disks(disks, expected);
  for (Disk& disk : disks) {
    const bool additional = &disk != &disks.front();
    if (additional && is_blank(disk)) {  // it may just have received an id under another path
      NARAD_TRY(disk, identify_disk(fs, disk.path, identity, options));
    }
    if (!disk.missing.empty()) continue;
    if (const Disk& same = *std::ranges::find(disks, disk.id, &Disk::id);
        !is_blank(disk) && &same != &disk) {
      return Error(
          Errc::invalid_argument,
          cat(same.path, " and ", disk.path, " are both disk ", disk.id,
              ": name each disk once. storage.data_dirs lists only the disks in addition "
              "to storage.data_dir. If one is a copy, keep the one that the node used last"));
    }
    if (additional) {
      NARAD_TRY(lock_additional_disk(fs, disk.path, options.holder, locks));
    }
    if (is_blank(disk)) {
      NARAD_TRY(adopt_disk(fs, random, identity_path, identity, disk));
    }
    NARAD_TRY(make_fixed_directories(fs, disk));
    if (additional && !lists(expected, disk.id)) expected.push_back(disk.id);
  }
  // Written after every disk.id, so that a crash cannot leave an id expected that no disk has.
  if (expected != identity.expected_disk_ids) {
    identity.expected_disk_ids = std::move(expected);
    NARAD_TRY(write_identity(fs, identity_path, identity));
  }
  return disks;
}

// Fails if the metastore is empty although there is data. The metastore is created before any data,
// so it must have been wiped. Every topic directory would then look like a leftover, and every
// record in the ingress WAL like that of a deleted topic.
Result<void> check_metastore_is_there(FileSystem& fs, const DataDir& dir, bool may_rejoin) {
  // Other members have the metadata. No data is touched until this node has received it.
  const Identity& self = dir.identity();
  if (may_rejoin && self.cluster_id != 0) return ok();
  NARAD_TRY(auto stores, list_content(fs, dir.metastore_path()));
  if (!stores.empty()) return ok();
  std::string example;
  NARAD_TRY(auto wal, list_content(fs, dir.ingress_path()));
  if (!wal.empty()) example = join_path(dir.ingress_path(), wal.front());
  for (const Disk& disk : dir.disks()) {
    if (!disk.missing.empty()) continue;
    NARAD_TRY(auto topics, list_content(fs, join_path(disk.path, kTopicsName)));
    if (!topics.empty()) example = join_path(join_path(disk.path, kTopicsName), topics.front());
  }
  if (example.empty()) return ok();
  if (self.joined || self.bootstrap_members.size() > 1) {
    return Error(Errc::data_loss,
                 cat(dir.metastore_path(), " is empty, but there is data (", example,
                     "). This node belongs to a cluster: list the other members in cluster.peers "
                     "and start it without --bootstrap, and it receives the metadata from them. If "
                     "none of them is left, restore the metastore directory from a backup. Nothing "
                     "was changed."));
  }
  return Error(Errc::data_loss,
               cat(dir.metastore_path(), " is empty, but there is data (", example,
                   "). The node cannot tell which data is still needed without the metadata, so "
                   "nothing was changed: restore the metastore directory from a backup. Without a "
                   "backup, move the data away, start with an empty data directory, and bring the "
                   "messages back "
                   "with `narad fsck salvage`."));
}

Error no_identity(const std::string& what, const DataDirOptions& options) {
  return Error(Errc::data_loss,
               cat(what, ". It identifies this node. Run ", repair_command(options),
                   " to rebuild it from the metastore, or restore it from a backup."));
}

}  // namespace

Result<std::unique_ptr<File>> lock_disk(FileSystem& fs, const std::string& directory,
                                        const std::string& holder) {
  const std::string path = join_path(directory, kLockName);
  NARAD_TRY(auto file, fs.open(path, OpenMode::create));
  NARAD_TRY(bool locked, file->try_lock());
  if (!locked) {
    std::string other = "another process";
    if (auto content = read_file(fs, path, kSmallFileBytesMax);
        content && !content.value().empty()) {
      other = to_text(content.value());
      while (!other.empty() && (other.back() == '\n' || other.back() == '\0')) other.pop_back();
    }
    return Error(Errc::unavailable, cat("data directory ", directory, " is in use by ", other,
                                        ". Stop it first, or use another directory."));
  }
  // The content only tells an operator who holds the lock. The kernel enforces the lock.
  if (auto r = file->truncate(0); r) {
    if (auto w = write_all(*file, as_bytes(holder + "\n"), 0); !w) {
      return w.error().with_context(cat("write ", path));
    }
  }
  return file;
}

Result<void> check_no_repair_in_progress(FileSystem& fs, const std::string& data_dir,
                                         const std::vector<std::string>& more_dirs) {
  NARAD_TRY(const bool interrupted, exists(fs, join_path(data_dir, kRepairingName)));
  if (!interrupted) return ok();
  const std::string operands = disk_operands(data_dir, more_dirs);
  return Error(
      Errc::conflict,
      cat("a repair of ", data_dir,
          " was interrupted and is only partly applied. Run `narad fsck --repair ", operands,
          "` to do it again, or `narad fsck --undo ", operands, "` to take it back."));
}

Result<std::unique_ptr<DataDir>> DataDir::open(FileSystem& fs, Random& random, UnixMillis now,
                                               const DataDirOptions& options) {
  auto dir = std::make_unique<DataDir>();
  dir->root_ = options.data_dir;
  NARAD_TRY(make_directories(fs, dir->root_));

  NARAD_TRY(auto lock, lock_disk(fs, dir->root_, options.holder));
  dir->locks_.push_back(std::move(lock));
  NARAD_TRY(check_no_repair_in_progress(fs, dir->root_, options.more_dirs));

  const std::string identity_path = join_path(dir->root_, kIdentityName);
  auto content = read_file(fs, identity_path, kSmallFileBytesMax);
  if (content) {
    auto parsed = parse_identity(identity_path, content.value());
    if (!parsed && parsed.error().code() != Errc::data_loss) return parsed.error();
    if (!parsed) return no_identity(parsed.error().text(), options);
    dir->identity_ = std::move(parsed).value();
    if (!options.node_id.empty() && options.node_id != dir->identity_.node_id) {
      NARAD_TRY(check_not_swapped(fs, options));
      return Error(Errc::conflict,
                   cat("data directory ", dir->root_, " belongs to node \"", dir->identity_.node_id,
                       "\", but the configuration says node id \"", options.node_id,
                       "\". Set storage.data_dir to the directory of node \"", options.node_id,
                       "\", or correct cluster.node_id. If node.json is damaged, run ",
                       repair_command(options), "."));
    }
  } else if (content.error().code() == Errc::not_found) {
    NARAD_TRY(check_not_swapped(fs, options));
    NARAD_TRY(check_not_additional(fs, options));
    NARAD_TRY(bool used, holds_anything(fs, dir->root_));
    if (used) {
      return no_identity(cat(identity_path, " is missing, but the directory holds data"), options);
    }
    dir->identity_.node_id = options.node_id.empty() ? options.default_node_id : options.node_id;
    dir->identity_.created_at = now;  // written with its first disk
  } else if (content.error().code() == Errc::too_large) {
    return no_identity(content.error().text(), options);
  } else {
    return content.error();
  }

  NARAD_TRY(dir->disks_, open_disks(fs, random, options, dir->identity_, dir->locks_));
  NARAD_TRY(make_directories(fs, dir->ingress_path()));
  NARAD_TRY(make_directories(fs, dir->metastore_path()));
  NARAD_TRY(check_metastore_is_there(fs, *dir, options.may_rejoin));
  return dir;
}

Result<Identity> DataDir::adopt_cluster(FileSystem& fs, const std::string& data_dir,
                                        Identity identity, Adoption adoption) {
  const std::uint64_t cluster_id = adoption.cluster_id;
  if (cluster_id == 0) return Error(Errc::invalid_argument, "the cluster id must not be 0");
  if (identity.cluster_id != 0 && identity.cluster_id != cluster_id) {
    return Error(Errc::conflict, cat("data directory ", data_dir, " belongs to cluster ",
                                     to_hex16(identity.cluster_id), ", not ", to_hex16(cluster_id),
                                     ": correct cluster.peers, or use an empty data directory"));
  }
  const bool same = identity.cluster_id == cluster_id &&
                    identity.bootstrap_members == adoption.bootstrap_members &&
                    identity.joined == adoption.joined;
  if (same) return identity;
  identity.cluster_id = cluster_id;
  identity.joined = adoption.joined;
  identity.bootstrap_members = std::move(adoption.bootstrap_members);
  NARAD_TRY(write_identity(fs, join_path(data_dir, kIdentityName), identity));
  return identity;
}

Result<Identity> DataDir::expect_disks(FileSystem& fs, const std::string& data_dir,
                                       Identity identity, std::vector<std::string> ids) {
  identity.expected_disk_ids = std::move(ids);
  NARAD_TRY(write_identity(fs, join_path(data_dir, kIdentityName), identity));
  return identity;
}

std::vector<Disk> DataDir::unlisted_disks() const {
  std::vector<Disk> unlisted;
  for (const Disk& disk : disks_) {
    if (disk.id.empty() || lists(identity_.disk_ids, disk.id)) continue;
    // Of two directories with one id, either may be an outdated copy.
    if (std::ranges::count(disks_, disk.id, &Disk::id) == 1) unlisted.push_back(disk);
  }
  return unlisted;
}

Result<std::optional<DataDir::TakenBack>> DataDir::take_back(FileSystem& fs,
                                                             const std::string& data_dir,
                                                             Identity identity, const Disk& disk,
                                                             const std::string& holder) {
  // Nothing would dispatch the ingress WAL of a former first disk.
  if (is_first_disk(fs, disk.path)) return std::optional<TakenBack>();
  TakenBack taken{disk.id, std::move(identity), {}};
  NARAD_TRY(lock_additional_disk(fs, disk.path, holder, taken.locks));
  NARAD_TRY(make_fixed_directories(fs, disk));
  taken.identity.disk_ids.push_back(disk.id);
  taken.identity.expected_disk_ids.push_back(disk.id);
  NARAD_TRY(write_identity(fs, join_path(data_dir, kIdentityName), taken.identity));
  return std::optional(std::move(taken));
}

void DataDir::use(TakenBack taken) {
  identity_ = std::move(taken.identity);
  std::ranges::move(taken.locks, std::back_inserter(locks_));
  std::ranges::find(disks_, taken.id, &Disk::id)->missing.clear();
}

std::size_t DataDir::disks_missing() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(disks_, [](const Disk& disk) { return !disk.missing.empty(); }));
}

const Disk* DataDir::disk(const std::string& id) const {
  if (id.empty()) return &disks_.front();
  for (const Disk& disk : disks_) {
    if (disk.id == id) return &disk;
  }
  return nullptr;
}

Result<std::string> read_disk_id(FileSystem& fs, const std::string& directory) {
  const std::string path = join_path(directory, kDiskIdName);
  NARAD_TRY(Bytes content, read_file(fs, path, kSmallFileBytesMax));
  std::string_view text = as_chars(content);
  if (!text.empty() && text.back() == '\n') text.remove_suffix(1);
  if (!parse_hex16(text)) {
    return Error(Errc::data_loss, cat(path, " is damaged: 16 hex digits expected"));
  }
  return std::string(text);
}

std::string topic_path(const Disk& disk, const std::string& topic) {
  return join_path(join_path(disk.path, kTopicsName), topic);
}

std::string partition_path(const Disk& disk, const TopicPartition& tp) {
  return join_path(topic_path(disk, tp.topic), partition_directory_name(tp.partition));
}

Result<Incarnation> read_topic_incarnation(FileSystem& fs, const std::string& topic_directory) {
  const std::string path = join_path(topic_directory, kIncarnationName);
  NARAD_TRY(Bytes content, read_file(fs, path, kSmallFileBytesMax));
  std::string_view text = as_chars(content);
  if (!text.empty() && text.back() == '\n') text.remove_suffix(1);
  auto value = parse_hex16(text);
  if (!value) return Error(Errc::data_loss, cat(path, " is damaged: 16 hex digits expected"));
  return Incarnation(*value);
}

Result<std::string> first_topic_content(FileSystem& fs, const std::string& topic_directory) {
  NARAD_TRY(auto names, list_content(fs, topic_directory));
  std::erase(names, kUnfinishedTopicName);
  return names.empty() ? std::string() : names.front();
}

std::string incarnation_file_text(Incarnation incarnation) {
  return to_hex16(incarnation.value()) + '\n';
}

Result<void> finish_topic_directory(FileSystem& fs, const std::string& path) {
  const std::string mark = join_path(path, kUnfinishedTopicName);
  NARAD_TRY(const bool is_unfinished, exists(fs, mark));
  if (!is_unfinished) return ok();
  NARAD_TRY(fs.sync_dir(parent_path(path)));
  (void)fs.remove(mark);  // Proof: it is empty. If it stays, the sync is only repeated.
  return ok();
}

Result<void> make_topic_directory(FileSystem& fs, const Disk& disk, const std::string& topic,
                                  Incarnation incarnation) {
  const std::string path = topic_path(disk, topic);
  auto present = read_topic_incarnation(fs, path);
  if (present) {
    if (present.value() == incarnation) return finish_topic_directory(fs, path);
    return Error(Errc::conflict,
                 cat(path, " belongs to incarnation ", to_hex16(present.value().value()),
                     " of the topic, not ", to_hex16(incarnation.value())));
  }
  if (present.error().code() != Errc::not_found) return present.error();
  NARAD_TRY(make_directories(fs, path));
  NARAD_TRY(const std::string name, first_topic_content(fs, path));
  if (!name.empty())
    return Error(Errc::conflict, cat(path, " holds ", name, " but no topic.incarnation"));
  return replace_file(fs, join_path(path, kIncarnationName),
                      as_bytes(incarnation_file_text(incarnation)));
}

namespace {
Result<std::string> free_name(FileSystem& fs, const std::string& wanted) {
  for (int n = 0;; ++n) {
    std::string path = n == 0 ? wanted : cat(wanted, ".", n);
    const auto taken = fs.stat_link(path);
    if (!taken && taken.error().code() == Errc::not_found) return path;
    if (!taken) return taken.error();
  }
}

// A directory name may not pass 255 bytes; "@", 16 digits and a number are added to the topic.
std::string incarnation_name(const std::string& topic, std::string_view suffix) {
  return cat(topic.size() + 1 + suffix.size() + 4 <= 255 ? topic : topic.substr(0, 200), "@",
             suffix);
}

// Returns an unused path based on `name` in the work directory on the volume of `parent`. Creates
// the work directory if it is absent.
Result<std::string> claim_name(FileSystem& fs, const Disk& disk, WorkKind kind,
                               const std::string& parent, const std::string& name) {
  NARAD_TRY(const std::string where, work_directory(fs, disk.path, kind, parent));
  NARAD_TRY(const bool there, exists(fs, where));
  if (!there) {
    NARAD_TRY(make_directories(fs, where));
  }
  return free_name(fs, join_path(where, name));
}

Result<void> rename_durably(FileSystem& fs, const std::string& from, const std::string& to) {
  NARAD_TRY(fs.rename(from, to));
  NARAD_TRY(fs.sync_dir(parent_path(to)));
  return fs.sync_dir(parent_path(from));
}

// A mount point cannot be renamed, so its content is. `topic.incarnation` goes last: after a crash
// the rest is still known to belong to that incarnation. Returns an empty path if it has no
// content.
Result<std::string> move_content(FileSystem& fs, const Disk& disk, WorkKind kind,
                                 const std::string& from, const std::string& name) {
  NARAD_TRY(auto names, list_content(fs, from));
  if (names.empty()) return std::string();
  std::ranges::partition(names, [](const auto& n) { return n != kIncarnationName; });
  NARAD_TRY(const std::string to, claim_name(fs, disk, kind, from, name));
  NARAD_TRY(make_directories(fs, to));
  for (const std::string& entry : names) {
    NARAD_TRY(rename_durably(fs, join_path(from, entry), join_path(to, entry)));
  }
  return to;
}

// If the topic's directory is a symbolic link, the link is what moves.
Result<std::string> move_topic(FileSystem& fs, const Disk& disk, const std::string& topic,
                               WorkKind kind, std::string_view suffix) {
  const std::string from = topic_path(disk, topic);
  const std::string name = incarnation_name(topic, suffix);
  NARAD_TRY(const FileStat directory, fs.stat_link(from));
  NARAD_TRY(const FileStat parent, fs.stat(parent_path(from)));
  if (directory.is_directory && directory.volume != parent.volume) {
    return move_content(fs, disk, kind, from, name);
  }
  NARAD_TRY(std::string to, claim_name(fs, disk, kind, parent_path(from), name));
  NARAD_TRY(rename_durably(fs, from, to));
  return to;
}

// Removes an entry of a work directory for deletions. REQUIRES (proof): delete_topic_data() or
// delete_partition_data() put it there, each after its caller had proven that it may go.
Result<void> remove_deleted(FileSystem& fs, const std::string& path) {
  // Proof: our REQUIRES.
  NARAD_TRY(remove_tree(fs, path));
  return fs.sync_dir(parent_path(path));
}

// Removes the entries of the disk's work directories for deletions whose names begin with `prefix`.
// A failure to remove one entry does not stop the removal of the others.
Result<void> remove_leftovers(FileSystem& fs, const Disk& disk, std::string_view prefix) {
  NARAD_TRY(const auto places, work_directories(fs, disk.path, WorkKind::deleted));
  const auto remove = [&](const std::string& where, const std::string& name) -> Result<void> {
    // The earlier attempt may have failed at these syncs. A power cut must not bring an emptied
    // directory back to its old path.
    NARAD_TRY(fs.sync_dir(where));
    NARAD_TRY(fs.sync_dir(join_path(disk.path, kTopicsName)));
    return remove_deleted(fs, join_path(where, name));
  };
  Result<void> all = ok();
  for (const std::string& where : places) {
    const auto names = fs.list(where);
    if (!names && names.error().code() != Errc::not_found && all) all = names.error();
    if (!names) continue;
    for (const std::string& name : names.value()) {
      if (!name.starts_with(prefix)) continue;
      if (auto removed = remove(where, name); all) all = std::move(removed);
    }
  }
  return all;
}

void warn_if_link(FileSystem& fs, LogSink& log, const std::string& path) {
  const auto stat = fs.stat_link(path);
  if (!stat || !stat.value().is_link) return;
  // Operator: The directory of a deleted topic or a stale copy was a link. Remove its target if you
  // do not need it.
  NARAD_LOG_WARN(log, "removing a symbolic link; the files that it points to are kept",
                 {"path", path});
}
}  // namespace

Result<std::string> quarantine_topic(FileSystem& fs, const Disk& disk, const std::string& topic) {
  auto incarnation = read_topic_incarnation(fs, topic_path(disk, topic));
  const std::string suffix = incarnation ? to_hex16(incarnation.value().value()) : "unknown";
  NARAD_TRY(std::string to, move_topic(fs, disk, topic, WorkKind::quarantine, suffix));
  if (!to.empty())
    note_quarantine(fs, to, "the metastore does not know this incarnation of the topic");
  return to;
}

Result<void> delete_topic_data(FileSystem& fs, LogSink& log, const Disk& disk,
                               const std::string& topic, Incarnation incarnation) {
  const std::string incarnation_text = to_hex16(incarnation.value());
  NARAD_TRY(remove_leftovers(fs, disk, incarnation_name(topic, incarnation_text)));
  auto present = read_topic_incarnation(fs, topic_path(disk, topic));
  if (!present) {
    if (present.error().code() == Errc::not_found) return ok();
    return present.error();
  }
  if (present.value() != incarnation) return ok();
  const auto quarantined = find_quarantined_in_topic(fs, disk, topic);
  if (!quarantined) {
    // Operator: Check the disk.
    NARAD_LOG_WARN(log,
                   "cannot list the quarantined copies of a deleted topic; removing them without "
                   "logging each one",
                   {"topic", topic}, {"why", quarantined.error()});
  }
  for (const QuarantinedCopy& copy :
       quarantined ? quarantined.value() : std::vector<QuarantinedCopy>()) {
    // Operator: The copy cannot be salvaged any more.
    NARAD_LOG_WARN(log, "a quarantined copy is removed because its topic was deleted",
                   {"topic", topic}, {"path", copy.path}, {"bytes", copy.bytes}, {"why", copy.why});
  }
  warn_if_link(fs, log, topic_path(disk, topic));
  NARAD_TRY(const std::string moved,
            move_topic(fs, disk, topic, WorkKind::deleted, incarnation_text));
  // Proof: the caller saw the deletion of this very incarnation applied, and the directory carried
  // it when it was moved.
  return remove_deleted(fs, moved);
}

Result<std::vector<PartitionId>> list_partition_directories(FileSystem& fs, const Disk& disk,
                                                            const std::string& topic) {
  NARAD_TRY(auto names, fs.list(topic_path(disk, topic)));
  std::vector<PartitionId> partitions;
  for (const std::string& name : names) {
    if (const auto partition = parse_partition_directory_name(name)) {
      partitions.push_back(*partition);
    }
  }
  return partitions;
}

Result<std::string> quarantine_partition(FileSystem& fs, const Disk& disk, const TopicPartition& tp,
                                         std::string_view why) {
  const std::string from = partition_path(disk, tp);
  NARAD_TRY(std::string to, free_name(fs, cat(from, kQuarantineName)));
  NARAD_TRY(fs.rename(from, to));
  NARAD_TRY(fs.sync_dir(parent_path(from)));
  note_quarantine(fs, to, why);
  return to;
}

namespace {
// Returns true if recovery took this file's bytes out of the log and they may contain a record. A
// file of zeros, which a power cut leaves of a write that never reached the disk, contains none.
bool may_be_salvaged(FileSystem& fs, const std::string& directory, const std::string& name) {
  constexpr std::uint64_t kScanBytesMax = 16u << 20;
  if (name.ends_with(seglog::kReplicaCutSuffix)) return false;
  if (!name.ends_with(seglog::kCutSuffix) && name.find(seglog::kStraySuffix) == name.npos) {
    return false;
  }
  const auto bytes = read_file(fs, join_path(directory, name), kScanBytesMax);
  return !bytes || as_chars(bytes.value()).find_first_not_of('\0') != name.npos;
}

// Quarantines the partition's directory, then removes the files in `proven` from it. The rename
// comes first because it needs no free space, and a crash after it keeps too much, never too
// little.
Result<void> quarantine_without(FileSystem& fs, LogSink& log, const Disk& disk,
                                const TopicPartition& tp, const std::vector<std::string>& proven) {
  const std::string why =
      cat(clause_of(QuarantineReason::cut_by_recovery), "; no other node has it");
  NARAD_TRY(const std::string quarantined_path, quarantine_partition(fs, disk, tp, why));
  NARAD_TRY(const FileStat stat, fs.stat_link(quarantined_path));
  if (stat.is_link) return ok();  // nothing is removed through a link
  // Operator: A move does not copy `.cut` and `.stray` files. Remove `path` if they came from a
  // crash (`recovery truncated a commit`) and the disk is healthy. Otherwise they may hold the last
  // bytes of lost records.
  NARAD_LOG_WARN(
      log, "removing a partition copy; the data that recovery cut from its log stays in quarantine",
      {"partition", to_string(tp)}, {"path", quarantined_path});
  for (const std::string& name : proven) {
    // `hwm` holds the log's identity, which is needed to verify frames.
    if (name == seglog::kHwmName || name == kQuarantineNoteName) continue;
    // Proof: the REQUIRES of delete_partition_data().
    NARAD_TRY(remove_tree(fs, join_path(quarantined_path, name)));
  }
  return fs.sync_dir(quarantined_path);
}
}  // namespace

Result<void> delete_partition_data(FileSystem& fs, LogSink& log, const Disk& disk,
                                   const TopicPartition& tp) {
  const std::string from = partition_path(disk, tp);
  NARAD_TRY(auto names, fs.list(from));
  const auto unproven = [&](const std::string& name) { return may_be_salvaged(fs, from, name); };
  if (std::erase_if(names, unproven) > 0) return quarantine_without(fs, log, disk, tp, names);
  const std::string name = cat(tp.topic.substr(0, 200), "-", tp.partition);
  NARAD_TRY(const std::string moved,
            claim_name(fs, disk, WorkKind::deleted, parent_path(from), name));
  warn_if_link(fs, log, from);
  NARAD_TRY(rename_durably(fs, from, moved));
  // Proof: our REQUIRES.
  return remove_deleted(fs, moved);
}

Result<void> finish_deletes(FileSystem& fs, const Disk& disk) {
  return remove_leftovers(fs, disk, "");
}

Result<std::vector<std::string>> list_topic_directories(FileSystem& fs, const Disk& disk) {
  const std::string where = join_path(disk.path, kTopicsName);
  NARAD_TRY(auto names, list_content(fs, where));
  std::vector<std::string> directories;
  for (std::string& name : names) {
    const auto stat = fs.stat(join_path(where, name));
    // Skips a link to a volume that is not mounted. Its partitions report `data_missing`.
    if (!stat && stat.error().code() != Errc::not_found) return stat.error();
    if (stat && stat.value().is_directory) directories.push_back(std::move(name));
  }
  return directories;
}

Result<std::size_t> count_unmarked_topics(FileSystem& fs, const std::vector<Disk>& disks) {
  std::size_t unmarked = 0;
  for (const Disk& disk : disks) {
    if (!disk.missing.empty()) continue;
    NARAD_TRY(auto topics, list_topic_directories(fs, disk));
    for (const std::string& topic : topics) {
      const auto marker = read_topic_incarnation(fs, topic_path(disk, topic));
      if (marker || marker.error().code() != Errc::not_found) continue;
      const auto content = first_topic_content(fs, topic_path(disk, topic));
      if (!content || !content.value().empty()) ++unmarked;
    }
  }
  return unmarked;
}

}  // namespace narad::datadir
