#pragma once
// What the checked directories expect an object store to hold. Pure values.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/names.h"
#include "internal/storage/tiering/format/remote_segment.h"

namespace narad::fsck {

// A partition that has a remote log, and a replica on one of the checked nodes.
struct RemotePartition {
  TopicPartition id;
  std::string prefix;  // of its objects' keys
  RemoteLog remote;    // from the newest metastore
  std::int64_t retention_ms = 0;
  // The names in the replicas' lists. They identify an object that the store lacks.
  std::vector<tiering::RemoteSegment> listed;
  // The highest offset at which a replica's segments begin, and that replica's log. It is above
  // `remote.end` if the metastore does not record every upload.
  Offset first_local{0};
  LogId log{0};
};

struct RemoteCluster {
  std::string data_dir;        // of one of its nodes
  std::uint64_t store_id = 0;  // 0 if it has never had a tiered topic
  std::vector<RemotePartition> partitions;
};

struct RemotePlan {
  std::vector<RemoteCluster> clusters;
  // The directories for which no metastore tells where their objects are.
  std::vector<std::string> without_metastore;
};

}  // namespace narad::fsck
