#pragma once
// The settings of tiered storage, and the parts of a node that it uses.
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "pkg/base/text.h"

namespace narad::metastore {
class Proposer;
}
namespace narad::metrics {
class Registry;
}
namespace narad::storage {
class ClockWatch;
class Partitions;
}  // namespace narad::storage

namespace narad::tiering {

struct Options {
  std::uint64_t cache_bytes = 256u << 20;
  std::size_t chunk_bytes = 1u << 20;
  std::uint32_t max_uploads = 2;
  std::uint64_t upload_bytes_per_second = 0;  // 0: no limit
  Nanos roll_after = std::chrono::hours(1);
  Nanos check = std::chrono::seconds(1);   // between two passes over the partitions
  Nanos recheck = std::chrono::hours(1);   // longer than an upload takes
  Nanos pulse = std::chrono::seconds(10);  // between two pulses in the store
  bool read_only = false;
  std::vector<std::string> ignored_rules = {};  // see objstore::Lifecycle
};

// The referenced objects must outlive the Service's stop().
struct Uses {
  metastore::Proposer& metastore;
  storage::Partitions& partitions;
  storage::ClockWatch& clock;
  metrics::Registry& registry;
  std::function<bool()> metadata_is_stale;
  std::function<void()> fault_changed = {};  // see Service::fault(); may be empty
};

}  // namespace narad::tiering
