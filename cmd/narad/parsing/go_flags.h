#pragma once
// Support for Go-style flags in `narad serve`, so that existing systemd units and Helm charts keep
// working. Pure.
#include <string>
#include <string_view>
#include <vector>

namespace narad::cli {

// Rewrites Go-style flags as "--x=v" for the parser. "-x" equals "--x", and "-x v" equals "-x=v".
// The first word that is not a flag ends the flags; it and the rest become operands.
// `words` starts with "serve".
std::vector<std::string> go_flag_words(const std::vector<std::string>& words);

// Returns whether an operand of `serve` was probably meant to configure the node. Such an operand
// is refused. Others are only reported, because a unit file that has one must keep working.
bool looks_like_a_setting(std::string_view word);

}  // namespace narad::cli
