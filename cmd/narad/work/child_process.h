#pragma once
// Starts the process of a job. These calls go to the operating system directly, and block briefly.
// Use them on the main thread: a child is killed when the thread that has started it ends.
#include <sys/resource.h>
#include <sys/types.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/result.h"

namespace narad::cli::work {

// Owns a file descriptor.
class Descriptor {
 public:
  explicit Descriptor(int number = -1) : number_(number) {}
  Descriptor(Descriptor&& other) noexcept : number_(other.release()) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  ~Descriptor();
  int get() const { return number_; }
  int release() { return std::exchange(number_, -1); }

 private:
  int number_;
};

// The functions below fail with busy if memory, processes or descriptors are short.

// Returns a file in memory with this content, positioned at its start. It leaves nothing on disk.
Result<Descriptor> memory_file(const char* name, std::string_view content);
// Returns a pipe: first its end for reading, which does not block, and then that for writing.
Result<std::pair<Descriptor, Descriptor>> open_pipe();

// Returns the path of the executable file that `name` stands for, searching PATH as a shell does.
Result<std::string> find_program(const std::string& name);

struct ChildSpec {
  const std::string& path;
  const std::vector<std::string>& arguments;  // beginning with the program's name
  std::vector<const char*> variables;
  int input = -1, error_output = -1;  // standard output is inherited
  rlimit open_files{};
};
// Runs the program without a shell, in a new session, with the default handling of signals
// and without other descriptors. It is killed if this process dies.
Result<pid_t> start_child(ChildSpec spec);
// Signals the child's process group, and the groups that programs such as timeout have created in
// its session. REQUIRES: the child has not been reaped.
void signal_session(pid_t leader, int number);

}  // namespace narad::cli::work
