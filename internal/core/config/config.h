#pragma once
// Config holds the settings of a node. load_config() starts from the defaults, applies the JSON
// file, then environment variables, then flags, and validates the result. It does no I/O: the
// caller passes in the file's text, the environment and the flags.
#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"
#include "pkg/base/text.h"

namespace narad {

// Phases of a move that timing.move_hold can hold open, in their order.
inline constexpr std::array<std::string_view, 7> kMovePhases = {
    "queued", "copying", "freezing", "draining", "fencing", "installing", "flipping"};

struct ClusterPeer {
  std::string id;
  std::string addr;  // host:port
  friend bool operator==(const ClusterPeer&, const ClusterPeer&) = default;
};

// meanings.cpp describes each setting. The defaults are part of the public interface.
struct Config {
  struct Http {
    std::string addr = "127.0.0.1:7942";
    Nanos read_timeout = std::chrono::seconds(10);
    Nanos write_timeout = std::chrono::seconds(30);
    Nanos idle_timeout = std::chrono::seconds(60);
    Nanos shutdown_grace = std::chrono::seconds(10);
    Nanos max_consume_wait = std::chrono::seconds(10);  // 0: a ceiling of 30 s
    std::uint32_t max_connections = 10'000;
    std::optional<std::uint32_t> io_threads;  // unset: "auto"; read it through io_threads_for()
    std::uint64_t max_header_bytes = 65'536;
    std::uint64_t max_batch_bytes = 16u << 20;
    std::string tls_cert_file;
    std::string tls_key_file;
    std::vector<std::string> trusted_origins;  // web pages that may write and consume
    std::vector<std::string> trusted_proxies;  // addresses and networks whose X-Forwarded-* count
    bool local_hosts_only = false;             // --dev only: the Host header is checked
    std::string metrics_addr;                  // empty: /metrics is on `addr`
    bool metrics_unauthenticated = false;
    std::uint32_t max_consume_in_flight_per_identity = 1024;  // 0: no limit
    std::uint32_t max_produce_in_flight_per_identity = 0;
  } http;
  struct Sqs {
    std::string addr;        // empty: no SQS endpoint
    std::string public_url;  // empty: queue URLs name the host that the client called
  } sqs;
  struct Cluster {
    std::string addr = ":7943";
    std::string advertise_addr;  // what other nodes dial; empty: this node's entry in `peers`
    std::string node_id;         // empty: node.json, or the host name
    std::string zone;            // the rack or zone; empty: one of its own
    std::vector<ClusterPeer> peers;
    std::vector<std::string> initial_members;
    std::vector<std::string> upgrade_without;  // ids of members that will not return
    std::string secret_file;
    std::string secret;  // from NARAD_CLUSTER_SECRET or secret_file
    std::string previous_secret_file;
    std::string previous_secret;  // from NARAD_CLUSTER_PREVIOUS_SECRET or previous_secret_file
    // --bootstrap only: bootstrap a cluster without waiting for unreachable peers.
    bool bootstrap = false;
  } cluster;
  struct Storage {
    std::string data_dir = "data";
    std::vector<std::string> data_dirs;   // further disks for partitions
    std::vector<std::string> lost_disks;  // ids of additional disks that are permanently lost
    std::string codec = "none";           // none, zstd
    std::string compression_level = "fastest";
    std::int64_t idle_log_eviction_ms = 1'800'000;  // 0: off
    std::uint64_t reserve_bytes = 64u << 20;   // kept on each disk for when it is full; 0: none
    std::uint64_t padding_bytes = 256u << 20;  // zeros ahead of all busy files; 0: none
    std::uint64_t ordering_memory_bytes = 512u << 20;  // for deduplication ids and keys
    std::uint64_t fair_memory_bytes = 256u << 20;      // for the waiting messages of fair topics
    std::int64_t consumer_offset_commit_interval_ms = 1000;
    std::int64_t cold_retention_walk_ms = 300'000;  // 0: off
  } storage;
  struct Ingress {
    std::uint64_t max_backlog_bytes = 10ull << 30;
  } ingress;
  struct Topics {
    std::uint32_t default_partitions = 3;
    std::uint32_t max_partitions = 108;
    std::int64_t default_retention_age_ms = 0;  // 0: forever
    std::int64_t default_visibility_timeout_ms = 30'000;
    std::int64_t default_max_in_flight_per_partition = 1024;
    std::int64_t default_max_acked_ahead_per_partition = 100'000'000;
    std::uint32_t default_replication_factor = 1;  // with peers, load_config() starts from 3
  } topic;

  struct Replication {
    Nanos failover_after = std::chrono::milliseconds(1500);  // of a silent owner or follower
    Nanos replace_after = std::chrono::minutes(15);          // of a dead node; 0: never
    Nanos return_after = std::chrono::minutes(1);            // to the preferred replica; 0: never
    std::uint64_t scrub_bytes_per_second = 4u << 20;         // 0: no scrub
    std::uint64_t mirror_max_bytes = 10ull << 30;            // of other nodes' WAL records
  } replication;
  struct Tiering {
    std::string store;  // s3://bucket/prefix or a directory; empty: no topic can be tiered
    std::string endpoint;
    std::string region;
    std::string addressing = "auto";  // auto, path, virtual
    std::string ca_file;
    std::string credentials_file;
    bool instance_role = false;
    std::string metadata_endpoint = "http://169.254.169.254";
    std::string encryption;
    std::string kms_key_id;
    bool read_only = false;
    std::vector<std::string> ignored_rules;  // of the bucket's lifecycle
    // These four come only from the AWS_* variables.
    std::string profile;
    std::string access_key_id;
    std::string secret_access_key;
    std::string session_token;
    std::uint64_t cache_bytes = 256u << 20;  // of fetched records
    std::uint32_t max_uploads = 2;
    std::uint64_t upload_bytes_per_second = 0;  // 0: no limit
    Nanos roll_after = std::chrono::hours(1);
  } tiering;

