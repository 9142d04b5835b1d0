#include "internal/core/config/shared_settings.h"

#include <algorithm>

#include "pkg/objstore/sha256.h"

namespace narad {
namespace {

// The settings that describe a machine, so that nodes differ in them for good reasons. Every other
// setting is compared. An entry that ends with a dot stands for its section.
constexpr std::string_view kLocalKeys[] = {"http.addr",
                                           "http.shutdown_grace",
                                           "http.max_connections",
                                           "http.io_threads",
                                           "http.tls_key_file",
                                           "cluster.",
                                           "storage.",
                                           "ingress.",
                                           "replication.scrub_bytes_per_second",
                                           "replication.mirror_max_bytes",
                                           "tiering.region",
                                           "tiering.addressing",
                                           "tiering.ca_file",
                                           "tiering.credentials_file",
                                           "tiering.instance_role",
                                           "tiering.metadata_endpoint",
                                           "tiering.ignored_rules",
                                           "tiering.cache_bytes",
                                           "tiering.max_uploads",
                                           "tiering.upload_bytes_per_second",
                                           "tiering.roll_after",
                                           "fanout.",
                                           "moves.max_disk_percent",
                                           "moves.commit_latency_target",
                                           "moves.force_promote_after",
                                           "moves.dead_target_after",
                                           "metrics.",
                                           "log.",
                                           "security.admin_password_file",
                                           "security.cluster_tls_key_file",
                                           "security.cluster_tls_ca_file",
                                           "timing."};

bool is_local_setting(std::string_view path) {
  return std::ranges::any_of(kLocalKeys, [path](std::string_view key) {
    return key.ends_with('.') ? path.starts_with(key) : path == key;
  });
}

std::string fingerprint_of(const std::string& secret) {
  if (secret.empty()) return "none";
  const objstore::Sha256 digest = objstore::hmac_sha256(as_bytes(secret), "settings fingerprint");
  return cat("fingerprint ", objstore::to_hex(digest).substr(0, 8));
}

}  // namespace

std::vector<std::string> shared_settings(const Config& config) {
  std::vector<std::string> out;
  for (const SettingInfo& setting : describe_settings(config)) {
    const std::string& path = setting.path;
    if (is_local_setting(path)) continue;
    std::string value = setting.default_value;
    if (path == "security.access_key_secret_file") {
      value = fingerprint_of(config.security.access_key_secret);
    } else if (path.ends_with("addr") || path.ends_with("file")) {
      value = value.empty() ? "disabled" : "enabled";
    }
    out.push_back(cat(path, '=', value));
  }
  return out;
}

}  // namespace narad
