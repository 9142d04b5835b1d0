// Examines the metastore by starting it, as a node would, on a copy in memory. The files of a
// repaired metastore are built in memory too.
#include <algorithm>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/features.h"
#include "internal/cluster/metastore/storage/snapshot.h"
#include "internal/cluster/metastore/storage/storage.h"
#include "internal/cluster/metastore/storage/stored_state.h"
#include "internal/cluster/raftnode/stored_log.h"
#include "internal/offline/repair/memory_fs.h"
#include "internal/offline/repair/plan_parts.h"
#include "internal/offline/repair/read_disks.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/text.h"
#include "pkg/sqlite/generation_store.h"

namespace narad::repair {
namespace {

using metastore::kStateName;
using metastore::State;
using raftnode::kLogName;
using Generations = std::map<std::string, std::uint64_t, std::less<>>;

constexpr std::uint64_t kFileBytesMax = std::uint64_t{4} << 30;
constexpr std::string_view kCurrentName = "CURRENT";
constexpr std::string_view kDamagedSuffix = ".damaged";

// Returns the generations of the databases in a directory, if each name has exactly one. An
// unfinished copy never exists without the database that it was copied from.
std::optional<Generations> infer_generations(const std::vector<std::string>& files) {
  Generations found;
  for (const std::string_view file : files) {
    const std::size_t dot = file.find('.');
    if (!file.ends_with(".db") || dot == file.size() - 3) continue;
    const std::string_view name = file.substr(0, dot);
    const auto number = parse_number<std::uint64_t>(file.substr(dot + 1, file.size() - dot - 4));
    if (number.value_or(0) == 0 || (name != kLogName && name != kStateName)) continue;
    if (!found.emplace(name, *number).second) return std::nullopt;
  }
  return found;
}

bool has_peers(const raft::StartState& start) {
  std::size_t members = start.snapshot.configuration.members().size();
  for (const raft::Entry& entry : start.entries) {
    if (entry.kind != raft::EntryKind::configuration || entry.index <= start.snapshot.index)
      continue;
    const auto configuration = raft::Configuration::decode(*entry.payload);
    if (configuration) members = configuration.value().members().size();
  }
  return members > 1;
}

// Applies the rest of the log, committed or not. The stored commit index may lag, and a state that
// is older than the topic directories could give one the incarnation of a deleted topic.
void apply_rest(State& state, const raft::StartState& start) {
  for (const raft::Entry& entry : start.entries) {
    if (entry.index <= state.applied || entry.kind != raft::EntryKind::command) continue;
    (void)metastore::apply(state, entry.index, metastore::decode_command(as_chars(*entry.payload)));
  }
}

class MetastoreReader {
 public:
  MetastoreReader(FileSystem& fs, Survey& survey)
      : fs_(fs),
        survey_(survey),
        facts_(survey.metastore),
        directory_(join_path(survey.disks.front().path, datadir::kMetastoreName)) {}

  Result<void> run(Random& random) {
    NARAD_TRY(list());
    if (facts_.files.empty()) return ok();
    while (replica_ == raft::ReplicaId()) replica_ = raft::ReplicaId(random.next());
    facts_.health = Health::intact;
    facts_.stopped_cleanly = std::ranges::binary_search(facts_.files, "CLEAN");
    NARAD_TRY(read_current());
    if (live_) {
      NARAD_TRY(read_databases());
    }
    if (live_ && facts_.health != Health::newer) {
      NARAD_TRY(try_start());
    }
    if (const std::optional<std::string> node = sole_voter(survey_)) {
      MemoryFs rebuilt;
      NARAD_TRY(create_metastore(rebuilt, state_for_new_log(survey_, *node), *node));
      NARAD_TRY(facts_.new_log, changes_to(rebuilt));
    }
    return ok();
  }

 private:
  std::string path_of(std::string_view name) const { return join_path(directory_, name); }
  std::string database(std::string_view name) const {
    return path_of(cat(name, ".", live_->find(name)->second, ".db"));
  }

  Result<void> list() {
    NARAD_TRY(const auto names, list_if_present(fs_, directory_));
    for (const std::string& name : names) {
      NARAD_TRY(const FileStat stat, fs_.stat(path_of(name)));
      if (!stat.is_directory) facts_.files.push_back(name);
    }
    return ok();
  }

  void note_damage(std::string problem) {
    if (facts_.health == Health::intact) facts_.health = Health::damaged;
    if (facts_.problem.empty()) facts_.problem = std::move(problem);
  }

  // Records why the database at `path` cannot be used. Returns an error of the disk.
  Result<void> note_error(const std::string& path, const Error& error) {
    if (error.code() == Errc::not_found) {
      note_damage(cat(path, " is missing"));
    } else if (error.code() == Errc::data_loss) {
      note_damage(cat(path, " is damaged (", error.text(), ")"));
    } else if (error.os_errno() == 0) {
      facts_.health = Health::newer;
      facts_.problem = cat(path, " cannot be read by this release (", error.text(), ")");
    } else {
      return error;
    }
    return ok();
  }

  Result<void> read_current() {
    NARAD_TRY(const auto text, read_if_present(fs_, path_of(kCurrentName), kSmallFileBytesMax));
    if (text) live_ = sqlite::decode_current(as_chars(*text));
    if (live_) return ok();
    live_ = infer_generations(facts_.files);
    const bool no_database = live_ && live_->empty();
    if (no_database) live_.reset();
    if (no_database && !text) {
      facts_.health = Health::missing;
      return ok();
    }
    note_damage(cat(path_of(kCurrentName), text ? " is damaged" : " is missing"));
    current_inferred_ = true;
    return ok();
  }

