#include "internal/storage/datadir/misplaced.h"

#include <algorithm>
#include <optional>

#include "internal/storage/datadir/identity_file.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::datadir {
namespace {

constexpr std::uint64_t kIdentityBytesMax = 64 * 1024;

// Returns the node id in the directory's node.json, if that can be read.
std::optional<std::string> node_of(FileSystem& fs, const std::string& directory) {
  const auto file = read_file(fs, join_path(directory, kIdentityName), kIdentityBytesMax);
  if (!file) return std::nullopt;
  const auto identity = decode_identity(file.value());
  return identity ? std::optional(identity.value().node_id) : std::nullopt;
}

}  // namespace

bool is_first_disk(FileSystem& fs, const std::string& directory) {
  return std::ranges::any_of(
      std::initializer_list<const char*>{kIdentityName, kIngressName, kMetastoreName},
      [&](const char* name) { return fs.stat(join_path(directory, name)).has_value(); });
}

Result<void> check_not_swapped(FileSystem& fs, const DataDirOptions& options) {
  for (const std::string& path : options.more_dirs) {
    if (path == options.data_dir || !is_first_disk(fs, path)) continue;
    const std::optional<std::string> node = node_of(fs, path);
    if (node && !options.node_id.empty() && *node != options.node_id) continue;
    // Without a node id, only a data directory that is none itself shows which one is meant.
    if (!node && is_first_disk(fs, options.data_dir)) continue;
    std::vector<std::string> others = options.more_dirs;
    std::ranges::replace(others, path, options.data_dir);
    return Error(
        Errc::conflict,
        cat("the disks are swapped: the data directory of this node is at ", path,
            ", but storage.data_dir is ", options.data_dir, ". Mount the disk that is now at ",
            path, " at ", options.data_dir, " and the other way round, or set storage.data_dir to ",
            path, " and storage.data_dirs to ", joined(others, ","), ". Nothing was changed."));
  }
  return ok();
}

Result<void> check_not_additional(FileSystem& fs, const DataDirOptions& options) {
  if (is_first_disk(fs, options.data_dir) || !read_disk_id(fs, options.data_dir)) return ok();
  return Error(
      Errc::conflict,
      cat("storage.data_dir is ", options.data_dir,
          ", which is an additional disk: it has disk.id, but no node.json, ingress WAL or "
          "metastore. List it in storage.data_dirs, and set storage.data_dir to the directory that "
          "has node.json. If that directory is lost, give an empty one: a cluster member then "
          "takes this disk back, and on a single node narad fsck salvage reads its messages. "
          "Nothing was changed."));
}

std::string why_unlisted(FileSystem& fs, const Disk& disk, const std::string& repair) {
  if (is_first_disk(fs, disk.path)) {
    const std::optional<std::string> node = node_of(fs, disk.path);
    return cat(disk.path, " is not an additional disk, but a data directory",
               node ? cat(" of node ", *node) : "",
               ". If a node still needs it, take it out of storage.data_dirs. If it is this node's "
               "former data directory, move node.json, ingress and metastore out of it and restart "
               "the node, which then serves its partitions; narad fsck salvage --unacked reads the "
               "messages that are left in ingress");
  }
  return cat("disk.id in ", disk.path, " names disk ", disk.id,
             ", which node.json does not list. The node takes the disk back by itself if the "
             "metadata shows that it is its own. If it belongs to another node, return it there. "
             "Otherwise stop the node and run ",
             repair);
}

}  // namespace narad::datadir
