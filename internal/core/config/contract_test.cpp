// The public interface of the settings, row by row: names, defaults and the limits of validation.
#include <gtest/gtest.h>

#include <map>

#include "internal/core/config/config.h"

namespace narad {
namespace {

struct Row {
  const char* path;
  const char* env;
  const char* default_value;
};
constexpr Row kRows[] = {
    {"http.addr", "NARAD_HTTP_ADDR", "127.0.0.1:7942"},
    {"http.read_timeout", "NARAD_HTTP_READ_TIMEOUT", "10s"},
    {"http.write_timeout", "NARAD_HTTP_WRITE_TIMEOUT", "30s"},
    {"http.idle_timeout", "NARAD_HTTP_IDLE_TIMEOUT", "1m0s"},
    {"http.shutdown_grace", "NARAD_HTTP_SHUTDOWN_GRACE", "10s"},
    {"http.max_consume_wait", "NARAD_HTTP_MAX_CONSUME_WAIT", "10s"},
    {"http.max_connections", "NARAD_HTTP_MAX_CONNECTIONS", "10000"},
    {"http.io_threads", "NARAD_HTTP_IO_THREADS", "auto"},
    {"http.max_header_bytes", "NARAD_HTTP_MAX_HEADER_BYTES", "65536"},
    {"http.max_batch_bytes", "NARAD_HTTP_MAX_BATCH_BYTES", "16777216"},
    {"http.tls_cert_file", "NARAD_HTTP_TLS_CERT_FILE", ""},
    {"http.tls_key_file", "NARAD_HTTP_TLS_KEY_FILE", ""},
    {"cluster.addr", "NARAD_CLUSTER_ADDR", ":7943"},
    {"cluster.node_id", "NARAD_NODE_ID", ""},
    {"cluster.peers", "NARAD_CLUSTER_PEERS", ""},
    {"cluster.initial_members", "NARAD_CLUSTER_INITIAL_MEMBERS", ""},
    {"cluster.upgrade_without", "NARAD_CLUSTER_UPGRADE_WITHOUT", ""},
    {"cluster.secret_file", "NARAD_CLUSTER_SECRET_FILE", ""},
    {"security.admin_password_file", "NARAD_ADMIN_PASSWORD_FILE", ""},
    {"security.access_key_secret_file", "NARAD_ACCESS_KEY_SECRET_FILE", ""},
    {"storage.data_dir", "NARAD_DATA_DIR", "data"},
    {"http.trusted_origins", "NARAD_HTTP_TRUSTED_ORIGINS", ""},
    {"http.trusted_proxies", "NARAD_HTTP_TRUSTED_PROXIES", ""},
    {"cluster.previous_secret_file", "NARAD_CLUSTER_PREVIOUS_SECRET_FILE", ""},
    {"storage.reserve_bytes", "NARAD_STORAGE_RESERVE_BYTES", "67108864"},
    {"storage.data_dirs", "NARAD_STORAGE_DATA_DIRS", ""},
    {"storage.lost_disks", "NARAD_STORAGE_LOST_DISKS", ""},
    {"storage.codec", "", "none"},
    {"storage.compression_level", "", "fastest"},
    {"storage.idle_log_eviction_ms", "", "1800000"},
    {"ingress.max_backlog_bytes", "NARAD_INGRESS_MAX_BACKLOG_BYTES", "10737418240"},
    {"topic.default_partitions", "NARAD_TOPIC_DEFAULT_PARTITIONS", "3"},
    {"topic.max_partitions", "NARAD_TOPIC_MAX_PARTITIONS", "108"},
    {"topic.default_retention_age_ms", "NARAD_TOPIC_DEFAULT_RETENTION_AGE_MS", "0"},
    {"topic.default_visibility_timeout_ms", "NARAD_TOPIC_DEFAULT_VISIBILITY_TIMEOUT_MS", "30000"},
    {"topic.default_max_in_flight_per_partition", "NARAD_TOPIC_DEFAULT_MAX_IN_FLIGHT_PER_PARTITION",
     "1024"},
    {"topic.default_max_acked_ahead_per_partition",
     "NARAD_TOPIC_DEFAULT_MAX_ACKED_AHEAD_PER_PARTITION", "100000000"},
    {"topic.default_replication_factor", "NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR", "1"},
    {"replication.failover_after", "NARAD_REPLICATION_FAILOVER_AFTER", "1.5s"},
    {"replication.replace_after", "NARAD_REPLICATION_REPLACE_AFTER", "15m0s"},
    {"replication.return_after", "NARAD_REPLICATION_RETURN_AFTER", "1m0s"},
    {"replication.scrub_bytes_per_second", "NARAD_REPLICATION_SCRUB_BYTES_PER_SECOND", "4194304"},
    {"replication.mirror_max_bytes", "NARAD_REPLICATION_MIRROR_MAX_BYTES", "10737418240"},
    {"fanout.max_batch_records", "NARAD_FANOUT_MAX_BATCH_RECORDS", "4096"},
    {"fanout.max_batch_bytes", "NARAD_FANOUT_MAX_BATCH_BYTES", "4194304"},
    {"fanout.linger_ms", "NARAD_FANOUT_LINGER_MS", "25"},
    {"moves.max_bytes_per_second", "NARAD_MOVES_MAX_BYTES_PER_SECOND", "0"},
    {"moves.max_disk_percent", "NARAD_MOVES_MAX_DISK_PERCENT", "90"},
    {"moves.max_in_flight", "NARAD_MOVES_MAX_IN_FLIGHT", "8"},
    {"moves.commit_latency_target", "NARAD_MOVES_COMMIT_LATENCY_TARGET", "5ms"},
    {"moves.force_promote_after", "NARAD_MOVES_FORCE_PROMOTE_AFTER", "2m0s"},
    {"moves.dead_target_after", "NARAD_MOVES_DEAD_TARGET_AFTER", "2m0s"},
    {"limits.requests_per_second", "NARAD_LIMITS_REQUESTS_PER_SECOND", "0"},
    {"limits.bytes_per_second", "NARAD_LIMITS_BYTES_PER_SECOND", "0"},
    {"log.level", "NARAD_LOG_LEVEL", "info"},
    {"log.format", "NARAD_LOG_FORMAT", "json"},
    {"security.enabled", "NARAD_SECURITY_ENABLED", "true"},
    {"security.cluster_tls_cert_file", "NARAD_CLUSTER_TLS_CERT_FILE", ""},
    {"security.cluster_tls_key_file", "NARAD_CLUSTER_TLS_KEY_FILE", ""},
    {"security.cluster_tls_ca_file", "NARAD_CLUSTER_TLS_CA_FILE", ""},
    {"audit.file", "NARAD_AUDIT_FILE", ""},
    {"http.metrics_addr", "NARAD_HTTP_METRICS_ADDR", ""},
    {"sqs.addr", "NARAD_SQS_ADDR", ""},
    {"sqs.public_url", "NARAD_SQS_PUBLIC_URL", ""},
    {"http.metrics_unauthenticated", "NARAD_HTTP_METRICS_UNAUTHENTICATED", "false"},
    {"http.max_consume_in_flight_per_identity", "NARAD_HTTP_MAX_CONSUME_IN_FLIGHT_PER_IDENTITY",
     "1024"},
    {"http.max_produce_in_flight_per_identity", "NARAD_HTTP_MAX_PRODUCE_IN_FLIGHT_PER_IDENTITY",
     "0"},
    {"cluster.advertise_addr", "NARAD_CLUSTER_ADVERTISE_ADDR", ""},
    {"cluster.zone", "NARAD_CLUSTER_ZONE", ""},
    {"storage.consumer_offset_commit_interval_ms", "", "1000"},
    {"storage.cold_retention_walk_ms", "", "300000"},
    {"storage.padding_bytes", "NARAD_STORAGE_PADDING_BYTES", "268435456"},
    {"storage.fair_memory_bytes", "NARAD_STORAGE_FAIR_MEMORY_BYTES", "268435456"},
    {"storage.ordering_memory_bytes", "NARAD_STORAGE_ORDERING_MEMORY_BYTES", "536870912"},
    {"tiering.store", "NARAD_TIERING_STORE", ""},
    {"tiering.endpoint", "NARAD_TIERING_ENDPOINT", ""},
    {"tiering.region", "NARAD_TIERING_REGION", ""},
    {"tiering.addressing", "NARAD_TIERING_ADDRESSING", "auto"},
    {"tiering.ca_file", "NARAD_TIERING_CA_FILE", ""},
    {"tiering.credentials_file", "NARAD_TIERING_CREDENTIALS_FILE", ""},
    {"tiering.instance_role", "NARAD_TIERING_INSTANCE_ROLE", "false"},
    {"tiering.metadata_endpoint", "NARAD_TIERING_METADATA_ENDPOINT", "http://169.254.169.254"},
    {"tiering.encryption", "NARAD_TIERING_ENCRYPTION", ""},
    {"tiering.kms_key_id", "NARAD_TIERING_KMS_KEY_ID", ""},
    {"tiering.read_only", "NARAD_TIERING_READ_ONLY", "false"},
    {"tiering.ignored_rules", "NARAD_TIERING_IGNORED_RULES", ""},
    {"tiering.cache_bytes", "NARAD_TIERING_CACHE_BYTES", "268435456"},
    {"tiering.max_uploads", "NARAD_TIERING_MAX_UPLOADS", "2"},
    {"tiering.upload_bytes_per_second", "NARAD_TIERING_UPLOAD_BYTES_PER_SECOND", "0"},
    {"tiering.roll_after", "NARAD_TIERING_ROLL_AFTER", "1h0m0s"},
    {"metrics.per_partition", "NARAD_METRICS_PER_PARTITION", "true"},
    {"security.allow_plaintext_http", "NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP", "false"},
    {"security.allow_plaintext_raft", "NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT", "false"},
    {"security.allow_insecure_cluster", "NARAD_SECURITY_ALLOW_INSECURE_CLUSTER", "false"},
};

TEST(ConfigContract, EveryRow_HasItsVariableAndDefault) {
  std::map<std::string, SettingInfo> infos;
  for (const SettingInfo& info : describe_settings()) {
    // Time constants are for tests, and have no row here.
    if (!info.path.starts_with("timing.")) infos[info.path] = info;
  }
  for (const Row& row : kRows) {
    ASSERT_TRUE(infos.contains(row.path)) << row.path;
    EXPECT_EQ(infos[row.path].env, row.env) << row.path;
    EXPECT_EQ(infos[row.path].default_value, row.default_value) << row.path;
    infos.erase(row.path);
  }
  for (const auto& [path, info] : infos) ADD_FAILURE() << path << " is in no row";
}

// The problems of one setting given as a flag; "" if there are none.
std::string verdict(const std::string& path, const std::string& value) {
  ConfigInput input;
  input.flags.emplace_back(path, value);
  auto r = load_config(input);
  return r ? "" : r.error().text();
}

struct Bound {
  const char* path;
  std::vector<const char*> good;
  std::vector<const char*> bad;
};
const std::vector<Bound> kBounds = {
    {"http.addr", {"127.0.0.2:1", "[::1]:1", "localhost:1"}, {"", " ", ":7943", "0.0.0.0:7942"}},
    {"http.read_timeout", {"1ns", "1h"}, {"0", "0s", "-1s", "10", "x", ""}},
    {"http.write_timeout", {"10001ms"}, {"10s", "0s", "-1s"}},
    {"http.idle_timeout", {"1s"}, {"0s", "-5m"}},
    {"http.shutdown_grace", {"10s"}, {"9999ms", "0s"}},
    {"http.max_consume_wait", {"0", "10s"}, {"-1ns", "10001ms", "30s"}},
    {"http.max_connections", {"0", "1"}, {"-1", "4294967296", "1.5", "1e3", " 1", ""}},
    {"http.metrics_addr", {"", ":9100"}, {"127.0.0.1:7942", ":7943"}},
    {"sqs.addr", {"", "127.0.0.1:9324"}, {":9324", "127.0.0.1:7942", ":7943"}},
    {"sqs.public_url",
     {"", "https://sqs.example.com:9324/"},
     {"sqs.example.com", "https://h/path"}},
    {"http.max_consume_in_flight_per_identity", {"0", "1"}, {"-1", "4294967296"}},
    {"cluster.advertise_addr",
     {"", "n4.example:7943", "[fd00::4]:7943"},
     {"n4", ":7943", "0.0.0.0:7943", "[::]:7943", "n4:0", "n4:65536", "http://n4:7943",
      "a@n4:7943"}},
    {"storage.consumer_offset_commit_interval_ms", {"10", "60000"}, {"9", "60001"}},
    {"storage.cold_retention_walk_ms", {"0", "60000"}, {"59999", "-1", "31536000001"}},
    {"http.io_threads", {"auto", "0", "16"}, {"-1", "17", "4294967297", "1.5", "on", ""}},
    {"http.max_header_bytes", {"1024"}, {"1023"}},
    {"http.max_batch_bytes", {"1048576", "1073741824"}, {"1048575", "1073741825"}},
    {"http.tls_cert_file", {""}, {"cert.pem"}},
    {"http.trusted_origins",
     {"", "https://a.example", "http://a:8080, https://b"},
     {"a.example", "https://a.example/", "https://*.example", "*", "https://"}},
    {"storage.reserve_bytes", {"0", "1073741824"}, {"-1", "64MiB"}},
    {"cluster.addr", {":1"}, {"", "\t"}},
    {"cluster.peers", {"", " , "}, {"a", "a@h:1", "a@h:1,b@i:1", "@h:1,b@i:1,c@j:1"}},
    {"storage.data_dir", {"/x"}, {"", " "}},
    {"storage.codec", {"none", "ZSTD"}, {"", "lz4"}},
    {"tiering.store", {"", "/mnt/store"}, {"store", "/", "https://host/bucket", "s3://"}},
    {"tiering.cache_bytes", {"33554432"}, {"33554431", "0"}},
    {"tiering.max_uploads", {"1", "16"}, {"0", "17"}},
    {"tiering.roll_after", {"1s", "8760h"}, {"999ms", "8761h"}},
    {"storage.compression_level", {"fastest", "default", "better", "best"}, {"Best", "9", ""}},
    {"storage.idle_log_eviction_ms", {"0", "60000"}, {"59999", "-1"}},
    {"ingress.max_backlog_bytes", {"67108864"}, {"67108863"}},
    {"topic.default_partitions", {"1", "108"}, {"0", "109"}},
    {"topic.max_partitions", {"3", "1000"}, {"0", "2"}},
    {"topic.default_retention_age_ms", {"0", "3600000"}, {"3599999", "-1"}},
    {"topic.default_visibility_timeout_ms", {"0"}, {"-1"}},
    {"topic.default_max_in_flight_per_partition", {"1"}, {"0", "-1"}},
    {"topic.default_max_acked_ahead_per_partition", {"1"}, {"0", "9223372036854775808"}},
    {"topic.default_replication_factor", {"1"}, {"0", "2"}},  // without peers
    {"replication.failover_after", {"100ms", "10m"}, {"0", "99ms", "601s"}},
    {"replication.replace_after", {"0", "1s", "720h"}, {"999ms", "721h", "-1m"}},
    {"replication.return_after", {"0", "1s", "720h"}, {"999ms", "721h", "-1m"}},
    {"replication.scrub_bytes_per_second", {"0", "1"}, {"-1"}},
    {"replication.mirror_max_bytes", {"67108864"}, {"67108863"}},
    {"fanout.max_batch_records", {"1"}, {"0"}},
    {"fanout.max_batch_bytes", {"1"}, {"0"}},
    {"fanout.linger_ms", {"0"}, {"-1"}},
    {"moves.max_in_flight", {"1", "256"}, {"0", "257"}},
    {"moves.commit_latency_target", {"1ms", "10s"}, {"0", "999us", "11s", "5"}},
    {"moves.force_promote_after", {"30s", "24h"}, {"0", "29999ms", "-1m", "25h"}},
    {"moves.dead_target_after", {"30s", "24h"}, {"0", "29999ms", "25h"}},
    {"log.level", {"debug", "INFO", "Warn", "error"}, {"", "trace", "warning"}},
    {"log.format", {"json", "text"}, {"xml", ""}},
    {"security.enabled",
     {"1", "t", "T", "true", "TRUE", "True", "0", "f", "F", "false", "FALSE", "False"},
     {"", "yes", "no", "tRUE", "2"}},
    {"security.cluster_tls_cert_file", {""}, {"cert.pem"}},
};

TEST(ConfigContract, EveryRule_BeginsWhereItSays) {
  for (const Bound& bound : kBounds) {
    for (const char* value : bound.good) {
      EXPECT_EQ(verdict(bound.path, value), "") << bound.path << " = " << value;
    }
    for (const char* value : bound.bad) {
      const std::string text = verdict(bound.path, value);
      EXPECT_TRUE(text.starts_with("config: ")) << bound.path << " = " << value;
      // Whatever is wrong is named by its path or that of what it collides with.
      EXPECT_NE(text.find(std::string(bound.path).substr(0, 6)), std::string::npos) << text;
    }
  }
}

TEST(ConfigContract, EveryVariable_ReachesItsSetting) {
  for (const SettingInfo& info : describe_settings()) {
    if (info.env.empty() || info.default_value.empty()) continue;
    ConfigInput input;
    input.dev = true;
    input.env[info.env] = "no number, word or duration";
    auto r = load_config(input);
    // Free texts take anything; all others complain by the variable's name or the path.
    if (info.path == "http.addr" || info.path == "cluster.addr" ||
        info.path == "storage.data_dir") {
      EXPECT_TRUE(r) << info.path;
      continue;
    }
    ASSERT_FALSE(r) << info.path;
    const std::string& text = r.error().text();
    EXPECT_TRUE(text.find(info.env) != std::string::npos ||
                text.find(info.path) != std::string::npos)
        << text;
  }
}

TEST(ConfigContract, SecretAndPassword_ComeFromTheEnvironmentOnly) {
  ConfigInput input;
  input.env["NARAD_CLUSTER_SECRET"] = "s";
  input.env["NARAD_ADMIN_PASSWORD"] = "p";
  const Config config = load_config(input).value();
  EXPECT_EQ(config.cluster.secret, "s");
  EXPECT_EQ(config.security.admin_password, "p");
  for (const char* text :
       {R"({"cluster":{"secret":"s"}})", R"({"security":{"admin_password":"p"}})"}) {
    ConfigInput file;
    file.file_text = text;
    file.file_name = "narad.json";
    EXPECT_FALSE(load_config(file)) << text;
  }
}

TEST(ConfigContract, DefaultReplicationFactorInACluster_IsThreeUnlessItIsNamed) {
  ConfigInput input;
  input.env = {{"NARAD_CLUSTER_PEERS", "a@h1:7943,b@h2:7943,c@h3:7943"},
               {"NARAD_NODE_ID", "a"},
               {"NARAD_CLUSTER_SECRET", "s"},
               {"NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT", "true"}};
  EXPECT_EQ(load_config(input).value().topic.default_replication_factor, 3u);
  input.env["NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR"] = "1";
  EXPECT_EQ(load_config(input).value().topic.default_replication_factor, 1u);
}

TEST(ConfigContract, DefaultReplicationFactorInACluster_IsAtMostSeven) {
  ConfigInput input;
  input.env = {{"NARAD_CLUSTER_PEERS", "a@h1:7943,b@h2:7943,c@h3:7943"},
               {"NARAD_NODE_ID", "a"},
               {"NARAD_CLUSTER_SECRET", "s"},
               {"NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT", "true"},
               {"NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR", "7"}};
  EXPECT_EQ(load_config(input).value().topic.default_replication_factor, 7u);
  input.env["NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR"] = "8";
  EXPECT_EQ(load_config(input).error().text(),
            "config: topic.default_replication_factor: must be from 1 to 7 "
            "(NARAD_TOPIC_DEFAULT_REPLICATION_FACTOR)");
}

TEST(ConfigContract, Peers_NeedASecretUnlessSecurityIsOff) {
  ConfigInput input;
  input.env["NARAD_CLUSTER_PEERS"] = "a@h1:7943, b@h2:7943 ,c@h3:7943";
  input.env["NARAD_NODE_ID"] = "a";
  input.env["NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT"] = "true";
  input.env["NARAD_SECURITY_ALLOW_INSECURE_CLUSTER"] = "true";
  EXPECT_EQ(load_config(input).error().text(),
            "config: NARAD_CLUSTER_SECRET: required when cluster.peers is set and security is "
            "enabled; or name a file that holds the secret in cluster.secret_file");
  input.env["NARAD_SECURITY_ENABLED"] = "false";
  const Config config = load_config(input).value();
  EXPECT_EQ(config.cluster.peers[2], (ClusterPeer{"c", "h3:7943"}));
  EXPECT_FALSE(config.security.enabled);
  input.env["NARAD_CLUSTER_PEERS"] = "a@h1:7944,b@h2:7943,c@h3:7943";
  EXPECT_EQ(load_config(input).error().text(),
            "config: cluster.peers: this node is \"a\" at h1:7944, but cluster.addr is :7943 "
            "(NARAD_CLUSTER_PEERS)");
  input.env["NARAD_CLUSTER_PEERS"] = "a@h1:7943,a@h1:7943,c@h3:7943";
  const std::string text = load_config(input).error().text();
  EXPECT_NE(text.find("id \"a\" twice"), std::string::npos) << text;
  EXPECT_NE(text.find("addr \"h1:7943\" twice"), std::string::npos) << text;
}

ConfigInput file_input(std::string text) {
  ConfigInput input;
  input.file_text = std::move(text);
  input.file_name = "narad.json";
  return input;
}

TEST(ConfigContract, FileNames_MatchWithoutCase_NullIsAbsent) {
  const Config config =
      load_config(file_input(R"({"HTTP":{"Addr":"127.0.0.1:9","read_timeout":null},"log":null,
                           "cluster":{"peers":null}})"))
          .value();
  EXPECT_EQ(config.http.addr, "127.0.0.1:9");
  EXPECT_EQ(config.http.read_timeout, std::chrono::seconds(10));
}

TEST(ConfigContract, UnknownKeys_AreRefusedAtEveryLevel) {
  EXPECT_EQ(load_config(file_input(R"({"htpp":{}})")).error().text(),
            "config: unknown key \"htpp\" (did you mean \"http\"?) (narad.json, line 1, column 2)");
  EXPECT_EQ(load_config(file_input(R"({"http":{"adr":""}})")).error().text(),
            "config: unknown key \"http.adr\" (did you mean \"http.addr\"?) (narad.json, line 1, "
            "column 10)");
  EXPECT_EQ(
      load_config(file_input(R"({"cluster":{"peers":[{"id":"a","adr":"x"}]}})")).error().text(),
      "config: cluster.peers: entry 0: unknown key \"adr\" (narad.json, line 1, column 13)");
  EXPECT_EQ(load_config(file_input(R"({"storage":{"segment_bytes":1}})")).error().text(),
            "config: unknown key \"storage.segment_bytes\" (narad.json, line 1, column 13)");
  EXPECT_EQ(load_config(file_input(R"({"http":3})")).error().text(),
            "config: http: expected an object (narad.json, line 1, column 2)");
}

TEST(ConfigContract, FileValues_AreStrictlyTyped) {
  for (const char* text :
       {R"({"http":{"addr":1}})", R"({"http":{"read_timeout":"10"}})",
        R"({"http":{"read_timeout":1.5}})", R"({"http":{"max_connections":"5"}})",
        R"({"http":{"max_connections":5.0}})", R"({"security":{"enabled":"true"}})",
        R"({"cluster":{"peers":{}}})", R"({"cluster":{"peers":[1]}})",
        R"({"cluster":{"peers":[{"id":1}]}})", R"({"cluster":{"initial_members":"a"}})",
        R"({"cluster":{"initial_members":[1]}})", R"({"storage":{"data_dirs":[null]}})"}) {
    EXPECT_FALSE(load_config(file_input(text))) << text;
  }
}

TEST(ConfigContract, CompressionLevels_AreThoseOfZstd) {
  const std::pair<const char*, int> kLevels[] = {
      {"fastest", 1}, {"default", 3}, {"better", 7}, {"best", 11}};
  for (const auto& [name, level] : kLevels) {
    ConfigInput input;
    input.flags.emplace_back("storage.compression_level", name);
    EXPECT_EQ(compression_level_of(load_config(input).value().storage), level);
  }
}

TEST(ConfigContractDeathTest, FlagThatDoesNotExist_IsABug) {
  EXPECT_DEATH((void)verdict("http.adr", "x"), "http.adr");
}

}  // namespace
}  // namespace narad
