#pragma once
// Runtime owns the event loop and the Linux implementations of all Env interfaces. main() creates
// one per process, on the thread that runs the loop.
//
//   Runtime runtime(options);
//   return runtime.run(serve(runtime.env(), config));
#include <functional>
#include <memory>
#include <string>

#include "pkg/async/task.h"

namespace narad {

class IoLoops;

struct LogOptions {
  enum class Format : std::uint8_t { json, text };
  LogLevel level = LogLevel::info;
  Format format = Format::json;
  int fd = 1;                             // where lines go; not closed
  std::size_t queue_bytes_max = 4 << 20;  // lines are dropped when this many bytes are queued
};

struct RuntimeOptions {
  // The number of concurrent blocking jobs. The default fits the five syncs that end a move plus
  // one WAL sync, and the nine jobs that clients can cause at a time: two each for parsing and for
  // validating batches, and one each for new schemas, stored schemas, decompression, passwords and
  // plans.
  unsigned blocking_threads = 15;
  // The number of extra event loops for client connections, each on its own thread. The process
  // exits if they cannot be started.
  unsigned io_threads = 0;
  // Whether to handle SIGTERM, SIGINT and SIGHUP through Signals. Off in tests and short-lived
  // tools.
  bool handle_signals = false;
  LogOptions log;
};

class Runtime {
 public:
  explicit Runtime(RuntimeOptions options = {});
  Runtime(const Runtime&) = delete;
  // Calls shutdown(), then flushes the log.
  ~Runtime();

  Env& env();
  // Returns the loops of the I/O threads, or null if there are none. They run from construction
  // until shutdown().
  IoLoops* io_loops();
  // Runs the loop until `main` ends, and returns its result. If `main` throws, logs the exception
  // and returns kExitFailure. Other tasks stay suspended when run() returns. May be called again.
  int run(Task<int> main);
  // Returns whether all blocking jobs have ended within `limit`. If not, shutdown() may never
  // return.
  bool wait_for_jobs(Nanos limit);
  // Waits for running jobs and destroys every suspended task. Nothing runs afterwards, but the Env
  // interfaces remain valid, so that objects which outlive their tasks (listeners, task groups) can
  // be destroyed before the runtime. The destructor calls it. Idempotent.
  void shutdown();
  // Takes effect immediately. Thread-safe.
  void set_log_level(LogLevel level);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad
