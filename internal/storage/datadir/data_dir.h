#pragma once
// The data directory of a node: its identity (node.json), the disks that belong to
// it (disk.id and LOCK on each), and the topic and partition directories on those disks. The node
// owns one DataDir for as long as it runs. Directories are renamed before they are deleted, so a
// crash never leaves a half-deleted topic or partition in place.
//
// All calls block: run them in a blocking job, or before the event loop starts.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/names.h"
#include "internal/storage/datadir/identity.h"
#include "internal/storage/datadir/names.h"
#include "pkg/env/fs.h"
#include "pkg/env/random.h"
#include "pkg/raft/configuration.h"

namespace narad {
class LogSink;
}

namespace narad::datadir {

// The cluster that adopt_cluster() records in node.json.
struct Adoption {
  std::uint64_t cluster_id = 0;
  bool joined = false;  // true: joins an existing cluster; false: bootstraps it
  std::vector<raft::Member> bootstrap_members;  // the initial configuration; empty if unknown
};

// One directory that holds partitions. `missing` says why it cannot be used; empty if it can.
struct Disk {
  std::string id;    // 16 hex digits, from disk.id
  std::string path;  // empty if the disk is expected but was found in no directory
  std::string missing;
};

struct DataDirOptions {
  std::string data_dir;                 // holds node.json, ingress/, metastore/ and partitions
  std::vector<std::string> more_dirs;   // storage.data_dirs: additional disks for partitions
  std::vector<std::string> lost_disks;  // storage.lost_disks: ids that are no longer expected
  std::string node_id;          // configured id; empty: the stored one, or else `default_node_id`
  std::string default_node_id;  // host name
  std::string holder;           // written into LOCK, and shown by a process that finds it locked
  // Accepts an empty metastore beside existing data if other cluster members can fill it again.
  bool may_rejoin = false;
};

class DataDir {
 public:
  // Locks every disk, reads or creates node.json and the disk.id files, and creates the fixed
  // subdirectories. Errors: unavailable if another process holds LOCK (the text names it); conflict
  // if node.json names another node id, the disks are swapped or a repair was interrupted;
  // data_loss if node.json is damaged; invalid_argument if two directories are the same disk. No
  // data is changed on error.
  static Result<std::unique_ptr<DataDir>> open(FileSystem& fs, Random& random, UnixMillis now,
                                               const DataDirOptions& options);

  const Identity& identity() const { return identity_; }

  // Records in node.json that the node belongs to a cluster, and returns the identity to pass to
  // set_identity(). The change is atomic, idempotent, and durable on return. Fails with conflict if
  // the node belongs to another cluster. Touches only the file, so it can run in a blocking job.
  static Result<Identity> adopt_cluster(FileSystem& fs, const std::string& data_dir,
                                        Identity identity, Adoption adoption);
  // Replaces Identity::expected_disk_ids in node.json. It returns, writes and blocks as
  // adopt_cluster() does, and must not run at the same time.
  static Result<Identity> expect_disks(FileSystem& fs, const std::string& data_dir,
                                       Identity identity, std::vector<std::string> ids);
  void set_identity(Identity identity) { identity_ = std::move(identity); }

  // Returns the additional disks whose id node.json does not list. They count as missing.
  std::vector<Disk> unlisted_disks() const;
  struct TakenBack {
    std::string id;
    Identity identity;
    std::vector<std::unique_ptr<File>> locks;
  };
  // Locks one of those disks and adds it to node.json. Returns what to pass to use(), or nothing if
  // the disk is a data directory. It writes and blocks as adopt_cluster() does, and must not run at
  // the same time. REQUIRES: the metastore shows that the disk is this node's.
  static Result<std::optional<TakenBack>> take_back(FileSystem& fs, const std::string& data_dir,
                                                    Identity identity, const Disk& disk,
                                                    const std::string& holder);
  // Makes the disk usable. References into disks() stay valid.
  void use(TakenBack taken);

  const std::vector<Disk>& disks() const { return disks_; }
  std::size_t disks_missing() const;
  // Returns the disk that an assignment names, or null if unknown. An empty id means the first
  // disk.
  const Disk* disk(const std::string& id) const;

  std::string ingress_path() const { return join_path(root_, kIngressName); }
  std::string metastore_path() const { return join_path(root_, kMetastoreName); }
  const std::string& root() const { return root_; }

