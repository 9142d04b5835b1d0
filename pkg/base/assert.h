#pragma once
// Assertions that stay enabled in release builds. Use them for conditions that only a bug in Narad
// can violate; bad input and disk failures are reported as errors (result.h). A failed assertion
// prints the expression, its source location and an optional text, and aborts the process (exit
// status 134 under a shell).
#include <string_view>

namespace narad {
[[noreturn]] void assert_failed(const char* expression, const char* file, int line,
                                std::string_view detail);
}  // namespace narad

// NARAD_ASSERT(condition) or NARAD_ASSERT(condition, text). `text` is evaluated only on failure.
#define NARAD_ASSERT(condition, ...)                                                           \
  do {                                                                                         \
    if (!(condition)) [[unlikely]]                                                             \
      ::narad::assert_failed(#condition, __FILE__, __LINE__, ::std::string_view{__VA_ARGS__}); \
  } while (false)
