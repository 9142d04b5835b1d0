#pragma once
// The objects with which a cluster can be rebuilt from its store. They contain no secret. Pure.
//
// A manifest has one JSON object on each line: a header, the topic as the metastore stores it, and
// each version of its schema. A position is {"version":1,"acked_below":OFFSET}.
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "pkg/base/result.h"

namespace narad::tiering {

inline constexpr std::uint64_t kManifestBytesMax = 64u << 20;

struct Manifest {
  Topic topic;
  std::vector<metastore::SchemaVersion> schemas;
  std::vector<RemoteLog> logs;  // by partition; only their series and forks
};

std::string encode_manifest(const metastore::TopicRow& row);
// Both return data_loss if the text is damaged, or was written by a newer release.
Result<Manifest> decode_manifest(std::string_view text);
Result<Offset> decode_position(std::string_view text);
std::string encode_position(Offset acked_below);

}  // namespace narad::tiering
