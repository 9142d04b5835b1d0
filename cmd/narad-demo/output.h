#pragma once
// The format of the demo's output.
#include <iostream>
#include <string>
#include <string_view>

namespace narad::demo {

// Prints one line, with `what` in the first column.
inline void say(std::string_view what, std::string_view text) {
  std::string column(what);
  column.resize(10, ' ');
  std::cout << "  " << column << text << std::endl;
}

}  // namespace narad::demo
