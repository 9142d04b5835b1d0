#pragma once
// Decides whether a bundle may replace the files of a node. Pure.
#include <string>

#include "internal/core/config/config.h"
#include "internal/storage/datadir/identity.h"

namespace narad::cli::setup {

// What a node needs to have in common with the others. A member is empty if there is no such file.
struct SharedFiles {
  std::string ca;
  std::string secret;
  std::string previous_secret;
  std::string access_key_secret;
  std::uint32_t update = 0;  // the N of the directory update-N that the bundle came from
};

// Each function returns the reason to refuse the bundle, or "".

// Refuses an older bundle, and one after which the node could not talk to the nodes that it can
// talk to now.
std::string why_cut_off(const SharedFiles& installed, const SharedFiles& bundle);
// Refuses a bundle that the node's data directory would contradict at the next start.
std::string why_other_data(const datadir::Identity& stored, const Config& bundle);
// Refuses to keep a configuration that is another node's, or that would not read the new files.
// `bundle` has the paths at which its files will be installed.
std::string why_not_kept(const Config& installed, const Config& bundle);

}  // namespace narad::cli::setup
