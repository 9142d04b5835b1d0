#include "cmd/narad/offline/salvage_produce.h"

#include <utility>

#include "cmd/narad/common/format.h"
#include "cmd/narad/common/interrupt.h"
#include "internal/core/model/messages/attributes.h"
#include "internal/offline/fsck/report.h"
#include "internal/offline/salvage/identity.h"
#include "pkg/base/doubling.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

namespace bits = narad::fsck;
using Reaction = salvage::Outbox::Reaction;

constexpr Nanos kPauseMin = std::chrono::milliseconds(250);
constexpr Nanos kPauseMax = std::chrono::seconds(2);

// The temporary failures of one request.
struct Retries {
  std::optional<Nanos> failing_since;
  Doubling<Nanos> pause{.first = kPauseMin, .max = kPauseMax};  // before the next attempt

  // Returns whether --retry-for allows another attempt. If not, adds the failure to `report`.
  bool allow_another(Session& session, const Error& error, SalvageReport& report) {
    const auto say = [&](std::string_view text) {
      complain(session.terminal, printable(text, false));
    };
    const Nanos now = session.env.clock.mono();
    const Nanos limit = session.args.duration("retry-for");
    if (now - failing_since.value_or(now) >= limit) {
      say(cat("giving up: ", error.text()));
      report.failure |= bits::kUnchecked;
      return false;
    }
    if (!failing_since) {
      say(cat(error.text(), "; retrying for up to ", short_duration(limit)));
      failing_since = now;
    }
    pause.next();
    return true;
  }
};

// Handles the outcome of each attempt. Its methods return whether to continue.
class Attempts {
 public:
  Attempts(Session& session, salvage::Outbox& outbox, SalvageReport& report)
      : session_(session), outbox_(outbox), report_(report) {}

  bool accepted(client::Accepted batch) {
    report_.records += batch.records;
    report_.duplicates += batch.duplicates;
    if (in_doubt_) report_.possibly_repeated += batch.records;
    retries_ = {};
    in_doubt_ = false;
    return stored(outbox_.accepted());
  }

  bool rejected(const Error& error, const salvage::Record& first) {
    const Reaction reaction = outbox_.rejected(error);
    if (reaction == Reaction::retry) return retry(error);
    retries_ = {};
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
      return stop(
          bits::kProblems,
          cat(what, ". Remove the cause, or add --skip-refused. ",
              report_.restores
                  ? "A record without a required key, or against the schema, is restored only "
                    "for an admin or the topic's owner"
                  : "With --restore, the schema and the need for keys are not checked"));
    }
    say(what);
    ++report_.refused;
    return stored(outbox_.skip_refused());
  }

  // Returns how long to wait before the next attempt.
  Nanos pause() const { return retries_.pause.last; }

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
    const bool not_sent = error.code() == Errc::unavailable && error.has(client::kNoResponse);
    in_doubt_ = in_doubt_ || (error.code() != Errc::busy && !not_sent);
    return retries_.allow_another(session_, error, report_);
  }

  Session& session_;
  salvage::Outbox& outbox_;
  SalvageReport& report_;
  Retries retries_;
  bool in_doubt_ = false;  // a failed attempt may have stored the current batch
};

std::vector<client::BatchRecord> batch_records(std::span<const salvage::Record> batch,
                                               bool with_deduplication_ids, UnixMillis now) {
  std::vector<client::BatchRecord> records;
  records.reserve(batch.size());
  for (const salvage::Record& record : batch) {
    client::BatchRecord out{record.key, record.payload};
    out.id.bytes = record.id.bytes;
    if (with_deduplication_ids) out.deduplication_id = record.deduplication_id;
    MessageAttributes attributes = decode_attributes(record.attributes);
    for (const DeadLetterOrigin& origin : attributes.origins) {
      out.dead_letters.push_back({origin.topic, origin.partition, origin.offset,
                                  std::string(origin.reason()), origin.detail, origin.deliveries,
                                  origin.produced_at.value()});
    }
    for (MessageHeader& header : attributes.headers) {
      out.headers.push_back({std::move(header.name), std::move(header.value), header.binary});
    }
    out.delay = salvage::delay_left(record, now);
    records.push_back(std::move(out));
  }
  return records;
}

}  // namespace

Task<std::optional<std::string>> identify_topic(Session& session, SalvageReport& report) {
  for (Retries retries; !interrupt_requested();) {
    const auto topic = co_await session.client.topic_settings(report.destination);
    if (topic) {
      report.may_have_window = topic.value().deduplication_window_ms > 0;
      co_return topic.value().id;
    }
    const Error& error = topic.error();
    if (error.code() == Errc::unauthenticated) {
      complain(session.terminal, printable(error.text(), false));
      report.failure |= bits::kUnchecked;
      break;
    }
    if (!salvage::is_temporary(error)) co_return std::string();
    if (!retries.allow_another(session, error, report)) break;
    co_await sleep_for(session.env, retries.pause.last);
  }
  co_return std::nullopt;
}

Task<void> confirm_topic(Session& session, std::string id, SalvageReport& report) {
  if (!report.complete || id.empty()) co_return;
  const std::optional<std::string> now = co_await identify_topic(session, report);
  report.complete = now == id;
  if (!now || report.complete) co_return;
  complain(session.terminal, cat("topic ", printable(report.destination, false),
                                 " was deleted during the salvage, with the records sent to it"));
  report.failure |= bits::kUnchecked;
}

Task<void> produce_records(Session& session, salvage::Outbox& outbox, SalvageReport& report) {
  client::SalvageOptions options{.restore = report.restores};
  if (session.args.given("partition")) {
    options.partition = PartitionId(static_cast<std::uint32_t>(session.args.integer("partition")));
  }
  Attempts attempts(session, outbox, report);
  for (;;) {
    // Only this task uses the outbox, so the batch stays valid while it waits.
    const std::span<const salvage::Record> batch = outbox.batch();
    if (interrupt_requested()) co_return;
    if (batch.empty()) break;
    auto records = batch_records(batch, report.may_have_window, session.env.clock.wall_millis());
    auto sent =
        co_await session.client.produce_salvaged(report.destination, std::move(records), options);
    if (sent && sent.value().records != batch.size()) {
      sent = Error(Errc::data_loss, cat("the server accepted ", sent.value().records, " of ",
                                        batch.size(), " records; check its address"));
    }
    if (!(sent ? attempts.accepted(sent.value())
               : attempts.rejected(sent.error(), batch.front()))) {
      co_return;
    }
    if (attempts.pause() > Nanos(0)) co_await sleep_for(session.env, attempts.pause());
  }
  report.complete = true;
}

}  // namespace narad::cli
