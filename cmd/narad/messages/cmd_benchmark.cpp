// `narad bench`: the flags and reports of the load generator (cmd/narad/loadgen).
#include <utility>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/format.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/loadgen/generator.h"
#include "cmd/narad/messages/commands.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

using loadgen::Generator;

constexpr std::int64_t kBenchWorkersMax = 4096;  // concurrent requests
constexpr std::int64_t kSizeMax = 1 << 30;

loadgen::Settings read_settings(const Arguments& args) {
  loadgen::Settings s;
  s.topic = args.operand(0);
  s.duration = args.duration("duration");
  // --duration without --count runs for the time alone.
  bool timed = s.duration > Nanos(0) && !args.given("count");
  s.count = timed ? UINT64_MAX : static_cast<std::uint64_t>(args.integer("count"));
  s.size = static_cast<std::size_t>(args.integer("size"));
  s.workers = static_cast<std::size_t>(args.integer("workers"));
  s.batch = static_cast<std::uint64_t>(args.integer("batch"));
  s.rate = static_cast<double>(args.integer("rate"));
  s.keys = static_cast<std::uint64_t>(args.integer("keys"));
  s.verify = args.flag("verify");
  s.consume = args.flag("consume") || s.verify;
  return s;
}

// Shows the progress of a phase on one line of standard error.
class ProgressLine final : public loadgen::ProgressListener {
 public:
  explicit ProgressLine(Terminal& terminal) : terminal_(terminal) {}
  void update(std::string_view name, const loadgen::Phase& phase, Nanos elapsed) override {
    std::string text = cat("\r\x1b[K", name, ": ", phase.ok, " ok");
    if (phase.failed > 0) text += cat(", ", phase.failed, " failed");
    text += cat(" in ", format_duration(std::chrono::round<std::chrono::seconds>(elapsed)), " — ",
                rate_text(phase.ok, elapsed), " msg/s");
    terminal_.err(text);
  }
  void end_phase() override { terminal_.err("\r\x1b[K"); }

 private:
  Terminal& terminal_;
};

std::string latency_text(Nanos d) {
  return format_duration(std::chrono::round<std::chrono::microseconds>(d));
}

std::string percentiles(const loadgen::Histogram& h,
                        std::initializer_list<std::pair<const char*, double>> ps) {
  std::string out;
  for (const auto& [name, p] : ps)
    out += cat(out.empty() ? "" : " ", name, "=", latency_text(h.percentile(p)));
  return out;
}

void print_text(Terminal& terminal, const Generator& bench) {
  const loadgen::Phase& p = bench.produced();
  std::string out = cat("produce: ", p.ok, " ok, ", p.failed, " failed in ", short_duration(p.took),
                        " — ", rate_text(p.ok, p.took), " msg/s; latency ",
                        percentiles(p.latency, {{"p50", 0.5}, {"p95", 0.95}, {"p99", 0.99}}), "\n");
  double seconds_taken = std::chrono::duration<double>(p.took).count();
  auto bytes = static_cast<double>(p.ok * bench.settings().size);
  auto per_second = static_cast<std::uint64_t>(seconds_taken > 0 ? bytes / seconds_taken : 0);
  out +=
      cat("produce: ", short_bytes(per_second), "/s; ", percentiles(p.latency, {{"p99.9", 0.999}}),
          " max=", latency_text(p.latency.max()), "\n");
  if (!p.first_error.empty()) out += cat("produce: first error: ", p.first_error, "\n");
  if (bench.settings().consume) {
    const loadgen::Phase& c = bench.consumed();
    out += cat("consume: ", c.ok, " msgs in ", short_duration(c.took), " (",
               rate_text(c.ok, c.took), " msg/s)\n");
    out += cat("consume: latency ",
               percentiles(c.latency, {{"p50", 0.5}, {"p95", 0.95}, {"p99", 0.99}}), "\n");
    if (c.failed > 0) out += cat("consume: ", c.failed, " acks failed\n");
    if (!c.first_error.empty()) out += cat("consume: first error: ", c.first_error, "\n");
  }
  if (bench.settings().verify) {
    loadgen::Tally t = bench.tally();
    out +=
        cat("verify: ", t.accepted, " accepted, ", t.delivered, " delivered, ", t.lost, " lost, ",
            t.duplicated, " duplicated, ", t.damaged, " damaged, ", t.foreign, " foreign; ",
            t.unknown, " not answered, of which ", t.unknown_delivered, " delivered\n");
  }
  print_err(terminal, out);
}

void write_phase(json::Writer& w, std::string_view name, const loadgen::Phase& p) {
  double s = std::chrono::duration<double>(p.took).count();
  w.key(name).begin_object().member("ok", p.ok).member("failed", p.failed);
  w.member("seconds", s).member("messages_per_second", s > 0 ? static_cast<double>(p.ok) / s : 0.0);
  w.key("latency_ns").begin_object().member("count", p.latency.count());
  w.member("mean", p.latency.mean().count());
  constexpr std::pair<const char*, double> kPercentiles[] = {
      {"p50", 0.5}, {"p90", 0.9}, {"p95", 0.95}, {"p99", 0.99}, {"p999", 0.999}};
  for (const auto& [key, p_value] : kPercentiles) {
    w.member(key, p.latency.percentile(p_value).count());
  }
  w.member("max", p.latency.max().count()).end_object();
  if (!p.first_error.empty()) w.member("first_error", p.first_error);
  w.end_object();
}