  Result<void> read_databases() {
    std::optional<raft::StartState> log;
    if (live_->contains(kLogName)) {
      auto stored = raftnode::read_stored_log(fs_, database(kLogName));
      if (stored) {
        facts_.log_node = stored.value().node;
        facts_.log_has_peers = has_peers(stored.value().start);
        log = std::move(stored.value().start);
      } else {
        NARAD_TRY(note_error(database(kLogName), stored.error()));
        log_damaged_ = true;
      }
    }
    if (!live_->contains(kStateName)) return ok();
    auto stored = metastore::read_stored_state(fs_, database(kStateName));
    if (!stored) return note_error(database(kStateName), stored.error());
    const State& state = stored.value().state;
    if (auto supported = metastore::check_supported(state.feature_level); !supported) {
      facts_.health = Health::newer;
      facts_.problem = cat(database(kStateName), " has feature level ", state.feature_level);
    } else if (log && state.applied < log->snapshot.index) {
      note_damage(cat(database(kStateName), " is older than the latest snapshot"));
      state_stale_ = true;
    } else {
      facts_.state = state;
    }
    return ok();
  }

  // Starts a copy of the metastore. If that succeeds although something was damaged, the files that
  // it leaves are the repair.
  Result<void> try_start() {
    if (log_damaged_) return ok();
    MemoryFs copy;
    for (const std::string& name : facts_.files) {
      NARAD_TRY(Bytes content, read_file(fs_, path_of(name), kFileBytesMax));
      copy.put(path_of(name), std::move(content));
    }
    if (current_inferred_)
      copy.put(path_of(kCurrentName), to_bytes(sqlite::encode_current(*live_)));
    if (state_stale_) copy.put(database(kStateName), {});
    const std::string node = facts_.log_node.empty() ? "unknown" : facts_.log_node;
    auto opened = metastore::open_storage(copy, directory_, {node, replica_, false});
    if (!opened && opened.error().code() != Errc::data_loss) return opened.error();
    if (!opened) {
      note_damage(cat(directory_, " is incomplete"));
      return ok();
    }
    metastore::Storage& storage = opened.value();
    raft::Options options;
    options.self = storage.log->replica();
    options.node = node;
    if (auto core = raft::Core::create(options, storage.start); !core) {
      note_damage(cat(directory_, ": ", core.error().text()));
      return ok();
    }
    facts_.state = storage.state;
    apply_rest(*facts_.state, storage.start);
    if (facts_.health == Health::intact) return ok();
    const bool rebuilt = !storage.repaired.empty() || !live_->contains(kStateName);
    NARAD_TRY(metastore::close_storage(storage));
    NARAD_TRY(std::vector<Change> changes, changes_to(copy));
    facts_.keeping_log =
        Step{facts_.problem,
             rebuilt ? "rebuild the state database from the snapshot and the Raft log"
                     : "write it again, from the databases in the directory",
             {},
             std::move(changes)};
    return ok();
  }

  // Creates the metastore of a cluster whose only voter is `node`, with `state` as its snapshot.
  Result<void> create_metastore(MemoryFs& fs, const State& state, const std::string& node) const {
    NARAD_TRY(auto opened, sqlite::GenerationStore::open(
                               fs, directory_, {std::string(kLogName), std::string(kStateName)}));
    metastore::Storage storage;
    storage.generations = std::make_shared<sqlite::GenerationStore>(std::move(opened));
    raftnode::LogStore::Creation creation;
    creation.replica = replica_;
    creation.node = node;
    creation.hard_state = {raft::Term(1), raft::ReplicaId(), state.applied};
    creation.snapshot.index = state.applied;
    creation.snapshot.term = raft::Term(1);
    NARAD_TRY(creation.snapshot.configuration,
              raft::Configuration::make({{replica_, node, raft::MemberRole::voter}}));
    const auto writer = [&state](const raftnode::SnapshotSink& sink) {
      return metastore::write_snapshot(state, sink);
    };
    NARAD_TRY(creation.snapshot,
              raftnode::LogStore::write_first_snapshot(fs, directory_, creation.snapshot, writer));
    NARAD_TRY(storage.log,
              raftnode::LogStore::create(fs, directory_, storage.generations, std::move(creation)));
    NARAD_TRY(storage.store, metastore::Store::create(storage.generations, state));
    return metastore::close_storage(storage);
  }

  // Returns the changes that give the directory the files of `wanted`. A node keeps a damaged
  // database beside the new one; here the undo directory keeps it.
  Result<std::vector<Change>> changes_to(MemoryFs& wanted) {
    const auto file = [](const std::string& name) {
      return FileRef{0, cat(datadir::kMetastoreName, "/", name)};
    };
    std::vector<Change> changes;
    for (const std::string& name : facts_.files) {
      if (wanted.find(path_of(name)) == nullptr) changes.push_back(set_aside(file(name)));
    }
    NARAD_TRY(const auto names, wanted.list(directory_));
    for (const std::string& name : names) {
      if (name.ends_with(kDamagedSuffix)) continue;
      const Bytes& content = *wanted.find(path_of(name));
      NARAD_TRY(const auto stored, read_if_present(fs_, path_of(name), kFileBytesMax));
      if (stored != content) changes.push_back(write_file(file(name), content));
    }
    return changes;
  }

  FileSystem& fs_;
  Survey& survey_;
  MetastoreFacts& facts_;
  const std::string directory_;
  raft::ReplicaId replica_;          // of a new Raft log
  std::optional<Generations> live_;  // nothing if the live databases are unknown
  bool current_inferred_ = false;
  bool log_damaged_ = false;
  bool state_stale_ = false;
};

}  // namespace

Result<void> read_metastore(FileSystem& fs, Random& random, Survey& survey) {
  return MetastoreReader(fs, survey).run(random);
}

}  // namespace narad::repair
