#pragma once
// The data directory of one node: who may use it (LOCK), whose it is (node.json), which disks
// belong to it (disk.id on each), and where things lie in it (storage.md, "Data directory").
// Synchronous: run inside a blocking job, or before the loop starts.
#include <memory>
#include <string>
#include <vector>

#include "internal/datadir/names.h"
#include "internal/model/names.h"
#include "pkg/env/fs.h"
#include "pkg/env/random.h"
#include "pkg/raft/configuration.h"

namespace narad {
class LogSink;
}

namespace narad::datadir {

// Identity lives here, not in an address.
struct Identity {
  std::string node_id;
  std::uint64_t cluster_id = 0;  // 0: belongs to no cluster yet
  // The configuration with which this node founded its cluster, or means to (written before the
  // Raft store): empty if it joined.
  std::vector<raft::Member> bootstrap_members;
  bool joined = false;  // a cluster of others
  UnixMillis created_at{0};
  std::vector<std::string> disk_ids;  // of every disk this node has ever had, in order of arrival
  // Of the further disks, those that every start counts on, until an operator gives one up.
  std::vector<std::string> expected_disk_ids;
};

struct Adoption {
  std::uint64_t cluster_id = 0;
  bool joined = false;                          // a cluster of others; else this node founds it
  std::vector<raft::Member> bootstrap_members;  // with this configuration; empty: not known
};

// One directory that holds partitions. `missing` says why it cannot be used; empty if it can.
struct Disk {
  std::string id;    // 16 hex digits, from disk.id
  std::string path;  // empty for one that is counted on and in no directory
  std::string missing;
};

struct DataDirOptions {
  std::string data_dir;                // holds LOCK, node.json, ingress/, metastore/ and partitions
  std::vector<std::string> more_dirs;  // storage.data_dirs: further disks for partitions
  std::vector<std::string> lost_disks;  // storage.lost_disks: ids that are not counted on any more
  std::string node_id;                  // configured id; empty: keep or take `default_node_id`
  std::string default_node_id;          // host name
  std::string holder;                   // written into LOCK, for whoever finds it taken
  // An empty metastore is filled by a cluster that this node belongs to, or not at all.
  bool may_rejoin = false;
};

class DataDir {
 public:
  // Locks the directory, reads or creates node.json and disk.id files, and makes the fixed
  // subdirectories. Errors: unavailable if another process holds LOCK (the text names it); conflict
  // if node.json names another node id; data_loss if node.json is damaged; invalid_argument if two
  // directories are one disk. No data is changed on error.
  static Result<std::unique_ptr<DataDir>> open(FileSystem& fs, Random& random, UnixMillis now,
                                               const DataDirOptions& options);

  const Identity& identity() const { return identity_; }

  // Makes the node belong to a cluster. Durable in node.json when it answers; after a crash
  // meanwhile it belongs to it or to none. Repeating it changes nothing. Answers the identity for
  // set_identity(). conflict if it belongs to another cluster. Fit for a job: touches nothing but
  // the file.
  static Result<Identity> adopt_cluster(FileSystem& fs, const std::string& data_dir,
                                        Identity identity, Adoption adoption);
  void set_identity(Identity identity) { identity_ = std::move(identity); }
  const std::vector<Disk>& disks() const { return disks_; }
  std::size_t disks_missing() const;
  // The disk named by an assignment; an empty id means the first one. Null if unknown.
  const Disk* disk(const std::string& id) const;

  std::string ingress_path() const { return join_path(root_, kIngressName); }
  std::string metastore_path() const { return join_path(root_, kMetastoreName); }
  const std::string& root() const { return root_; }

 private:
  std::string root_;
  std::unique_ptr<File> lock_;
  Identity identity_;
  std::vector<Disk> disks_;
};

// The id in <directory>/disk.id; not_found if there is none.
Result<std::string> read_disk_id(FileSystem& fs, const std::string& directory);

// <disk>/topics/<topic>; names are at most 255 characters, which every supported file system takes.
std::string topic_path(const Disk& disk, const std::string& topic);
std::string partition_path(const Disk& disk, const TopicPartition& tp);

// The incarnation that a topic directory carries; not_found if the directory or the file is absent.
Result<Incarnation> read_topic_incarnation(FileSystem& fs, const std::string& topic_directory);

// Makes the topic directory of this incarnation if it is absent. conflict if the directory there
// belongs to another life of the name (quarantine_topic it first).
Result<void> make_topic_directory(FileSystem& fs, const Disk& disk, const std::string& topic,
                                  Incarnation incarnation);

// Renames a topic directory to .quarantine/<topic>@<incarnation>[.N]; answers the new path. Keeps
// every byte. On another volume it goes to the quarantine there (work_directories.h). The
// path is empty if the directory is a mount point that holds nothing.
Result<std::string> quarantine_topic(FileSystem& fs, const Disk& disk, const std::string& topic);

// Removes the data of a deleted topic: the directory is first renamed into .deleted/, so that a
// crash half-way is finished by finish_deletes(), an error by calling again. REQUIRES (proof): the
// deletion of exactly this incarnation has been applied by the metastore, behind a barrier. Leaves
// a directory of another incarnation alone. Quarantined copies in it go with it; `log` is told of
// each before (G19).
Result<void> delete_topic_data(FileSystem& fs, LogSink& log, const Disk& disk,
                               const std::string& topic, Incarnation incarnation);
Result<void> finish_deletes(FileSystem& fs, const Disk& disk);

// The partitions that have a directory under a topic's. Quarantined copies are none.
Result<std::vector<PartitionId>> list_partition_directories(FileSystem& fs, const Disk& disk,
                                                            const std::string& topic);

// Renames a partition's directory to <name>.quarantine[.N] beside it; answers the new path. Keeps
// every byte (QUA-1, G18), and says `why` in it (quarantine_note.h), as quarantine_topic()
// does.
Result<std::string> quarantine_partition(FileSystem& fs, const Disk& disk, const TopicPartition& tp,
                                         std::string_view why);

// Removes one partition's directory, by way of .deleted/ as delete_topic_data(). REQUIRES (proof):
// the caller knows that every record of its log that is still wanted lies at the partition's owner.
// That proves nothing of what recovery took out of the log (`.cut`, `.stray`), which no move
// carries: such files stay, with `hwm` alone, as by quarantine_partition(), and `log` is told.
Result<void> delete_partition_data(FileSystem& fs, LogSink& log, const Disk& disk,
                                   const TopicPartition& tp);

// Names under <disk>/topics that are directories.
Result<std::vector<std::string>> list_topic_directories(FileSystem& fs, const Disk& disk);
// How many of them do not say which life of the topic they are of: nobody touches those but the
// sweep of a start (SWP-20). Disks that are missing are passed over.
Result<std::size_t> count_unmarked_topics(FileSystem& fs, const std::vector<Disk>& disks);

}  // namespace narad::datadir
