#pragma once
// ErrorOutput writes the worker's log, and its jobs' standard error, to standard error. The writes
// run off the loop, so a reader that has stopped delays no renewal. Runs on the session's loop.
#include <string>
#include <string_view>

#include "cmd/narad/common/terminal.h"
#include "pkg/async/task_group.h"

namespace narad::cli::work {

class ErrorOutput {
 public:
  // Both must outlive this object.
  ErrorOutput(Env& env, Terminal& terminal)
      : env_(env), terminal_(terminal), drained_(env), tasks_(env) {}

  // These two only queue the text. A line of the log begins on a new line, and is escaped.
  void write(std::string_view text);
  void log(std::string_view line);

  // Waits until the queue takes more of a job's output. The job blocks meanwhile.
  Task<void> wait_for_room();
  // Fails while so much is queued that no further job should begin.
  Result<void> check_flowing() const;
  // Returns false if some output is still blocked after the timeout.
  Task<bool> close(Nanos timeout);

 private:
  Task<void> drain();

  Env& env_;
  Terminal& terminal_;
  std::string queued_;
  bool is_writing_ = false;
  bool is_at_line_start_ = true;
  Event drained_;
  TaskGroup tasks_;
};

}  // namespace narad::cli::work
