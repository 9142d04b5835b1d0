#include "internal/testing/nodetest/recorded_for_test.h"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "pkg/base/assert.h"
#include "pkg/http/content_coding.h"

namespace narad::node {

Recording::Recording(std::string_view name) {
  constexpr std::size_t kBytesMax = 64U << 20U;
  std::ostringstream file;
  file << std::ifstream(cat("testdata/recorded/", name, ".zst"), std::ios::binary).rdbuf();
  std::istringstream in(http::decompress(http::Coding::zstd, file.str(), kBytesMax).value());
  std::string path;
  std::int64_t mtime = 0;
  for (std::streamsize size = 0; in >> path >> mtime >> size;) {
    std::string bytes(static_cast<std::size_t>(size), '\0');
    in.ignore().read(bytes.data(), size);
    NARAD_ASSERT(!in.fail());
    entries_[path] = {UnixMillis(mtime), std::move(bytes)};
  }
}

std::map<std::string, Recording::Entry> Recording::below(std::string_view prefix) const {
  std::map<std::string, Entry> found;
  for (const auto& [name, entry] : entries_) {
    if (name.starts_with(prefix)) found[name.substr(prefix.size())] = entry;
  }
  return found;
}

void Recording::restore(Cluster& cluster) const {
  const Nanos end = std::chrono::milliseconds(note("elapsed_ms"));
  ASSERT_LT(cluster.sim.now(), end);
  cluster.sim.run_for(end - cluster.sim.now());
  int node = 0;
  for (const auto& machine : cluster.machines) {
    sim::SimFs& disk = machine->disk();
    disk.wipe();
    for (const auto& [path, entry] : below(cat('n', ++node))) {
      if (path.ends_with('/')) {
        ASSERT_TRUE(make_directories(disk, path.substr(0, path.size() - 1)));
        continue;
      }
      ASSERT_TRUE(replace_file(disk, path, as_bytes(entry.bytes)));
      ASSERT_TRUE(disk.set_mtime(path, entry.mtime));
      ASSERT_TRUE(disk.open(path, OpenMode::read_write).value()->sync());
    }
  }
}

int Recording::nodes() const {
  int count = 0;
  while (entries_.contains(cat('n', count + 1, "/data/"))) ++count;
  return count;
}

std::map<std::string, std::string> Recording::objects() const {
  std::map<std::string, std::string> all;
  for (const auto& [key, entry] : below("bucket/")) all[key] = entry.bytes;
  return all;
}

std::uint64_t Recording::note(std::string_view name) const {
  return parse_number<std::uint64_t>(entries_.at(cat("note/", name)).bytes).value();
}

}  // namespace narad::node
