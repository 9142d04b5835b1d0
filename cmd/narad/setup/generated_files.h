#pragma once
// The text of the configuration files that `narad cluster init` writes. Pure.
// REQUIRES: check_description() accepts the cluster.
#include <string>
#include <string_view>
#include <vector>

#include "cmd/narad/setup/description.h"

namespace narad::cli::setup {

// The directories of the packages.
inline constexpr std::string_view kConfigDirectory = "/etc/narad";
inline constexpr std::string_view kDataDirectory = "/var/lib/narad";
inline constexpr std::string_view kLogDirectory = "/var/log/narad";

// Every node's certificate has this name, because nginx checks all its upstream servers against a
// single one. The name need not resolve.
inline constexpr std::string_view kCommonNodeName = "node.narad.internal";

// Return the hosts that a certificate must name.
std::vector<std::string> node_hosts(const NodeDescription& node);
std::vector<std::string> proxy_hosts(const Description& cluster);

std::string node_config(const Description& cluster, const NodeDescription& node);
// Fails if a node would refuse its configuration. Otherwise returns the warnings about it.
Result<std::vector<std::string>> check_settings(const Description& cluster);
// These two name their other files by relative paths, so their directories can be copied.
std::string haproxy_config(const Description& cluster);
std::string prometheus_config(const Description& cluster);

struct PathChange {
  std::string from, to;  // a file, or a directory with all that is in it
};
// Returns `config` with each of its paths changed by the first entry that applies to it.
std::string with_paths(std::string_view config, const std::vector<PathChange>& changes);

}  // namespace narad::cli::setup
