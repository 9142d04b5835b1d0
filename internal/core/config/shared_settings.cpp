#include "internal/core/config/shared_settings.h"

#include <algorithm>

#include "pkg/objstore/sha256.h"

namespace narad {
namespace {

// An entry that ends with a dot stands for its section.
constexpr std::string_view kSharedKeys[] = {"http.max_consume_wait",
                                            "http.max_batch_bytes",
                                            "http.trusted_origins",
                                            "http.trusted_proxies",
                                            "sqs.public_url",
                                            "topic.",
                                            "replication.failover_after",
                                            "replication.replace_after",
                                            "replication.return_after",
                                            "tiering.store",
                                            "tiering.endpoint",
                                            "tiering.read_only",
                                            "tiering.encryption",
                                            "tiering.kms_key_id",
                                            "moves.max_in_flight",
                                            "moves.max_bytes_per_second",  // may differ
                                            "limits.",
                                            "security.enabled"};

std::string fingerprint_of(const std::string& secret) {
  if (secret.empty()) return "none";
  const objstore::Sha256 digest = objstore::hmac_sha256(as_bytes(secret), "settings fingerprint");
  return cat("fingerprint ", objstore::to_hex(digest).substr(0, 8));
}

}  // namespace

std::vector<std::string> shared_settings(const Config& config) {
  std::vector<std::string> out{
      cat("sqs.addr=", config.sqs.addr.empty() ? "disabled" : "enabled"),
      cat("security.access_key_secret_file=", fingerprint_of(config.security.access_key_secret))};
  for (const SettingInfo& setting : describe_settings(config)) {
    const auto names_it = [&](std::string_view key) {
      return key.ends_with('.') ? setting.path.starts_with(key) : setting.path == key;
    };
    if (std::ranges::any_of(kSharedKeys, names_it))
      out.push_back(cat(setting.path, '=', setting.default_value));
  }
  return out;
}

}  // namespace narad
