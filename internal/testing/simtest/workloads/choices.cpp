#include "internal/testing/simtest/workloads/choices.h"

namespace narad::simtest::swarm {

std::span<const SettingChoice> setting_choices() {
  static const std::vector<SettingChoice> kChoices{
      {"retention_ms", {"-1", "86400000"}},
      {"local_retention_ms", {"1000", "1000", "0"}},
      {"visibility_timeout_ms", {"2000", "3600000"}},
      {"max_in_flight_per_partition", {"1", "3", "1024"}},
      {"max_acked_ahead_per_partition", {"4", "100000"}},
      {"redelivery_backoff_ms", {"0", "300", "2000"}},
      {"max_deliveries", {"1", "2", "3"}},
      {"dead_letter_topic", {}},
      {"redelivery_backoff_multiplier", {"1", "2"}},
      {"redelivery_backoff_max_ms", {"3000", "9000"}},
      {"replication_factor", {"1", "1", "2", "3"}},
      {"min_in_sync", {"1", "2", "3"}},
      {"owner", {"\"\""}},
      {"paused", {"true", "false", "false"}},
      {"deduplication_window_ms", {"30000", "300000"}},
      {"deduplication_scope", {"\"key\"", "\"topic\""}},
      {"ordered", {"true"}},
      {"keep_acked_ms", {"0", "0", "0", "0", "5000", "600000", "null", "\"retention\""}},
      {"max_backlog_messages", {"15", "0"}, true},
      {"max_size_bytes", {"8000", "16000", "1048576", "0"}, true},
      {"fanout_only", {"true", "false"}},
      {"fair", {"true", "true", "false"}},
      {"max_in_flight_per_key", {"1", "2", "0"}},
      {"max_rate_per_key", {"2", "20", "0"}},
  };
  return kChoices;
}

std::span<const FeatureChoice> feature_choices() {
  static constexpr FeatureChoice kChoices[] = {
      // topics
      {"dead_letters", 600'000},
      {"child", 400'000},
      {"late_child", 400'000},
      {"from_earliest", 500'000},
      {"delay_child", 300'000},
      {"replica_child", 150'000},
      {"schema", 200'000},
      // messages
      {"sqs", 400'000},
      {"delays", 500'000},
      {"reminders", 400'000},
      {"priorities", 400'000},
      {"large_payloads", 100'000},
      {"deep_backlog", 40'000},
      {"one_key", 150'000},
      {"many_keys", 250'000},
      // workers
      {"short_leases", 600'000},
      {"late", 500'000},
      {"nack", 800'000},
      {"release", 500'000},
      {"reject", 500'000},
      {"extend", 600'000},
  };
  return kChoices;
}

bool changes_copies(std::string_view line) {
  return line == "set:replication_factor" || line == "set:min_in_sync" ||
         line == "use:replica_child";
}

}  // namespace narad::simtest::swarm
