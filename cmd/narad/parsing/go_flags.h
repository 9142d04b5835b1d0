#pragma once
// Support for Go-style flags in `narad serve`, so that existing systemd units and Helm charts keep
// working. Pure.
#include <string>
#include <vector>

namespace narad::cli {

// Rewrites Go-style flags as "--x=v" for the parser. "-x" equals "--x", and "-x v" equals "-x=v".
// The first word that is not a flag ends the flags; it and the rest are left for the parser to
// refuse. `words` starts with "serve".
std::vector<std::string> go_flag_words(const std::vector<std::string>& words);

}  // namespace narad::cli