void print_json_report(Terminal& terminal, const Generator& bench) {
  const loadgen::Settings& s = bench.settings();
  json::Writer w;
  w.begin_object().member("version", 1).member("topic", s.topic).member("size", s.size);
  w.member("workers", s.workers).member("batch", s.batch).member("rate", s.rate);
  write_phase(w, "produce", bench.produced());
  if (s.consume) write_phase(w, "consume", bench.consumed());
  if (s.verify) {
    loadgen::Tally t = bench.tally();
    w.key("verify").begin_object().member("accepted", t.accepted).member("unknown", t.unknown);
    w.member("delivered", t.delivered).member("unknown_delivered", t.unknown_delivered);
    w.member("lost", t.lost).member("duplicated", t.duplicated).member("damaged", t.damaged);
    w.member("foreign", t.foreign).end_object();
  }
  w.end_object();
  print_out(terminal, cat(w.take(), "\n"));
}

// A consuming run takes every message in the topic. Warns if the topic already has messages, or
// fails with --verify.
Task<Result<void>> check_topic_empty(Session& s, Generator& bench) {
  const loadgen::Settings& settings = bench.settings();
  NARAD_CO_TRY(const bool has_messages, co_await bench.topic_has_messages());
  if (!has_messages) co_return ok();
  if (settings.verify) {
    co_return Error(Errc::conflict,
                    cat("topic ", settings.topic,
                        " holds messages that are not from this run, and --verify would consume "
                        "them; use a new topic: narad topic add NAME"));
  }
  complain(s.terminal, cat("warning: topic ", settings.topic,
                           " holds messages from before this run; they are consumed too"));
  co_return ok();
}

// Prints final warnings and returns the exit status. Without --verify the status is 0 even if
// requests failed, because existing scripts rely on that.
int bench_status(Session& s, const Generator& bench) {
  if (bench.produced().ok == 0) {
    const std::string& why = bench.produced().first_error;
    complain(s.terminal, cat("no message was accepted", why.empty() ? "" : ": ", why));
    return bench.settings().verify ? 1 : 0;
  }
  if (bench.settings().consume && bench.consumed().ok == 0) {
    const std::string& why = bench.consumed().first_error;
    complain(s.terminal, cat("no message was consumed", why.empty() ? "" : ": ", why));
  }
  loadgen::Tally t = bench.tally();
  if (t.foreign > 0) {
    complain(s.terminal,
             cat("warning: ", t.foreign,
                 " messages from other producers arrived during the run; they were not acked"));
  }
  return bench.settings().verify && (t.lost > 0 || t.damaged > 0) ? 1 : 0;
}

Task<Result<int>> run_bench(Session& s) {
  const bool as_json = s.args.text("output") == "json";
  ProgressLine progress(s.terminal);
  const bool shows_progress = s.terminal.err_is_terminal() && !as_json;
  Generator bench(s.env, s.client, read_settings(s.args), shows_progress ? &progress : nullptr);
  if (bench.settings().consume) {
    NARAD_CO_TRY(co_await check_topic_empty(s, bench));
  }
  co_await bench.run();
  if (as_json) {
    print_json_report(s.terminal, bench);
  } else {
    print_text(s.terminal, bench);
  }
  co_return bench_status(s, bench);
}

int bench(const Arguments& a, Terminal& t) {
  return run_session(a, t, run_bench, {.connections = kBenchWorkersMax, .produces = true});
}

}  // namespace

CommandSpec bench_command() {
  using enum FlagKind;
  return {
      .name = "bench",
      .operands = "TOPIC",
      .operands_min = 1,
      .operands_max = 1,
      .summary = "Measure produce and consume throughput and latency",
      .details =
          "Produces messages to an existing topic and, with --consume or --verify, then consumes "
          "them. The text report goes to standard error, the JSON report to standard output.\n\n"
          "By default each worker sends its next request when the previous one completes (closed "
          "loop). With --rate, requests follow a fixed schedule and latency is measured from the "
          "scheduled time, so a broker stall shows up in the results.\n\n"
          "With --verify, each message carries a unique id, and the report counts lost, duplicated "
          "and damaged messages. The topic must have no unacked messages.\n\n"
          "Exit status:\n\n"
          "- 0: the run finished. Without --verify, this includes runs in which requests failed.\n"
          "- 1: the run could not start, or --verify found a lost or damaged message, or --verify "
          "was given and no message was accepted.",
      .flags = {{"count", 0, integer, "10000", "N", "number of messages to produce", 1, kCountMax},
                {"size", 0, integer, "256", "BYTES", "size of each message", 1, kSizeMax},
                {"workers", 0, integer, "8", "N", "number of concurrent requests", 1,
                 kBenchWorkersMax},
                {"consume", 0, boolean, "false", "",
                 "after producing, consume and ack all messages in the topic"},
                {"batch", 0, integer, "1", "N", "messages per request", 1, client::kConsumeMax},
                {"keys", 0, integer, "0", "N",
                 "give the messages this many different keys; an ordered topic needs keys", 0,
                 kCountMax},
                {"duration", 0, duration, "0", "DURATION",
                 "stop producing after this time, or at --count if you also give that; requests "
                 "that --rate scheduled before the end are still sent"},
                {"rate", 0, integer, "0", "N",
                 "messages per second (0 = as fast as the broker responds)", 0, kRateMax},
                {"verify", 0, boolean, "false", "",
                 "check that every accepted message is delivered intact (implies --consume)"},
                kTextOutput},
      .connects = true,
      .run = bench};
}

}  // namespace narad::cli
