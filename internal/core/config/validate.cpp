#include "internal/core/config/validate.h"

#include <algorithm>
#include <set>

#include "internal/core/config/store_settings.h"
#include "internal/core/model/feature_level.h"
#include "internal/core/model/topics/topic.h"
#include "pkg/base/ip_address.h"
#include "pkg/base/text.h"
#include "pkg/base/url.h"
#include "pkg/base/words.h"

namespace narad {
namespace {

using Problems = std::vector<std::string>;

constexpr std::int64_t kYearMillis = 31'536'000'000;

// As a browser sends it in the Origin header.
bool is_origin(std::string_view text) {
  return split_url(text).is_origin() && text.find_first_of("*, \t") == text.npos;
}

bool blank(std::string_view text) {
  return text.find_first_not_of(" \t") == std::string_view::npos;
}

template <std::size_t N>
bool one_of(std::string_view value, const std::string_view (&allowed)[N]) {
  return std::find(std::begin(allowed), std::end(allowed), value) != std::end(allowed);
}

void validate_peers(const Config& c, Problems& problems) {
  if (!c.cluster.previous_secret.empty() && c.cluster.secret.empty() &&
      c.cluster.secret_file.empty()) {
    problems.emplace_back(
        "NARAD_CLUSTER_PREVIOUS_SECRET: needs a current secret too, in NARAD_CLUSTER_SECRET or "
        "cluster.secret_file");
  }
  const auto& peers = c.cluster.peers;
  if (peers.empty()) return;
  if (peers.size() < 3) problems.push_back("cluster.peers: give none, or at least 3");
  if (blank(c.cluster.node_id))
    problems.push_back("cluster.node_id: required when cluster.peers is set");
  std::set<std::string> ids, addrs;
  bool self_by_id = false;
  for (const ClusterPeer& peer : peers) {
    if (blank(peer.id) || blank(peer.addr))
      problems.push_back("cluster.peers: an id or addr is blank");
    if (!ids.insert(peer.id).second)
      problems.push_back(cat("cluster.peers: id \"", peer.id, "\" twice"));
    if (!addrs.insert(peer.addr).second) {
      problems.push_back(cat("cluster.peers: addr \"", peer.addr, "\" twice"));
    }
    if (peer.id != c.cluster.node_id) continue;
    self_by_id = true;
    const std::string& own = c.cluster.addr;
    const bool same = own.starts_with(":") ? peer.addr.ends_with(own) : peer.addr == own;
    if (!same && c.cluster.advertise_addr.empty()) {
      problems.push_back(cat("cluster.peers: this node is \"", peer.id, "\" at ", peer.addr,
                             ", but cluster.addr is ", own));
    }
  }
  if (!self_by_id && c.cluster.advertise_addr.empty()) {
    problems.push_back(cat("cluster.peers: no entry for this node (\"", c.cluster.node_id,
                           "\"); add one, or set cluster.advertise_addr"));
  }
  if (!self_by_id && addrs.contains(c.cluster.advertise_addr)) {
    problems.emplace_back(
        "cluster.advertise_addr: cluster.peers gives this address to another node");
  }
}

// Whether the text is host:port, with a host and a port that another machine can connect to.
bool can_be_dialled(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos) return false;
  const std::string_view host = address.substr(0, colon);
  const std::int64_t port = parse_number<std::int64_t>(address.substr(colon + 1)).value_or(0);
  const bool bracketed = host.starts_with('[') && host.ends_with(']');
  return port >= 1 && port <= 65'535 && !one_of(host, {"", "0.0.0.0", "[::]"}) &&
         host.find_first_of(bracketed ? "/@ \t" : ":/@ \t") == std::string_view::npos;
}

void validate_addresses(const Config& c, Problems& problems) {
  if (!c.cluster.advertise_addr.empty() && !can_be_dialled(c.cluster.advertise_addr)) {
    problems.emplace_back(
        "cluster.advertise_addr: write the host and port at which other nodes reach this one, such "
        "as node4.example.com:7943");
  }
  const std::string& metrics = c.http.metrics_addr;
  if (!metrics.empty() && !metrics.ends_with(":0") &&
      (metrics == c.http.addr || metrics == c.cluster.addr)) {
    problems.emplace_back("http.metrics_addr: must differ from http.addr and cluster.addr");
  }
  for (const std::string& proxy : c.http.trusted_proxies) {
    if (parse_ip_network(proxy)) continue;
    problems.push_back(cat("http.trusted_proxies: \"", proxy,
                           "\" is not an IP address or a network: write 10.0.0.9 or 10.0.1.0/24, "
                           "without a name or a port"));
  }
}

void validate_sqs(const Config& c, Problems& problems) {
  const std::string& addr = c.sqs.addr;
  if (!addr.empty() && !addr.ends_with(":0") &&
      one_of(addr, {c.http.addr, c.cluster.addr, c.http.metrics_addr})) {
    problems.emplace_back(
        "sqs.addr: must differ from http.addr, cluster.addr and http.metrics_addr");
  }
  std::string_view url = c.sqs.public_url;
  if (url.ends_with('/')) url.remove_suffix(1);
  if (!url.empty() &&
      !(is_origin(url) && (url.starts_with("http://") || url.starts_with("https://")))) {
    problems.emplace_back(
        "sqs.public_url: write a scheme and a host without a path, such as "
        "https://sqs.example.com:9324");
  }
  constexpr std::size_t kSecretBytesMin = 16;
  if (const std::size_t bytes = c.security.access_key_secret.size();
      bytes > 0 && bytes < kSecretBytesMin) {
    problems.push_back(cat("NARAD_ACCESS_KEY_SECRET: must have at least ", kSecretBytesMin,
                           " bytes; openssl rand -base64 32 makes a good one"));
  }
}

// Whether other machines may reach a listener at host:port. Text without a port opens no listener.
bool is_open_to_network(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos || address.find('/') != std::string_view::npos) return false;
  std::string_view host = address.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const auto ip = parse_ip_address(host);
  return ip ? !ip->is_loopback() : host != "localhost";
}

