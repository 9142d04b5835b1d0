#pragma once
// The polling loop behind `--watch`. It requests one API path every second until it is interrupted.
// On a terminal it redraws the screen in place. Otherwise it prints a line per change, or with `-o
// json` each response that differs from the last one. It runs on the session's event loop.
#include <string>
#include <vector>

#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/terminal.h"
#include "pkg/async/task.h"

namespace narad::cli {

// The resource that watch() polls and displays.
class Watched {
 public:
  // Lines that describe the difference from the previous response. A redrawn screen already
  // reflects the `changes`, so it adds only the `ends` (items that have disappeared).
  struct Update {
    std::vector<std::string> changes, ends;
  };

  virtual ~Watched() = default;
  // Returns the path and query to request.
  virtual std::string target() const = 0;
  // Parses and remembers a response, and returns the differences from the previous one.
  virtual Task<Result<Update>> take(std::string body) = 0;
  // Renders the last response and the `recent` event lines so that they fit in `size`.
  virtual std::vector<std::string> screen(const std::vector<std::string>& recent,
                                          ScreenSize size) const = 0;
  // Returns the message for an interrupted watch: which work continues, and how to watch again.
  virtual std::string_view interrupt_message() const = 0;
};

// Watches until interrupted, and returns the exit status. Transient errors are retried, except on
// the first request. REQUIRES: SessionOptions::signals.
Task<Result<int>> watch(Session& s, Watched& what);

}  // namespace narad::cli
