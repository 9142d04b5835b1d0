#pragma once
// A survey is the first step of a check. It recognises the targets, takes their locks, checks names
// and identity files, and lists the directories whose contents must be read. The later steps store
// their results in it.
#include <map>
#include <tuple>

#include "internal/core/model/topics/topic.h"
#include "internal/offline/fsck/parts.h"
#include "internal/offline/fsck/remote_plan.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/tiering/format/list_file.h"

namespace narad::fsck {

// A data directory and its further disks.
struct NodeData {
  FileSystem* fs = nullptr;
  std::optional<datadir::Identity> identity;
  std::vector<datadir::Disk> disks;       // the data directory first; `id` is empty if unknown
  std::vector<std::string> absent_disks;  // the ids that are expected, but were not checked
  bool has_metastore = false;             // its directory exists and is not empty
  MetastoreView view;
  // The newest state among the checked nodes of its cluster; points into a NodeData::view.
  const metastore::State* cluster_state = nullptr;
  Report report;  // about names and identity

  const std::string& root() const { return disks.front().path; }
  const std::string& id() const { return identity ? identity->node_id : view.node; }
  // Whether other members can give this node the metastore.
  bool may_rejoin() const {
    return identity && (identity->joined || identity->bootstrap_members.size() > 1);
  }
};

// A directory whose contents must be read.
struct Unit {
  enum class Type : std::uint8_t { copy, wal, mirror, metastore };
  Type type = Type::copy;
  FileSystem* fs = nullptr;
  Copy copy;  // `path` is set for every type
  std::uint64_t volume = 0;
  std::uint64_t bytes = 0;
  NodeData* node = nullptr;  // null if it was not reached through a data directory
  std::string disk;          // id; empty if unknown
  std::string data_dir;      // the data directory around a unit that has no `node`, if any
  std::string quarantined;   // the directory that was quarantined: this one, or its topic's
  bool named = false;        // it is a target, or lies in a target that is not a disk

  // Results.
  bool checked = false;
  bool has_log = false;
  bool owned = false;                       // a metastore says that this is the owner's copy
  const metastore::State* state = nullptr;  // the latest, if it has the copy's partition
  // Of the owner's or a follower's copy; points into a NodeData::view.
  const Topic* topic = nullptr;
  // Of any copy of a partition's present log, if that has a remote log; points there too.
  const Assignment* row = nullptr;
  std::vector<tiering::RemoteSegment> listed;  // in `remote.list`
  Offset stored_end{0};       // the records below it are in the object store, or have expired
  std::vector<Span> skipped;  // offsets below that end which the segments lack
  Report report;
};

struct Survey {
  // A directory, whatever path leads to it: the file system's position among the targets, the
  // volume and the inode.
  using Place = std::tuple<std::size_t, std::uint64_t, std::uint64_t>;

  std::vector<std::unique_ptr<NodeData>> nodes;
  std::vector<Unit> units;
  std::vector<std::string> roots;  // the directories that were given or found
  Report report;                   // about targets that belong to none of `nodes`
  std::vector<std::unique_ptr<File>> locks;
  RemotePlan remote;

  std::vector<FileSystem*> file_systems;
  std::map<Place, bool> may_read;        // the disks whose lock was tried
  std::map<Place, std::size_t> unit_at;  // index into `units`
  Place place(FileSystem& fs, const FileStat& directory);
};

Survey survey_targets(const std::vector<Target>& targets, const CheckOptions& options);

// ---- recognise.cpp

enum class Content : std::uint8_t { unknown, data_dir, disk, wal, mirror, metastore, copy, topic };
// Decides what a directory is from its entries. Its own name counts only if they say nothing.
Content recognise(std::string_view name, const std::vector<std::string>& entries);
// Returns the kind of a directory that is Content::copy, wherever it lies.
CopyKind kind_of_copy(FileSystem& fs, const std::string& path,
                      const std::vector<std::string>& entries);
// Returns the partition in a name such as "p00003" or "p00003.quarantine.2".
std::optional<PartitionId> partition_in_name(std::string_view name);
std::string last_name(std::string_view path);
// Like parent_path(), but goes on above "." and "..".
std::string directory_above(const std::string& path);
// Returns the data directory or further disk that contains `path`, or an empty string.
std::string enclosing_disk(FileSystem& fs, const std::string& path);
// Returns the directories near `data_dir` whose disk.id holds one of `ids`.
std::vector<datadir::Disk> find_disks_near(FileSystem& fs, const std::string& data_dir,
                                           const std::vector<std::string>& ids);

// ---- identity.cpp

// Takes the lock of a data directory or disk, if it has one. If a node holds it and the options do
// not allow that, adds a finding and returns false.
bool lock_for_check(Context& in, Survey& survey, FileSystem& fs, const std::string& directory);
// `has_data` is false for a directory whose first start may not have finished.
std::optional<datadir::Identity> check_node_json(Context& in, const std::string& data_dir,
                                                 bool has_data);
// Returns the id, or an empty string. `identity` may be null.
std::string check_disk_id(Context& in, const std::string& disk, const datadir::Identity* identity,
                          bool has_data);
// `required`: a missing file is a problem.
std::optional<Incarnation> check_incarnation(Context& in, const std::string& topic_directory,
                                             bool required);

// ---- remote_logs.cpp

// Reads the `remote.list` of a copy, if it has one.
void read_remote_list(Context& in, Unit& unit);
// Continues a remedy that ends with a reset-partition command, for a partition that has objects.
inline constexpr const char* kFromStoreAdvice =
    " --from-store, which keeps its records in the object store";

// ---- the last step, after all units have been checked

// Compares each node's files with each other, and the metastores with the directories. Sets
// Unit::owned, and the kinds of stale, installed and incoming copies (ownership.cpp).
void check_ownership(Survey& survey, const CheckOptions& options);
// Adds a finding to `unit` if its committed frames differ from those of `other`. Both are in-sync
// replicas of one partition. It is only a note after an operator's promotion (replicas.cpp).
void compare_replicas(Unit& unit, const Unit& other, bool after_promotion);
// Compares the directories of tiered partitions with their remote logs, and turns the findings that
// those explain into notes. Sets Survey::remote and Unit::stored_end (remote_logs.cpp).
void check_remote_logs(Survey& survey);
// Reports logs that lack their oldest segments, and targets that hold nothing (absent.cpp).
void report_absent_data(Survey& survey, const CheckOptions& options);
// Says what each staged, stale and quarantined copy means for the operator (copies.cpp).
void judge_copies(Survey& survey);
// Names `narad fsck --repair`, or the other replicas, in the remedies of the findings that they
// repair (remedies.cpp).
void suggest_repairs(Survey& survey);

}  // namespace narad::fsck
