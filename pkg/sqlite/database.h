#pragma once
// A C++ wrapper around SQLite that returns Result values and does all file access through the Env's
// FileSystem interface.
//
// A Database is the only connection to its file. It uses exclusive locking and a write-ahead log
// without shared memory, and is not thread-safe. Every call blocks, so use it from one job at a
// time (pkg/env/blocking.h).
//
// Under Synchronous::full a commit is durable when it returns ok. Under normal it is durable after
// the next successful checkpoint(). Transactions are atomic in both modes.
//
// After a failed sync (sync_failed()) the file's contents cannot be trusted. The object refuses all
// further work, and its owner must end the process with kExitSyncFailed. The next start copies the
// file (generation_store.h).
//
// Errors: `unavailable` with os_errno for a full disk or an I/O failure; `data_loss` for a damaged
// file; `conflict` for a constraint violation; otherwise `internal`. The text includes the SQL and
// SQLite's message.
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "pkg/base/bytes.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"
#include "pkg/env/random.h"

struct sqlite3_stmt;

namespace narad::sqlite {

// Reseeds SQLite's process-wide random number generator from `random`. A node calls it once at
// start. A simulation must call it before each run to be deterministic.
void reseed_randomness(Random& random);

enum class Synchronous : std::uint8_t { normal, full };
enum class OpenAs : std::uint8_t { create, existing, read_only };

struct Options {
  OpenAs open_as = OpenAs::create;
  Synchronous synchronous = Synchronous::full;
  // A commit that leaves more than this many pages (4 KiB) in the write-ahead log checkpoints it.
  // With 0, only checkpoint() does.
  std::uint32_t checkpoint_pages = 1000;
};

class Statement;

class Database {
 public:
  // Returns not_found if the file is absent and `open_as` is not create. read_only never writes,
  // whatever state the files are in.
  static Result<Database> open(FileSystem& fs, const std::string& path, const Options& options);

  Database(Database&&) noexcept = default;
  Database& operator=(Database&&) noexcept = default;
  ~Database() = default;  // closes without a checkpoint

  // One or more statements without parameters; rows are ignored.
  Result<void> exec(const std::string& sql);
  // One statement, with ?1, ?2, … for parameters. It may outlive the Database object.
  Result<Statement> prepare(std::string_view sql);
  // The first column of the first row, for PRAGMAs and counts; `internal` if there is no row.
  Result<std::int64_t> query_int64(std::string_view sql);
  Result<std::string> query_text(std::string_view sql);

  // Copies the whole log into the database and empties the log. All earlier commits are durable
  // when it returns ok. REQUIRES: no transaction and no statement in mid-step.
  Result<void> checkpoint();
  // Checks the structure of the whole file. Returns data_loss with the findings if it is damaged.
  Result<void> quick_check();

  // Whether a sync of one of the files has failed since open().
  bool sync_failed() const;
  // Rows changed by the last statement that changed any.
  std::int64_t changes() const;
  bool in_transaction() const;
  const std::string& path() const;

 private:
  friend class Statement;
  struct Connection;
  explicit Database(std::shared_ptr<Connection> connection);
  std::shared_ptr<Connection> connection_;
};

// A prepared statement. Bound values are copied. Column views are valid until the next step(),
// reset() or run().
class Statement {
 public:
  Statement(Statement&& other) noexcept;
  Statement& operator=(Statement&& other) noexcept;
  ~Statement();

  // Parameters count from 1. The next step() reports a failure to bind.
  Statement& bind(int index, std::int64_t value);
  Statement& bind(int index, std::uint64_t value) {  // kept as the same 64 bits
    return bind(index, static_cast<std::int64_t>(value));
  }
  Statement& bind(int index, std::int32_t value) { return bind(index, std::int64_t{value}); }
  Statement& bind(int index, std::uint32_t value) { return bind(index, std::int64_t{value}); }
  Statement& bind(int index, bool value) { return bind(index, std::int64_t{value ? 1 : 0}); }
  Statement& bind(int index, std::string_view text);
  Statement& bind(int index, const char* text) { return bind(index, std::string_view(text)); }
  Statement& bind(int index, const std::string& text) {
    return bind(index, std::string_view(text));
  }
  Statement& bind(int index, ByteView blob);
  Statement& bind(int index, std::nullptr_t);
  template <class Tag, class Rep>
  Statement& bind(int index, StrongNumber<Tag, Rep> value) {
    return bind(index, value.value());
  }

  // Returns true for a row and false at the end. After false or an error, reset() before reuse.
  Result<bool> step();
  // Rewinds and forgets the bound values.
  void reset();
  // Resets, binds `args`, steps to the end and resets again. For statements that return no rows.
  template <class... Args>
  Result<void> run(const Args&... args) {
    reset();
    int index = 0;
    (bind(++index, args), ...);
    return finish();
  }

  // Columns of the current row count from 0; a NULL reads as 0 or empty.
  std::int64_t int64(int column) const;
  std::uint64_t uint64(int column) const { return static_cast<std::uint64_t>(int64(column)); }
  std::string_view text(int column) const;
  ByteView blob(int column) const;
  bool is_null(int column) const;

 private:
  friend class Database;
  Statement(std::shared_ptr<Database::Connection> connection, sqlite3_stmt* statement);
  Result<void> finish();
  std::shared_ptr<Database::Connection> connection_;
  sqlite3_stmt* statement_ = nullptr;
  int bind_code_ = 0;
};

// BEGIN IMMEDIATE … COMMIT. Destroyed without commit(), it rolls back.
class Transaction {
 public:
  static Result<Transaction> begin(Database& database);
  Transaction(Transaction&& other) noexcept : database_(std::exchange(other.database_, nullptr)) {}
  Transaction& operator=(Transaction&&) = delete;
  ~Transaction();
  // On an error the transaction was rolled back, except that after a failed sync
  // (Database::sync_failed) the next start may find it committed.
  Result<void> commit();

 private:
  explicit Transaction(Database& database) : database_(&database) {}
  Database* database_;
};

}  // namespace narad::sqlite