void validate_client_security(const Config& c, Problems& problems) {
  if (!c.http.tls_cert_file.empty() || c.security.allow_plaintext_http) return;
  for (const auto& [name, address] :
       {std::pair("http.addr", c.http.addr), std::pair("sqs.addr", c.sqs.addr)}) {
    if (!is_open_to_network(address)) continue;
    problems.push_back(
        cat(name, ": \"", address,
            "\" accepts other machines without TLS, so the network could read logins and messages; "
            "set http.tls_cert_file and http.tls_key_file, or listen on 127.0.0.1, or set "
            "security.allow_plaintext_http (NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP=true) if the "
            "network is trusted"));
  }
}

void validate_cluster_security(const Config& c, Problems& problems) {
  if (c.cluster.peers.empty()) return;
  if (!c.security.enabled && !c.security.allow_insecure_cluster) {
    problems.emplace_back(
        "security.enabled: a cluster requires security; turn it on, or set "
        "security.allow_insecure_cluster if only trusted hosts can reach the nodes");
  }
  if (c.security.cluster_tls_cert_file.empty() && !c.security.allow_plaintext_raft) {
    problems.emplace_back(
        "security.cluster_tls_cert_file: a cluster requires TLS between nodes; "
        "set the three cluster_tls files, or security.allow_plaintext_raft if the network is "
        "trusted");
  }
}

void validate_moves(const Config& c, Problems& problems) {
  const Config::Moves& moves = c.moves;
  if (moves.max_disk_percent < 1 || moves.max_disk_percent > 100) {
    problems.push_back("moves.max_disk_percent: must be from 1 to 100");
  }
  if (moves.max_in_flight < 1 || moves.max_in_flight > 256) {
    problems.push_back("moves.max_in_flight: must be from 1 to 256");
  }
  if (moves.commit_latency_target < std::chrono::milliseconds(1) ||
      moves.commit_latency_target > std::chrono::seconds(10)) {
    problems.push_back("moves.commit_latency_target: must be from 1ms to 10s");
  }
  const auto check_wait = [&](std::string_view path, std::optional<Nanos> wait,
                              std::string_view why) {
    if (!wait || (*wait >= c.timing.dead_after && *wait <= std::chrono::hours(24))) return;
    problems.push_back(cat(path, ": must be from ", format_duration(c.timing.dead_after), " to 24h",
                           *wait < c.timing.dead_after ? why : ""));
  };
  // The lower bound is twice the move lease, which no setting outside timing.* changes. It
  // therefore holds for a source with any configuration and of any release.
  check_wait("moves.force_promote_after", moves.force_promote_after,
             ", so that a source that is cut off has stopped committing before it is replaced");
  check_wait("moves.dead_target_after", moves.dead_target_after,
             ", because a node is not marked dead any sooner");
}

