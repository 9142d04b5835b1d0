#include "cmd/narad/offline/salvage_produce.h"

#include <algorithm>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/interrupt.h"
#include "internal/fsck/report.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

namespace bits = narad::fsck;
using Reaction = salvage::Outbox::Reaction;

constexpr Nanos kPauseMin = std::chrono::milliseconds(250);
constexpr Nanos kPauseMax = std::chrono::seconds(2);

// Handles the outcome of each attempt. Its methods return whether to continue.
class Attempts {
 public:
  Attempts(Session& session, salvage::Outbox& outbox, SalvageReport& report)
      : session_(session), outbox_(outbox), report_(report) {}

  bool accepted(std::uint64_t records) {
    report_.records += records;
    if (in_doubt_) report_.possibly_repeated += records;
    failing_since_.reset();
    in_doubt_ = false;
    pause_ = Nanos(0);
    return stored(outbox_.accepted());
  }

  bool rejected(const Error& error, const salvage::Record& first) {
    const Reaction reaction = outbox_.rejected(error);
    if (reaction == Reaction::retry) return retry(error);
    failing_since_.reset();
    pause_ = Nanos(0);
    if (reaction == Reaction::smaller) return true;
    if (reaction == Reaction::fail && error.code() == Errc::not_found) {
      return stop(bits::kUnchecked, cat(error.text(), ": check --topic, or create it with ",
                                        shell_command("narad topic add", {report_.destination})));
    }
    if (reaction == Reaction::fail) return stop(bits::kUnchecked, error.text());
    const std::string what =
        cat("the broker refused the record at ", report_.wal ? "sequence " : "offset ",
            first.number, ": ", error.text());
    if (!session_.args.flag("skip-refused")) {
      return stop(bits::kProblems, cat(what, ". Remove the cause, or add --skip-refused"));
    }
    say(what);
    ++report_.refused;
    return stored(outbox_.skip_refused());
  }

  // Returns how long to wait before the next attempt.
  Nanos pause() const { return pause_; }

 private:
  void say(std::string_view text) { complain(session_.terminal, printable(text, false)); }
  bool stop(int status, std::string_view why) {
    say(why);
    report_.failure |= status;
    return false;
  }
  bool stored(const Result<void>& result) {
    return result || stop(bits::kUnchecked, cat("cannot store progress: ", result.error().text()));
  }

  bool retry(const Error& error) {
    const bool not_sent =
        error.code() == Errc::unavailable && error.text().starts_with("transport");
    in_doubt_ = in_doubt_ || (error.code() != Errc::busy && !not_sent);
    const Nanos now = session_.env.clock.mono();
    const Nanos limit = session_.args.duration("retry-for");
    if (now - failing_since_.value_or(now) >= limit) {
      return stop(bits::kUnchecked, cat("giving up: ", error.text()));
    }
    if (!failing_since_) {
      say(cat(error.text(), "; retrying for up to ", short_duration(limit)));
      failing_since_ = now;
    }
    pause_ = std::clamp(pause_ * 2, kPauseMin, kPauseMax);
    return true;
  }

  Session& session_;
  salvage::Outbox& outbox_;
  SalvageReport& report_;
  std::optional<Nanos> failing_since_;
  bool in_doubt_ = false;  // a failed attempt may have stored the current batch
  Nanos pause_{0};
};

}  // namespace

Task<void> produce_records(Session& session, salvage::Outbox& outbox, SalvageReport& report) {
  std::optional<PartitionId> partition;
  if (session.args.given("partition")) {
    partition = PartitionId(static_cast<std::uint32_t>(session.args.integer("partition")));
  }
  Attempts attempts(session, outbox, report);
  for (;;) {
    // Only this task uses the outbox, so the batch stays valid while it waits.
    const std::span<const salvage::Record> batch = outbox.batch();
    if (interrupt_requested()) co_return;
    if (batch.empty()) break;
    std::vector<client::BatchRecord> records;
    records.reserve(batch.size());
    for (const salvage::Record& record : batch) records.push_back({record.key, record.payload});
    auto sent = co_await session.client.produce_batch(report.destination, std::move(records),
                                                      partition, client::Keys::exact);
    if (sent && sent.value() != batch.size()) {
      sent = Error(Errc::data_loss, cat("the server accepted ", sent.value(), " of ", batch.size(),
                                        " records; check its address"));
    }
    if (!(sent ? attempts.accepted(batch.size())
               : attempts.rejected(sent.error(), batch.front()))) {
      co_return;
    }
    if (attempts.pause() > Nanos(0)) co_await sleep_for(session.env, attempts.pause());
  }
  report.complete = true;
}

}  // namespace narad::cli
