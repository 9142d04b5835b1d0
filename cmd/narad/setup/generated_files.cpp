#include "cmd/narad/setup/generated_files.h"

#include <algorithm>
#include <ranges>

#include "internal/core/config/config.h"
#include "internal/core/config/retired_settings.h"
#include "pkg/base/ip_address.h"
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
// cluster. That list needs three entries, so a smaller cluster names its initial members instead.
std::string peer_settings(const Description& cluster, const NodeDescription& self) {
  const bool joins = std::ranges::count(cluster.added, self.id) != 0 && cluster.nodes.size() > 3;
  std::string text;
  if (joins) text = cat("    \"advertise_addr\": ", json_string(self.cluster().text()), ",\n");
  std::vector<std::string> peers, founders;
  for (const NodeDescription& node : cluster.nodes) {
    if (node.id != self.id) founders.push_back(node.id);
    if (joins && node.id == self.id) continue;
    peers.push_back(cat("      {\"id\": ", json_string(node.id),
                        ", \"addr\": ", json_string(node.cluster().text()), '}'));
  }
  if (!joins && std::ranges::count(cluster.added, self.id) != 0)
    text = cat("    \"initial_members\": ", json_strings(founders), ",\n");
  return cat(text, "    \"peers\": [\n", joined(peers, ",\n"), "\n    ],\n");
}

// Returns the value in the JSON type of the setting, which its default shows.
std::string json_value(const SettingInfo& setting, const std::string& value) {
  const bool is_list = setting.path == "tiering.ignored_rules" ||
                       setting.path == "http.trusted_origins" ||
                       setting.path == "storage.data_dirs" || setting.path == "storage.lost_disks";
  if (is_list) {
    std::vector<std::string> items;
    for (const auto item : std::views::split(value, ','))
      items.emplace_back(item.begin(), item.end());
    return json_strings(std::move(items));
  }
  const std::string& usual = setting.default_value;
  if ((usual == "true" || usual == "false") && (value == "true" || value == "false")) return value;
  const auto number = parse_number<std::int64_t>(value);
  const bool is_number = setting.path == "http.io_threads" || parse_number<std::int64_t>(usual);
  return is_number && number ? cat(*number) : json_string(value);
}

std::string json_value(const RetiredSetting& setting, const std::string& value) {
  using enum RetiredSetting::Type;
  if (setting.type == boolean && (value == "true" || value == "false")) return value;
  const auto parsed = parse_number<std::int64_t>(value);
  return setting.type == number && parsed ? cat(*parsed) : json_string(value);
}

std::string defaults_of(const Description& cluster) {
  const auto given = cluster.settings.find("defaults");
  return given == cluster.settings.end() ? "" : given->second;
}

// Returns the description's settings, with those that a new cluster gets unless it names them.
std::map<std::string, std::string> settings_of(const Description& cluster) {
  std::map<std::string, std::string> settings = cluster.settings;
  settings.insert({{"topic.default_replication_factor", "3"},
                   {"storage.data_dir", std::string(kDataDirectory)},
                   {"audit.file", cat(kLogDirectory, "/audit.log")},
                   {"log.level", "info"},
                   {"log.format", "text"}});
  return settings;
}

// Returns the lines of one section's settings, each with a comma.
std::string setting_lines(const Description& cluster, std::string_view section) {
  const std::map<std::string, std::string> settings = settings_of(cluster);
  std::string text;
  const auto add = [&](const auto& setting) {
    const auto given = settings.find(std::string(setting.path));
    if (given == settings.end() || !setting.path.starts_with(cat(section, '.'))) return;
    text += cat("    ", json_string(setting.path.substr(section.size() + 1)), ": ",
                json_value(setting, given->second), ",\n");
  };
  for (const SettingInfo& setting : describe_settings()) add(setting);
  // A node that is rolled back to 0.15.0 needs some of these.
  for (const RetiredSetting& setting : retired_settings()) add(setting);
  return text;
}

std::string other_sections(const Description& cluster, const NodeDescription& node) {
  std::map<std::string, std::string> sections;
  for (const auto& [key, value] : settings_of(cluster)) sections[key.substr(0, key.find('.'))];
  if (cluster.sqs)
    sections["sqs"] = cat("    \"addr\": ", json_string(listen_address(node.sqs())), ",\n");
  std::vector<std::string> texts;
  for (auto& [section, lines] : sections) {
    if (section == "defaults" || section == "http" || section == "security") continue;
    lines += setting_lines(cluster, section);
    texts.push_back(
        cat("  ", json_string(section), ": {\n", lines.substr(0, lines.size() - 2), "\n  }"));
  }
  return joined(texts, ",\n");
}

