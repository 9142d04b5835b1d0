// `narad work`: runs a command, or calls an application, for each message of a topic.
#include <signal.h>
#include <unistd.h>

#include <array>
#include <csignal>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/messages/commands.h"
#include "cmd/narad/work/broker_nodes.h"
#include "cmd/narad/work/command_runner.h"
#include "cmd/narad/work/commands.h"
#include "cmd/narad/work/post_runner.h"
#include "cmd/narad/work/worker.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

constexpr std::int64_t kConcurrencyMax = 256;
constexpr Nanos kWorkVisibilityMin = std::chrono::seconds(5);
constexpr Nanos kWorkDurationMax = std::chrono::hours(12);
// A consume may wait five seconds for an owner that has stopped responding.
constexpr Nanos kWorkCallTimeout = std::chrono::seconds(8);
constexpr Nanos kLastOutputWait = std::chrono::seconds(2);

// What the runtime changes when it starts.
struct Inherited {
  rlimit open_files{};
  bool ignores_hangup = false;  // as under nohup
};

// The first call must come before the runtime starts.
const Inherited& inherited() {
  static const Inherited kInherited = [] {
    Inherited found;
    ::getrlimit(RLIMIT_NOFILE, &found.open_files);
    struct sigaction hangup{};
    found.ignores_hangup =
        ::sigaction(SIGHUP, nullptr, &hangup) == 0 && hangup.sa_handler == SIG_IGN;
    return found;
  }();
  return kInherited;
}

Result<work::WorkerOptions> read_worker_options(const Arguments& args) {
  if ((args.operand_count() > 1) == args.given("post"))
    return refuse("give either a command after --, or --post URL");
  // Otherwise the worker could take some of the command's flags for its own.
  if (args.operand_count() > args.words_after_dashes() + 1)
    return refuse("put -- before the command: narad work TOPIC [flags] -- COMMAND [ARG...]");
  if (args.given("content-type") && !args.given("post"))
    return refuse("--content-type needs --post");
  const work::WorkerOptions options{
      .concurrency = static_cast<std::size_t>(args.integer("concurrency")),
      .visibility = args.duration("visibility"),
      .job_timeout = args.duration("job-timeout"),
      .grace = args.duration("grace"),
      .snooze = args.duration("snooze"),
      .count = static_cast<std::uint64_t>(args.integer("count")),
      .until_empty = args.flag("until-empty")};
  if (options.visibility < kWorkVisibilityMin || options.visibility > kWorkDurationMax)
    return refuse("--visibility must be from 5s to 12h");
  if (options.snooze == Nanos(0) || options.snooze > kWorkDurationMax)
    return refuse("--snooze must be from 1ms to 12h");
  if (options.grace > kWorkDurationMax) return refuse("--grace must be at most 12h");
  return options;
}

std::string worker_name(const Arguments& args) {
  if (!args.text("name").empty()) return args.text("name");
  std::array<char, HOST_NAME_MAX + 1> host{};
  ::gethostname(host.data(), host.size() - 1);
  return cat(std::string_view(host.data()), ':', ::getpid());
}

Task<void> pass_stop_signals(Env& env, work::Worker& worker) {
  for (;;) {
    const Signal signal = co_await next_signal(env);
    if (signal == Signal::terminate || !inherited().ignores_hangup) worker.request_stop();
  }
}

Task<Result<int>> run_work(Session& s) {
  const Arguments& args = s.args;
  NARAD_CO_TRY(const work::WorkerOptions options, read_worker_options(args));
  work::ErrorOutput output(s.env, s.terminal);
  std::vector<std::string> command(args.operands().begin() + 1, args.operands().end());
  NARAD_CO_TRY(
      const auto runner,
      command.empty()
          ? work::make_post_runner(s.env, output, args.text("post"), args.text("content-type"))
          : work::make_command_runner(s.env, output, command, inherited().open_files));
  client::ClientOptions client_options{.timeout = kWorkCallTimeout, .name = worker_name(args)};
  client_options.pool.idle_max = options.concurrency + 1;
  if (args.given("timeout") && args.duration("timeout") > Nanos(0))
    client_options.timeout = std::min(args.duration("timeout"), kWorkDurationMax);
  NARAD_CO_TRY(const auto nodes, work::BrokerNodes::open(s, client_options));

  work::Worker worker(s.env, options, *nodes, *runner, [&output](auto line) { output.log(line); });
  auto working = worker.run();
  auto signals = pass_stop_signals(s.env, worker);
  const auto ended = co_await result_before(std::move(working), std::move(signals));
  // The runtime would wait without end for a blocked write.
  if (!co_await output.close(kLastOutputWait)) ::_exit(*ended ? 0 : 1);
  NARAD_CO_TRY(*ended);
  co_return 0;
}

