#include "internal/cluster/peer/party.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::peer {

bool Sender::replaces(std::uint64_t cluster) const {
  return cluster != 0 && cluster != cluster_id &&
         std::ranges::find(former_clusters, cluster) != former_clusters.end();
}

std::string excluded_text(const std::string& node) {
  return cat("node ", node,
             " is excluded, because most voters cannot exchange full packets with it");
}

std::string_view to_string(Lane lane) {
  switch (lane) {
    case Lane::raft:
      return "raft";
    case Lane::control:
      return "control";
    case Lane::data:
      return "data";
    case Lane::bulk:
      return "bulk";
    case Lane::quick:
      return "quick";
    case Lane::pulse:
      return "pulse";
    case Lane::replica:
      return "replica";
    case Lane::probe:
      return "probe";
    case Lane::relay:
      return "relay";
    case Lane::offer:
      return "offer";
  }
  return "unknown";
}

}  // namespace narad::peer
