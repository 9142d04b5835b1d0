#pragma once
// Vfs is a SQLite VFS (virtual file system) on top of the Env's FileSystem interface, for one
// Database. Internal to this directory.
//
// It implements version 1 of the interface, which has no shared memory. A write-ahead log therefore
// needs locking_mode=EXCLUSIVE, which suits one connection per file. It reports 512-byte sectors
// and no device guarantees, so SQLite assumes the worst. A database that is open for writing is
// locked against other programs. Sleeps do nothing and SQL sees the year 1970, so that nothing
// depends on a clock. Page checksums are added on write and verified on read (damage.h).
#include <sqlite3.h>

#include <optional>
#include <string>

#include "pkg/base/result.h"
#include "pkg/env/fs.h"

namespace narad::sqlite {

class Vfs {
 public:
  // Registers a VFS with a unique name for the database at `path`. With `read_only`, that file and
  // its log are never written (the target of VACUUM INTO may be). REQUIRES: `fs` outlives it, and
  // no connection does.
  Vfs(FileSystem& fs, std::string path, bool read_only);
  Vfs(const Vfs&) = delete;
  ~Vfs();

  const char* name() const { return name_.c_str(); }
  // The latest failure of a file call since clear_error(), for the text and errno behind SQLite's
  // code.
  const std::optional<Error>& error() const { return error_; }
  void clear_error() { error_.reset(); }
  // The first failed sync of a file or its directory. From then on every write and sync fails.
  const std::optional<Error>& sync_failure() const { return sync_failure_; }

 private:
  struct Handle;
  struct Calls;  // the C functions
  // Whether `path` is the read-only database or one of SQLite's files beside it.
  bool protects(std::string_view path) const;
  int fail(const Error& error, int code);
  int fail_sync(const Error& error, int code);

  FileSystem& fs_;
  std::string path_;
  bool read_only_;
  std::string name_;
  sqlite3_vfs vfs_{};
  const Handle* database_ = nullptr;  // of the file at `path_`, while it is open
  std::uint64_t temporaries_ = 0;
  std::optional<Error> error_;
  std::optional<Error> sync_failure_;
};

// The name prefix of temporary files. They are removed when SQLite closes them, so a leftover one
// belongs to a process that has ended.
inline constexpr std::string_view kTemporaryPrefix = "sqlite.tmp-";

}  // namespace narad::sqlite
