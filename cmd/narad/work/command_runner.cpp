#include "cmd/narad/work/command_runner.h"

#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <boost/asio/posix/basic_stream_descriptor.hpp>
#include <boost/asio/signal_set.hpp>
#include <filesystem>
#include <map>

#include "cmd/narad/work/child_process.h"
#include "cmd/narad/work/error_line.h"
#include "cmd/narad/work/job_description.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::cli::work {
namespace {

constexpr std::size_t kPipeReadBytes = 64U << 10U;
// A process that has left the job's group may go on writing, so the last reads are limited.
constexpr int kLastPipeReadsMax = 16;
constexpr std::size_t kReasonFileEndBytes = 4096;

// Returns the content of the file, or its beginning and its end.
std::string read_reason_file(const Descriptor& file) {
  struct stat status{};
  if (::fstat(file.get(), &status) != 0) return "";
  const auto size = static_cast<std::size_t>(status.st_size);
  const auto read = [&file](std::size_t from, std::size_t bytes) {
    std::string text(bytes, '\0');
    const ssize_t got = ::pread(file.get(), text.data(), bytes, static_cast<off_t>(from));
    return text.substr(0, got < 0 ? 0 : static_cast<std::size_t>(got));
  };
  if (size <= 2 * kReasonFileEndBytes) return size == 0 ? "" : read(0, size);
  return read(0, kReasonFileEndBytes) + read(size - kReasonFileEndBytes, kReasonFileEndBytes);
}

// Every job that prints would then fail.
bool is_output_closed() {
  pollfd output{STDOUT_FILENO, 0, 0};
  return ::poll(&output, 1, 0) > 0 && (output.revents & (POLLERR | POLLHUP)) != 0;
}

struct RunningCommand {
  RunningCommand(Env& env, std::shared_ptr<Job> its_job)
      : job(std::move(its_job)), pipe(env.executor) {}

  const std::shared_ptr<Job> job;
  pid_t pid = 0;  // also names its process group, until `end` is set
  std::optional<CommandEnd> end;
  Descriptor job_file, reason_file;
  asio::posix::basic_stream_descriptor<LoopExecutor> pipe;  // its standard error
  LastLine last_line;
};

class CommandRunner final : public JobRunner {
 public:
  CommandRunner(Env& env, ErrorOutput& output, std::string path, std::vector<std::string> command,
                rlimit open_files, std::string own_files)
      : env_(env),
        output_(output),
        path_(std::move(path)),
        command_(std::move(command)),
        open_files_(open_files),
        own_files_(std::move(own_files)),
        exits_(env.executor, SIGCHLD) {
    for (char** variable = environ; *variable != nullptr; ++variable) {
      if (!std::string_view(*variable).starts_with(kJobVariablePrefix))
        inherited_.push_back(*variable);
    }
    await_exits();
  }

  Task<Result<void>> check_ready() override { co_return output_.check_flowing(); }

  Task<Verdict> run(std::shared_ptr<Job> job) override {
    const auto command = std::make_shared<RunningCommand>(env_, std::move(job));
    if (const Result<void> started = start(*command); !started) {
      Verdict verdict = verdict_with_reason(Ending::unstarted, started.error().text());
      verdict.is_fatal = started.error().code() != Errc::busy;
      co_return verdict;
    }
    running_[command->pid] = command;
    auto ending = pass_signals(command);
    auto copying = copy_output(command);
    if (!co_await finishes_before(std::move(ending), std::move(copying)))
      co_await pass_signals(command);  // it has closed its standard error
    for (int reads = 0; reads < kLastPipeReadsMax && read_pipe(*command) > 0;) ++reads;
    command->end->last_line = command->last_line.text();
    command->end->own_reason = read_reason_file(command->reason_file);
    const Verdict verdict = verdict_of_command(*command->end);
    if (verdict.ending != Ending::nack || !is_output_closed()) co_return verdict;
    co_return Verdict{.ending = Ending::release,
                      .reason = "the reader of the worker's standard output has exited",
                      .is_fatal = true};
  }

