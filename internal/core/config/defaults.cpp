#include "internal/core/config/defaults.h"

#include <optional>
#include <ranges>
#include <utility>
#include <vector>

#include "pkg/base/text.h"

namespace narad {
namespace {

// The third number is left out, because it changes no default.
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

}  // namespace

Result<void> check_defaults(std::string_view release) {
  if (release.empty()) return ok();
  if (release == "latest") {
    return Error(Errc::invalid_argument,
                 cat("write a number, such as ", kLatestDefaults,
                     ", because an upgrade would change what latest means"));
  }
  const std::optional<Release> given = parse_release(release);
  if (given && given <= parse_release(kLatestDefaults)) return ok();
  return Error(Errc::invalid_argument, cat("must be a release up to ", kLatestDefaults));
}

bool selects_defaults_of(std::string_view release, std::uint32_t minor) {
  return parse_release(release) >= Release(0, minor);
}

bool selects_job_defaults(std::string_view release) { return selects_defaults_of(release, 14); }

std::string defaults_of_flag(std::string_view text) {
  return std::string(text == "latest" ? kLatestDefaults : text);
}

std::string missing_defaults(bool has_contract_3) {
  return cat(has_contract_3
                 ? ""
                 : "the API has contract 2, in which any login can read all topics' settings, ",
             "new topics retry without a backoff and keep finished work for their retention, and "
             "an empty mode acks");
}

}  // namespace narad