int work_on_topic(const Arguments& a, Terminal& t) {
  (void)inherited();
  // After Ctrl-Z, the jobs would go on while their leases ran out.
  (void)std::signal(SIGTSTP, SIG_IGN);
  return run_session(a, t, run_work, {.signals = true});
}

constexpr std::string_view kWorkDetails =
    "Leases each message, renews the lease while its job runs, and acks the message only after "
    "the job has reported success. A job may still run twice, so it must be safe to repeat. The "
    "worker logs one line for each job to standard error.\n\n"
    "  narad work mail --concurrency 8 -- ./send-mail\n"
    "  narad work mail --post http://127.0.0.1:8000/jobs\n\n"
    "The job's exit status, or the status of its response, decides what becomes of the message:\n\n"
    "- 0, or 2xx: ack.\n"
    "- 65, or 422: reject, which sends the message to the dead-letter topic. If the topic has "
    "none, the worker nacks the message.\n"
    "- 75, or 429 and 503: snooze, which does not count as a delivery.\n"
    "- Anything else, or a timeout: nack. The message is delivered again after the topic's "
    "backoff.\n\n"
    "A command runs without a shell, and reads the payload from standard input. It gets the "
    "variables NARAD_JOB_ID, NARAD_JOB_TOPIC, NARAD_JOB_DELIVERY and NARAD_JOB_KEY. "
    "NARAD_JOB_FILE names a JSON file with the key and the headers. The reason of a failure is the "
    "last line of standard error, or what the command writes to NARAD_JOB_REASON_FILE.\n\n"
    "If a node fails, the worker changes to another one. It takes the next server from a "
    "comma-separated --server or NARAD_ADDR, or another context of the cluster. Without --timeout, "
    "it gives a node 8s to respond.\n\n"
    "After SIGTERM, SIGINT or SIGHUP, running jobs have the time in --grace to finish. After that "
    "time, or after a second signal, the worker sends them SIGTERM, and SIGKILL five seconds "
    "later. It releases their messages, which does not count as a delivery. The exit status is 1 "
    "if a settlement was not confirmed, if the program is missing, if the broker refuses the topic "
    "or the login, or if --until-empty is interrupted.";

}  // namespace

CommandSpec work_command() {
  using enum FlagKind;
  return {
      .name = "work",
      .operands = "TOPIC [-- COMMAND [ARG...]]",
      .operands_min = 1,
      .operands_max = kAny,
      .summary = "Run a command, or call an application, for each message",
      .details = kWorkDetails,
      .flags = {{"concurrency", 0, integer, "1", "N", "run up to N jobs at once, at most 256", 1,
                 kConcurrencyMax},
                {"post", 0, text, "", "URL",
                 "send each message to this http:// URL instead of running a command"},
                {"content-type", 0, text, "application/json", "TYPE",
                 "with --post, the Content-Type of each request"},
                {"job-timeout", 0, duration, "1h", "DURATION",
                 "stop and nack a job that runs for this long (0 = no limit)"},
                {"visibility", 0, duration, "30s", "DURATION",
                 "length of each lease, in place of the topic's, from 5s to 12h; after a crash of "
                 "the worker, its jobs wait "
                 "this long"},
                {"grace", 0, duration, "20s", "DURATION", "time for jobs to finish after SIGTERM"},
                {"snooze", 0, duration, "30s", "DURATION",
                 "delay of a snoozed job, unless its response has Retry-After"},
                {"name", 0, text, "", "NAME",
                 "how peeks and the list of consumers show this worker (default: host and process "
                 "id)"},
                {"count", 0, integer, "0", "N",
                 "exit after N jobs (the default is to run until interrupted)", 1, kCountMax},
                {"until-empty", 0, boolean, "false", "",
                 "exit at the end of the queue, as narad sub does"}},
      .connects = true,
      .run = work_on_topic};
}

}  // namespace narad::cli
