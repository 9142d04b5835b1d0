#include "internal/storage/datadir/new_partition.h"

#include <memory>
#include <utility>
#include <vector>

#include "internal/storage/datadir/work_directories.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::datadir {
namespace {

// A tree of new directories and files that become durable together.
class NewTree {
 public:
  explicit NewTree(FileSystem& fs) : fs_(fs) {}

  Result<void> add_directory(const std::string& path) {
    directories_.push_back(path);
    return fs_.mkdir(path);
  }

  Result<void> add_file(const std::string& path, ByteView content) {
    // Under a segment's own name, the file could not draw on the reserve of a full disk.
    const std::string temporary = path + ".tmp";
    NARAD_TRY(auto file, fs_.open(temporary, OpenMode::create_new));
    NARAD_TRY(write_all(*file, content, 0));
    // This allocates its blocks, so that the first sync commits those of all files.
    file->start_write_back();
    files_.push_back(std::move(file));
    return fs_.rename(temporary, path);
  }

  // Some file systems do all the work in the first of these syncs, but others need each one.
  Result<void> sync() {
    for (const auto& file : std::exchange(files_, {})) {
      NARAD_TRY(file->datasync());
    }
    for (const std::string& directory : directories_) {
      NARAD_TRY(fs_.sync_dir(directory));
    }
    return ok();
  }

 private:
  FileSystem& fs_;
  std::vector<std::string> directories_;
  std::vector<std::unique_ptr<File>> files_;
};

}  // namespace

Result<void> create_partition_directory(FileSystem& fs, const Disk& disk, const TopicPartition& id,
                                        Incarnation incarnation,
                                        std::span<const seglog::NewFile> files) {
  const std::string topic = topic_path(disk, id.topic), partition = partition_path(disk, id);
  const auto topic_entry = fs.stat_link(topic);
  NARAD_TRY(const bool has_topics, exists(fs, parent_path(topic)));
  const bool with_topic =
      has_topics && !topic_entry && topic_entry.error().code() == Errc::not_found;
  if (!with_topic) {
    NARAD_TRY(make_topic_directory(fs, disk, id.topic, incarnation));
  }
  const std::string& target = with_topic ? topic : partition;

  // Every release empties this work directory when it starts.
  NARAD_TRY(const std::string work,
            work_directory(fs, disk.path, WorkKind::deleted, parent_path(target)));
  NARAD_TRY(const bool has_work, exists(fs, work));
  if (!has_work) {
    NARAD_TRY(make_directories(fs, work));
  }
  // The rename has a source directory of its own, which no other thread syncs. With a shared one,
  // btrfs has logged both names of the new directory, and did not mount after a power failure.
  const std::string source =
      join_path(work, cat("@new-", to_hex16(xxh3(as_bytes(id.topic), 0)), '-', id.partition));
  const std::string aside = join_path(source, "new");
  NARAD_TRY(const bool is_left_over, exists(fs, source));
  if (is_left_over) {
    NARAD_TRY(remove_tree(fs, source));  // Proof: an earlier call made it, without records.
  }

  const auto build = [&]() -> Result<void> {
    NARAD_TRY(fs.mkdir(source));
    NewTree tree(fs);
    NARAD_TRY(tree.add_directory(aside));
    const std::string inner = aside + partition.substr(target.size());
    if (with_topic) {
      NARAD_TRY(tree.add_file(join_path(aside, kIncarnationName),
                              as_bytes(incarnation_file_text(incarnation))));
      NARAD_TRY(fs.open(join_path(aside, kUnfinishedTopicName), OpenMode::create_new));
      NARAD_TRY(tree.add_directory(inner));
    }
    for (const seglog::NewFile& file : files) {
      NARAD_TRY(tree.add_file(join_path(inner, file.name), file.content));
    }
    NARAD_TRY(tree.sync());
    return fs.rename(aside, target);
  };
  if (auto built = build(); !built) {
    (void)remove_tree(fs, source);  // Proof: made above, without records.
    return built;
  }
  NARAD_TRY(with_topic ? finish_topic_directory(fs, topic) : fs.sync_dir(topic));
  NARAD_TRY(fs.sync_dir(source));
  (void)fs.rmdir(source);  // Proof: it is empty. If it stays, the next start removes it.
  return ok();
}

}  // namespace narad::datadir
