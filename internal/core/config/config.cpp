#include "internal/core/config/config.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <utility>

#include "internal/core/config/meanings.h"
#include "internal/core/config/names.h"
#include "internal/core/config/retired_settings.h"
#include "internal/core/config/validate.h"
#include "pkg/base/assert.h"
#include "pkg/base/text_file.h"
#include "pkg/base/words.h"
#include "pkg/json/relaxed.h"
#include "pkg/json/text.h"

namespace narad {
namespace {

using Problems = std::vector<std::string>;

// One setting of any type, with its parsers for text (variables and flags) and for JSON.
struct Setting {
  std::string path;
  std::string env;
  std::string initial_value;  // as text, when the Schema was constructed
  std::function<Result<void>(std::string_view)> from_text;
  std::function<Result<void>(json::Value)> from_json;
  std::string source;  // where it was last set; empty if it has its default
};

Error wrong(std::string_view expected) {
  return Error(Errc::invalid_argument, cat("expected ", expected));
}

Result<bool> parse_go_bool(std::string_view text) {
  for (std::string_view yes : {"1", "t", "T", "true", "TRUE", "True"}) {
    if (text == yes) return true;
  }
  for (std::string_view no : {"0", "f", "F", "false", "FALSE", "False"}) {
    if (text == no) return false;
  }
  return wrong("true or false");
}

bool same_name(std::string_view a, std::string_view b) { return lower_case(a) == lower_case(b); }

std::string trim(std::string_view text) {
  const auto begin = text.find_first_not_of(" \t");
  if (begin == std::string_view::npos) return "";
  return std::string(text.substr(begin, text.find_last_not_of(" \t") - begin + 1));
}

std::vector<std::string> split_list(std::string_view text) {
  std::vector<std::string> parts;
  while (!text.empty()) {
    const std::size_t comma = std::min(text.find(','), text.size());
    if (auto part = trim(text.substr(0, comma)); !part.empty()) parts.push_back(std::move(part));
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  return parts;
}

class Schema {
 public:
  explicit Schema(Config& config) {
    auto& c = config;
    text("http.addr", "NARAD_HTTP_ADDR", c.http.addr);
    duration("http.read_timeout", "NARAD_HTTP_READ_TIMEOUT", c.http.read_timeout);
    duration("http.write_timeout", "NARAD_HTTP_WRITE_TIMEOUT", c.http.write_timeout);
    duration("http.idle_timeout", "NARAD_HTTP_IDLE_TIMEOUT", c.http.idle_timeout);
    duration("http.shutdown_grace", "NARAD_HTTP_SHUTDOWN_GRACE", c.http.shutdown_grace);
    duration("http.max_consume_wait", "NARAD_HTTP_MAX_CONSUME_WAIT", c.http.max_consume_wait);
    number("http.max_connections", "NARAD_HTTP_MAX_CONNECTIONS", c.http.max_connections);
    number_or_auto("http.io_threads", "NARAD_HTTP_IO_THREADS", c.http.io_threads, kIoThreadsMax);
    number("http.max_header_bytes", "NARAD_HTTP_MAX_HEADER_BYTES", c.http.max_header_bytes);
    number("http.max_batch_bytes", "NARAD_HTTP_MAX_BATCH_BYTES", c.http.max_batch_bytes);
    text("http.tls_cert_file", "NARAD_HTTP_TLS_CERT_FILE", c.http.tls_cert_file);
    text("http.tls_key_file", "NARAD_HTTP_TLS_KEY_FILE", c.http.tls_key_file);
    list("http.trusted_origins", "NARAD_HTTP_TRUSTED_ORIGINS", c.http.trusted_origins);
    list("http.trusted_proxies", "NARAD_HTTP_TRUSTED_PROXIES", c.http.trusted_proxies);
    text("http.metrics_addr", "NARAD_HTTP_METRICS_ADDR", c.http.metrics_addr);
    flag("http.metrics_unauthenticated", "NARAD_HTTP_METRICS_UNAUTHENTICATED",
         c.http.metrics_unauthenticated);
    number("http.max_consume_in_flight_per_identity",
           "NARAD_HTTP_MAX_CONSUME_IN_FLIGHT_PER_IDENTITY",
           c.http.max_consume_in_flight_per_identity);
    number("http.max_produce_in_flight_per_identity",
           "NARAD_HTTP_MAX_PRODUCE_IN_FLIGHT_PER_IDENTITY",
           c.http.max_produce_in_flight_per_identity);
    text("sqs.addr", "NARAD_SQS_ADDR", c.sqs.addr);
    text("sqs.public_url", "NARAD_SQS_PUBLIC_URL", c.sqs.public_url);
    text("cluster.addr", "NARAD_CLUSTER_ADDR", c.cluster.addr);
    text("cluster.advertise_addr", "NARAD_CLUSTER_ADVERTISE_ADDR", c.cluster.advertise_addr);
    text("cluster.node_id", "NARAD_NODE_ID", c.cluster.node_id);
    text("cluster.zone", "NARAD_CLUSTER_ZONE", c.cluster.zone);
    peers("cluster.peers", "NARAD_CLUSTER_PEERS", c.cluster.peers);
    list("cluster.initial_members", "NARAD_CLUSTER_INITIAL_MEMBERS", c.cluster.initial_members);
    list("cluster.upgrade_without", "NARAD_CLUSTER_UPGRADE_WITHOUT", c.cluster.upgrade_without);
    text("cluster.secret_file", "NARAD_CLUSTER_SECRET_FILE", c.cluster.secret_file);
    text("cluster.previous_secret_file", "NARAD_CLUSTER_PREVIOUS_SECRET_FILE",
         c.cluster.previous_secret_file);
    text("storage.data_dir", "NARAD_DATA_DIR", c.storage.data_dir);
    list("storage.data_dirs", "NARAD_STORAGE_DATA_DIRS", c.storage.data_dirs);
    list("storage.lost_disks", "NARAD_STORAGE_LOST_DISKS", c.storage.lost_disks);
    text("storage.codec", "", c.storage.codec);
    text("storage.compression_level", "", c.storage.compression_level);
    number("storage.idle_log_eviction_ms", "", c.storage.idle_log_eviction_ms);
    number("storage.reserve_bytes", "NARAD_STORAGE_RESERVE_BYTES", c.storage.reserve_bytes);
    number("storage.padding_bytes", "NARAD_STORAGE_PADDING_BYTES", c.storage.padding_bytes);
    number("storage.ordering_memory_bytes", "NARAD_STORAGE_ORDERING_MEMORY_BYTES",
           c.storage.ordering_memory_bytes);
    number("storage.fair_memory_bytes", "NARAD_STORAGE_FAIR_MEMORY_BYTES",
           c.storage.fair_memory_bytes);
    number("storage.consumer_offset_commit_interval_ms", "",
           c.storage.consumer_offset_commit_interval_ms);
    number("storage.cold_retention_walk_ms", "", c.storage.cold_retention_walk_ms);
    number("ingress.max_backlog_bytes", "NARAD_INGRESS_MAX_BACKLOG_BYTES",
           c.ingress.max_backlog_bytes);
    number("topic.default_partitions", "NARAD_TOPIC_DEFAULT_PARTITIONS",
           c.topic.default_partitions);
    number("topic.max_partitions", "NARAD_TOPIC_MAX_PARTITIONS", c.topic.max_partitions);
    number("topic.default_retention_age_ms", "NARAD_TOPIC_DEFAULT_RETENTION_AGE_MS",
           c.topic.default_retention_age_ms);
    number("topic.default_visibility_timeout_ms", "NARAD_TOPIC_DEFAULT_VISIBILITY_TIMEOUT_MS",
           c.topic.default_visibility_timeout_ms);
    number("topic.default_max_in_flight_per_partition",
           "NARAD_TOPIC_DEFAULT_MAX_IN_FLIGHT_PER_PARTITION",
           c.topic.default_max_in_flight_per_partition);
    number("topic.default_max_acked_ahead_per_partition",
           "NARAD_TOPIC_DEFAULT_MAX_ACKED_AHEAD_PER_PARTITION",
           c.topic.default_max_acked_ahead_per_partition);
    number("topic.default_replication_factor", "NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR",
           c.topic.default_replication_factor);
    duration("replication.failover_after", "NARAD_REPLICATION_FAILOVER_AFTER",
             c.replication.failover_after);
    duration("replication.replace_after", "NARAD_REPLICATION_REPLACE_AFTER",
             c.replication.replace_after);
    duration("replication.return_after", "NARAD_REPLICATION_RETURN_AFTER",
             c.replication.return_after);
    number("replication.scrub_bytes_per_second", "NARAD_REPLICATION_SCRUB_BYTES_PER_SECOND",
           c.replication.scrub_bytes_per_second);
    number("replication.mirror_max_bytes", "NARAD_REPLICATION_MIRROR_MAX_BYTES",
           c.replication.mirror_max_bytes);
    text("tiering.store", "NARAD_TIERING_STORE", c.tiering.store);
    text("tiering.endpoint", "NARAD_TIERING_ENDPOINT", c.tiering.endpoint);
    text("tiering.region", "NARAD_TIERING_REGION", c.tiering.region);
    text("tiering.addressing", "NARAD_TIERING_ADDRESSING", c.tiering.addressing);
    text("tiering.ca_file", "NARAD_TIERING_CA_FILE", c.tiering.ca_file);
    text("tiering.credentials_file", "NARAD_TIERING_CREDENTIALS_FILE", c.tiering.credentials_file);
    flag("tiering.instance_role", "NARAD_TIERING_INSTANCE_ROLE", c.tiering.instance_role);
    text("tiering.metadata_endpoint", "NARAD_TIERING_METADATA_ENDPOINT",
         c.tiering.metadata_endpoint);
    text("tiering.encryption", "NARAD_TIERING_ENCRYPTION", c.tiering.encryption);
    text("tiering.kms_key_id", "NARAD_TIERING_KMS_KEY_ID", c.tiering.kms_key_id);
    flag("tiering.read_only", "NARAD_TIERING_READ_ONLY", c.tiering.read_only);
    list("tiering.ignored_rules", "NARAD_TIERING_IGNORED_RULES", c.tiering.ignored_rules);
    number("tiering.cache_bytes", "NARAD_TIERING_CACHE_BYTES", c.tiering.cache_bytes);
    number("tiering.max_uploads", "NARAD_TIERING_MAX_UPLOADS", c.tiering.max_uploads);
    number("tiering.upload_bytes_per_second", "NARAD_TIERING_UPLOAD_BYTES_PER_SECOND",
           c.tiering.upload_bytes_per_second);
    duration("tiering.roll_after", "NARAD_TIERING_ROLL_AFTER", c.tiering.roll_after);
    number("fanout.max_batch_records", "NARAD_FANOUT_MAX_BATCH_RECORDS",
           c.fanout.max_batch_records);
    number("fanout.max_batch_bytes", "NARAD_FANOUT_MAX_BATCH_BYTES", c.fanout.max_batch_bytes);
    number("fanout.linger_ms", "NARAD_FANOUT_LINGER_MS", c.fanout.linger_ms);
    number("moves.max_bytes_per_second", "NARAD_MOVES_MAX_BYTES_PER_SECOND",
           c.moves.max_bytes_per_second);
    number("moves.max_disk_percent", "NARAD_MOVES_MAX_DISK_PERCENT", c.moves.max_disk_percent);
    number("moves.max_in_flight", "NARAD_MOVES_MAX_IN_FLIGHT", c.moves.max_in_flight);
    duration("moves.commit_latency_target", "NARAD_MOVES_COMMIT_LATENCY_TARGET",
             c.moves.commit_latency_target);
    duration("moves.force_promote_after", "NARAD_MOVES_FORCE_PROMOTE_AFTER",
             c.moves.force_promote_after, force_promote_wait(c));
    duration("moves.dead_target_after", "NARAD_MOVES_DEAD_TARGET_AFTER", c.moves.dead_target_after,
             dead_target_wait(c));
    number("limits.requests_per_second", "NARAD_LIMITS_REQUESTS_PER_SECOND",
           c.limits.requests_per_second);
    number("limits.bytes_per_second", "NARAD_LIMITS_BYTES_PER_SECOND", c.limits.bytes_per_second);
    flag("metrics.per_partition", "NARAD_METRICS_PER_PARTITION", c.metrics.per_partition);
    text("log.level", "NARAD_LOG_LEVEL", c.log.level);
    text("log.format", "NARAD_LOG_FORMAT", c.log.format);
    flag("security.enabled", "NARAD_SECURITY_ENABLED", c.security.enabled);
    text("security.admin_password_file", "NARAD_ADMIN_PASSWORD_FILE",
         c.security.admin_password_file);
    text("security.access_key_secret_file", "NARAD_ACCESS_KEY_SECRET_FILE",
         c.security.access_key_secret_file);
    text("security.cluster_tls_cert_file", "NARAD_CLUSTER_TLS_CERT_FILE",
         c.security.cluster_tls_cert_file);
    text("security.cluster_tls_key_file", "NARAD_CLUSTER_TLS_KEY_FILE",
         c.security.cluster_tls_key_file);
    text("security.cluster_tls_ca_file", "NARAD_CLUSTER_TLS_CA_FILE",
         c.security.cluster_tls_ca_file);
    flag("security.allow_plaintext_http", "NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP",
         c.security.allow_plaintext_http);
    flag("security.allow_plaintext_raft", "NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT",
         c.security.allow_plaintext_raft);
    flag("security.allow_insecure_cluster", "NARAD_SECURITY_ALLOW_INSECURE_CLUSTER",
         c.security.allow_insecure_cluster);
    text("audit.file", "NARAD_AUDIT_FILE", c.audit.file);
    duration("timing.retention_check", "NARAD_TIMING_RETENTION_CHECK", c.timing.retention_check);
    duration("timing.idle_check", "NARAD_TIMING_IDLE_CHECK", c.timing.idle_check);
    duration("timing.dispatch_retry", "NARAD_TIMING_DISPATCH_RETRY", c.timing.dispatch_retry);
    duration("timing.dispatch_grace", "NARAD_TIMING_DISPATCH_GRACE", c.timing.dispatch_grace);
    duration("timing.ingress_retry", "NARAD_TIMING_INGRESS_RETRY", c.timing.ingress_retry);
    duration("timing.raft_tick", "NARAD_TIMING_RAFT_TICK", c.timing.raft_tick);
    duration("timing.heartbeat", "NARAD_TIMING_HEARTBEAT", c.timing.heartbeat);
    duration("timing.dead_after", "NARAD_TIMING_DEAD_AFTER", c.timing.dead_after);
    duration("timing.join_retry", "NARAD_TIMING_JOIN_RETRY", c.timing.join_retry);
    duration("timing.move_tick", "NARAD_TIMING_MOVE_TICK", c.timing.move_tick);
    duration("timing.freeze_ttl", "NARAD_TIMING_FREEZE_TTL", c.timing.freeze_ttl);
    duration("timing.tiering_check", "NARAD_TIMING_TIERING_CHECK", c.timing.tiering_check);
    duration("timing.tiering_pulse", "NARAD_TIMING_TIERING_PULSE", c.timing.tiering_pulse);
    duration("timing.tiering_recheck", "NARAD_TIMING_TIERING_RECHECK", c.timing.tiering_recheck);
    duration("timing.move_hold", "NARAD_TIMING_MOVE_HOLD", c.timing.move_hold);
    text("timing.move_hold_phase", "NARAD_TIMING_MOVE_HOLD_PHASE", c.timing.move_hold_phase);
  }

  std::vector<Setting>& all() { return settings_; }
  // Keys are case-insensitive.
  Setting* find(std::string_view path) {
    for (Setting& s : settings_) {
      if (same_name(s.path, path)) return &s;
    }
    return nullptr;
  }
  bool is_section(std::string_view path) const {
    return std::any_of(settings_.begin(), settings_.end(), [&](const Setting& s) {
      return s.path.size() > path.size() && s.path[path.size()] == '.' &&
             same_name(std::string_view(s.path).substr(0, path.size()), path);
    });
  }

 private:
  Setting& add(std::string_view path, std::string_view env, std::string value) {
    settings_.push_back(Setting{std::string(path), std::string(env), std::move(value), {}, {}, {}});
    return settings_.back();
  }

  void text(std::string_view path, std::string_view env, std::string& out) {
    Setting& s = add(path, env, out);
    s.from_text = [&out](std::string_view v) -> Result<void> {
      out = v;
      return ok();
    };
    s.from_json = [&out](json::Value v) -> Result<void> {
      if (!v.is(json::Kind::string)) return wrong("a string");
      out = v.as_string();
      return ok();
    };
  }
  void flag(std::string_view path, std::string_view env, bool& out) {
    Setting& s = add(path, env, out ? "true" : "false");
    s.from_text = [&out](std::string_view v) -> Result<void> {
      NARAD_TRY(out, parse_go_bool(v));
      return ok();
    };
    s.from_json = [&out](json::Value v) -> Result<void> {
      if (!v.is(json::Kind::boolean)) return wrong("true or false");
      out = v.as_bool();
      return ok();
    };
  }
  template <class T>
  static Result<T> narrow(std::optional<std::int64_t> wide) {
    const auto low =
        std::is_signed_v<T> ? static_cast<std::int64_t>(std::numeric_limits<T>::min()) : 0;
    if (!wide || *wide < low || std::cmp_greater(*wide, std::numeric_limits<T>::max())) {
      return wrong(cat("a whole number from ", low, " to ",
                       std::min<std::uint64_t>(
                           static_cast<std::uint64_t>(std::numeric_limits<T>::max()),
                           static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max()))));
    }
    return static_cast<T>(*wide);
  }
  template <class T>
  void number(std::string_view path, std::string_view env, T& out) {
    Setting& s = add(path, env, std::to_string(out));
    s.from_text = [&out](std::string_view v) -> Result<void> {
      NARAD_TRY(out, narrow<T>(parse_number<std::int64_t>(v)));
      return ok();
    };
    s.from_json = [&out](json::Value v) -> Result<void> {
      if (!v.is(json::Kind::number)) return wrong("a whole number");
      NARAD_TRY(out, narrow<T>(v.as_int64()));
      return ok();
    };
  }
  // "auto" leaves `out` unset.
  void number_or_auto(std::string_view path, std::string_view env,
                      std::optional<std::uint32_t>& out, std::uint32_t most) {
    Setting& s = add(path, env, out ? std::to_string(*out) : "auto");
    const auto set = [&out, most](bool is_auto, std::optional<std::int64_t> n) -> Result<void> {
      if (!is_auto && (!n || *n < 0 || *n > most)) {
        return wrong(cat("\"auto\" or a whole number from 0 to ", most));
      }
      out = is_auto ? std::nullopt : std::optional(static_cast<std::uint32_t>(n.value_or(0)));
      return ok();
    };
    s.from_text = [set](std::string_view v) {
      return set(v == "auto", parse_number<std::int64_t>(v));
    };
    s.from_json = [set](json::Value v) {
      return set(v.is(json::Kind::string) && v.as_string() == "auto",
                 v.is(json::Kind::number) ? v.as_int64() : std::nullopt);
    };
  }
  void duration(std::string_view path, std::string_view env, Nanos& out) {
    duration(path, env, out, out);
  }
  // `out` may be an optional whose default depends on other settings. `value` is the one in effect.
  template <class T>
  void duration(std::string_view path, std::string_view env, T& out, Nanos value) {
    Setting& s = add(path, env, format_duration(value));
    s.from_text = [&out](std::string_view v) -> Result<void> {
      NARAD_TRY(out, parse_duration(v));
      return ok();
    };
    s.from_json = [&out](json::Value v) -> Result<void> {
      if (v.is(json::Kind::string)) {
        NARAD_TRY(out, parse_duration(v.as_string()));
        return ok();
      }
      if (!v.is(json::Kind::number)) return wrong("a duration like \"10s\"");
      if (v.raw() != "0")
        return Error(Errc::invalid_argument, "a duration needs a unit, as in \"10s\"");
      out = Nanos(0);
      return ok();
    };
  }
  void list(std::string_view path, std::string_view env, std::vector<std::string>& out) {
    Setting& s = add(path, env, "");
    s.initial_value = joined(out, ",");
    s.from_text = [&out](std::string_view v) -> Result<void> {
      out = split_list(v);
      return ok();
    };
    s.from_json = [&out](json::Value v) -> Result<void> {
      if (!v.is(json::Kind::array)) return wrong("an array of strings");
      std::vector<std::string> items;
      for (std::size_t i = 0; i < v.size(); ++i) {
        if (!v.element(i).is(json::Kind::string)) return wrong("an array of strings");
        items.emplace_back(v.element(i).as_string());
      }
      out = std::move(items);
      return ok();
    };
  }
  void peers(std::string_view path, std::string_view env, std::vector<ClusterPeer>& out) {
    Setting& s = add(path, env, "");
    for (const ClusterPeer& peer : out) {
      s.initial_value += cat(s.initial_value.empty() ? "" : ",", peer.id, "@", peer.addr);
    }
    s.from_text = [&out](std::string_view v) -> Result<void> {
      std::vector<ClusterPeer> items;
      for (const std::string& part : split_list(v)) {
        const std::size_t at = part.find('@');
        if (at == std::string::npos) return wrong("id@host:port,…");
        items.push_back({trim(part.substr(0, at)), trim(part.substr(at + 1))});
      }
      out = std::move(items);
      return ok();
    };
    s.from_json = [&out](json::Value v) -> Result<void> {
      if (!v.is(json::Kind::array)) return wrong("an array of {\"id\", \"addr\"}");
      std::vector<ClusterPeer> items;
      for (std::size_t i = 0; i < v.size(); ++i) {
        auto peer = peer_from(v.element(i));
        if (!peer) return peer.error().with_context(cat("entry ", i));
        items.push_back(std::move(peer).value());
      }
      out = std::move(items);
      return ok();
    };
  }
  static Result<ClusterPeer> peer_from(json::Value item) {
    if (!item.is(json::Kind::object)) return wrong("{\"id\", \"addr\"}");
    ClusterPeer peer;
    for (std::size_t k = 0; k < item.size(); ++k) {
      const json::Member member = item.member(k);
      std::string* field = same_name(member.name, "id")     ? &peer.id
                           : same_name(member.name, "addr") ? &peer.addr
                                                            : nullptr;
      if (field == nullptr) {
        return Error(Errc::invalid_argument, cat("unknown key ", json::quote(member.name)));
      }
      if (member.value.is(json::Kind::null)) continue;
      if (!member.value.is(json::Kind::string)) return wrong(cat(member.name, " to be a string"));
      *field = member.value.as_string();
    }
    return peer;
  }

  std::vector<Setting> settings_;
};

// Applies the sources of settings to a Config, and collects every problem.
class Loader {
 public:
  Loader(const ConfigInput& input, Config& config)
      : input_(input), config_(config), schema_(config) {}

