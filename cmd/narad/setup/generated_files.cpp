#include "cmd/narad/setup/generated_files.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli::setup {
namespace {

std::string json_string(std::string_view text) {
  std::string out;
  append_json_string(out, text);
  return out;
}

std::string json_strings(std::vector<std::string> texts) {
  for (std::string& text : texts) text = json_string(text);
  return cat('[', joined(texts), ']');
}

// The address that others call may belong to a NAT, so a listener takes every interface.
std::string listen_address(const HostPort& at) {
  return at.is_loopback() ? at.text() : cat(':', at.port);
}

// A node that is missing from its own list of peers only joins, and can never start a second
// cluster. That list needs three entries.
std::string peer_settings(const Description& cluster, const NodeDescription& self) {
  const bool joins = std::ranges::count(cluster.added, self.id) != 0 && cluster.nodes.size() > 3;
  std::string text;
  if (joins) text = cat("    \"advertise_addr\": ", json_string(self.cluster().text()), ",\n");
  std::vector<std::string> peers;
  for (const NodeDescription& node : cluster.nodes) {
    if (joins && node.id == self.id) continue;
    peers.push_back(cat("      {\"id\": ", json_string(node.id),
                        ", \"addr\": ", json_string(node.cluster().text()), '}'));
  }
  return cat(text, "    \"peers\": [\n", joined(peers, ",\n"), "\n    ],\n");
}

std::vector<std::string> without_repeats(const std::vector<std::string>& hosts) {
  std::vector<std::string> kept;
  for (const std::string& host : hosts) {
    if (std::ranges::count(kept, host) == 0) kept.push_back(host);
  }
  return kept;
}

}  // namespace

std::vector<std::string> node_hosts(const NodeDescription& node) {
  std::vector<std::string> hosts = {node.http.host};
  hosts.insert(hosts.end(), node.names.begin(), node.names.end());
  hosts.insert(hosts.end(), {std::string(kCommonNodeName), "localhost", "127.0.0.1"});
  return without_repeats(hosts);
}

std::vector<std::string> proxy_hosts(const Description& cluster) {
  return without_repeats({cluster.proxy.host, "localhost", "127.0.0.1"});
}

// clang-format off
std::string node_config(const Description& cluster, const NodeDescription& node) {
  return cat(
R"(// The configuration of a Narad node. `man narad.json` lists every setting.
// Check your changes with: narad config check --config FILE
{
  "http": {
    "addr": )", json_string(listen_address(node.http)), R"(,
    "trusted_proxies": )", json_strings(cluster.trusted_proxies), R"(,
    "tls_cert_file": "/etc/narad/node.pem",
    "tls_key_file": "/etc/narad/node.key"
  },
  "cluster": {
    "node_id": )", json_string(node.id), R"(,
    "zone": )", json_string(node.zone), R"(,
    "addr": )", json_string(listen_address(node.cluster())), ",\n", peer_settings(cluster, node),
R"(    "secret_file": "/etc/narad/cluster-secret",
    "previous_secret_file": "/etc/narad/previous-cluster-secret"
  },
  "security": {
    "admin_password_file": "/etc/narad/admin-password",
    "access_key_secret_file": "/etc/narad/access-key-secret",
    "cluster_tls_cert_file": "/etc/narad/node.pem",
    "cluster_tls_key_file": "/etc/narad/node.key",
    "cluster_tls_ca_file": "/etc/narad/ca.pem"
  },
  "topic": {"default_replication_factor": 3},
  "storage": {"data_dir": "/var/lib/narad"},
  "audit": {"file": "/var/log/narad/audit.log"},
  "log": {"level": "info", "format": "text"}
}
)");
}

std::string haproxy_config(const Description& cluster) {
  const HostPort& proxy = cluster.proxy;
  std::string bind = listen_address(proxy);
  if (!proxy.is_loopback() && proxy.host.find(':') != std::string::npos) {
    bind = cat("[::]:", proxy.port, " v4v6");
  }
  std::string text = cat(
R"(# HAProxy 2.4 or later in front of a Narad cluster. Keep narad-proxy.pem and narad-ca.pem beside this file.
global
    default-path config
    log stdout format short daemon notice
    # A node accepts 64 KiB of headers, and a message may have 64 headers of its own.
    tune.bufsize 73728
    tune.http.maxhdr 256
# Under systemd, HAProxy starts as root.
.if defined(NOTIFY_SOCKET)
    user haproxy
    group haproxy
.endif

defaults
    mode http
    log global
    timeout connect 2s
    timeout http-request 10s
    # These two must be longer than a long poll (http.max_consume_wait).
    timeout client 2m
    timeout server 2m
    # Ends a long poll when its client leaves, so that no message is leased to nobody.
    option abortonclose
    # Only a request that has reached no node is sent to another.
    retries 3
    retry-on conn-failure
    option redispatch 1

frontend narad
    bind )", bind, R"( ssl crt narad-proxy.pem
    http-request set-header X-Forwarded-For %[src]
    http-request del-header X-Forwarded-Host
    http-request del-header X-Forwarded-Prefix
    default_backend narad_nodes

backend narad_nodes
    balance roundrobin
    option httpchk GET /readyz
    default-server check inter 1s fall 2 rise 1 init-addr libc,none ssl verify required ca-file narad-ca.pem verifyhost )",
    kCommonNodeName, "\n");
  for (const NodeDescription& node : cluster.nodes) {
    text += cat("    server ", node.id, ' ', node.http.text(), '\n');
  }
  return text;
}

std::string prometheus_config(const Description& cluster) {
  std::string text =
R"(# Scrapes a Narad cluster. Keep narad-ca.pem and narad-alerts.yml beside this file.
rule_files:
  - narad-alerts.yml
scrape_configs:
  - job_name: narad
    scrape_interval: 15s
    scheme: https
    tls_config:
      ca_file: narad-ca.pem
    static_configs:
      - targets:
)";
  for (const NodeDescription& node : cluster.nodes) {
    text += cat("          - ", json_string(node.http.text()), '\n');
  }
  return text;
}
// clang-format on

std::string with_paths(std::string_view config, const std::vector<PathChange>& changes) {
  std::string out;
  for (std::size_t quote = 0; (quote = config.find("\"/")) != config.npos;) {
    out += config.substr(0, quote + 1);
    config.remove_prefix(quote + 1);
    const auto change = std::ranges::find_if(changes, [&](const PathChange& c) {
      return config.starts_with(c.from + '/') || config.starts_with(c.from + '"');
    });
    if (change == changes.end()) continue;
    const std::string to = json_string(change->to);
    out += to.substr(1, to.size() - 2);
    config.remove_prefix(change->from.size());
  }
  return cat(out, config);
}

}  // namespace narad::cli::setup
