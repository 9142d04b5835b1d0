#pragma once
// Splits the input of `narad pub --lines` into messages. Pure.
//
// A line ends at LF, at CRLF or at the end of the input. A UTF-8 byte order mark at the start is
// dropped, and empty lines are skipped. All other bytes are kept, including spaces. The result does
// not depend on how the input is divided among the calls of feed().
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::cli {

struct Line {
  std::uint64_t number = 0;  // from 1; empty lines count
  std::string text;
};

class LineSplitter {
 public:
  explicit LineSplitter(std::size_t line_bytes_max) : line_bytes_max_(line_bytes_max) {}

  // Appends input. To bound memory, call it only after next() has returned nullopt.
  void feed(std::string_view bytes);
  // Marks the end of the input, which completes a last line without a newline.
  void finish() { finished_ = true; }
  bool finished() const { return finished_; }

  // Returns the next line, or nullopt if the input so far holds no further complete line. Fails if
  // a line is too long, without waiting for its end, or if the input is UTF-16 or UTF-32 or ends
  // its lines with CR alone.
  Result<std::optional<Line>> next();

  std::uint64_t empty_lines() const { return empty_lines_; }

 private:
  std::size_t line_bytes_max_;
  std::string buffer_;
  std::size_t start_ = 0;  // where the next line begins in buffer_
  std::uint64_t lines_ = 0;
  std::uint64_t empty_lines_ = 0;
  bool finished_ = false;
};

}  // namespace narad::cli