  Problems load() {
    apply_file();
    for (Setting& setting : schema_.all()) {
      const auto found = input_.env.find(setting.env);
      if (found != input_.env.end()) apply_text(setting, found->second, setting.env);
    }
    for (const RetiredSetting& setting : retired_settings()) {
      const auto found = input_.env.find(std::string(setting.env));
      if (found != input_.env.end()) retired_[&setting] = {found->second, found->first};
    }
    for (const auto& [path, value] : input_.flags) apply_flag(path, value);
    check_retired();
    if (!config_.cluster.peers.empty() &&
        schema_.find("topic.default_replication_factor")->source.empty())
      config_.topic.default_replication_factor = 3;
    config_.cluster.bootstrap = input_.bootstrap;
    config_.http.local_hosts_only = input_.dev;
    config_.cluster.secret = secret(kClusterSecret, config_.cluster.secret_file);
    config_.cluster.previous_secret = secret(kPreviousSecret, config_.cluster.previous_secret_file);
    config_.security.admin_password = secret(kAdminPassword, config_.security.admin_password_file);
    config_.security.access_key_secret =
        secret(kAccessKeySecret, config_.security.access_key_secret_file);
    if (config_.tiering.store.starts_with("s3://")) apply_aws_variables();
    const bool testing = input_.dev || variable("NARAD_TESTING") == "1";
    for (const Setting& setting : schema_.all()) {
      if (!setting.source.empty() && setting.path.starts_with("timing.") && !testing) {
        problems_.push_back(
            cat(setting.path, ": time constants are for tests; allowed with NARAD_TESTING=1"));
      }
    }
    for (std::string& problem : validate(config_)) problems_.push_back(located(std::move(problem)));
    return std::move(problems_);
  }

