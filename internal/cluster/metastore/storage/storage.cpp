#include "internal/cluster/metastore/storage/storage.h"

#include "internal/cluster/metastore/storage/snapshot.h"
#include "internal/cluster/raftnode/damage_advice.h"
#include "pkg/base/text.h"
#include "pkg/sqlite/generation_store.h"

namespace narad::metastore {

using raftnode::kLogName;
using raftnode::LogStore;

namespace {

constexpr std::size_t kReadBytes = 256u << 10;

Error damage_error(const std::string& directory, const std::string& what) {
  return Error(Errc::data_loss,
               cat("metastore: ", what, ". ", raftnode::damage_advice(parent_path(directory))));
}

raft::Configuration only(const StorageOptions& o) {
  return raft::Configuration::make({{o.replica, o.node, raft::MemberRole::voter}}).value();
}

struct Opener {
  FileSystem& fs;
  const std::string& directory;
  const StorageOptions& options;
  Storage out;

  Result<Storage> open();
  Result<void> make_log();
  Result<void> open_log();
  Result<void> open_state();
  Result<void> state_from_log();
  Result<void> quarantine_state();
  Result<void> migrate();
};

Result<Storage> Opener::open() {
  NARAD_TRY(make_directories(fs, directory));
  auto generations = sqlite::GenerationStore::open(
      fs, directory, {std::string(kLogName), std::string(kStateName)});
  if (!generations) {
    if (generations.error().code() != Errc::data_loss) return generations.error();
    return damage_error(directory, generations.error().text());
  }
  out.generations = std::make_shared<sqlite::GenerationStore>(std::move(generations.value()));
  const bool has_state = out.generations->has(kStateName);
  if (!out.generations->has(kLogName) && has_state) {
    NARAD_TRY(migrate());
  } else {
    if (out.generations->has(kLogName)) {
      NARAD_TRY(open_log());
    } else {
      NARAD_TRY(make_log());
    }
    if (has_state) {
      NARAD_TRY(open_state());
    } else {
      NARAD_TRY(state_from_log());
    }
  }
  NARAD_TRY(out.start, out.log->recover(out.state.applied));
  const bool belongs_to_nothing = out.start.snapshot.configuration.empty() &&
                                  out.start.entries.empty() &&
                                  out.start.hard_state == raft::HardState();
  if (options.bootstrap_alone && belongs_to_nothing) {
    StorageOptions self = options;
    self.replica = out.log->replica();
    NARAD_TRY(out.log->bootstrap(only(self)));
    NARAD_TRY(out.start, out.log->recover(out.state.applied));
  }
  // Proof: no snapshot is being sent yet, and the log names this one as its latest.
  NARAD_TRY(out.log->remove_snapshots_but({out.start.snapshot}));
  return std::move(out);
}

// The log is created before the state, because a state without a log is taken for the format from
// before Raft.
Result<void> Opener::make_log() {
  LogStore::Creation creation;
  creation.replica = options.replica;
  creation.node = options.node;
  if (options.bootstrap_alone) creation.snapshot.configuration = only(options);
  NARAD_TRY(out.log, LogStore::create(fs, directory, out.generations, std::move(creation)));
  return ok();
}

Result<void> Opener::open_log() {
  NARAD_TRY(out.log, LogStore::open(fs, directory, out.generations, options.node));
  return ok();
}

Result<void> Opener::open_state() {
  auto opened = Store::open(out.generations);
  if (!opened) {
    if (opened.error().code() != Errc::data_loss) return opened.error();
    auto made = state_from_log();
    if (!made) return made.error().code() == Errc::data_loss ? opened.error() : made.error();
    out.repaired = opened.error().text();
    return ok();
  }
  out.store = std::move(opened.value().store);
  out.state = std::move(opened.value().state);
  // migrate() was interrupted after it created the Raft log; only its last step remains.
  if (opened.value().has_old_log) return out.store->drop_old_log();
  return ok();
}

// Creates the state database from the latest snapshot, or empty if there is none.
Result<void> Opener::state_from_log() {
  NARAD_TRY(auto stored, out.log->recover(RaftIndex(0)));
  State state;
  if (stored.snapshot.index > RaftIndex(0)) {
    NARAD_TRY(out.log->verify_snapshot(stored.snapshot));
    NARAD_TRY(state, read_snapshot_file(fs, out.log->path_of(stored.snapshot)));
    if (state.applied != stored.snapshot.index) {
      return damage_error(directory,
                          "the latest snapshot does not hold the state at its recorded index");
    }
  }
  NARAD_TRY(quarantine_state());
  // Proof that the live database, if any, may be replaced: it is damaged, it was quarantined, and
  // its contents are in the snapshot that was just verified and in the log after it.
  NARAD_TRY(out.store, Store::create(out.generations, state));
  out.state = std::move(state);
  return ok();
}

// Renames the damaged files to *.damaged, for inspection.
Result<void> Opener::quarantine_state() {
  if (!out.generations->has(kStateName)) return ok();
  const std::string path = out.generations->path(kStateName);
  for (std::string_view suffix : {"", "-wal"}) {
    auto moved = fs.rename(cat(path, suffix), cat(path, suffix, ".damaged"));
    if (!moved && moved.error().code() != Errc::not_found) return moved.error();
  }
  return fs.sync_dir(directory);
}

Result<void> Opener::migrate() {
  NARAD_TRY(auto opened, Store::open(out.generations));
  if (!opened.has_old_log) {
    return damage_error(
        directory,
        cat(directory, " holds a state database, but not the Raft log that ", "belongs with it"));
  }
  out.store = std::move(opened.store);
  out.state = std::move(opened.state);
  LogStore::Creation creation;
  creation.replica = options.replica;
  creation.node = options.node;
  creation.snapshot.index = out.state.applied;
  creation.snapshot.configuration = only(options);
  if (creation.snapshot.index > RaftIndex(0)) {
    creation.snapshot.term = raft::Term(1);
    creation.hard_state = {raft::Term(1), raft::ReplicaId(), creation.snapshot.index};
    const auto writer = [this](const raftnode::SnapshotSink& sink) {
      return write_snapshot(out.state, sink);
    };
    NARAD_TRY(creation.snapshot,
              LogStore::write_first_snapshot(fs, directory, creation.snapshot, writer));
  }
  // The log becomes live only when it is complete. Until then, a restart repeats the migration.
  NARAD_TRY(out.log, LogStore::create(fs, directory, out.generations, std::move(creation)));
  return out.store->drop_old_log();
}

}  // namespace

Result<Storage> open_storage(FileSystem& fs, const std::string& directory, StorageOptions options) {
  Opener opener{fs, directory, options, {}};
  return opener.open();
}

Result<void> close_storage(Storage& storage) {
  std::vector<sqlite::Database> open;
  open.push_back(storage.log->release());
  open.push_back(storage.store->release());
  return storage.generations->close_clean(std::move(open));
}

Result<State> read_snapshot_file(FileSystem& fs, const std::string& path) {
  NARAD_TRY(auto file, fs.open(path, OpenMode::read));
  NARAD_TRY(auto size, file->size());
  SnapshotReader reader;
  Bytes buffer(kReadBytes);
  for (std::uint64_t at = 0; at < size;) {
    const std::size_t want = std::min<std::uint64_t>(buffer.size(), size - at);
    NARAD_TRY(read_exact(*file, std::span(buffer).first(want), at));
    NARAD_TRY(reader.feed(ByteView(buffer).first(want)));
    at += want;
  }
  return reader.finish();
}

}  // namespace narad::metastore