std::string bind_address(const HostPort& at) {
  const bool ipv6 = !at.is_loopback() && at.host.find(':') != std::string::npos;
  return ipv6 ? cat("[::]:", at.port, " v4v6") : listen_address(at);
}

bool needs_name_server(const NodeDescription& node) {
  return !parse_ip_address(node.http.host) && !node.http.is_loopback();
}

// Every request goes to the name that all nodes' certificates have, whatever its Host is.
std::string tls_to_nodes() {
  return cat("ssl verify required ca-file narad-ca.pem sni str(", kCommonNodeName, ") verifyhost ",
             kCommonNodeName);
}

struct ServerLines {
  bool for_sqs = false;
  std::string_view tracked = {};  // the backend whose checks decide; empty: its own do
  bool are_backups = false;
};

// HAProxy asks the system for a name only once. Its own resolver keeps asking, but does not know
// /etc/hosts or search domains. So a node with a name gets a line for each. Both lines serve
// while they are healthy, because HAProxy uses no backup server while any other server works.
std::string server_lines(const Description& cluster, ServerLines kind) {
  constexpr std::string_view kAsksNameServer =
      " resolvers names init-addr none resolve-prefer ipv4 resolve-opts allow-dup-ip";
  std::string text;
  for (const bool by_dns : {false, true}) {
    for (const NodeDescription& node : cluster.nodes) {
      if (by_dns && !needs_name_server(node)) continue;
      const std::string name = cat(node.id, by_dns ? ":dns" : "");
      text += cat("    server ", name, kind.are_backups ? ":backup " : " ",
                  kind.for_sqs ? node.sqs().text() : node.http.text(),
                  kind.are_backups ? " backup no-check" : "",
                  kind.tracked.empty() ? "" : cat(" track ", kind.tracked, '/', name),
                  by_dns ? kAsksNameServer : "", '\n');
    }
  }
  return text;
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
static std::string haproxy_sqs_config(const Description& cluster) {
  return cat(R"(
# SQS requests are signed, so their Host and path must stay as they are.
frontend narad_sqs
    bind )", bind_address(cluster.sqs_proxy()), R"( ssl crt narad-proxy.pem
    http-request set-header X-Forwarded-For %[src]
    default_backend narad_sqs_nodes

backend narad_sqs_nodes
    balance roundrobin
    option allbackups
    default-server init-addr libc,none on-marked-down shutdown-sessions )", tls_to_nodes(), "\n",
    server_lines(cluster, {.for_sqs = true, .tracked = "narad_nodes"}),
    server_lines(cluster, {.for_sqs = true, .tracked = "narad_ready", .are_backups = true}));
}

std::string node_config(const Description& cluster, const NodeDescription& node) {
  const std::string defaults = defaults_of(cluster);
  return cat(
R"(// The configuration of a Narad node. `man narad.json` lists every setting.
// Check your changes with: narad config check --config FILE
{
)", defaults.empty() ? "" : cat("  \"defaults\": ", json_string(defaults), ",\n"),
R"(  "http": {
    "addr": )", json_string(listen_address(node.http)), R"(,
    "trusted_proxies": )", json_strings(cluster.trusted_proxies), ",\n", setting_lines(cluster, "http"),
R"(    "tls_cert_file": "/etc/narad/node.pem",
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
)", setting_lines(cluster, "security"),
R"(    "admin_password_file": "/etc/narad/admin-password",
    "access_key_secret_file": "/etc/narad/access-key-secret",
    "cluster_tls_cert_file": "/etc/narad/node.pem",
    "cluster_tls_key_file": "/etc/narad/node.key",
    "cluster_tls_ca_file": "/etc/narad/ca.pem"
  },
)", other_sections(cluster, node), "\n}\n");
}

constexpr std::string_view kHaproxyResolvers = R"(
# The :dns servers find the nodes whose names could not be resolved at the start, or have new addresses.
resolvers names
    parse-resolv-conf
    accepted_payload_size 4096
    timeout resolve 5s
    # While lookups fail, a server keeps its address, because giving it up would end its requests.
    hold nx 24d
    hold refused 24d
    hold timeout 24d
    hold other 24d
)";