  // REQUIRES: load() has been called.
  std::vector<SettingValue> values() {
    std::vector<SettingValue> out;
    Schema loaded(config_);
    for (const Setting& s : loaded.all()) {
      const std::string& source = schema_.find(s.path)->source;
      out.push_back({s.path, s.initial_value, source.empty() ? "default" : source});
    }
    out.insert(out.end(), variables_.begin(), variables_.end());
    return out;
  }

 private:
  struct Given {
    std::string value;
    std::string source;
  };
  struct Secret {
    std::string_view variable;
    std::string_view file_setting;
    bool may_be_empty;  // an empty file means that there is no such secret
  };
  static constexpr Secret kClusterSecret = {"NARAD_CLUSTER_SECRET", "cluster.secret_file", false};
  static constexpr Secret kPreviousSecret = {"NARAD_CLUSTER_PREVIOUS_SECRET",
                                             "cluster.previous_secret_file", true};
  static constexpr Secret kAdminPassword = {"NARAD_ADMIN_PASSWORD", "security.admin_password_file",
                                            false};
  static constexpr Secret kAccessKeySecret = {"NARAD_ACCESS_KEY_SECRET",
                                              "security.access_key_secret_file", false};

  std::string variable(std::string_view name) const {
    const auto found = input_.env.find(std::string(name));
    return found == input_.env.end() ? std::string() : found->second;
  }

