#pragma once
// Builds the bodies of produce requests for tests.
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "pkg/base/text.h"

namespace narad::api {

inline std::string u32(std::uint32_t n) {
  std::string out(4, '\0');
  std::memcpy(out.data(), &n, 4);
  return out;
}

inline std::string messages(std::string_view list) { return cat(R"({"messages":[)", list, "]}"); }

}  // namespace narad::api
