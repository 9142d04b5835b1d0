#pragma once
// The Linux implementations of Process and Signals.
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>

#include "pkg/env/parking.h"
#include "pkg/env/process.h"
#include "pkg/env/real/log_writer.h"

namespace narad {

class RealProcess final : public Process {
 public:
  explicit RealProcess(LogWriter& log) : log_(log) {}
  // Flushes the log for up to half a second, then calls _exit().
  void exit(int code, std::string_view why) override;
  std::string describe() const override;
  std::uint64_t descriptor_limit() const override;

 private:
  LogWriter& log_;
};

class RealSignals final : public Signals {
 public:
  // If `handle` is false, no signal handler is installed and wait() ends only by cancellation.
  RealSignals(asio::io_context& context, Parking& parking, bool handle);
  void wait(SignalHandler handler) override;

 private:
  asio::signal_set signals_;
  Parking& parking_;
  const bool handle_;
};

}  // namespace narad
