#include "cmd/narad/common/flags.h"

namespace narad::cli {

const std::vector<FlagSpec>& connection_flags() {
  using enum FlagKind;
  static const std::vector<FlagSpec> kFlags = {
      {"server", 's', text, "", "URL",
       "URL of the broker, or a comma-separated list, of which the first ready node is used "
       "(default: NARAD_ADDR, then the current context, then "
       "http://127.0.0.1:7942)"},
      {"user", 'u', text, "", "NAME", "username (default: NARAD_USER, then the current context)"},
      {"password", 'p', text, "", "PASSWORD",
       "password (default: NARAD_PASS, the file in NARAD_PASS_FILE, the current context, then a "
       "prompt if --user is given on a terminal)"},
      kPasswordStdin,
      kPasswordFile,
      {"ctx", 0, text, "", "NAME",
       "use this context instead of the current one; refused if NARAD_ADDR, NARAD_USER, NARAD_PASS "
       "or NARAD_PASS_FILE is set"},
      {"cafile", 0, text, "", "FILE",
       "PEM file of CA certificates that verify an https:// server (default: NARAD_CAFILE, then "
       "the current context, then the system's CAs)"},
      {"timeout", 0, duration, "60s", "DURATION",
       "how long to wait for each response, in addition to the wait of a long poll; 0 selects the "
       "default"}};
  return kFlags;
}

}  // namespace narad::cli
