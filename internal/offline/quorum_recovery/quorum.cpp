#include "internal/offline/quorum_recovery/quorum.h"

#include <algorithm>

#include "internal/cluster/metastore/storage/snapshot.h"
#include "internal/cluster/metastore/storage/storage.h"
#include "internal/cluster/metastore/storage/stored_state.h"
#include "internal/cluster/raftnode/stored_log.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/datadir/identity_file.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/sqlite/generation_store.h"

namespace narad::quorum_recovery {
namespace {

constexpr std::uint64_t kSmallFileBytesMax = 64u << 10;
constexpr std::size_t kCopyBytes = 256u << 10;
constexpr const char* kIncompleteName = "incomplete";

struct Replica {
  raft::StartState log;
  metastore::State state;
};

Result<metastore::State> state_of_snapshot(FileSystem& fs, const std::string& directory,
                                           const raft::SnapshotMeta& snapshot) {
  if (snapshot.index == RaftIndex(0)) return metastore::State();
  const std::string path = raftnode::snapshot_path(directory, snapshot);
  NARAD_TRY(raftnode::verify_snapshot_file(fs, path, snapshot));
  return metastore::read_snapshot_file(fs, path);
}

// Reads what the node would find in its metastore at its next start, without changing a file.
Result<Replica> read_replica(FileSystem& fs, const std::string& directory,
                             const std::string& node) {
  Replica replica;
  const std::string current_path = join_path(directory, "CURRENT");
  const auto current = read_file(fs, current_path, kSmallFileBytesMax);
  if (!current && current.error().code() == Errc::not_found) return replica;
  if (!current) return current.error();
  const auto live = sqlite::decode_current(as_chars(current.value()));
  if (!live) return Error(Errc::data_loss, cat(current_path, " is damaged"));
  const auto path_of = [&](std::string_view name) {
    const auto at = live->find(name);
    return at == live->end() ? "" : join_path(directory, cat(name, ".", at->second, ".db"));
  };
  const std::string log_path = path_of(raftnode::kLogName);
  if (log_path.empty()) return replica;
  auto log = raftnode::read_stored_log(fs, log_path);
  if (!log) return log.error().with_context(log_path);
  if (log.value().node != node) {
    return Error(Errc::conflict, cat(log_path, " belongs to node ", log.value().node,
                                     ", but node.json to node ", node));
  }
  replica.log = std::move(log.value().start);
  const std::string state_path = path_of(metastore::kStateName);
  auto stored = state_path.empty() ? Error(Errc::not_found, "no state database")
                                   : metastore::read_stored_state(fs, state_path);
  if (stored) {
    replica.state = std::move(stored.value().state);
  } else if (const Errc code = stored.error().code();
             code == Errc::data_loss || code == Errc::not_found) {
    NARAD_TRY(replica.state, state_of_snapshot(fs, directory, replica.log.snapshot));
  } else {
    return stored.error().with_context(state_path);
  }
  if (const auto& installing = log.value().installing;
      installing && replica.state.applied >= installing->index) {
    replica.log.snapshot = *installing;
    replica.log.log_base = installing->index;
    replica.log.log_base_term = installing->term;
    replica.log.entries.clear();
  }
  return replica;
}

Result<void> copy_file(FileSystem& fs, const std::string& from, const std::string& to) {
  NARAD_TRY(auto source, fs.open(from, OpenMode::read));
  NARAD_TRY(auto copy, fs.open(to, OpenMode::create_new));
  Bytes buffer(kCopyBytes);
  for (std::uint64_t at = 0;; at += buffer.size()) {
    NARAD_TRY(const std::size_t count, read_up_to(*source, buffer, at));
    NARAD_TRY(write_all(*copy, ByteView(buffer).first(count), at));
    if (count < buffer.size()) return copy->sync();
  }
}

// Durably copies node.json and the metastore to before-recovery/<name>[.N], and returns that path.
Result<std::string> keep_copy(FileSystem& fs, const std::string& data_dir,
                              const std::string& name) {
  const std::string parent = join_path(data_dir, datadir::kBeforeRecoveryName);
  const std::string incomplete = join_path(parent, kIncompleteName);
  NARAD_TRY(const bool left_over, exists(fs, incomplete));
  if (left_over) {
    // Proof: a recovery changes nothing until its copy has lost this name, so the originals exist.
    NARAD_TRY(remove_tree(fs, incomplete));
  }
  const std::string from = join_path(data_dir, datadir::kMetastoreName);
  const std::string to = join_path(incomplete, datadir::kMetastoreName);
  NARAD_TRY(make_directories(fs, parent));
  NARAD_TRY(make_directories(fs, to));
  NARAD_TRY(const auto files, fs.list(from));
  for (const std::string& file : files) {
    NARAD_TRY(const FileStat stat, fs.stat(join_path(from, file)));
    if (stat.is_directory) continue;
    NARAD_TRY(copy_file(fs, join_path(from, file), join_path(to, file)));
  }
  NARAD_TRY(copy_file(fs, join_path(data_dir, datadir::kIdentityName),
                      join_path(incomplete, datadir::kIdentityName)));
  NARAD_TRY(fs.sync_dir(to));
  NARAD_TRY(fs.sync_dir(incomplete));
  for (int n = 0;; ++n) {
    const std::string path = join_path(parent, n == 0 ? name : cat(name, ".", n));
    NARAD_TRY(const bool taken, exists(fs, path));
    if (taken) continue;
    NARAD_TRY(fs.rename(incomplete, path));
    NARAD_TRY(fs.sync_dir(parent));
    return path;
  }
}

Result<void> enter_epoch(FileSystem& fs, const std::string& data_dir, datadir::Identity identity,
                         const Recovered& recovered) {
  // The two ids differ if an earlier recovery was interrupted.
  for (const std::uint64_t id :
       {parse_hex16(recovered.plan.cluster_id).value_or(0), identity.cluster_id}) {
    auto& former = identity.former_clusters;
    if (id != 0 && std::ranges::find(former, id) == former.end()) former.push_back(id);
  }
  identity.cluster_id = 0;
  // `joined` keeps the node from bootstrapping again if it ever loses its metastore.
  const datadir::Adoption adoption{recovered.cluster_id, true, {}};
  NARAD_TRY(datadir::DataDir::adopt_cluster(fs, data_dir, std::move(identity), adoption));
  return ok();
}

// Replaces the log and the state in the way that a follower installs a snapshot, so that a crash
// leaves either both or neither replaced.
Result<void> install(FileSystem& fs, Random& random, const std::string& directory,
                     const std::string& node, const metastore::State& state) {
  const metastore::StorageOptions options{node, raft::ReplicaId(random.next() | 1)};
  NARAD_TRY(metastore::Storage storage, metastore::open_storage(fs, directory, options));
  raft::SnapshotMeta snapshot;
  snapshot.index = state.applied;
  snapshot.term = storage.start.hard_state.term.next();
  NARAD_TRY(snapshot.configuration,
            raft::Configuration::make({{storage.log->replica(), node, raft::MemberRole::voter}}));
  const auto writer = [&state](const raftnode::SnapshotSink& sink) {
    return metastore::write_snapshot(state, sink);
  };
  NARAD_TRY(snapshot, storage.log->write_snapshot(snapshot, writer));
  NARAD_TRY(storage.log->begin_install(snapshot));
  // Proof that the earlier state and log may go: keep_copy() has made a durable copy of both.
  NARAD_TRY(storage.store->replace(state));
  NARAD_TRY(storage.log->finish_install(snapshot));
  return metastore::close_storage(storage);
}

Error with_advice(const Error& error, std::string_view advice) {
  std::string_view text = error.text();
  if (text.ends_with('.')) text.remove_suffix(1);
  return Error(error.code(), cat(text, ". ", advice), error.os_errno());
}

Result<std::unique_ptr<File>> lock_data_dir(FileSystem& fs, const std::string& data_dir) {
  NARAD_TRY(const bool is_data_dir, exists(fs, join_path(data_dir, datadir::kIdentityName)));
  if (!is_data_dir) {
    return Error(Errc::not_found, cat(data_dir,
                                      " has no node.json, so it is not a data directory. "
                                      "Name the storage.data_dir of a surviving node"));
  }
  NARAD_TRY(auto lock, datadir::lock_disk(fs, data_dir, "narad recover quorum"));
  NARAD_TRY(datadir::check_no_repair_in_progress(fs, data_dir));
  return lock;
}

}  // namespace

Result<std::optional<Recovered>> recover_quorum(FileSystem& fs, Random& random,
                                                const QuorumRequest& request) {
  const std::string& data_dir = request.data_dir;
  NARAD_TRY(const auto lock, lock_data_dir(fs, data_dir));
  const std::string identity_path = join_path(data_dir, datadir::kIdentityName);
  NARAD_TRY(const Bytes content, read_file(fs, identity_path, kSmallFileBytesMax));
  NARAD_TRY(const datadir::Identity identity, datadir::parse_identity(identity_path, content));
  const std::string directory = join_path(data_dir, datadir::kMetastoreName);
  auto replica = read_replica(fs, directory, identity.node_id);
  if (!replica) {
    return with_advice(replica.error(),
                       cat("Nothing was changed. Recover another surviving node, or inspect this "
                           "one with: narad fsck --quick ",
                           shell_path(data_dir)));
  }
  metastore::State& state = replica.value().state;
  Recovered recovered;
  while (recovered.cluster_id == 0) recovered.cluster_id = random.next();
  NARAD_TRY(recovered.plan, plan_quorum_recovery(state, replica.value().log, identity.node_id,
                                                 recovered.cluster_id, request.now));
  if (request.confirm && !request.confirm(recovered.plan)) return std::nullopt;

  auto copy = keep_copy(fs, data_dir, recovered.plan.cluster_id);
  if (!copy) return with_advice(copy.error(), "The node is unchanged");
  recovered.backup = std::move(copy.value());
  // node.json comes first. The only voter must never run under the id of the former cluster.
  auto done = enter_epoch(fs, data_dir, identity, recovered);
  if (done) done = install(fs, random, directory, identity.node_id, state);
  if (!done) {
    return with_advice(done.error(),
                       "The recovery is incomplete: remove the cause and run the command again");
  }
  return std::optional(std::move(recovered));
}

}  // namespace narad::quorum_recovery