void validate_replication(const Config& c, Problems& problems) {
  const std::uint32_t factor = c.topic.default_replication_factor;
  if (factor < 1 || factor > kReplicationFactorMax) {
    problems.push_back(
        cat("topic.default_replication_factor: must be from 1 to ", kReplicationFactorMax));
  } else if (factor > 1 && c.cluster.peers.empty()) {
    problems.emplace_back(
        "topic.default_replication_factor: each copy needs a node of its own; use 1, or set "
        "cluster.peers");
  }
  if (c.replication.failover_after < std::chrono::milliseconds(100) ||
      c.replication.failover_after > std::chrono::minutes(10)) {
    problems.emplace_back("replication.failover_after: must be from 100ms to 10m");
  }
  for (const auto& [name, delay] : {std::pair("replace_after", c.replication.replace_after),
                                    std::pair("return_after", c.replication.return_after)}) {
    if (delay != Nanos(0) && (delay < std::chrono::seconds(1) || delay > std::chrono::hours(720)))
      problems.push_back(cat("replication.", name, ": must be from 1s to 720h, or 0 for never"));
  }
  if (c.replication.mirror_max_bytes < 64u << 20) {
    problems.emplace_back("replication.mirror_max_bytes: must be at least 67108864 (64 MiB)");
  }
}

