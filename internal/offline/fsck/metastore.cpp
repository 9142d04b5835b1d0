// Checks the metastore directory, and computes the state that the node would have after its start.
#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/features.h"
#include "internal/cluster/metastore/storage/storage.h"
#include "internal/cluster/metastore/storage/stored_state.h"
#include "internal/cluster/raftnode/stored_log.h"
#include "internal/offline/fsck/parts.h"
#include "pkg/base/text.h"
#include "pkg/sqlite/generation_store.h"

namespace narad::fsck {
namespace {

using metastore::State;

constexpr const char* kRemedy =
    "on a single node, restore the metastore from a backup; in a cluster, move the metastore away, "
    "and the node rejoins as a new replica";

class MetastoreCheck {
 public:
  MetastoreCheck(Context& in, const std::string& directory) : in_(in), directory_(directory) {}

  MetastoreView run() {
    if (!read_current()) return {};
    if (!log_path_.empty()) read_log();
    std::optional<metastore::StoredState> stored;
    if (!state_path_.empty()) stored = read_state();
    if (log_) return replay(stored ? std::optional(std::move(stored->state)) : std::nullopt);
    MetastoreView view;
    if (!stored || !log_path_.empty()) return view;
    if (stored->has_old_log) {
      view.committed = view.latest = std::make_shared<const State>(std::move(stored->state));
    } else {
      in_.report
          .problem(Code::raft_log_damaged, directory_,
                   "holds a state database, but not the Raft log that belongs with it")
          .remedy = kRemedy;
    }
    return view;
  }

 private:
  bool read_current() {
    const auto names = names_in(in_, directory_);
    if (!names || names->empty()) return false;
    const std::string path = join_path(directory_, "CURRENT");
    const SmallFile text = small_file(in_, path, kSmallFileBytesMax);
    for (const std::string& name : *names) {
      if (name.ends_with(".tmp")) report_stray_name(in_, directory_, name);
      if (!text.missing || !name.ends_with(".db")) continue;
      in_.report
          .problem(Code::current_missing, directory_,
                   cat("holds ", name, " but no CURRENT file, which names the live databases"))
          .remedy = kRemedy;
      return false;
    }
    if (!text.bytes) return false;
    const auto live = sqlite::decode_current(as_chars(*text.bytes));
    if (!live) {
      in_.report
          .problem(Code::current_damaged, path,
                   "is damaged, so which databases are live is unknown")
          .remedy = kRemedy;
      return false;
    }
    for (const auto& [name, generation] : *live) {
      const std::string file = join_path(directory_, cat(name, ".", generation, ".db"));
      if (name == raftnode::kLogName) log_path_ = file;
      if (name == metastore::kStateName) state_path_ = file;
    }
    return true;
  }

  void report_failure(Code code, const std::string& path, const Error& error, const char* remedy) {
    if (error.code() == Errc::not_found) {
      in_.report.problem(code, path, "is missing, but CURRENT says that it is live").remedy =
          remedy;
    } else if (error.code() == Errc::data_loss) {
      in_.report.problem(code, path, cat("is damaged: ", error.text())).remedy = remedy;
    } else {
      in_.report.unchecked(path, error);
    }
  }

  void read_log() {
    auto log = raftnode::read_stored_log(in_.fs, log_path_);
    if (!log) return report_failure(Code::raft_log_damaged, log_path_, log.error(), kRemedy);
    log_ = std::move(log).value();
  }

  std::optional<metastore::StoredState> read_state() {
    auto stored = metastore::read_stored_state(in_.fs, state_path_);
    if (stored) return std::move(stored).value();
    report_failure(Code::state_damaged, state_path_, stored.error(),
                   log_ ? "none needed if the Raft log and its snapshot are intact: the next start "
                          "rebuilds the database from them"
                        : kRemedy);
    return std::nullopt;
  }

  // Verifies the latest snapshot. If `state` is empty, fills it from the snapshot, as a start does.
  void check_snapshot(const raft::SnapshotMeta& meta, std::optional<State>& state) {
    if (meta.index == RaftIndex(0)) {
      if (!state) state.emplace();
      return;
    }
    const std::string path = raftnode::snapshot_path(directory_, meta);
    Result<void> sound = raftnode::verify_snapshot_file(in_.fs, path, meta);
    if (sound && !state) {
      auto read = metastore::read_snapshot_file(in_.fs, path);
      if (!read) sound = read.error();
      if (read) state = std::move(read).value();
    }
    if (sound) return;
    if (sound.error().code() != Errc::data_loss) {
      in_.report.unchecked(path, sound.error());
      return;
    }
    in_.report.problem(Code::snapshot_damaged, path, "is missing or damaged").remedy =
        state ? "none needed while the state database is intact: the next snapshot replaces it"
              : kRemedy;
  }

  // Whether the Raft library would start from the stored log.
  bool is_consistent(const raft::StartState& start) {
    raft::Options options;
    options.self = log_->replica;
    options.node = log_->node;
    const auto core = raft::Core::create(std::move(options), start);
    if (!core) {
      in_.report
          .problem(Code::raft_log_damaged, log_path_, cat("is damaged: ", core.error().text()))
          .remedy = kRemedy;
    }
    return core.has_value();
  }

  // The state database may lag behind the log, so the remaining entries are applied in memory.
  MetastoreView replay(std::optional<State> state) {
    MetastoreView view;
    view.node = log_->node;
    raft::StartState& start = log_->start;
    // A start finishes this installation, which replaces the whole log.
    const bool installed = state && log_->installing && state->applied >= log_->installing->index;
    check_snapshot(installed ? *log_->installing : start.snapshot, state);
    if (!state) return view;
    start.applied = state->applied;
    if (installed) {
      start.entries.clear();
    } else if (!is_consistent(start)) {
      return view;
    }
    const auto supported = [&] { return metastore::check_supported(state->feature_level); };
    for (const raft::Entry& entry : start.entries) {
      if (entry.index <= state->applied || !supported()) continue;
      if (entry.index > start.hard_state.commit && !view.committed) {
        view.committed = std::make_shared<const State>(*state);
      }
      if (entry.kind == raft::EntryKind::command) {
        metastore::apply(*state, entry.index, metastore::decode_command(as_chars(*entry.payload)));
      }
      state->applied = entry.index;
    }
    if (!supported()) {
      report_newer_format(
          in_, directory_,
          cat("has feature level ", state->feature_level, ", which this release does not know"));
      view.committed = nullptr;
      return view;
    }
    view.latest = std::make_shared<const State>(std::move(*state));
    if (!view.committed) view.committed = view.latest;
    return view;
  }

  Context& in_;
  const std::string directory_;
  std::string log_path_;  // empty if CURRENT names none
  std::string state_path_;
  std::optional<raftnode::StoredLog> log_;
};

}  // namespace

MetastoreView check_metastore_files(Context& in, const std::string& directory) {
  return MetastoreCheck(in, directory).run();
}

}  // namespace narad::fsck