  void apply_file() {
    if (!input_.file_text) return;
    const auto document = json::parse_relaxed(*input_.file_text, json::kBodyDepthMax);
    if (!document) {
      problems_.push_back(cat(input_.file_name, ": ", document.error().text()));
    } else if (!document.value().root().is(json::Kind::object)) {
      problems_.push_back(cat(input_.file_name, ": expected a JSON object"));
    } else {
      apply_object(document.value(), document.value().root(), "");
    }
  }

  void apply_object(const json::Document& document, json::Value object, const std::string& prefix) {
    // Finding a position reads the text before it, so the number of problems must be limited.
    for (std::size_t i = 0; i < object.size() && problems_.size() < kProblemsMax; ++i) {
      const json::Member member = object.member(i);
      const std::string path =
          prefix.empty() ? std::string(member.name) : cat(prefix, ".", member.name);
      const auto where = [&] {
        return cat(input_.file_name, ", ", json::position_of_name(document, member.value));
      };
      const bool unset = member.value.is(json::Kind::null);
      if (Setting* setting = schema_.find(path)) {
        // In the file, and only there, an empty data directory also means "not set".
        if (unset || (setting->path == "storage.data_dir" && member.value.raw() == R"("")"))
          continue;
        setting->source = where();
        if (auto r = setting->from_json(member.value); !r) {
          problems_.push_back(
              cat(setting->path, ": ", r.error().text(), " (", setting->source, ")"));
        }
      } else if (const RetiredSetting* retired = find_retired_setting(path)) {
        const json::Value v = member.value;
        if (unset) continue;
        retired_[retired] = {std::string(v.is(json::Kind::string) ? v.as_string() : v.raw()),
                             where()};
      } else if (!schema_.is_section(path)) {
        problems_.push_back(
            cat("unknown key ", json::quote(path), suggest_key(path), " (", where(), ")"));
      } else if (member.value.is(json::Kind::object)) {
        apply_object(document, member.value, path);
      } else if (!unset) {
        problems_.push_back(cat(path, ": expected an object (", where(), ")"));
      }
    }
  }

