#include "cmd/narad/messages/pipe_reader.h"

#include "pkg/async/timeout.h"
#include "pkg/base/doubling.h"

namespace narad::cli {
namespace {

constexpr Nanos kPipeWaitMax = std::chrono::seconds(5);
constexpr Nanos kPipeCheckMin = std::chrono::microseconds(20);
constexpr Nanos kPipeCheckMax = std::chrono::milliseconds(50);
constexpr Nanos kPipeExtendEvery = std::chrono::milliseconds(250);

}  // namespace

Task<void> output_closed(Session& s) {
  while (!s.terminal.out_closed()) co_await sleep_for(s.env, kPipeCheckMax);
}

void PipeReader::before_write() { behind_ = behind_ && s_.terminal.out_unread(); }

Task<bool> PipeReader::takes(std::string handle) {
  const Deadline end = Deadline::after(s_.env, kPipeWaitMax);
  Deadline extend = Deadline::after(s_.env, kPipeExtendEvery);
  for (Doubling<Nanos> pause{.first = kPipeCheckMin, .max = kPipeCheckMax};;) {
    // In this order, because the reader may read and exit between the two checks.
    const bool gone = s_.terminal.out_closed();
    if (!s_.terminal.out_unread()) co_return true;
    if (gone) co_return false;
    behind_ = behind_ || end.passed(s_.env);
    if (behind_) co_return true;
    if (extend.passed(s_.env)) {
      // If the lease has ended, the ack reports that.
      client::SettleOptions options{.visibility = s_.args.duration("visibility")};
      (void)co_await s_.client.extend(s_.args.operand(0), handle, std::move(options));
      extend = Deadline::after(s_.env, kPipeExtendEvery);
    }
    co_await sleep_for(s_.env, pause.next());
  }
}

}  // namespace narad::cli
