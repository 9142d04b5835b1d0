#pragma once
// GenerationStore manages a directory of SQLite databases that are replaced by new copies under new
// names. A copy is never renamed over a database, because SQLite would apply the old `-wal` file
// beside it to the copy and corrupt it. The directory holds:
//
//   CURRENT        which generation of each name is live: text with a checksum, replaced atomically
//   <name>.<generation>.db, and SQLite's own files beside it
//   CLEAN          the last process closed everything durably; removed before the first write
//
// After an unclean stop (kill -9, a failed sync), a database file may show data that is only in the
// page cache. The first open therefore copies it to the next generation, syncs the copy and the
// directory, writes CURRENT, and only then deletes the old files. No data is trusted before that.
//
// Every call blocks; use it from one job at a time. The caller must hold a lock that keeps other
// processes out of the directory.
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/sqlite/database.h"

namespace narad::sqlite {

// Parses a CURRENT file. Returns the live generation of each name, or nothing if it is damaged.
std::optional<std::map<std::string, std::uint64_t, std::less<>>> decode_current(
    std::string_view text);
// The inverse of decode_current().
std::string encode_current(const std::map<std::string, std::uint64_t, std::less<>>& live);

class GenerationStore {
 public:
  // Reads CURRENT, or starts an empty store in an existing directory without databases. Removes
  // database files that belong to no live generation. Returns data_loss and changes nothing if
  // CURRENT is damaged, or is missing although databases exist. `names` are lower-case words.
  static Result<GenerationStore> open(FileSystem& fs, std::string directory,
                                      std::vector<std::string> names);

  // Whether a completely created database of this name is live.
  bool has(std::string_view name) const;
  // The last process did not close with close_clean(). False for an empty store.
  bool unclean() const { return unclean_; }
  // 0: none yet.
  std::uint64_t generation(std::string_view name) const;
  // REQUIRES: has(name).
  std::string path(std::string_view name) const;

  // Opens the live database; after an unclean stop, a fresh copy of it. An error means that it must
  // not be used. REQUIRES: has(name). `options.open_as` is ignored.
  Result<Database> open_database(std::string_view name, Options options);
  // Creates a database, calls `fill` for its schema and first rows, makes it durable, and then
  // makes it the live one of that name. REQUIRES: a caller that replaces a live database has proof
  // that it may be discarded, and states it in a comment at the call.
  template <class Fill>
  Result<Database> create_database(std::string_view name, Options options, Fill fill) {
    NARAD_TRY(Database fresh, begin_generation(name, options));
    NARAD_TRY(fill(fresh));
    NARAD_TRY(install(name, fresh));
    return fresh;
  }
  // Copies the live database to a fresh file and makes that one live.
  Result<Database> copy_database(std::string_view name, Database live, Options options);

  // Checkpoints and closes the databases, then writes the CLEAN mark. After an error the next start
  // is unclean. REQUIRES: `databases` are all open databases of this store, and none is in a
  // transaction.
  Result<void> close_clean(std::vector<Database> databases);

 private:
  GenerationStore(FileSystem& fs, std::string directory, std::vector<std::string> names);
  Result<void> load();
  Result<void> sweep();
  Result<void> write_current(const std::map<std::string, std::uint64_t, std::less<>>& next);
  Result<void> remove_clean_mark();
  Result<void> remove_files(const std::string& database_path);
  Result<Database> begin_generation(std::string_view name, Options options);
  Result<void> install(std::string_view name, Database& fresh);
  std::string path_of(std::string_view name, std::uint64_t generation) const;

  FileSystem* fs_;
  std::string directory_;
  std::vector<std::string> names_;
  std::map<std::string, std::uint64_t, std::less<>> live_;
  std::map<std::string, bool, std::less<>> trusted_;  // copied, or never in doubt
  bool unclean_ = false;
  bool clean_mark_ = false;
};

}  // namespace narad::sqlite
