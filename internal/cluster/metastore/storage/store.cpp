#include "internal/cluster/metastore/storage/store.h"

#include <optional>

#include "internal/cluster/metastore/codec.h"
#include "internal/cluster/metastore/plan_rows.h"
#include "internal/cluster/metastore/storage/stored_state.h"
#include "internal/cluster/raftnode/damage_advice.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/sqlite/generation_store.h"

namespace narad::metastore {
namespace {

constexpr std::string_view kName = kStateName;
// PRAGMA user_version. Format 1 had the log of a lone voter in a table of its own.
constexpr std::int64_t kFormatVersion = 2;
constexpr std::int64_t kFormatWithLog = 1;
// The same tables once the feature level has been raised, so that release 0.1.0 refuses them.
constexpr std::int64_t kFormatWithLevel = 3;
// Not synced commit by commit: what is missing after a power cut is applied again from the log.
constexpr sqlite::Options kOptions{sqlite::OpenAs::create, sqlite::Synchronous::normal, 1000};

// Rows are the JSON of codec.h. `summary` holds one row; everything else is keyed as in the state.
constexpr const char* kSchema = R"(
  CREATE TABLE summary(id INTEGER PRIMARY KEY CHECK (id = 1), doc TEXT NOT NULL);
  CREATE TABLE topic(name TEXT PRIMARY KEY, doc TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE assignment(topic TEXT, partition INTEGER, doc TEXT NOT NULL,
                          PRIMARY KEY(topic, partition)) WITHOUT ROWID;
  CREATE TABLE topic_schema(topic TEXT, version INTEGER, doc TEXT NOT NULL,
                            PRIMARY KEY(topic, version)) WITHOUT ROWID;
  CREATE TABLE member(id TEXT PRIMARY KEY, doc TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE tombstone(id TEXT PRIMARY KEY, doc TEXT NOT NULL) WITHOUT ROWID;
  PRAGMA user_version = 2;
)";
// Tables that came later; made when a store without them is opened.
constexpr const char* kLaterTables = R"(
  CREATE TABLE IF NOT EXISTS deleted_topic(id TEXT PRIMARY KEY, doc TEXT NOT NULL)
      WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS user(name TEXT PRIMARY KEY, doc TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS move(id TEXT PRIMARY KEY, doc TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS plan(id TEXT PRIMARY KEY, doc TEXT NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS plan_part(id TEXT PRIMARY KEY, doc TEXT NOT NULL) WITHOUT ROWID;
)";
// Made with its first row, which needs feature level 13.
constexpr const char* kDeletionTable =
    "CREATE TABLE IF NOT EXISTS deletion(id TEXT PRIMARY KEY, doc TEXT NOT NULL) WITHOUT ROWID";

// A statement that is prepared when it is first run, since most processes need only a few of them.
class Lazy {
 public:
  Lazy(sqlite::Database& db, const char* sql) : db_(db), sql_(sql) {}
  template <class... Args>
  Result<void> run(const Args&... args) {
    if (!statement_) {
      NARAD_TRY(auto prepared, db_.prepare(sql_));
      statement_.emplace(std::move(prepared));
    }
    return statement_->run(args...);
  }

 private:
  sqlite::Database& db_;
  const char* sql_;
  std::optional<sqlite::Statement> statement_;
};

// Every statement of a commit. REQUIRES: destroyed before the database, which must not be moved.
struct Statements {
  explicit Statements(sqlite::Database& database) : db(database) {}
  sqlite::Database& db;
  Lazy summary{db, "INSERT OR REPLACE INTO summary VALUES(1, ?1)"};
  Lazy topic{db, "INSERT OR REPLACE INTO topic VALUES(?1, ?2)"};
  Lazy assignment{db, "INSERT OR REPLACE INTO assignment VALUES(?1, ?2, ?3)"};
  Lazy schema{db, "INSERT OR REPLACE INTO topic_schema VALUES(?1, ?2, ?3)"};
  Lazy member{db, "INSERT OR REPLACE INTO member VALUES(?1, ?2)"};
  Lazy tombstone{db, "INSERT OR REPLACE INTO tombstone VALUES(?1, ?2)"};
  Lazy drop_topic{db, "DELETE FROM topic WHERE name = ?1"};
  Lazy drop_assignments{db, "DELETE FROM assignment WHERE topic = ?1"};
  Lazy drop_schemas{db, "DELETE FROM topic_schema WHERE topic = ?1"};
  Lazy drop_member{db, "DELETE FROM member WHERE id = ?1"};
  Lazy drop_tombstone{db, "DELETE FROM tombstone WHERE id = ?1"};
  Lazy deleted{db, "INSERT OR REPLACE INTO deleted_topic VALUES(?1, ?2)"};
  Lazy drop_deleted{db, "DELETE FROM deleted_topic WHERE id = ?1"};
  Lazy user{db, "INSERT OR REPLACE INTO user VALUES(?1, ?2)"};
  Lazy drop_user{db, "DELETE FROM user WHERE name = ?1"};
  Lazy move{db, "INSERT OR REPLACE INTO move VALUES(?1, ?2)"};
  Lazy drop_move{db, "DELETE FROM move WHERE id = ?1"};
  Lazy plan{db, "INSERT OR REPLACE INTO plan VALUES(?1, ?2)"};
  Lazy drop_plan{db, "DELETE FROM plan WHERE id = ?1"};
  Lazy plan_part{db, "INSERT OR REPLACE INTO plan_part VALUES(?1, ?2)"};
  Lazy drop_plan_part{db, "DELETE FROM plan_part WHERE id = ?1"};
  Lazy deletion{db, "INSERT OR REPLACE INTO deletion VALUES(?1, ?2)"};
  Lazy drop_deletion{db, "DELETE FROM deletion WHERE id = ?1"};
};

// The error for a damaged file: its path, the damage and the recovery steps.
Error damaged(const std::string& path, const Error& why) {
  return Error(Errc::data_loss,
               cat("metastore: ", path, " is damaged: ", why.text(), ". ",
                   raftnode::damage_advice(parent_path(parent_path(path)))),
               why.os_errno());
}

Result<std::int64_t> read_version(sqlite::Database& db) {
  NARAD_TRY(auto version, db.query_int64("PRAGMA user_version"));
  if (version >= kFormatWithLog && version <= kFormatWithLevel) return version;
  return Error(Errc::internal,
               cat("metastore: ", db.path(), " has format ", version, "; this release reads ",
                   kFormatWithLevel, ". Nothing was changed. Start the release that wrote it"));
}

Error inconsistent(std::string text) { return Error(Errc::data_loss, std::move(text)); }

// A database that is opened read-only may lack the tables of kLaterTables.
Result<bool> has_table(sqlite::Database& db, std::string_view name) {
  NARAD_TRY(auto rows, db.prepare("SELECT 1 FROM sqlite_master WHERE name = ?1"));
  return rows.bind(1, name).step();
}

Result<void> load_summary(sqlite::Database& db, State& state) {
  NARAD_TRY(auto rows, db.prepare("SELECT doc FROM summary"));
  NARAD_TRY(bool found, rows.step());
  if (!found) return inconsistent("the summary row is missing");
  NARAD_TRY(decode_summary(rows.text(0), state));
  return ok();
}

Result<void> load_topics(sqlite::Database& db, State& state) {
  NARAD_TRY(auto topics, db.prepare("SELECT name, doc FROM topic ORDER BY name"));
  NARAD_TRY(auto assignments, db.prepare("SELECT partition, doc FROM assignment WHERE topic = ?1 "
                                         "ORDER BY partition"));
  NARAD_TRY(auto schemas, db.prepare("SELECT version, doc FROM topic_schema WHERE topic = ?1 "
                                     "ORDER BY version"));
  std::uint64_t assignments_seen = 0, schemas_seen = 0;
  for (;;) {
    NARAD_TRY(bool more, topics.step());
    if (!more) break;
    NARAD_TRY(auto decoded, decode_topic(topics.text(1)));
    if (decoded.topic.name != topics.text(0)) {
      return inconsistent(cat("topic ", topics.text(0), " holds the row of ", decoded.topic.name));
    }
    TopicRow row;
    row.topic = std::move(decoded.topic);
    row.changed_at = decoded.changed_at;
    assignments.reset();
    assignments.bind(1, row.topic.name);
    for (;;) {
      NARAD_TRY(bool next, assignments.step());
      if (!next) break;
      if (assignments.uint64(0) != row.assignments.size()) break;  // a gap: found out below
      NARAD_TRY(auto assignment, decode_assignment(assignments.text(1)));
      row.assignments.push_back(std::move(assignment));
    }
    if (row.assignments.size() != row.topic.partitions) {
      return inconsistent(cat("topic ", row.topic.name, " has ", row.topic.partitions,
                              " partitions, but assignments for the first ",
                              row.assignments.size()));
    }
    schemas.reset();
    schemas.bind(1, row.topic.name);
    for (;;) {
      NARAD_TRY(bool next, schemas.step());
      if (!next) break;
      NARAD_TRY(auto schema, decode_schema(schemas.text(1)));
      if (schema.version != row.schemas.size() + 1) {
        return inconsistent(
            cat("topic ", row.topic.name, " lacks a schema version before ", schema.version));
      }
      row.schemas.push_back(std::make_shared<const SchemaVersion>(std::move(schema)));
    }
    assignments_seen += row.assignments.size();
    schemas_seen += row.schemas.size();
    state.topics.put(std::make_shared<const TopicRow>(std::move(row)));
  }
  NARAD_TRY(auto assignment_rows, db.query_int64("SELECT count(*) FROM assignment"));
  NARAD_TRY(auto schema_rows, db.query_int64("SELECT count(*) FROM topic_schema"));
  if (static_cast<std::uint64_t>(assignment_rows) != assignments_seen ||
      static_cast<std::uint64_t>(schema_rows) != schemas_seen) {
    return inconsistent("there are assignments or schemas without their topic");
  }
  return ok();
}

Result<void> load_members(sqlite::Database& db, State& state) {
  NARAD_TRY(auto members, db.prepare("SELECT doc FROM member ORDER BY id"));
  for (;;) {
    NARAD_TRY(bool more, members.step());
    if (!more) break;
    NARAD_TRY(auto member, decode_member(members.text(0)));
    state.members.put(std::make_shared<const Member>(std::move(member)));
  }
  NARAD_TRY(auto tombstones, db.prepare("SELECT doc FROM tombstone ORDER BY id"));
  for (;;) {
    NARAD_TRY(bool more, tombstones.step());
    if (!more) break;
    NARAD_TRY(auto tombstone, decode_tombstone(tombstones.text(0)));
    state.tombstones.put(std::make_shared<const Tombstone>(std::move(tombstone)));
  }
  return ok();
}

Result<void> load_deleted(sqlite::Database& db, State& state) {
  NARAD_TRY(auto deleted, db.prepare("SELECT doc FROM deleted_topic ORDER BY id"));
  for (;;) {
    NARAD_TRY(bool more, deleted.step());
    if (!more) break;
    NARAD_TRY(auto topic, decode_deleted_topic(deleted.text(0)));
    state.deleted.put(std::make_shared<const DeletedTopic>(std::move(topic)));
  }
  return ok();
}

Result<void> load_users(sqlite::Database& db, State& state) {
  NARAD_TRY(auto users, db.prepare("SELECT name, doc FROM user ORDER BY name"));
  for (;;) {
    NARAD_TRY(bool more, users.step());
    if (!more) return ok();
    NARAD_TRY(auto user, decode_user(users.text(1)));
    if (user.username != users.text(0)) {
      return inconsistent(cat("user ", users.text(0), " holds the row of ", user.username));
    }
    state.users.put(std::make_shared<const User>(std::move(user)));
  }
}

Result<void> load_moves(sqlite::Database& db, State& state) {
  NARAD_TRY(auto moves, db.prepare("SELECT id, doc FROM move ORDER BY id"));
  for (;;) {
    NARAD_TRY(bool more, moves.step());
    if (!more) return ok();
    NARAD_TRY(auto move, decode_move(moves.text(1)));
    if (move.id != moves.text(0)) {
      return inconsistent(cat("move ", moves.text(0), " holds the row of ", move.id));
    }
    state.moves.put(std::make_shared<const MoveRecord>(std::move(move)));
  }
}

// Loads the rows that `query` selects as (key, document).
template <class Row, class Rows>
Result<void> load_keyed(sqlite::Database& db, const char* query,
                        Result<Row> (*decode)(std::string_view), Rows& out) {
  NARAD_TRY(auto rows, db.prepare(query));
  for (;;) {
    NARAD_TRY(bool more, rows.step());
    if (!more) return ok();
    NARAD_TRY(auto row, decode(rows.text(1)));
    if (row.key() != rows.text(0)) {
      return inconsistent(cat("key ", rows.text(0), " holds the row of ", row.key()));
    }
    out.put(std::make_shared<const Row>(std::move(row)));
  }
}

Result<void> load_plans(sqlite::Database& db, State& state) {
  return load_keyed(db, "SELECT id, doc FROM plan ORDER BY id", decode_plan, state.plans);
}

Result<void> load_plan_parts(sqlite::Database& db, State& state) {
  return load_keyed(db, "SELECT id, doc FROM plan_part ORDER BY id", decode_plan_part,
                    state.plan_parts);
}

Result<void> load_deletions(sqlite::Database& db, State& state) {
  return load_keyed(db, "SELECT id, doc FROM deletion ORDER BY id", decode_deletion,
                    state.deletions);
}

Result<State> load(sqlite::Database& db, std::int64_t version) {
  State state;
  NARAD_TRY(load_summary(db, state));
  NARAD_TRY(load_topics(db, state));
  NARAD_TRY(load_members(db, state));
  for (const auto& [table, load_rows] :
       {std::pair("deleted_topic", &load_deleted), std::pair("user", &load_users),
        std::pair("move", &load_moves), std::pair("plan", &load_plans),
        std::pair("plan_part", &load_plan_parts), std::pair("deletion", &load_deletions)}) {
    NARAD_TRY(const bool there, has_table(db, table));
    if (!there) continue;
    NARAD_TRY(load_rows(db, state));
  }
  if (version != kFormatWithLog) return state;
  NARAD_TRY(auto last, db.query_int64("SELECT coalesce(max(idx), 0) FROM log"));
  if (static_cast<std::uint64_t>(last) != state.applied.value()) {
    return inconsistent(cat("the log ends at entry ", last, ", the rows at entry ", state.applied));
  }
  return state;
}

Result<void> write_topic(Statements& sql, const TopicRow* before, const TopicRow* after) {
  const std::string& name = after != nullptr ? after->topic.name : before->topic.name;
  // A new incarnation of the topic shares no rows with the previous one.
  if (before != nullptr && after != nullptr &&
      before->topic.incarnation != after->topic.incarnation) {
    NARAD_TRY(sql.drop_assignments.run(name));
    NARAD_TRY(sql.drop_schemas.run(name));
    before = nullptr;
  }
  if (after == nullptr) {
    // Proof: a committed entry deleted the topic.
    NARAD_TRY(sql.drop_topic.run(name));
    NARAD_TRY(sql.drop_assignments.run(name));
    NARAD_TRY(sql.drop_schemas.run(name));
    return ok();
  }
  NARAD_TRY(sql.topic.run(name, encode_topic(after->topic, after->changed_at)));
  for (std::size_t p = 0; p < after->assignments.size(); ++p) {
    if (before != nullptr && p < before->assignments.size() &&
        before->assignments[p] == after->assignments[p]) {
      continue;
    }
    NARAD_TRY(sql.assignment.run(name, static_cast<std::uint64_t>(p),
                                 encode_assignment(after->assignments[p])));
  }
  // Versions are only ever added.
  const std::size_t known = before != nullptr ? before->schemas.size() : 0;
  for (std::size_t i = known; i < after->schemas.size(); ++i) {
    NARAD_TRY(sql.schema.run(name, after->schemas[i]->version, encode_schema(*after->schemas[i])));
  }
  return ok();
}

Result<void> write_difference(Statements& sql, const State& before, const State& after) {
  std::optional<Error> failure;
  const auto note = [&](Result<void> r) {
    if (!r && !failure) failure.emplace(r.error());
  };
  before.topics.diff(after.topics, [&](const TopicRow* a, const TopicRow* b) {
    if (!failure) note(write_topic(sql, a, b));
  });
  before.members.diff(after.members, [&](const Member* a, const Member* b) {
    if (failure) return;
    note(b != nullptr ? sql.member.run(b->id, encode_member(*b)) : sql.drop_member.run(a->id));
  });
  before.tombstones.diff(after.tombstones, [&](const Tombstone* a, const Tombstone* b) {
    if (failure) return;
    note(b != nullptr ? sql.tombstone.run(b->id, encode_tombstone(*b))
                      : sql.drop_tombstone.run(a->id));
  });
  before.deleted.diff(after.deleted, [&](const DeletedTopic* a, const DeletedTopic* b) {
    if (failure) return;
    note(b != nullptr ? sql.deleted.run(b->id, encode_deleted_topic(*b))
                      : sql.drop_deleted.run(a->id));
  });
  before.users.diff(after.users, [&](const User* a, const User* b) {
    if (failure) return;
    note(b != nullptr ? sql.user.run(b->username, encode_user(*b))
                      : sql.drop_user.run(a->username));
  });
  before.moves.diff(after.moves, [&](const MoveRecord* a, const MoveRecord* b) {
    if (failure) return;
    note(b != nullptr ? sql.move.run(b->id, encode_move(*b)) : sql.drop_move.run(a->id));
  });
  before.plans.diff(after.plans, [&](const PlanRow* a, const PlanRow* b) {
    if (failure) return;
    note(b != nullptr ? sql.plan.run(b->row_key, encode_plan(*b)) : sql.drop_plan.run(a->row_key));
  });
  before.plan_parts.diff(after.plan_parts, [&](const PlanPart* a, const PlanPart* b) {
    if (failure) return;
    note(b != nullptr ? sql.plan_part.run(b->row_key, encode_plan_part(*b))
                      : sql.drop_plan_part.run(a->row_key));
  });
  if (!failure && before.deletions.rows().empty() && !after.deletions.rows().empty())
    note(sql.db.exec(kDeletionTable));
  before.deletions.rows().diff(after.deletions.rows(), [&](const Deletion* a, const Deletion* b) {
    if (failure) return;
    note(b != nullptr ? sql.deletion.run(b->id, encode_deletion(*b))
                      : sql.drop_deletion.run(a->id));
  });
  if (failure) return *failure;
  if (after.feature_level != before.feature_level) {
    NARAD_TRY(sql.db.exec(cat("PRAGMA user_version = ", kFormatWithLevel)));
  }
  return sql.summary.run(encode_summary(after));
}

}  // namespace

struct Store::Impl {
  std::shared_ptr<sqlite::GenerationStore> generations;
  sqlite::Database db;
  std::optional<Statements> sql;

  Impl(std::shared_ptr<sqlite::GenerationStore> g, sqlite::Database d)
      : generations(std::move(g)), db(std::move(d)) {}
};

Store::Store(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Store::~Store() = default;

namespace {

// Durably creates a new database that holds `state`, and makes it the live one.
Result<sqlite::Database> make_database(sqlite::GenerationStore& generations, const State& state) {
  return generations.create_database(kName, kOptions, [&](sqlite::Database& fresh) -> Result<void> {
    NARAD_TRY(auto transaction, sqlite::Transaction::begin(fresh));
    NARAD_TRY(fresh.exec(kSchema));
    NARAD_TRY(fresh.exec(kLaterTables));
    Statements sql(fresh);
    NARAD_TRY(write_difference(sql, State{}, state));
    return transaction.commit();
  });
}

}  // namespace

Result<std::unique_ptr<Store>> Store::create(std::shared_ptr<sqlite::GenerationStore> generations,
                                             const State& state) {
  NARAD_TRY(auto db, make_database(*generations, state));
  auto impl = std::make_unique<Impl>(std::move(generations), std::move(db));
  impl->sql.emplace(impl->db);
  return std::unique_ptr<Store>(new Store(std::move(impl)));
}

Result<Store::Opened> Store::open(std::shared_ptr<sqlite::GenerationStore> generations) {
  const std::string path = generations->path(kName);
  const auto explain = [&](const Error& e) {
    return e.code() == Errc::data_loss ? damaged(path, e) : e.with_context("metastore");
  };
  auto db = generations->open_database(kName, kOptions);
  if (!db) return explain(db.error());
  if (auto sound = db.value().quick_check(); !sound) return explain(sound.error());
  NARAD_TRY(auto version, read_version(db.value()));
  if (auto made = db.value().exec(kLaterTables); !made) return explain(made.error());
  auto state = load(db.value(), version);
  if (!state) return explain(state.error());
  auto impl = std::make_unique<Impl>(std::move(generations), std::move(db.value()));
  impl->sql.emplace(impl->db);
  return Opened{std::unique_ptr<Store>(new Store(std::move(impl))), std::move(state.value()),
                version == kFormatWithLog};
}

Result<StoredState> read_stored_state(FileSystem& fs, const std::string& path) {
  sqlite::Options options;
  options.open_as = sqlite::OpenAs::read_only;
  NARAD_TRY(auto db, sqlite::Database::open(fs, path, options));
  NARAD_TRY(db.quick_check());
  NARAD_TRY(const bool filled, has_table(db, "summary"));
  if (!filled) return inconsistent("it holds no state");
  NARAD_TRY(auto version, read_version(db));
  NARAD_TRY(State state, load(db, version));
  return StoredState{std::move(state), version == kFormatWithLog};
}

Result<void> Store::commit(const State& before, const State& after) {
  NARAD_ASSERT(after.applied >= before.applied);
  NARAD_TRY(auto transaction, sqlite::Transaction::begin(impl_->db));
  NARAD_TRY(write_difference(*impl_->sql, before, after));
  return transaction.commit();
}

Result<void> Store::checkpoint() { return impl_->db.checkpoint(); }

Result<void> Store::drop_old_log() {
  {
    NARAD_TRY(auto transaction, sqlite::Transaction::begin(impl_->db));
    // Proof: the rows hold what its entries did, and so does the first snapshot of the Raft log,
    // which is durable.
    NARAD_TRY(impl_->db.exec("DROP TABLE log"));
    NARAD_TRY(impl_->db.exec(cat("PRAGMA user_version = ", kFormatVersion)));
    NARAD_TRY(transaction.commit());
  }
  return impl_->db.checkpoint();
}

Result<void> Store::replace(const State& state) {
  // Proof that the old rows may be discarded: the caller has a later state, complete and verified.
  NARAD_TRY(auto db, make_database(*impl_->generations, state));
  impl_->sql.reset();
  impl_->db = std::move(db);
  impl_->sql.emplace(impl_->db);
  return ok();
}

bool Store::sync_failed() const { return impl_->db.sync_failed(); }

sqlite::Database Store::release() {
  impl_->sql.reset();
  return std::move(impl_->db);
}

}  // namespace narad::metastore
