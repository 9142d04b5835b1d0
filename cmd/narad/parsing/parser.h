#pragma once
// The command-line parser. It finds the command in the table of spec.h and validates its flags and
// operands. It uses CLI11, which only parser.cpp includes.
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cmd/narad/spec.h"
#include "pkg/base/result.h"

namespace narad::cli {

// The parsed flags and operands of one command. A flag that was not given has its default value.
// REQUIRES: a flag whose value is read belongs to the command or to connection_flags().
class Arguments {
 public:
  const CommandSpec& command() const { return path_.leaf(); }
  const CommandPath& path() const { return path_; }
  const std::vector<std::string>& operands() const { return operands_; }
  const std::string& operand(std::size_t i) const { return operands_.at(i); }
  std::size_t operand_count() const { return operands_.size(); }
  std::size_t words_after_dashes() const { return words_after_dashes_; }  // after a "--"

  bool given(std::string_view flag) const;
  bool flag(std::string_view name) const;
  std::int64_t integer(std::string_view name) const;
  std::string text(std::string_view name) const;
  std::chrono::nanoseconds duration(std::string_view name) const;
  std::vector<std::string> list(std::string_view name) const;

  // Makes the flag count as given with this value, unless it was given.
  void assume(std::string_view flag, std::string value);

 private:
  friend class Parser;
  CommandPath path_;
  std::vector<std::string> operands_;
  std::size_t words_after_dashes_ = 0;
  std::map<std::string, std::vector<std::string>, std::less<>>
      values_;  // only flags that were given
  const FlagSpec& spec(std::string_view name) const;
  std::string value(std::string_view name) const;
};

// The result of parsing: either a command to run, or text to print and a status to exit with.
struct Parsed {
  std::optional<Arguments> arguments;  // if set, the other fields are unused
  int status = 0;
  std::string out;  // for standard output (help)
  std::string err;  // for standard error, without the "narad: " prefix
};
// Parses the command line. `words` excludes the program name.
Parsed parse(const std::vector<std::string>& words);

}  // namespace narad::cli