  struct Fanout {
    std::uint32_t max_batch_records = 4096;
    std::uint64_t max_batch_bytes = 4u << 20;
    std::uint32_t linger_ms = 25;
  } fanout;
  struct Moves {
    std::uint64_t max_bytes_per_second = 0;  // 0: no limit
    std::uint32_t max_disk_percent = 90;     // no move is taken that would fill a disk beyond it
    std::uint32_t max_in_flight = 8;         // in the cluster; the leader's value applies
    Nanos commit_latency_target = std::chrono::milliseconds(5);
    // Read these two through force_promote_wait() and dead_target_wait(), which supply the default.
    std::optional<Nanos> force_promote_after;
    std::optional<Nanos> dead_target_after;
  } moves;
  struct Limits {
    std::uint64_t requests_per_second = 0;  // per user; 0: no limit
    std::uint64_t bytes_per_second = 0;
  } limits;
  struct Metrics {
    bool per_partition = true;  // false: the series of partitions are summed by topic
  } metrics;
  struct Log {
    std::string level = "info";   // debug, info, warn, error
    std::string format = "json";  // json, text
  } log;
  struct Security {
    bool enabled = true;
    std::string cluster_tls_cert_file;
    std::string cluster_tls_key_file;
    std::string cluster_tls_ca_file;
    std::string admin_password_file;
    std::string admin_password;  // from NARAD_ADMIN_PASSWORD or admin_password_file
    std::string access_key_secret_file;
    std::string access_key_secret;  // from NARAD_ACCESS_KEY_SECRET or access_key_secret_file
    bool allow_plaintext_http = false;
    bool allow_plaintext_raft = false;
    bool allow_insecure_cluster = false;
  } security;
  struct Audit {
    std::string file;
  } audit;
  // Time constants, for tests only: refused unless `--dev` or NARAD_TESTING=1.
  struct Timing {
    Nanos retention_check = std::chrono::seconds(60);
    Nanos idle_check = std::chrono::seconds(60);
    Nanos dispatch_retry = std::chrono::seconds(1);
    Nanos dispatch_grace = std::chrono::seconds(3);
    Nanos ingress_retry = std::chrono::seconds(1);
    Nanos raft_tick = std::chrono::milliseconds(50);  // heartbeats; elections take 10 to 20
    Nanos heartbeat = std::chrono::seconds(5);        // of members to the leader
    Nanos dead_after = std::chrono::seconds(30);      // heartbeat age
    Nanos join_retry = std::chrono::seconds(2);       // asking peers, while not a member
    Nanos move_tick = std::chrono::seconds(1);        // polling for moves to this node
    Nanos freeze_ttl = std::chrono::seconds(30);      // of a partition whose tail is copied
    Nanos tiering_check = std::chrono::seconds(1);
    Nanos tiering_pulse{0};  // between pulses in the store; 0: ten times tiering_check
    Nanos tiering_recheck = std::chrono::hours(1);  // between listings that look for orphans
    Nanos move_hold{0};           // a move to this node stays that long in that phase; 0: off
    std::string move_hold_phase;  // one of kMovePhases, or empty
  } timing;
  // What the operator should know about the retired settings that were given.
  std::vector<std::string> ignored;   // the keys of those that never had an effect
  std::vector<std::string> warnings;  // each of the form "setting: text"
};

struct ConfigInput {
  std::optional<std::string> file_text;    // content of --config
  std::string file_name;                   // for messages
  std::map<std::string, std::string> env;  // a variable that is set but empty counts
  std::vector<std::pair<std::string, std::string>>
      flags;               // (JSON path, value as in the environment)
  bool dev = false;        // --dev: `timing.*` is allowed
  bool bootstrap = false;  // --bootstrap
  // Returns the content of a file that holds a secret.
  std::function<Result<std::string>(const std::string& path)> read_file;
};

// The value of a setting, as a variable would give it, and where it came from.
struct SettingValue {
  std::string path;    // for a secret, the name of its variable
  std::string value;   // for a secret, "(hidden)" or empty
  std::string source;  // "default", "flag", a variable, or a file with line and column
};

// Returns invalid_argument with all problems, one on each line, each beginning with "config: ".
// On success, fills `values` if it is not null. REQUIRES: the flags name settings that exist or
// are retired.
Result<Config> load_config(const ConfigInput& input, std::vector<SettingValue>* values = nullptr);

// Returns the secret in the content of `file`: its one line, without the line break.
Result<std::string> secret_in(std::string_view content, std::string_view file);

// zstd level of storage.compression_level: fastest 1, default 3, better 7, best 11.
int compression_level_of(const Config::Storage& storage);

// Return moves.force_promote_after and moves.dead_target_after. The default of both is four times
// timing.dead_after, which is two minutes outside tests.
Nanos force_promote_wait(const Config& config);
Nanos dead_target_wait(const Config& config);

inline constexpr std::uint32_t kIoThreadsMax = 16;
// Returns http.io_threads, or the number that "auto" means for a process that can use `cores`.
std::uint32_t io_threads_for(const Config& config, unsigned cores);

// One setting as the help, the manual page and docs/configuration.md show it.
struct SettingInfo {
  std::string path;
  std::string env;  // empty if the setting has no environment variable
  std::string default_value;
  std::string meaning;
};
// `defaults` supplies each `default_value`. Retired settings are left out.
std::vector<SettingInfo> describe_settings(Config defaults = {});

}  // namespace narad