  void apply_flag(const std::string& path, const std::string& value) {
    if (Setting* setting = schema_.find(path)) return apply_text(*setting, value, "flag");
    const RetiredSetting* retired = find_retired_setting(path);
    NARAD_ASSERT(retired != nullptr, path);
    retired_[retired] = {value, "flag"};
  }

  void check_retired() {
    for (const auto& [setting, given] : retired_) {
      if (setting->check == nullptr) {
        config_.ignored.emplace_back(setting->path);
      } else if (const auto warning = setting->check(given.value); !warning) {
        problems_.push_back(
            cat(setting->path, ": ", warning.error().text(), " (", given.source, ")"));
      } else if (!warning.value().empty()) {
        config_.warnings.push_back(cat(setting->path, ": ", warning.value()));
      }
    }
  }

  void apply_text(Setting& setting, std::string_view value, std::string_view source) {
    setting.source = source;
    if (auto r = setting.from_text(value); !r) {
      problems_.push_back(cat(source, "=\"", value, "\" (", setting.path, "): ", r.error().text()));
    }
  }

  // Fills the settings of an S3 store that are still empty from the variables of AWS's tools.
  void apply_aws_variables() {
    Config::Tiering& t = config_.tiering;
    const auto fill = [&](std::string_view path, std::string& out, std::string_view name) {
      if (!out.empty()) return;
      out = variable(name);
      if (!out.empty()) schema_.find(path)->source = name;
    };
    const auto take = [&](std::string_view name, std::string& out, bool hidden) {
      out = variable(name);
      if (out.empty()) return;
      variables_.push_back({std::string(name), hidden ? "(hidden)" : out, std::string(name)});
    };
    fill("tiering.region", t.region, "AWS_REGION");
    fill("tiering.region", t.region, "AWS_DEFAULT_REGION");
    fill("tiering.endpoint", t.endpoint, "AWS_ENDPOINT_URL_S3");
    fill("tiering.endpoint", t.endpoint, "AWS_ENDPOINT_URL");
    if (!t.endpoint.starts_with("http://")) fill("tiering.ca_file", t.ca_file, "AWS_CA_BUNDLE");
    if (t.instance_role) return;
    if (t.credentials_file.empty()) {
      take("AWS_ACCESS_KEY_ID", t.access_key_id, true);
      take("AWS_SECRET_ACCESS_KEY", t.secret_access_key, true);
    }
    if (!t.access_key_id.empty() || !t.secret_access_key.empty()) {
      take("AWS_SESSION_TOKEN", t.session_token, true);
    } else {
      fill("tiering.credentials_file", t.credentials_file, "AWS_SHARED_CREDENTIALS_FILE");
      take("AWS_PROFILE", t.profile, false);
    }
  }

