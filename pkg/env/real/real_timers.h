#pragma once
// RealTimers implements Timers with Asio's steady_timer (CLOCK_MONOTONIC) on the loop.
#include <boost/asio/io_context.hpp>

#include "pkg/env/timers.h"

namespace narad {

class RealTimers final : public Timers {
 public:
  explicit RealTimers(asio::io_context& context) : context_(context) {}
  void wait(Nanos delay, VoidHandler handler) override;

 private:
  asio::io_context& context_;
};

}  // namespace narad
