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
  // Occupies each standard descriptor that is closed, so that no file or socket takes its number.
  // Reading or writing it still fails.
  Terminal();
  // Write all of `text`, unbuffered. A failed write to standard output sets out_failed().
  void out(std::string_view text);
  void err(std::string_view text);
  bool out_failed() const { return out_failed_; }
  // Returns whether a write to standard output has failed or is certain to, because nobody can read
  // it any more. It writes nothing.
  bool out_closed() const;
  // Like out_closed(), for a caller that has more to write: a closed output sets out_failed().
  bool check_out_closed();
  // Returns whether standard output is a pipe that holds bytes that its reader has not taken.
  bool out_unread() const;

  // Returns whether standard input and standard output are both terminals.
  bool is_interactive() const;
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
  bool out_is_pipe_ = false;
  bool out_read_only_ = false;
  bool out_is_terminal_;
  bool err_is_terminal_;
  bool styled_;
  bool out_failed_ = false;
};

// Returns the value of an environment variable, or "" if it is not set.
std::string environment(const char* name);

}  // namespace narad::cli
