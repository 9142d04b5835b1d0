#pragma once
// Flags declares the options of a program, and parses its command line into their variables. A
// variable's value before parse() is its default. The variables must outlive the object.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace narad {

class Flags {
 public:
  Flags(const std::string& program, const std::string& description);
  ~Flags();

  // A name that does not begin with a dash is that of an operand.
  void flag(const std::string& name, bool& given, const std::string& help);
  void number(const std::string& name, std::uint64_t& value, const std::string& help,
              std::uint64_t min = 1, std::uint64_t max = INT64_MAX);
  void number(const std::string& name, std::optional<std::uint64_t>& value,
              const std::string& help);
  void numbers(const std::string& name, std::vector<std::uint64_t>& values,
               const std::string& help);
  void fraction(const std::string& name, double& value, const std::string& help, double min,
                double max);
  void text(const std::string& name, std::string& value, const std::string& help);
  void choice(const std::string& name, std::string& value, const std::string& help,
              const std::vector<std::string>& choices);
  // Several of `choices`, separated by spaces or commas.
  void choices(const std::string& name, std::vector<std::string>& values, const std::string& help,
               const std::vector<std::string>& choices);
  // An executable file, whose path is made absolute.
  void program(const std::string& name, std::string& path, const std::string& help);

  // Returns the exit status if the program must end: 0 after printing the help, and 2 after
  // printing what is wrong with the arguments.
  std::optional<int> parse(int argc, const char* const* argv);

 private:
  struct Parser;
  const std::unique_ptr<Parser> parser_;
};

}  // namespace narad