// Adds one setting at a time, so that a problem names the setting that causes it.
void validate_s3_store(const Config& c, Problems& problems) {
  using objstore::Settings;
  const Settings all = store_settings(c);
  Settings some{.store = all.store};
  for (const auto& [name, field] :
       {std::pair("region", &Settings::region), std::pair("endpoint", &Settings::endpoint),
        std::pair("addressing", &Settings::addressing),
        std::pair("encryption", &Settings::encryption),
        std::pair("kms_key_id", &Settings::kms_key_id)}) {
    some.*field = all.*field;
    if (const auto target = objstore::s3_target(some); !target) {
      return problems.push_back(cat("tiering.", name, ": ", target.error().text()));
    }
  }
  if (!c.tiering.ca_file.empty() && all.endpoint.starts_with("http://")) {
    problems.emplace_back(
        "tiering.ca_file: the endpoint does not use TLS; begin it with https://, or remove this "
        "setting");
  }
  if (c.tiering.instance_role) {
    if (!all.credentials_file.empty())
      problems.emplace_back(
          "tiering.instance_role: cannot be combined with tiering.credentials_file");
  } else if (all.credentials_file.empty() && all.access_key_id.empty() &&
             all.secret_access_key.empty()) {
    problems.emplace_back(
        "tiering.credentials_file: an S3 store needs credentials; name a file in the format of "
        "AWS's credentials file, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        "tiering.instance_role");
  } else if (const auto valid = objstore::validate(all); !valid) {
    problems.push_back(
        cat("AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN: ", valid.error().text()));
  }
}

void validate_tiering(const Config& c, Problems& problems) {
  const Config::Tiering& t = c.tiering;
  if (const auto service = objstore::parse_metadata_service(c.tiering.metadata_endpoint); !service)
    problems.push_back(cat("tiering.metadata_endpoint: ", service.error().text()));
  if (t.cache_bytes < 32u << 20) {
    problems.emplace_back("tiering.cache_bytes: must be at least 33554432 (32 MiB)");
  }
  if (t.max_uploads < 1 || t.max_uploads > 16) {
    problems.emplace_back("tiering.max_uploads: must be from 1 to 16");
  }
  if (t.roll_after < std::chrono::seconds(1) || t.roll_after > std::chrono::days(365)) {
    problems.emplace_back("tiering.roll_after: must be from 1s to 8760h (a year)");
  }
  if (!t.store.empty()) {
    const auto location = objstore::parse_location(t.store);
    if (!location) return problems.push_back(cat("tiering.store: ", location.error().text()));
    if (location.value().is_s3()) return validate_s3_store(c, problems);
  }
  for (const auto& [name, given] :
       {std::pair("endpoint", !t.endpoint.empty()), std::pair("region", !t.region.empty()),
        std::pair("addressing", !one_of(t.addressing, {"", "auto"})),
        std::pair("ca_file", !t.ca_file.empty()), std::pair("instance_role", t.instance_role),
        std::pair("encryption", !t.encryption.empty()),
        std::pair("kms_key_id", !t.kms_key_id.empty()),
        std::pair("credentials_file", !t.credentials_file.empty())}) {
    if (!given) continue;
    problems.push_back(cat("tiering.", name,
                           ": applies only to an S3 store; set tiering.store to "
                           "s3://bucket/prefix, or remove this setting"));
  }
}

void validate_http(const Config& c, Problems& problems) {
  const auto require = [&](bool holds, std::string problem) {
    if (!holds) problems.push_back(std::move(problem));
  };
  const Nanos zero{0};
  require(!blank(c.http.addr), "http.addr: must not be blank");
  // Port 0 picks a free port for each listener, so the two addresses may then be equal.
  require(c.http.addr != c.cluster.addr || c.http.addr.ends_with(":0"),
          "http.addr: must differ from cluster.addr");
  require(c.http.read_timeout > zero, "http.read_timeout: must be above 0");
  require(c.http.write_timeout > zero, "http.write_timeout: must be above 0");
  require(c.http.write_timeout > c.http.max_consume_wait,
          "http.write_timeout: must be longer than http.max_consume_wait");
  require(c.http.idle_timeout > zero, "http.idle_timeout: must be above 0");
  require(c.http.shutdown_grace > zero && c.http.shutdown_grace >= c.http.max_consume_wait,
          "http.shutdown_grace: must be above 0 and at least http.max_consume_wait");
  require(c.http.max_consume_wait >= zero, "http.max_consume_wait: must not be negative");
  require(c.http.max_header_bytes >= 1024, "http.max_header_bytes: must be at least 1024");
  require(c.http.max_batch_bytes >= 1u << 20 && c.http.max_batch_bytes <= 1u << 30,
          "http.max_batch_bytes: must be from 1048576 to 1073741824 (1 MiB to 1 GiB)");
  require(c.http.tls_cert_file.empty() == c.http.tls_key_file.empty(),
          "http.tls_cert_file and http.tls_key_file: give both or none");
}

void validate_storage(const Config& c, Problems& problems) {
  const auto require = [&](bool holds, std::string problem) {
    if (!holds) problems.push_back(std::move(problem));
  };
  require(!blank(c.storage.data_dir), "storage.data_dir: must not be blank");
  require(one_of(c.storage.codec, {"none", "zstd"}), "storage.codec: use none or zstd");
  require(one_of(c.storage.compression_level, {"fastest", "default", "better", "best"}),
          "storage.compression_level: use fastest, default, better or best");
  require(c.storage.idle_log_eviction_ms == 0 || c.storage.idle_log_eviction_ms >= 60'000,
          "storage.idle_log_eviction_ms: use 0 (off) or at least 60000");
  require(c.storage.consumer_offset_commit_interval_ms >= 10 &&
              c.storage.consumer_offset_commit_interval_ms <= 60'000,
          "storage.consumer_offset_commit_interval_ms: must be from 10 to 60000");
  require(
      c.storage.cold_retention_walk_ms == 0 || (c.storage.cold_retention_walk_ms >= 60'000 &&
                                                c.storage.cold_retention_walk_ms <= kYearMillis),
      "storage.cold_retention_walk_ms: use 0 (off), or from 60000 to 31536000000 (a year)");
  require(c.storage.ordering_memory_bytes >= 1U << 20U,
          "storage.ordering_memory_bytes: must be at least 1048576 (1 MiB)");
  require(c.storage.fair_memory_bytes >= 1U << 20U,
          "storage.fair_memory_bytes: must be at least 1048576 (1 MiB)");
}

void validate_timing(const Config& c, Problems& problems) {
  const auto require = [&](bool holds, std::string problem) {
    if (!holds) problems.push_back(std::move(problem));
  };
  const Nanos zero{0};
  for (Nanos t : {c.timing.retention_check, c.timing.idle_check, c.timing.dispatch_retry,
                  c.timing.dispatch_grace, c.timing.ingress_retry, c.timing.raft_tick,
                  c.timing.heartbeat, c.timing.dead_after, c.timing.join_retry, c.timing.move_tick,
                  c.timing.freeze_ttl, c.timing.tiering_check, c.timing.tiering_recheck}) {
    require(t > zero, "timing: every duration must be above 0");
  }
  require(c.timing.move_hold >= zero, "timing.move_hold: must not be negative");
  const std::string& phase = c.timing.move_hold_phase;
  const bool known = std::find(kMovePhases.begin(), kMovePhases.end(), phase) != kMovePhases.end();
  require(phase.empty() || known, cat("timing.move_hold_phase: \"", phase,
                                      "\" is not a move phase: use ", joined(kMovePhases)));
  require(c.timing.move_hold == zero || !phase.empty(),
          "timing.move_hold: requires timing.move_hold_phase");
}

}  // namespace

