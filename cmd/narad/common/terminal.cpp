#include "cmd/narad/common/terminal.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <system_error>
#include <utility>

#include "pkg/base/text.h"

namespace narad::cli {
namespace {

bool write_whole(int fd, std::string_view text) {
  while (!text.empty()) {
    ssize_t n = ::write(fd, text.data(), text.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno == EAGAIN) {  // the parent process made the descriptor non-blocking
      pollfd request{fd, POLLOUT, 0};
      ::poll(&request, 1, -1);
      continue;
    }
    if (n <= 0) return false;
    text.remove_prefix(static_cast<std::size_t>(n));
  }
  return true;
}

}  // namespace

Terminal::Terminal()
    : out_is_terminal_(::isatty(STDOUT_FILENO) == 1),
      err_is_terminal_(::isatty(STDERR_FILENO) == 1),
      styled_(out_is_terminal_ && environment("NO_COLOR").empty()) {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    // open() returns the lowest free number, which is `fd`.
    if (::fcntl(fd, F_GETFD) < 0) ::open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
  }
  struct stat st{};
  out_is_pipe_ = ::fstat(STDOUT_FILENO, &st) == 0 && S_ISFIFO(st.st_mode);
  out_read_only_ = (::fcntl(STDOUT_FILENO, F_GETFL) & O_ACCMODE) == O_RDONLY;
}

bool Terminal::is_interactive() const { return out_is_terminal_ && ::isatty(STDIN_FILENO) == 1; }

bool Terminal::out_closed() const {
  if (out_failed_ || out_read_only_) return true;
  pollfd request{STDOUT_FILENO, 0, 0};  // errors and hang-ups are always reported
  return ::poll(&request, 1, 0) > 0;
}

bool Terminal::check_out_closed() {
  if (out_read_only_ && !out_failed_) err("narad: standard output is not open for writing\n");
  out_failed_ = out_closed();
  return out_failed_;
}

bool Terminal::out_unread() const {
  int bytes = 0;
  return out_is_pipe_ && ::ioctl(STDOUT_FILENO, FIONREAD, &bytes) == 0 && bytes > 0;
}

void Terminal::out(std::string_view text) {
  if (write_whole(STDOUT_FILENO, text) || std::exchange(out_failed_, true)) return;
  // A closed pipe (`| head`) is normal, so it is not reported.
  if (errno != EPIPE)
    err("narad: cannot write standard output: " + std::generic_category().message(errno) + "\n");
}
void Terminal::err(std::string_view text) { write_whole(STDERR_FILENO, text); }

ScreenSize Terminal::out_size() const {
  ScreenSize size;
  winsize window{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) != 0) return size;
  if (window.ws_row > 0) size.rows = window.ws_row;
  if (window.ws_col > 0) size.columns = window.ws_col;
  return size;
}

std::string Terminal::bold(std::string_view text) const {
  return styled_ ? cat("\x1b[1m", text, "\x1b[0m") : std::string(text);
}
std::string Terminal::faint(std::string_view text) const {
  return styled_ ? cat("\x1b[2m", text, "\x1b[0m") : std::string(text);
}

Result<std::string> Terminal::read_all(std::size_t limit) const {
  std::string all;
  char buffer[64 * 1024];
  for (;;) {
    ssize_t n = ::read(STDIN_FILENO, buffer, sizeof buffer);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return Error::system(errno, "read standard input");
    if (n == 0) return all;
    all.append(buffer, static_cast<std::size_t>(n));
    if (all.size() > limit) {
      return Error(Errc::too_large, cat("standard input is larger than ", limit, " bytes"));
    }
  }
}

std::string Terminal::read_line() const {
  std::string line;
  char c = 0;
  while (::read(STDIN_FILENO, &c, 1) == 1 && c != '\n') line += c;
  return line;
}

std::string environment(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? std::string() : std::string(value);
}

}  // namespace narad::cli
