#include "cmd/flags/flags.h"

#include <unistd.h>

// Optimising CLI11 would triple the time that this file takes to compile.
#pragma clang optimize off
#include <CLI/CLI.hpp>
#include <filesystem>

#include "pkg/base/text.h"

namespace narad {
namespace {

// CLI11 alone would read "010" as octal, and wrap a negative number around.
CLI::Validator whole_number(std::uint64_t min, std::uint64_t max) {
  const auto check = [min, max](std::string& word) -> std::string {
    const auto number = parse_number<std::uint64_t>(word);
    if (!number || *number < min || *number > max) {
      return cat('"', word, "\" is not a whole number ",
                 max >= INT64_MAX ? cat("of at least ", min) : cat("from ", min, " to ", max));
    }
    word = cat(*number);
    return {};
  };
  return {check, ""};
}

std::string check_executable(std::string& path) {
  if (::access(path.c_str(), X_OK) != 0 || !std::filesystem::is_regular_file(path)) {
    return cat('"', path, "\" is not an executable file");
  }
  path = std::filesystem::absolute(path);
  return {};
}

}  // namespace

struct Flags::Parser : CLI::App {
  using App::App;
};

Flags::Flags(const std::string& program, const std::string& description)
    : parser_(std::make_unique<Parser>(description, program)) {}

Flags::~Flags() = default;

void Flags::flag(const std::string& name, bool& given, const std::string& help) {
  parser_->add_flag(name, given, help);
}

void Flags::number(const std::string& name, std::uint64_t& value, const std::string& help,
                   std::uint64_t min, std::uint64_t max) {
  CLI::Option* option = parser_->add_option(name, value, help)->transform(whole_number(min, max));
  if (value != 0) option->capture_default_str();
}

void Flags::number(const std::string& name, std::optional<std::uint64_t>& value,
                   const std::string& help) {
  const auto set = [&value](const std::uint64_t& number) { value = number; };
  parser_->add_option_function<std::uint64_t>(name, set, help)
      ->transform(whole_number(0, UINT64_MAX));
}

void Flags::numbers(const std::string& name, std::vector<std::uint64_t>& values,
                    const std::string& help) {
  parser_->add_option(name, values, help)
      ->transform(whole_number(1, INT64_MAX))
      ->allow_extra_args(false);
}

void Flags::fraction(const std::string& name, double& value, const std::string& help, double min,
                     double max) {
  const auto check = [min, max](const std::string& word) -> std::string {
    const double number = parse_number<double>(word).value_or(min - 1);
    if (number >= min && number <= max) return {};
    return cat('"', word, "\" is not a number from ", CLI::detail::to_string(min), " to ",
               CLI::detail::to_string(max));
  };
  parser_->add_option(name, value, help)->check(check)->capture_default_str();
}

void Flags::text(const std::string& name, std::string& value, const std::string& help) {
  parser_->add_option(name, value, help);
}

void Flags::choice(const std::string& name, std::string& value, const std::string& help,
                   const std::vector<std::string>& choices) {
  parser_->add_option(name, value, help)->check(CLI::IsMember(choices));
}

void Flags::choices(const std::string& name, std::vector<std::string>& values,
                    const std::string& help, const std::vector<std::string>& choices) {
  parser_->add_option(name, values, help)->delimiter(',')->check(CLI::IsMember(choices));
}

void Flags::program(const std::string& name, std::string& path, const std::string& help) {
  parser_->add_option(name, path, help)
      ->transform(CLI::Validator(check_executable, ""))
      ->type_name("PATH");
}

std::optional<int> Flags::parse(int argc, const char* const* argv) {
  try {
    parser_->parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return parser_->exit(error) == 0 ? 0 : 2;
  }
  return std::nullopt;
}

}  // namespace narad