  // Adds the place at which the setting was given to a problem of the form "setting: text".
  std::string located(std::string problem) {
    const Setting* setting = schema_.find(std::string_view(problem).substr(0, problem.find(':')));
    if (setting != nullptr && !setting->source.empty()) problem += cat(" (", setting->source, ")");
    return problem;
  }

  // Returns the secret from its variable or its file, or an empty string.
  std::string secret(const Secret& which, const std::string& file) {
    std::string value = variable(which.variable);
    std::string source = value.empty() ? "default" : std::string(which.variable);
    if (!file.empty()) {
      auto read = value.empty() ? read_secret(which, file)
                                : Error(Errc::invalid_argument,
                                        cat(which.variable, " is set too; give only one of them"));
      if (read) {
        value = std::move(read).value();
        source = file;
      } else {
        problems_.push_back(located(cat(which.file_setting, ": ", read.error().text())));
      }
    }
    variables_.push_back({std::string(which.variable), value.empty() ? "" : "(hidden)", source});
    return value;
  }

  Result<std::string> read_secret(const Secret& which, const std::string& file) const {
    if (!input_.read_file) return Error(Errc::invalid_argument, "files cannot be read here");
    NARAD_TRY(const std::string content, input_.read_file(file));
    if (which.may_be_empty && content.find_first_not_of("\r\n") == std::string::npos) {
      return std::string();
    }
    return secret_in(content, file);
  }

