#pragma once
// The files of the status page. The build copies them from static/ into the binary.
#include <span>
#include <string_view>

namespace narad::ui {

struct Asset {
  std::string_view name;  // such as "index.html"
  std::string_view content_type;
  std::string_view etag;  // a hash of the bytes, in double quotes
  std::string_view bytes;
};

// Returns every file of the page. The views are valid for the life of the process.
std::span<const Asset> assets();

}  // namespace narad::ui