std::string haproxy_config(const Description& cluster) {
  const auto poll = parse_duration(settings_of(cluster)["http.max_consume_wait"]);
  const auto minutes = 1 + std::chrono::ceil<std::chrono::minutes>(std::max<Nanos>(poll ? poll.value() : Nanos(0), Nanos(1))).count();
  const std::string checked_servers = cat(
"    default-server check check-sni ", kCommonNodeName, R"( inter 1s fastinter 250ms fall 2 rise 1 on-marked-down shutdown-sessions
    default-server init-addr libc,none )", tls_to_nodes(), "\n", server_lines(cluster, {}));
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
    timeout check 2s
    timeout http-request 10s
    # These two must be longer than a long poll (http.max_consume_wait).
    timeout client )", minutes, R"(m
    timeout server )", minutes, R"(m
    # Ends a long poll when its client leaves, so that no message is leased to nobody.
    option abortonclose
    # Only a request that has reached no node is sent to another.
    # A node with a name has two servers, so several attempts may go to the same node.
    retries 10
    retry-on conn-failure
    option redispatch 1
.if version_atleast(2.6)
    # A reload does not close a connection on which a client may just be sending.
    option idle-close-on-response
.endif

frontend narad
    bind )", bind_address(cluster.proxy), R"( ssl crt narad-proxy.pem
    http-request return status 404 if { path,url_dec -m end /metrics } !{ path_beg /v1/ }
    http-request set-header X-Forwarded-For %[src]
    http-request del-header X-Forwarded-Host
    http-request del-header X-Forwarded-Prefix
    default_backend narad_nodes

backend narad_nodes
    balance roundrobin
    # Before a planned stop, a node fails this check, and then serves for three more seconds.
    option httpchk GET /readyz?for=proxy
    # Such a node finishes its requests. The requests of a node that does not respond are ended.
    http-check expect status 200 error-status L7OKC
    # A node without a leader may be cut off from the others.
    http-check expect ! string '"no_leader":true' error-status L7OKC
)", checked_servers, R"(    # While no node has a leader, all ready nodes serve, because they still accept messages.
    option allbackups
)", server_lines(cluster, {.tracked = "narad_ready", .are_backups = true}), R"(
# This backend gets no requests. Its checks are those of the backup servers.
backend narad_ready
    option httpchk GET /readyz?for=proxy
    http-check expect status 200 error-status L7OKC
)", checked_servers);
  if (std::ranges::any_of(cluster.nodes, needs_name_server)) text += kHaproxyResolvers;
  return cluster.sqs ? text + haproxy_sqs_config(cluster) : text;
}

std::string prometheus_config(const Description& cluster) {
  std::map<std::string, std::string> settings = settings_of(cluster);
  const std::string& own_listener = settings["http.metrics_addr"];
  const auto port = parse_number<std::uint16_t>(own_listener.substr(own_listener.rfind(':') + 1));
  std::string text = cat(
R"(# Scrapes a Narad cluster. Keep narad-ca.pem and narad-alerts.yml beside this file.
# Alerts reach nobody unless an Alertmanager runs at this address, and has a receiver.
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["localhost:9093"]
rule_files:
  - narad-alerts.yml
scrape_configs:
  - job_name: narad
    scrape_interval: 15s
)", port ? "" : R"(    scheme: https
    tls_config:
      ca_file: narad-ca.pem
    # This user needs the grant monitor:*. Prometheus must be able to read the file.
    basic_auth:
      username: prometheus
      password_file: narad-password
)", R"(    static_configs:
      - targets:
)");
  for (const NodeDescription& node : cluster.nodes) {
    text += cat("          - ", json_string(HostPort{node.http.host, port.value_or(node.http.port)}.text()), '\n');
  }
  return text;
}
// clang-format on

Result<std::vector<std::string>> check_settings(const Description& cluster) {
  std::vector<std::string> warnings;
  ConfigInput input;
  input.file_name = "the generated narad.json";
  input.read_file = [](const std::string& path) { return Result<std::string>(cat(path, path)); };
  for (const NodeDescription& node : cluster.nodes) {
    input.file_text = node_config(cluster, node);
    NARAD_TRY(Config config, load_config(input));
    warnings = std::move(config.warnings);
  }
  return warnings;
}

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
