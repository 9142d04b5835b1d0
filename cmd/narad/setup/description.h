#pragma once
// The description of a cluster, from which `narad cluster init` generates its files. Pure. Errors
// are invalid_argument, and say what to write instead.
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"

namespace narad::cli::setup {

struct HostPort {
  std::string host;  // a DNS name in lower case, or an IP address in canonical form
  std::uint16_t port = 0;

  std::string text() const;  // "10.0.0.1:7942", "[2001:db8::1]:7942"
  bool is_loopback() const;
  friend bool operator==(const HostPort&, const HostPort&) = default;
};

struct NodeDescription {
  std::string id;
  HostPort http;
  std::uint16_t cluster_port = 0;
  std::string zone = {};
  std::vector<std::string> names = {};  // further hosts for its certificate
  std::uint16_t sqs_port = 0;           // 0: the one after the cluster port

  HostPort sqs() const {
    return {http.host, sqs_port != 0 ? sqs_port : static_cast<std::uint16_t>(cluster_port + 1)};
  }
  HostPort cluster() const { return {http.host, cluster_port}; }
  friend bool operator==(const NodeDescription&, const NodeDescription&) = default;
};

inline constexpr std::uint16_t kProxyPortDefault = 7940;

struct Description {
  std::vector<NodeDescription> nodes;
  std::vector<std::string> added = {};    // ids of the nodes that did not create the cluster
  std::vector<std::string> removed = {};  // ids that can never be used again
  HostPort proxy = {"127.0.0.1", kProxyPortDefault};
  std::vector<std::string> trusted_proxies = {};
  bool sqs = false;                                  // whether the nodes and the proxy serve SQS
  std::map<std::string, std::string> settings = {};  // of every node, as a variable would give them
  std::uint32_t days = 365;                          // the lifetime of new certificates

  HostPort sqs_proxy() const { return {proxy.host, static_cast<std::uint16_t>(proxy.port + 1)}; }
  friend bool operator==(const Description&, const Description&) = default;
};

// Parses ID=HOST[:PORT], followed by any of ",zone=ZONE", ",cluster-port=PORT", ",sqs-port=PORT"
// and ",name=HOST".
Result<NodeDescription> parse_node(std::string_view text);

// Sets the proxy to HOST[:PORT], unless `address` is empty. The nodes trust `trusted` or, if that
// is empty, the proxy's own IP address. REQUIRES: the nodes are set.
Result<void> set_proxy(Description& cluster, std::string_view address,
                       const std::vector<std::string>& trusted);

// Sets KEY=VALUE for all nodes, or removes KEY. A setting that follows from the nodes is refused.
Result<void> set_setting(Description& cluster, std::string_view assignment);
Result<void> unset_setting(Description& cluster, const std::string& key);

Result<void> add_node(Description& cluster, NodeDescription node);
Result<void> remove_node(Description& cluster, const std::string& id);

// Checks that the nodes are enough, differ in ids and addresses, and can reach each other.
Result<void> check_description(const Description& cluster);

// Returns a warning if the loss of one zone could stop the cluster, or "".
std::string zone_warning(const Description& cluster);

// The content of cluster.json. Decoding accepts comments and trailing commas, validates it like the
// flags, and names the line of an error.
std::string encode_description(const Description& cluster);
Result<Description> decode_description(std::string_view text);

}  // namespace narad::cli::setup
