#pragma once
// The format of the demo's output.
#include <chrono>
#include <iostream>
#include <string>
#include <string_view>

#include "pkg/base/text.h"

namespace narad::demo {

inline std::string duration_text(std::chrono::nanoseconds d) {
  return format_duration(std::chrono::round<std::chrono::milliseconds>(d));
}

// Prints one line, with `what` in the first column.
inline void say(std::string_view what, std::string_view text) {
  std::string column(what);
  column.resize(10, ' ');
  std::cout << "  " << column << text << std::endl;
}

}  // namespace narad::demo
