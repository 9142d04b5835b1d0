#pragma once
// Reads and writes the directory of `narad cluster init --out`. The first run writes into the
// directory itself, and each later one into a new subdirectory, update-N. The link `current` names
// the newest. All calls block.
#include <string>
#include <vector>

#include "cmd/narad/common/contexts.h"
#include "cmd/narad/setup/authority.h"
#include "cmd/narad/setup/description.h"

namespace narad::cli::setup {

// Everything from which bundles are made.
struct ClusterState {
  Description description;
  // These three are stored once, in the directory itself.
  KeyPair authority = {};
  std::string admin_password = {};
  std::string access_key_secret = {};
  // These two are stored by each run. The previous secret is empty except during a rotation.
  std::string secret = {};
  std::string previous_secret = {};
  // Stored by each run. Empty if the last run was by release 0.15.0 or an earlier one.
  std::string prometheus_password = {};
  ContextStore contexts = {};       // of the contexts.json that was changed last, in any run
  std::string edited_too_old = {};  // the cluster.json of an earlier run, if it was changed last
};

struct NewFile {
  std::string path;  // relative, with at most one directory
  std::string content;
  bool secret = false;  // mode 0600 instead of 0644
};

// Returns the text of a file that holds `secret`, which may be empty.
std::string secret_text(const std::string& secret);

// Returns the state after the last run that finished.
Result<ClusterState> read_cluster_state(const std::string& out);
// Returns the number of the next run, whose directory does not exist yet.
Result<std::uint64_t> next_update(const std::string& out);
std::string update_directory(const std::string& out, std::uint64_t number);

// Durably writes `files` and the state into `directory`, and creates that if necessary. It writes
// nothing if one of the names is taken. `first` says that this is the cluster's first run.
Result<void> write_run(const std::string& directory, const ClusterState& state, bool first,
                       std::vector<NewFile> files);
// Points `current` at that update, or at `out` itself for 0. Returns the link's path, or the
// update's if something else has that name.
Result<std::string> link_current(const std::string& out, std::uint64_t update);

}  // namespace narad::cli::setup
