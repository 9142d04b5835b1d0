#pragma once
// LogWriter is the production LogSink. It writes JSON or text lines to a file descriptor from its
// own thread. The caller only formats and queues a line, so it never waits for the reader of the
// log. When the queue is full, lines are dropped, and their number is logged once there is space.
//
// No logging library is used, because the bounded queue, the drop count and the flush before exit
// are all that is needed.
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>

#include "pkg/env/clock.h"
#include "pkg/env/log.h"
#include "pkg/env/real/runtime.h"

namespace narad {

// Whether the descriptor leads to systemd's journal, which reads a priority from each line.
bool is_journal(int fd);

// Formats one log line, including the newline, in one of these two forms:
//   {"time":"2026-01-02T03:04:05.678Z","level":"INFO","source":{"file":"pkg/x.cpp","line":7},
//    "msg":"partition opened","topic":"orders","partition":3}
//   time=2026-01-02T03:04:05.678Z level=INFO source=pkg/x.cpp:7 msg="partition opened" topic=orders
std::string format_log_line(const LogRecord& record, LogOptions::Format format, UnixMillis now);

class LogWriter final : public LogSink {
 public:
  LogWriter(const LogOptions& options, const Clock& clock);
  ~LogWriter() override;  // flushes for at most a second

  bool enabled(LogLevel level) const noexcept override {
    return level >= level_.load(std::memory_order_relaxed);
  }
  void write(const LogRecord& record) override;

  void set_level(LogLevel level) { level_.store(level, std::memory_order_relaxed); }
  // Waits up to `limit` for all lines queued so far to be written. Returns false on a timeout.
  bool flush(Nanos limit);
  std::uint64_t dropped() const;

 private:
  std::string line_of(const LogRecord& record) const;
  void work();
  void write_out(std::string_view text);
  void append_dropped_notice();  // REQUIRES: mutex_ held

  const int fd_;
  const bool to_journal_;  // each line begins with its syslog priority
  const LogOptions::Format format_;
  const std::size_t queue_bytes_max_;
  const Clock& clock_;
  std::atomic<LogLevel> level_;

  mutable std::mutex mutex_;
  std::condition_variable wake_;     // the thread waits here
  std::condition_variable written_;  // flush() waits here
  std::string queue_;
  std::uint64_t queued_bytes_ = 0;   // since start
  std::uint64_t written_bytes_ = 0;  // of those
  std::uint64_t dropped_ = 0;        // lines, since start
  std::uint64_t reported_ = 0;       // of those
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace narad
