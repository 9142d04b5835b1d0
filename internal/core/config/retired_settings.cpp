#include "internal/core/config/retired_settings.h"

#include <optional>
#include <ranges>
#include <utility>
#include <vector>

#include "pkg/base/text.h"

namespace narad {
namespace {

// The third number is left out, because it changed no default.
using Release = std::pair<std::uint32_t, std::uint32_t>;

std::optional<Release> parse_release(std::string_view text) {
  std::vector<std::uint32_t> numbers;
  for (const auto part : std::views::split(text, '.')) {
    const auto number = parse_number<std::uint32_t>(std::string_view(part.begin(), part.end()));
    if (!number) return std::nullopt;
    numbers.push_back(*number);
  }
  if (numbers.size() != 2 && numbers.size() != 3) return std::nullopt;
  return Release(numbers[0], numbers[1]);
}

// Ignoring such a value would silently change the API.
Error asks_for_the_old_api(std::string_view what) {
  return Error(Errc::invalid_argument,
               cat(what,
                   "; adapt your clients as the upgrade guide (docs/changelog.md) describes, and "
                   "then replace this setting with defaults ",
                   kLastDefaults));
}

Result<std::string> check_defaults(std::string_view value) {
  const std::optional<Release> given = parse_release(value);
  const std::optional<Release> last = parse_release(kLastDefaults);
  if (value.empty() || given == last) return std::string();
  if (!given || given > last) {
    return Error(Errc::invalid_argument,
                 cat("this setting is retired; write ", kLastDefaults,
                     " or remove it, as the upgrade guide (docs/changelog.md) describes"));
  }
  if (given != Release(0, 14))
    return asks_for_the_old_api("the defaults of releases before 0.14.0 no longer exist");
  return cat("the defaults of ", kLastDefaults,
             " apply instead, so segments stay on the disks while their objects go to an unknown "
             "storage class; list the classes that stay readable in tiering.ignored_rules, and set "
             "defaults to ",
             kLastDefaults);
}

Result<std::string> check_contract(std::string_view value) {
  if (parse_number<std::int64_t>(value) == 3) return std::string();
  return asks_for_the_old_api("only contract 3 of the HTTP API is served");
}

constexpr RetiredSetting kRetiredSettings[] = {
    {"defaults", "NARAD_DEFAULTS", RetiredSetting::Type::text, check_defaults},
    {"http.contract", "NARAD_HTTP_CONTRACT", RetiredSetting::Type::number, check_contract},
    {"http.pprof_addr", "NARAD_HTTP_PPROF_ADDR", RetiredSetting::Type::text},
    {"cluster.raft_snapshot_threshold", "NARAD_CLUSTER_RAFT_SNAPSHOT_THRESHOLD",
     RetiredSetting::Type::number},
    {"cluster.raft_snapshot_interval", "NARAD_CLUSTER_RAFT_SNAPSHOT_INTERVAL",
     RetiredSetting::Type::text},
    {"cluster.raft_trailing_logs", "NARAD_CLUSTER_RAFT_TRAILING_LOGS",
     RetiredSetting::Type::number},
    {"storage.ingress_wal_prealloc", "", RetiredSetting::Type::boolean},
    {"security.allow_legacy_cluster_auth", "NARAD_SECURITY_ALLOW_LEGACY_CLUSTER_AUTH",
     RetiredSetting::Type::boolean},
    {"timing.hwm_sync", "NARAD_TIMING_HWM_SYNC", RetiredSetting::Type::text},
};

}  // namespace

std::span<const RetiredSetting> retired_settings() { return kRetiredSettings; }

const RetiredSetting* find_retired_setting(std::string_view path) {
  const std::string key = lower_case(path);
  for (const RetiredSetting& setting : kRetiredSettings) {
    if (setting.path == key) return &setting;
  }
  return nullptr;
}

std::string defaults_of_flag(std::string_view value) {
  return std::string(value == "latest" ? kLastDefaults : value);
}

}  // namespace narad
