// The entry point of `narad`: parses the command line and runs the command.
#include <openssl/crypto.h>

#include <string>
#include <vector>

#include "cmd/narad/common/terminal.h"
#include "cmd/narad/parsing/go_flags.h"
#include "cmd/narad/parsing/parser.h"
#include "internal/offline/fsck/report.h"
#include "pkg/base/text.h"

int main(int argc, char** argv) {
  using namespace narad::cli;
  // The binary is static, so it must not load the configuration of the system's OpenSSL.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
  std::vector<std::string> words(argv + (argc > 0 ? 1 : 0), argv + argc);
  if (!words.empty() && words[0] == "serve") words = go_flag_words(words);
  Terminal terminal;
  Parsed parsed = parse(words);
  if (parsed.arguments) {
    const CommandSpec& command = parsed.arguments->command();
    const int status = command.run(*parsed.arguments, terminal);
    if (!terminal.out_failed()) return status;
    // To fsck, 1 means that something was repaired.
    if (command.exit_style == ExitCodeStyle::fsck) return status | narad::fsck::kUnchecked;
    return status == 0 ? 1 : status;
  }
  terminal.out(parsed.out);
  if (!parsed.err.empty()) terminal.err(narad::cat("narad: ", parsed.err, "\n"));
  return terminal.out_failed() ? 1 : parsed.status;
}
