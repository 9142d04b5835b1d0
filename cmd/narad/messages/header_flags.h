#pragma once
// Reads the values of `narad pub --header` and `--binary-header`. Pure.
#include <string>
#include <vector>

#include "pkg/client/attributes.h"

namespace narad::cli {

struct HeaderFlags {
  std::vector<std::string> text{};    // each is NAME=VALUE
  std::vector<std::string> binary{};  // each is NAME=BASE64
};

// Returns invalid_argument for a malformed value, and for headers that a broker would refuse.
Result<std::vector<client::Header>> parse_header_flags(const HeaderFlags& flags);

}  // namespace narad::cli
