#pragma once
// Finds the line that names the error in a job's output or response. Pure.
#include <string>
#include <string_view>

namespace narad::cli::work {

// LastLine remembers the last line of an output that is not blank, in constant memory.
class LastLine {
 public:
  void add(std::string_view output);
  // If the output ends with a stack trace of Go, Java or Node, this is the line that the trace
  // belongs to. Of a long line, it has only the beginning and the end. It has no colour codes.
  std::string text() const;

 private:
  std::string line_;
  bool has_ended_ = false;
  std::string tail_;
};

// Returns the first line of a body. Of indented JSON, it returns the beginning as one line.
std::string first_line_of_body(std::string_view body);

std::string_view without_blanks(std::string_view text);

}  // namespace narad::cli::work
