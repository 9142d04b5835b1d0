#pragma once
// Child: a child process of a test, with its own environment. Standard output can be read line by
// line, and standard error is captured. The destructor kills the process.
#include <sys/types.h>

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace narad::e2e {

using Clock = std::chrono::steady_clock;
using Duration = std::chrono::milliseconds;

struct ChildOptions {
  std::map<std::string, std::string> env;  // added to a small fixed environment
  std::string cwd;                         // empty: a neutral directory
  unsigned run_as = 0;                     // user and group id; 0: those of the test
};

struct Exit {
  int code = -1;   // exit code, or -1 if a signal ended it
  int signal = 0;  // that signal
};

class Child {
 public:
  explicit Child(std::vector<std::string> argv, ChildOptions options = {});
  Child(const Child&) = delete;
  ~Child();

  pid_t pid() const { return pid_; }
  // Waits for the next line of standard output. Returns nullopt at end of file or after `limit`.
  std::optional<std::string> line(Duration limit);
  // Reads lines until one contains `text`. Returns that line, or nullopt.
  std::optional<std::string> line_with(const std::string& text, Duration limit);
  void signal(int number);
  // Waits for the process to exit. Returns nullopt after `limit`.
  std::optional<Exit> wait(Duration limit);
  // kill -9 and wait.
  void kill9();
  bool running();
  // Return all standard output and all standard error so far, after reading any that is pending.
  std::string out();
  std::string err();

 private:
  bool read_some(int fd, std::string& into, int wait_ms);
  pid_t pid_ = -1;
  int pidfd_ = -1;
  int out_fd_ = -1;
  int err_fd_ = -1;
  std::string out_;
  std::size_t line_at_ = 0;  // where the next line() begins in out_
  std::string err_;
  std::optional<Exit> exit_;
};

struct Ran {
  Exit exit;
  std::string out;
  std::string err;
};
// Runs a command to completion. After `limit` it is killed, and exit.signal is 9.
Ran run(std::vector<std::string> argv, ChildOptions options = {},
        Duration limit = std::chrono::seconds(60));

// The built binary, and the directory of the build.
std::string narad_binary();
std::string build_directory();

// A temporary directory, which the destructor removes.
class TempDir {
 public:
  TempDir();
  ~TempDir();
  const std::string& path() const { return path_; }
  std::string operator/(const std::string& name) const { return path_ + "/" + name; }

 private:
  std::string path_;
};

std::string read_text(const std::string& path);
void write_text(const std::string& path, const std::string& text);

struct Usage {
  double rss_mib = 0;
  double cpu_seconds = 0;
};
// Returns the resident memory of a running process, and the CPU time that it has used.
Usage usage(pid_t pid);

}  // namespace narad::e2e
