#pragma once
// For the tests of this directory: the node of store_testing.h after it has uploaded its two sealed
// segments, which hold the offsets 0 to 24 and 25 to 49.
#include <gtest/gtest.h>

#include "internal/offline/fsck/store_testing.h"
#include "internal/storage/tiering/format/remote_segment.h"

namespace narad::fsck::testing {

class TieredNode : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kStoreId = 0x5707e;
  static constexpr std::int64_t kCommittedAt = 1'700'000'000'000;
  static constexpr std::int64_t kRetentionMs = 3'600'000;

  TieredNode();

  // Makes an object of the local segment, which continues `segments`.
  void upload(Offset base, Offset end);
  // Writes a metastore that records the first `count` uploads, and then applies `more`.
  void record(std::size_t count, const History& more = {});
  void write_list(std::size_t count);
  // Removes the local segments below `end` as a node does.
  void remove_below(Offset end);
  static std::string segment_path(std::uint64_t base, const std::string& directory = kPartition);
  void copy_partition_to(const std::string& directory);
  Report check(const std::string& path = kData);

  std::unique_ptr<sim::SimFs> fs = sound_store();
  std::vector<tiering::RemoteSegment> segments;
  std::vector<std::string> objects;  // the content of each
  RemoteLog remote;                  // as last recorded
};

}  // namespace narad::fsck::testing
