#pragma once
// The command line of a benchmark whose rows can be selected: [OPTION...] [ROW...].
#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace narad::e2e {

class RowCommand {
 public:
  RowCommand(const char* usage, std::set<std::string> rows);

  // Declare options that take a value. Numbers must be positive, and a list grows with each use.
  void program_option(const std::string& name, std::string& path);
  void option(const std::string& name, std::size_t& number);
  void option(const std::string& name, std::vector<std::size_t>& numbers);

  // Parses the arguments, runs `bench` and returns the exit code: 2 for bad arguments or an
  // exception, and 1 if a target is missed under --check.
  int run(int argc, char** argv, const std::function<void()>& bench);

  bool names(const std::string& row) const { return named_.contains(row); }
  bool selects(const std::string& row) const { return named_.empty() || names(row); }

 private:
  // Throws std::invalid_argument for a bad argument.
  void parse(const std::vector<std::string>& words);

  const char* usage_;
  std::set<std::string> rows_;
  std::set<std::string> named_;
  std::map<std::string, std::function<void(const std::string&)>> options_;
  bool check_ = false;
  bool help_ = false;
};

}  // namespace narad::e2e
