#pragma once
// Blocking is the Env interface that runs blocking work off the event loop: file I/O, SQLite,
// bcrypt and the compression of large frames.
#include "pkg/base/unique_function.h"
#include "pkg/env/handlers.h"

namespace narad {

class Blocking {
 public:
  virtual ~Blocking() = default;
  // Runs `job` off the loop, then completes `handler` on its executor. Production uses a small
  // thread pool; the simulator runs the job inline at a later virtual time. `name` is a string
  // literal for traces.
  //
  // A started job cannot be cancelled, so it must own the data it uses and must not touch state
  // that belongs to the loop. Jobs may run in any order: to order two, await the first before
  // starting the second.
  virtual void run(const char* name, UniqueFunction job, VoidHandler handler) = 0;
};

}  // namespace narad