std::vector<std::string> validate(Config& c) {
  Problems problems;
  const auto require = [&](bool holds, std::string problem) {
    if (!holds) problems.push_back(std::move(problem));
  };
  validate_http(c, problems);
  require(!blank(c.cluster.addr), "cluster.addr: must not be blank");
  const std::string& zone = c.cluster.zone;
  require(zone.size() <= kZoneBytesMax && (zone.empty() || validate_topic_name(zone).has_value()),
          "cluster.zone: must be up to 64 letters, digits, '.', '_' or '-', such as eu-west-1a");
  validate_peers(c, problems);
  validate_addresses(c, problems);
  validate_sqs(c, problems);
  validate_client_security(c, problems);
  validate_cluster_security(c, problems);
  if (!c.cluster.peers.empty() && c.security.enabled) {
    require(!c.cluster.secret.empty() || !c.cluster.secret_file.empty(),
            "NARAD_CLUSTER_SECRET: required when cluster.peers is set and security is enabled; or "
            "name a file that holds the secret in cluster.secret_file");
  }
  c.storage.codec = lower_case(c.storage.codec);
  validate_storage(c, problems);
  require(c.ingress.max_backlog_bytes >= 64u << 20,
          "ingress.max_backlog_bytes: must be at least 67108864 (64 MiB)");
  require(c.topic.max_partitions > 0, "topic.max_partitions: must be above 0");
  require(c.topic.default_partitions >= 1 && c.topic.default_partitions <= c.topic.max_partitions,
          "topic.default_partitions: must be from 1 to topic.max_partitions");
  require(c.topic.default_retention_age_ms == 0 || c.topic.default_retention_age_ms >= 3'600'000,
          "topic.default_retention_age_ms: use 0 (for ever) or at least 3600000");
  require(c.topic.default_visibility_timeout_ms >= 0,
          "topic.default_visibility_timeout_ms: must not be negative");
  require(c.topic.default_max_in_flight_per_partition > 0,
          "topic.default_max_in_flight_per_partition: must be above 0");
  require(c.topic.default_max_acked_ahead_per_partition > 0,
          "topic.default_max_acked_ahead_per_partition: must be above 0");
  require(c.fanout.max_batch_records > 0, "fanout.max_batch_records: must be above 0");
  require(c.fanout.max_batch_bytes > 0, "fanout.max_batch_bytes: must be above 0");
  validate_moves(c, problems);
  validate_replication(c, problems);
  c.tiering.addressing = lower_case(c.tiering.addressing);
  validate_tiering(c, problems);
  for (const std::string& origin : c.http.trusted_origins) {
    require(is_origin(origin),
            cat("http.trusted_origins: \"", origin,
                "\" is not an origin: write scheme://host or scheme://host:port, without a path or "
                "a wildcard"));
  }
  c.log.level = lower_case(c.log.level);
  require(one_of(c.log.level, {"debug", "info", "warn", "error"}),
          "log.level: use debug, info, warn or error");
  require(one_of(c.log.format, {"json", "text"}), "log.format: use json or text");
  const int tls = static_cast<int>(!c.security.cluster_tls_cert_file.empty()) +
                  static_cast<int>(!c.security.cluster_tls_key_file.empty()) +
                  static_cast<int>(!c.security.cluster_tls_ca_file.empty());
  require(tls == 0 || tls == 3,
          "security.cluster_tls_cert_file, _key_file, _ca_file: give all three or none");
  validate_timing(c, problems);
  return problems;
}

}  // namespace narad
