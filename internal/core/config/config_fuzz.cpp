// Configuration: whatever the bytes of a file, and of variables and flags, a Config or a text that
// says why not. Up to the first zero byte the input is a file; behind it each line is
// NARAD_NAME=value, AWS_NAME=value or setting.path=value. A file that holds a secret contains its
// own path. A Config is within the limits of its settings.
#include <cstdlib>
#include <string>

#include "internal/core/config/config.h"
#include "internal/core/config/retired_settings.h"
#include "pkg/base/assert.h"

namespace {

// Flags name settings of the table: the command line sees to that.
bool is_setting(const std::string& path) {
  static const auto kSettings = narad::describe_settings();
  for (const auto& setting : kSettings) {
    if (setting.path == path) return true;
  }
  return narad::find_retired_setting(path) != nullptr;
}

void check_limits(const narad::Config& c) {
  const narad::Nanos zero{0};
  const auto& http = c.http;
  NARAD_ASSERT(http.read_timeout > zero && http.idle_timeout > zero && http.shutdown_grace > zero);
  NARAD_ASSERT(http.max_consume_wait >= zero && http.max_consume_wait < http.write_timeout);
  NARAD_ASSERT(http.max_consume_wait <= http.shutdown_grace);
  NARAD_ASSERT(http.max_header_bytes >= 1024);
  NARAD_ASSERT(http.max_batch_bytes >= 1u << 20 && http.max_batch_bytes <= 1u << 30);
  NARAD_ASSERT(narad::io_threads_for(c, 1024) <= 16);
  NARAD_ASSERT(c.cluster.peers.empty() || c.cluster.peers.size() >= 3);
  NARAD_ASSERT(c.storage.idle_log_eviction_ms == 0 || c.storage.idle_log_eviction_ms >= 60'000);
  NARAD_ASSERT(c.ingress.max_backlog_bytes >= 64u << 20);
  const auto& topic = c.topic;
  NARAD_ASSERT(topic.default_partitions >= 1 && topic.default_partitions <= topic.max_partitions);
  NARAD_ASSERT(topic.default_retention_age_ms == 0 || topic.default_retention_age_ms >= 3'600'000);
  NARAD_ASSERT(topic.default_visibility_timeout_ms >= 0);
  NARAD_ASSERT(topic.default_max_in_flight_per_partition > 0);
  NARAD_ASSERT(topic.default_max_acked_ahead_per_partition > 0);
  NARAD_ASSERT(c.fanout.max_batch_records > 0 && c.fanout.max_batch_bytes > 0);
  NARAD_ASSERT(c.timing.raft_tick > zero && c.timing.move_hold >= zero);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const unsigned char* data, std::size_t size) {
  std::string text(reinterpret_cast<const char*>(data), size);
  std::string lines;
  if (const std::size_t zero = text.find('\0'); zero != std::string::npos) {
    lines = text.substr(zero + 1);
    text.resize(zero);
  }
  narad::ConfigInput input;
  input.file_text = text;
  input.file_name = "fuzz";
  input.read_file = [](const std::string& path) { return narad::Result<std::string>(path); };
  while (!lines.empty()) {
    const std::size_t end = std::min(lines.find('\n'), lines.size());
    const std::string line = lines.substr(0, end);
    lines.erase(0, end + 1);
    const std::size_t equals = line.find('=');
    if (equals == std::string::npos) continue;
    const std::string name = line.substr(0, equals);
    if (name.starts_with("NARAD_") || name.starts_with("AWS_")) {
      input.env.emplace(name, line.substr(equals + 1));
    } else if (is_setting(name)) {
      input.flags.emplace_back(name, line.substr(equals + 1));
    }
  }
  std::vector<narad::SettingValue> values;
  auto r = narad::load_config(input, &values);
  if (!r && !r.error().text().starts_with("config: ")) std::abort();
  if (!r) return 0;
  if (narad::compression_level_of(r.value().storage) < 1) std::abort();
  check_limits(r.value());
  for (const narad::SettingValue& v : values) {
    NARAD_ASSERT(!v.source.empty(), v.path);
    if (v.path.ends_with("_SECRET")) NARAD_ASSERT(v.value.empty() || v.value == "(hidden)", v.path);
  }
  // No number wraps around: seen at a setting that has no limit but its type's.
  if (!input.flags.empty() && input.flags.back().first == "fanout.linger_ms") {
    const auto given = narad::parse_number<std::int64_t>(input.flags.back().second);
    NARAD_ASSERT(given == std::int64_t{r.value().fanout.linger_ms});
  }
  return 0;
}