 private:
  std::string root_;
  std::vector<std::unique_ptr<File>> locks_;
  Identity identity_;
  std::vector<Disk> disks_;
};

// Takes the lock of a disk for as long as the returned file is open, and writes `holder` into it.
// Fails with unavailable, and no errno, if another process holds the lock; the text names it.
Result<std::unique_ptr<File>> lock_disk(FileSystem& fs, const std::string& directory,
                                        const std::string& holder);

// Fails with conflict if a repair of the data directory was interrupted, so that some of its files
// are repaired and others are not. The text says how to finish the repair.
Result<void> check_no_repair_in_progress(FileSystem& fs, const std::string& data_dir,
                                         const std::vector<std::string>& more_dirs = {});

// Returns the id in <directory>/disk.id, or not_found if the file is absent.
Result<std::string> read_disk_id(FileSystem& fs, const std::string& directory);

// Returns <disk>/topics/<topic>. A topic name has at most 255 characters, which every supported
// file system accepts.
std::string topic_path(const Disk& disk, const std::string& topic);
std::string partition_path(const Disk& disk, const TopicPartition& tp);

// Returns the incarnation in a topic directory's topic.incarnation, or not_found if the directory
// or the file is absent.
Result<Incarnation> read_topic_incarnation(FileSystem& fs, const std::string& topic_directory);

// Returns the name of something that is stored in the directory, or an empty string if it holds
// only what an interrupted make_topic_directory() leaves behind.
Result<std::string> first_topic_content(FileSystem& fs, const std::string& topic_directory);

std::string incarnation_file_text(Incarnation incarnation);

// Makes a topic's directory durable if it has kUnfinishedTopicName, and removes that file.
Result<void> finish_topic_directory(FileSystem& fs, const std::string& path);
// Durably creates the directory of this incarnation of the topic if it is absent. Fails with
// conflict if the existing directory belongs to another incarnation; call quarantine_topic() first.
Result<void> make_topic_directory(FileSystem& fs, const Disk& disk, const std::string& topic,
                                  Incarnation incarnation);

// Renames a topic directory to .quarantine/<topic>@<incarnation>[.N] and returns the new path. No
// data is removed. A directory on another volume goes to that volume's quarantine
// (work_directories.h). Returns an empty path if the directory is an empty mount point.
Result<std::string> quarantine_topic(FileSystem& fs, const Disk& disk, const std::string& topic);

// Removes the data of a deleted topic, and leaves a directory of another incarnation alone. The
// directory is first renamed into .deleted/. After a crash, finish_deletes() completes the removal;
// after an error, call this again. Quarantined copies inside the directory are removed too, and
// each is logged first. REQUIRES (proof): the metastore has applied the deletion of exactly this
// incarnation, as seen after a barrier.
Result<void> delete_topic_data(FileSystem& fs, LogSink& log, const Disk& disk,
                               const std::string& topic, Incarnation incarnation);
// Completes the removals that a crash or an error interrupted.
Result<void> finish_deletes(FileSystem& fs, const Disk& disk);

// Returns the partitions that have a directory in the topic's directory, without quarantined
// copies.
Result<std::vector<PartitionId>> list_partition_directories(FileSystem& fs, const Disk& disk,
                                                            const std::string& topic);

// Renames a partition's directory to <name>.quarantine[.N] in the same parent and returns the new
// path. No data is removed. `why` is stored in the directory (quarantine_note.h).
Result<std::string> quarantine_partition(FileSystem& fs, const Disk& disk, const TopicPartition& tp,
                                         std::string_view why);

// Removes one partition's directory, through .deleted/ like delete_topic_data().
// REQUIRES (proof): the caller knows that the partition's owner has every record of this log that
// is still needed.
//
// That proof does not cover the files that recovery took out of the log (`.cut`, `.stray`), because
// moves do not copy them. If such files may hold a record, they and `hwm` are quarantined as by
// quarantine_partition(), and a warning is logged. It does cover `.replica.cut` files.
Result<void> delete_partition_data(FileSystem& fs, LogSink& log, const Disk& disk,
                                   const TopicPartition& tp);

// Returns the names of the directories in <disk>/topics.
Result<std::vector<std::string>> list_topic_directories(FileSystem& fs, const Disk& disk);
// Counts the topic directories that have no topic.incarnation. Only the start-up sweep acts on
// those. Missing disks are skipped.
Result<std::size_t> count_unmarked_topics(FileSystem& fs, const std::vector<Disk>& disks);

}  // namespace narad::datadir
