#pragma once
// FsImage is the state of a simulated disk as plain data: the seen and durable views of every file
// and directory, the unsynced writes of each file, and the unsynced directory operations. It is
// internal to SimFs, whose clone() copies it.
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/sim/pages.h"
#include "pkg/sim/sim_fs.h"

namespace narad::sim {

inline constexpr std::uint64_t kRootInode = 1;

struct FsInode {
  struct Write {
    std::uint64_t offset = 0;
    Bytes bytes;
    bool resize = false;  // to `offset` bytes; no bytes
    bool torn = false;    // the power was cut during this write, so it cannot survive intact
  };

  std::uint64_t id = 0;
  bool directory = false;
  bool mount_point = false;
  std::string link;  // the target, if it is a symbolic link
  UnixMillis mtime{0}, durable_mtime{0};
  // A file.
  Pages seen, durable;
  bool unreadable = false;
  std::vector<Write> dirty;
  // A directory: name to inode id, ordered.
  std::map<std::string, std::uint64_t> names, durable_names;
  // References that keep the inode alive. An inode has at most one name in the seen view.
  bool linked = false;
  std::uint32_t durable_links = 0;
  std::uint32_t pending = 0;  // directory operations that mention it
  std::uint32_t opens = 0;
  const void* lock = nullptr;

  // Makes an unsynced write durable.
  void land(const Write& write);
};

// An unsynced directory operation. from_* is the name that it removes, and to_* is the name that it
// adds, possibly replacing another. A directory id of 0 means that the side is absent.
struct FsNameOp {
  std::uint64_t from_dir = 0, to_dir = 0, child = 0;
  std::uint64_t replaced_dir = 0;  // an (empty) directory that stops existing by this operation
  std::string from_name, to_name;
  bool from_synced = false, to_synced = false;
  bool moves_directory = false;
};

// The result of resolving a path.
struct FsPlace {
  std::uint64_t dir = 0;              // the parent directory; 0 for the root itself
  std::string name;                   // the last component
  std::uint64_t id = 0;               // the inode with that name, or 0
  std::vector<std::uint64_t> passed;  // the directories traversed, including `dir`
};

struct FsImage {
  std::map<std::uint64_t, FsInode> inodes;
  std::vector<FsNameOp> pending;
  std::uint64_t last_id = kRootInode;
  std::uint64_t used = 0;  // bytes of files that are linked or open
  bool has_links = false;  // if false, resolving a path skips a lookup per component

  FsImage();
  FsInode& at(std::uint64_t id);
  const FsInode* find(std::uint64_t id) const;
  // Creates an unsynced file or directory at `place`, which must be free.
  FsInode& create(const FsPlace& place, bool directory, UnixMillis now);
  // Removes the name, unsynced. REQUIRES: the name exists, and if it is a directory, it is empty.
  void unlink(const FsPlace& place, UnixMillis now);
  // REQUIRES: the rename is valid (SimFs::rename checks this).
  void move(const FsPlace& from, const FsPlace& to, UnixMillis now);
  void resize_seen(FsInode& inode, std::uint64_t size);
  void close(std::uint64_t id);  // releases one handle
  // Makes the operations on `dir` durable, along with the earlier ones that they depend on.
  void sync_names(std::uint64_t dir);
  void sync_all_names();
  // Applies a power cut: the first `keep` pending operations survive and the rest are undone.
  // Inodes that no durable name reaches are deleted.
  void cut_names(std::size_t keep);
  // Returns 0 or an errno. With `follow_last`, a symbolic link at the end of the path is followed.
  int resolve(std::string_view path, FsPlace& place, bool follow_last = true) const;
  // The volume of the directory that holds `place`: the inode of its mount point.
  std::uint64_t volume_of_parent(const FsPlace& place) const;

 private:
  int walk(std::string_view path, FsPlace& place, bool follow_last, int links_left) const;
  void reap(std::uint64_t id);
  void unlink_seen(FsInode& inode);
  void record(FsNameOp op);
  void forget(const FsNameOp& op);
  void erase_durable(std::uint64_t dir, const std::string& name);
  void apply(const FsNameOp& op);
};

}  // namespace narad::sim
