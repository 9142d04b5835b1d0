#include "cmd/narad/common/passwords.h"

#include <signal.h>
#include <termios.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>

#include "cmd/narad/common/file.h"
#include "internal/core/config/config.h"
#include "internal/storage/datadir/names.h"
#include "pkg/base/quoting.h"

namespace narad::cli {
namespace {

// Turns off the terminal's echo while it exists. A signal that ends the process turns it on again.
class HiddenInput {
 public:
  HiddenInput() {
    ::tcgetattr(STDIN_FILENO, &saved());
    struct sigaction action{};
    action.sa_flags = static_cast<int>(SA_RESETHAND);
    action.sa_handler = [](int number) {
      ::tcsetattr(STDIN_FILENO, TCSANOW, &saved());
      ::kill(::getpid(), number);
    };
    for (std::size_t i = 0; i < kSignals.size(); ++i)
      ::sigaction(kSignals[i], &action, &before_[i]);
    termios hidden = saved();
    hidden.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    ::tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
  }
  HiddenInput(const HiddenInput&) = delete;
  ~HiddenInput() {
    ::tcsetattr(STDIN_FILENO, TCSANOW, &saved());
    for (std::size_t i = 0; i < kSignals.size(); ++i)
      ::sigaction(kSignals[i], &before_[i], nullptr);
  }

 private:
  static termios& saved() {
    static termios settings{};
    return settings;
  }
  static constexpr std::array<int, 3> kSignals = {SIGINT, SIGTERM, SIGQUIT};
  std::array<struct sigaction, kSignals.size()> before_{};
};

}  // namespace

bool can_prompt(const Terminal& terminal) {
  return ::isatty(STDIN_FILENO) == 1 && terminal.err_is_terminal();
}

Result<std::string> read_password(Terminal& terminal, std::string_view prompt) {
  if (::isatty(STDIN_FILENO) != 1)
    return secret_in(terminal.read_line(), "the line on standard input");
  const HiddenInput hidden;
  terminal.err(printable(prompt, false));
  std::string line = terminal.read_line();
  terminal.err("\n");
  return line;
}

Result<std::string> read_password_file(const std::string& path) {
  NARAD_TRY(const std::string content, read_whole(path, kSecretFileBytesMax));
  return secret_in(content, path);
}

Result<std::optional<std::string>> password_from_flags(const Arguments& args, Terminal& terminal) {
  const std::string password = args.text("password");
  const std::string file = args.text("password-file");
  const bool from_input = args.flag("password-stdin");
  if ((from_input && !(password.empty() && file.empty())) || (!password.empty() && !file.empty())) {
    return Error(Errc::invalid_argument,
                 "give only one of --password, --password-stdin and --password-file");
  }
  if (!password.empty()) return std::optional(password);
  if (!from_input && file.empty()) return std::optional<std::string>();
  NARAD_TRY(std::string read,
            from_input ? read_password(terminal, "Password: ") : read_password_file(file));
  return std::optional(std::move(read));
}

AdminPasswordFile::AdminPasswordFile(Terminal& terminal, const std::string& data_dir)
    : terminal_(terminal), path_(cat(data_dir, "/", datadir::kAdminPasswordName)) {}

Result<void> AdminPasswordFile::store(std::string_view password) {
  return write_private_file(path_, cat(password, "\n"));
}

Result<void> AdminPasswordFile::discard() {
  if (::unlink(path_.c_str()) != 0) return Error::system(errno, cat("remove ", path_));
  return ok();
}

void AdminPasswordFile::announce() {
  std::error_code ec;
  const std::filesystem::path absolute = std::filesystem::absolute(path_, ec);
  terminal_.err(cat("narad: the password of the user admin is in ",
                    printable(ec ? path_ : absolute.lexically_normal().string(), false), "\n"));
}

}  // namespace narad::cli
