#include "cmd/narad/work/child_process.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "cmd/narad/common/terminal.h"
#include "pkg/base/text.h"

namespace narad::cli::work {
namespace {

// Without close_range(), a child closes the descriptors below this. A worker has fewer.
constexpr int kDescriptorsClosed = 4096;
constexpr std::size_t kChildStackBytes = 64U << 10U;

Error start_error(int number, std::string_view what) {
  const bool is_shortage = number == EAGAIN || number == ENOMEM || number == EMFILE ||
                           number == ENFILE || number == ENOSPC || number == ETXTBSY;
  return {is_shortage ? Errc::busy : Errc::invalid_argument,
          cat("cannot ", what, ": ", std::generic_category().message(number))};
}

bool is_executable(const std::string& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode) &&
         ::access(path.c_str(), X_OK) == 0;
}

struct Launch {
  const ChildSpec& spec;
  std::vector<const char*> arguments = {};
  pid_t parent = ::getpid();
  int error = 0;  // set by the child
};

// Runs in the child, which shares the memory of its suspended parent until it executes the program.
// So it makes only system calls.
int become_job(void* address) {
  Launch& launch = *static_cast<Launch*>(address);
  const ChildSpec& spec = launch.spec;
  struct sigaction by_default{};
  by_default.sa_handler = SIG_DFL;
  for (int number = 1; number < NSIG; ++number) ::sigaction(number, &by_default, nullptr);
  // The parent may have died before the child has asked to die with it.
  if (::setsid() > 0 && ::prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && ::getppid() == launch.parent &&
      ::dup2(spec.input, STDIN_FILENO) >= 0 && ::dup2(spec.error_output, STDERR_FILENO) >= 0) {
    if (::syscall(SYS_close_range, STDERR_FILENO + 1, ~0U, 0) != 0) {
      for (int number = STDERR_FILENO + 1; number < kDescriptorsClosed; ++number) ::close(number);
    }
    ::setrlimit(RLIMIT_NOFILE, &spec.open_files);
    sigset_t none;
    ::sigemptyset(&none);
    ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
    ::syscall(SYS_execve, spec.path.c_str(), launch.arguments.data(), spec.variables.data());
  }
  launch.error = errno != 0 ? errno : ECHILD;
  ::_exit(1);
}

}  // namespace

Descriptor::~Descriptor() {
  if (number_ >= 0) ::close(number_);
}

Result<Descriptor> memory_file(const char* name, std::string_view content) {
  Descriptor file(::memfd_create(name, MFD_CLOEXEC));
  if (file.get() < 0) return start_error(errno, "create a file in memory");
  for (std::size_t at = 0; at < content.size();) {
    const ssize_t written =
        ::pwrite(file.get(), content.data() + at, content.size() - at, static_cast<off_t>(at));
    if (written < 0 && errno != EINTR) return start_error(errno, "write a file in memory");
    at += written < 0 ? 0 : static_cast<std::size_t>(written);
  }
  return file;
}

Result<std::pair<Descriptor, Descriptor>> open_pipe() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return start_error(errno, "create a pipe");
  ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
  return std::pair(Descriptor(ends[0]), Descriptor(ends[1]));
}

Result<std::string> find_program(const std::string& name) {
  if (name.find('/') != name.npos) {
    if (is_executable(name)) return name;
    return bad_input(cat(name, ::access(name.c_str(), F_OK) == 0
                                   ? " is not an executable file; see chmod +x"
                                   : " does not exist"));
  }
  std::string directories = environment("PATH");
  directories += directories.empty() ? "/usr/bin:/bin:" : ":";
  for (std::size_t at = 0; at < directories.size(); at = directories.find(':', at) + 1) {
    const std::string directory = directories.substr(at, directories.find(':', at) - at);
    std::string path = cat(directory.empty() ? "." : directory, '/', name);
    if (is_executable(path)) return path;
  }
  return bad_input(cat("no program \"", name,
                       "\" is in PATH; give its path, and each argument as a word of its own"));
}

void signal_session(pid_t leader, int number) {
  ::kill(-leader, number);
  std::error_code ec;
  for (std::filesystem::directory_iterator entry("/proc", ec), end; !ec && entry != end;
       entry.increment(ec)) {
    const pid_t process = parse_number<pid_t>(entry->path().filename().native()).value_or(0);
    const pid_t group = process > 0 && ::getsid(process) == leader ? ::getpgid(process) : leader;
    // Each group gets a catchable signal once.
    if (group > 1 && group != leader && (group == process || number == SIGKILL))
      ::kill(-group, number);
  }
}

Result<pid_t> start_child(ChildSpec spec) {
  spec.variables.push_back(nullptr);
  Launch launch{spec};
  for (const std::string& argument : spec.arguments) launch.arguments.push_back(argument.c_str());
  launch.arguments.push_back(nullptr);
  // The child must run none of this process's signal handlers.
  sigset_t all, before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  // Unlike fork(), this copies no page tables. Unlike posix_spawn(), it can tie the child's life to
  // this process.
  alignas(std::max_align_t) static std::array<std::byte, kChildStackBytes> stack;
  const pid_t child =
      ::clone(become_job, stack.data() + stack.size(), CLONE_VM | CLONE_VFORK | SIGCHLD, &launch);
  const int error = child < 0 ? errno : launch.error;
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (error == 0) return child;
  if (child > 0) ::waitpid(child, nullptr, 0);
  const Error failure = start_error(error, cat("run ", spec.path));
  if (error != ENOEXEC && (error != ENOENT || !is_executable(spec.path))) return failure;
  return failure.with_text(cat(
      failure.text(),
      "; a script must name an installed interpreter after #!, and must not have CRLF line ends"));
}

}  // namespace narad::cli::work
