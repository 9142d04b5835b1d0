#include "internal/testing/simtest/workloads/choices.h"

namespace narad::simtest::swarm {

std::span<const SettingChoice> setting_choices() {
  static const std::vector<SettingChoice> kChoices{
      {"retention_ms", {"-1", "86400000"}},
      {"local_retention_ms", {"1000", "1000", "0"}},
      {"visibility_timeout_ms", {"2000", "3600000"}},
      {"max_in_flight_per_partition", {"1", "3", "10", "1024"}},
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
      {"protected", {"true", "true", "false"}},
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
      // operators
      {"dashboard", 250'000},
      // see is_about_losses()
      {"no_settings", 200'000},
      {"short_retention", 120'000},
      {"no_consent", 600'000},
  };
  return kChoices;
}

std::span<const Preset> presets() {
  static const std::vector<Preset> kPresets{
      {"leases",
       {"use:short_leases", "use:late", "use:nack", "use:release", "use:extend", "do:heartbeat",
        "do:hang_up", "do:move", "do:delete", "do:reschedule", "do:audit", "kill", "cut_power",
        "pause", "isolate", "stall_disk", "restart_all"},
       {"operation: hang_up", "seen: a lease that outlasts a stop",
        "seen: a lease that outlasts a failure", "seen: an ordered lease that outlasts a stop",
        "seen: an ordered lease that outlasts a failure", "seen: a move", "seen: a holder",
        "seen: a reason", "seen: a delivery after a wait",
        "seen: a start after a long wait for the node"}},
      {"retries",
       {"use:dead_letters", "use:nack", "use:reject", "use:short_leases", "use:delays", "use:late",
        "do:redrive", "do:abandon", "do:purge", "do:move", "do:settle_batch", "do:edit",
        "do:reschedule", "kill", "disk_errors"},
       {"seen: a dead letter", "seen: a redriven message", "seen: a delayed delivery",
        "operation: purge", "action: disk_errors"}},
      {"ordered",
       {"set:ordered", "use:sqs", "use:short_leases", "do:repeat", "do:crowd", "do:purge",
        "do:redrive", "do:move", "tear_leases", "rot_consumer_state", "isolate", "kill"},
       {"seen: a duplicate", "seen: a batch of one key", "seen: a repeated attempt",
        "seen: an ordered lease that outlasts a failure",
        "log: took over leases that only a follower had", "action: rot_consumer_state"}},
      {"freeing",
       {"set:keep_acked_ms", "set:local_retention_ms", "use:reminders", "use:child",
        "use:late_child", "use:delay_child", "do:flow", "do:reschedule", "do:replay", "do:move",
        "fill_disk", "cut_power"},
       {"seen: a straggler", "seen: a freed record", "seen: a freed object",
        "seen: a record freed for space"}},
      {"turns",
       {"set:fair", "use:priorities", "use:sqs", "use:dead_letters", "do:compete", "do:share_limit",
        "do:hold_slow_jobs", "do:poll_rarely", "do:overrun", "do:long_poll", "do:crowd",
        "do:redrive", "do:grow", "do:edit"},
       {"seen: turns within their bounds", "seen: a woken poll"}},
      {"backups",
       {"do:backup", "use:dead_letters", "use:reject", "use:child", "use:delay_child",
        "set:keep_acked_ms", "do:redrive", "do:flow", "do:move", "kill"},
       {"seen: a restored message", "seen: an incomplete backup"}},
      {"clocks",
       {"do:retention", "do:idle", "use:delays", "use:child", "use:delay_child", "use:nack",
        "wrong_clock", "slow_link"},
       {"seen: an expired record", "seen: a delayed delivery",
        "seen: a step of the clock while its node is down", "seen: late heartbeats"}},
      {"losses",
       {"set:protected", "set:fanout_only", "use:no_consent", "use:child", "use:delay_child",
        "use:reminders", "do:endanger", "do:outlive", "do:purge", "do:relink", "do:recreate",
        "do:edit"},
       {"seen: a refusal by protection", "seen: a refused purge of a delay child",
        "seen: a refusal for lack of consent", "seen: an expired unsettled message",
        "seen: a refused delay", "seen: a refused child", "seen: a message older than a week"}},
  };
  return kPresets;
}

bool is_about_losses(std::string_view line) {
  return line == "set:protected" || line == "use:no_settings" || line == "use:short_retention" ||
         line == "use:no_consent" || line == "do:endanger" || line == "do:outlive";
}

bool changes_copies(std::string_view line) {
  return line == "set:replication_factor" || line == "set:min_in_sync" ||
         line == "use:replica_child";
}

}  // namespace narad::simtest::swarm