 private:
  Result<void> start(RunningCommand& command) {
    const client::Received& message = command.job->message;
    NARAD_TRY(const Descriptor input, memory_file("payload", message.payload));
    NARAD_TRY(command.job_file, memory_file("job", job_file_text(message)));
    NARAD_TRY(command.reason_file, memory_file("reason", ""));
    NARAD_TRY(auto pipe, open_pipe());
    error_code ec;
    command.pipe.assign(pipe.first.get(), ec);
    if (ec) return Error(Errc::busy, ec.message());
    pipe.first.release();
    std::vector<std::string> own = job_variables(message);
    own.push_back(cat(kJobVariablePrefix, "FILE=", own_files_, command.job_file.get()));
    own.push_back(cat(kJobVariablePrefix, "REASON_FILE=", own_files_, command.reason_file.get()));
    ChildSpec spec{path_, command_, inherited_, input.get(), pipe.second.get(), open_files_};
    for (const std::string& variable : own) spec.variables.push_back(variable.c_str());
    NARAD_TRY(command.pid, start_child(std::move(spec)));
    return ok();
  }

  // Returns once the command has ended.
  static Task<void> pass_signals(std::shared_ptr<RunningCommand> command) {
    for (JobSignal sent = JobSignal::none; !command->end; co_await command->job->changed.wait()) {
      const JobSignal wanted = command->job->signal;
      if (std::exchange(sent, wanted) == wanted) continue;
      signal_session(command->pid, wanted == JobSignal::kill ? SIGKILL : SIGTERM);
    }
  }

  // Returns the number of bytes, which is 0 at the end, and negative if there are none now.
  ssize_t read_pipe(RunningCommand& command) {
    const ssize_t got = ::read(command.pipe.native_handle(), buffer_.data(), buffer_.size());
    if (got <= 0) return got;
    const std::string_view text(buffer_.data(), static_cast<std::size_t>(got));
    command.last_line.add(text);
    output_.write(text);
    return got;
  }

  // Returns at the end of the pipe.
  Task<void> copy_output(std::shared_ptr<RunningCommand> command) {
    do {
      co_await command->pipe.async_wait(asio::posix::descriptor_base::wait_read, kUseTask);
      co_await output_.wait_for_room();
    } while (read_pipe(*command) != 0);
  }

  void await_exits() {
    exits_.async_wait([this](error_code ec, int /*number*/) {
      if (ec) return;
      reap();
      await_exits();
    });
  }

  // As the first process of a container, the worker also inherits orphans.
  void reap() {
    for (;;) {
      siginfo_t info{};
      if (::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0) return;
      if (const auto found = running_.extract(info.si_pid)) {
        // Until the process is reaped, no other group can get its number.
        // Only a job that has run to its end is spared the search for other groups.
        const bool has_exited = info.si_code == CLD_EXITED;
        if (has_exited && found.mapped()->job->signal == JobSignal::none) {
          ::kill(-info.si_pid, SIGKILL);
        } else {
          signal_session(info.si_pid, SIGKILL);
        }
        found.mapped()->end = {has_exited ? info.si_status : 0, has_exited ? 0 : info.si_status};
        found.mapped()->job->changed.notify_all();
      }
      ::waitpid(info.si_pid, nullptr, 0);
    }
  }

  Env& env_;
  ErrorOutput& output_;
  const std::string path_;
  const std::vector<std::string> command_;
  const rlimit open_files_;
  const std::string own_files_;  // the directory in which a child finds this process's descriptors
  std::vector<const char*> inherited_;
  std::map<pid_t, std::shared_ptr<RunningCommand>> running_;
  std::array<char, kPipeReadBytes> buffer_{};
  asio::basic_signal_set<LoopExecutor> exits_;
};

}  // namespace

Result<std::unique_ptr<JobRunner>> make_command_runner(Env& env, ErrorOutput& output,
                                                       std::vector<std::string> command,
                                                       rlimit open_files) {
  NARAD_TRY(std::string path, find_program(command.front()));
  std::error_code ec;
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self", ec);
  if (ec) return bad_input("jobs find their files in /proc, which is not mounted");
  // A parent may have blocked the signal that reports the end of a job.
  sigset_t exits;
  ::sigemptyset(&exits);
  ::sigaddset(&exits, SIGCHLD);
  ::pthread_sigmask(SIG_UNBLOCK, &exits, nullptr);
  return std::unique_ptr<JobRunner>(
      std::make_unique<CommandRunner>(env, output, std::move(path), std::move(command), open_files,
                                      cat("/proc/", self.string(), "/fd/")));
}

}  // namespace narad::cli::work
