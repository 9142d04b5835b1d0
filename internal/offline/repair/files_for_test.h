#pragma once
// For the tests of this directory: compares the files of a simulated disk before and after.
#include <map>
#include <string>

#include "pkg/base/text.h"
#include "pkg/sim/sim_fs.h"

namespace narad::repair {

// Returns the content of every file, except for undo directories and temporary files.
inline std::map<std::string, Bytes> live_files(const sim::SimFs& fs) {
  std::map<std::string, Bytes> files;
  for (const std::string& path : fs.all_paths()) {
    if (path.ends_with('/') || path.ends_with("/REPAIRING.repair.tmp")) continue;
    if (path.find("/.undo/") == path.npos) files[path] = fs.seen_bytes(path).value();
  }
  return files;
}

// Returns the paths that differ, one on each line.
inline std::string differences(const std::map<std::string, Bytes>& a,
                               const std::map<std::string, Bytes>& b) {
  std::string text;
  for (const auto& [path, content] : a) {
    if (!b.contains(path) || b.at(path) != content) text += cat(path, "\n");
  }
  for (const auto& [path, content] : b) {
    if (!a.contains(path)) text += cat(path, "\n");
  }
  return text;
}

}  // namespace narad::repair
