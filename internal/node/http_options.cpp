#include "internal/node/http_options.h"

#include <algorithm>
#include <cstdint>
#include <memory>

#include "internal/frontend/api/http_metrics.h"
#include "internal/frontend/api/readiness_gate.h"
#include "internal/frontend/sqs/queue_attributes.h"
#include "internal/node/node.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/text.h"

namespace narad::node {

api::Options api_options(const Config& config, const NodeOptions& node) {
  api::Options options;
  options.response_bytes_max = node.response_bytes;
  options.schema_cache_bytes = node.schema_cache_bytes;
  options.has_store = !config.tiering.store.empty();
  options.decompressed_bytes_max = body_budget(config, node);
  options.default_partitions = config.topic.default_partitions;
  options.max_partitions = config.topic.max_partitions;
  options.default_retention_ms = config.topic.default_retention_age_ms;
  // No consumer could ack a lease without a length.
  if (config.topic.default_visibility_timeout_ms != 0)
    options.default_visibility_timeout_ms = config.topic.default_visibility_timeout_ms;
  options.default_max_in_flight = config.topic.default_max_in_flight_per_partition;
  options.default_max_acked_ahead = config.topic.default_max_acked_ahead_per_partition;
  options.default_replication_factor = config.topic.default_replication_factor;
  options.check_queue_attribute = sqs::check_imported_attribute;
  options.max_consume_wait = config.http.max_consume_wait;
  options.max_batch_bytes = config.http.max_batch_bytes;
  options.trusted_origins = config.http.trusted_origins;
  options.local_hosts_only = config.http.local_hosts_only;
  options.metrics_on_api_port = config.http.metrics_addr.empty();
  options.metrics_unauthenticated = config.http.metrics_unauthenticated;
  options.max_consumes_in_flight = config.http.max_consume_in_flight_per_identity;
  options.max_produces_in_flight = config.http.max_produce_in_flight_per_identity;
  return options;
}

security::Options security_options(const Config& config, const NodeOptions& node) {
  security::Options options;
  options.password_keeper = node.password_keeper;
  options.enabled = config.security.enabled;
  options.admin_password = config.security.admin_password;
  options.requests_per_second = config.limits.requests_per_second;
  options.bytes_per_second = config.limits.bytes_per_second;
  options.audit_file = config.audit.file;
  options.access_key_secret = config.security.access_key_secret;
  if (node.generates_master_secret && config.cluster.peers.empty()) {
    options.generated_secret_file =
        cat(config.storage.data_dir, '/', datadir::kAccessKeySecretName);
  }
  return options;
}

RefusalCounter refusal_counter(metrics::Registry& registry) {
  return [metrics = std::make_shared<api::HttpMetrics>(registry)](const http::Refusal& refusal) {
    metrics->served(refusal.route, refusal.method, 0, refusal.status, refusal.body_bytes, Nanos(0));
  };
}

http::ServerOptions http_server_options(const Config& config, const NodeOptions& node) {
  http::ServerOptions options;
  options.read_timeout = config.http.read_timeout;
  options.write_timeout = config.http.write_timeout;
  options.idle_timeout = config.http.idle_timeout;
  options.connections_max =
      config.http.max_connections == 0 ? UINT32_MAX : config.http.max_connections;
  options.groups_writes = true;
  options.io_loops = node.io_loops;
  options.served_when_full = api::is_always_served;
  options.buffered_bytes_max = body_budget(config, node);
  options.header_bytes_max = static_cast<std::size_t>(config.http.max_header_bytes);
  return options;
}

}  // namespace narad::node
