#pragma once
// The standard input, output and error streams of the process. main() owns the Terminal. All calls
// block, and the class is not thread-safe.
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::cli {

struct ScreenSize {
  std::size_t rows = 24, columns = 80;
};

class Terminal {
 public:
  Terminal();
  // Write all of `text`, unbuffered. A failed write to standard output sets out_failed().
  void out(std::string_view text);
  void err(std::string_view text);
  bool out_failed() const { return out_failed_; }

  bool out_is_terminal() const { return out_is_terminal_; }
  bool err_is_terminal() const { return err_is_terminal_; }
  // Returns the current size of the terminal on standard output, or 24 by 80 if it is unknown.
  ScreenSize out_size() const;
  // Return `text` with ANSI styling, but only if standard output is a terminal and NO_COLOR is
  // empty.
  std::string bold(std::string_view text) const;
  std::string faint(std::string_view text) const;

  // Reads all of standard input. Fails with too_large if it exceeds `limit` bytes.
  Result<std::string> read_all(std::size_t limit) const;
  // Reads one line of standard input, without its newline. Returns "" at the end of input.
  std::string read_line() const;

 private:
  bool out_is_terminal_;
  bool err_is_terminal_;
  bool styled_;
  bool out_failed_ = false;
};

// Returns the value of an environment variable, or "" if it is not set.
std::string environment(const char* name);

}  // namespace narad::cli
