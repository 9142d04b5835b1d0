#pragma once
// Reads what a simulated cluster at an earlier feature level has left on its disks and in its
// bucket. testdata/recorded/README.md describes the recordings.
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "internal/testing/nodetest/cluster_for_test.h"

namespace narad::node {

class Recording {
 public:
  explicit Recording(std::string_view name);

  // Lets the simulated time reach the end of the recording, and replaces each machine's disk. A
  // machine that was not recorded gets an empty one. REQUIRES: no node is running.
  void restore(Cluster& cluster) const;
  // Returns the number of nodes whose disks were recorded.
  int nodes() const;
  std::map<std::string, std::string> objects() const;
  std::uint64_t note(std::string_view name) const;

 private:
  struct Entry {
    UnixMillis mtime{0};
    std::string bytes;
  };
  // Returns the entries whose names begin with `prefix`, by the rest of their names.
  std::map<std::string, Entry> below(std::string_view prefix) const;

  std::map<std::string, Entry> entries_;
};

}  // namespace narad::node