  static constexpr std::size_t kProblemsMax = 100;  // in the file
  const ConfigInput& input_;
  Config& config_;
  Schema schema_;
  Problems problems_;
  std::map<const RetiredSetting*, Given> retired_;  // from the last source that has each
  std::vector<SettingValue> variables_;             // those that have no key in the file
};

}  // namespace

Result<std::string> secret_in(std::string_view content, std::string_view file) {
  content = without_byte_order_mark(content);
  // Spaces on the line are part of the secret. Blank lines after it are ignored.
  const std::string_view line = content.substr(0, content.find_first_of("\r\n"));
  const bool more = content.find_first_not_of(" \t\r\n", line.size()) != std::string_view::npos;
  if (line.empty() && !more) return Error(Errc::invalid_argument, cat(file, " is empty"));
  if (more || line.find('\0') != std::string_view::npos) {
    return Error(Errc::invalid_argument,
                 cat(file, " must hold one line of UTF-8 text (not UTF-16), and nothing else"));
  }
  return std::string(line);
}

Result<Config> load_config(const ConfigInput& input, std::vector<SettingValue>* values) {
  Config config;
  Loader loader(input, config);
  const Problems problems = loader.load();
  if (problems.empty()) {
    if (values != nullptr) *values = loader.values();
    return config;
  }
  std::string text;
  for (const std::string& problem : problems) {
    if (!text.empty()) text += '\n';
    text += cat("config: ", problem);
  }
  return Error(Errc::invalid_argument, text);
}

int compression_level_of(const Config::Storage& storage) {
  if (storage.compression_level == "best") return 11;
  if (storage.compression_level == "better") return 7;
  if (storage.compression_level == "default") return 3;
  return 1;
}

Nanos force_promote_wait(const Config& config) {
  return config.moves.force_promote_after.value_or(config.timing.dead_after * 4);
}

Nanos dead_target_wait(const Config& config) {
  return config.moves.dead_target_after.value_or(config.timing.dead_after * 4);
}

// With two cores, the node's loop and the disk jobs need both. With more than four I/O threads, the
// node's loop is the limit.
std::uint32_t io_threads_for(const Config& config, unsigned cores) {
  return config.http.io_threads.value_or(cores <= 2 ? 0 : std::min(cores / 2, 4U));
}

std::vector<SettingInfo> describe_settings(Config defaults) {
  Schema schema(defaults);
  std::vector<SettingInfo> infos;
  for (const Setting& s : schema.all()) {
    infos.push_back({s.path, s.env, s.initial_value, std::string(meaning_of_setting(s.path))});
  }
  return infos;
}

}  // namespace narad
