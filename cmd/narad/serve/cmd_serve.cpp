// `narad serve` and `narad server start`: loads the settings and runs a node until a signal stops
// it.
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <functional>

#include "cmd/narad/cmd_version.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/passwords.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/common/store_access.h"
#include "cmd/narad/parsing/go_flags.h"
#include "cmd/narad/serve/certificates.h"
#include "cmd/narad/serve/commands.h"
#include "cmd/narad/serve/node_settings.h"
#include "internal/core/config/config.h"
#include "internal/core/config/names.h"
#include "internal/core/config/retired_settings.h"
#include "internal/node/node.h"
#include "internal/operations/monitor/loop_watch.h"
#include "internal/storage/datadir/disk_reserve.h"
#include "pkg/async/task_group.h"
#include "pkg/base/text.h"
#include "pkg/env/io_loops.h"
#include "pkg/env/real/cgroup.h"
#include "pkg/env/real/log_writer.h"
#include "pkg/env/real/real_fs.h"
#include "pkg/env/real/runtime.h"
#include "pkg/env/real/service_manager.h"

namespace narad::cli {
namespace {

constexpr int kExitBadConfig = 78;  // EX_CONFIG of sysexits.h

LogLevel level_of(std::string_view name) {
  if (name == "debug") return LogLevel::debug;
  if (name == "warn") return LogLevel::warn;
  if (name == "error") return LogLevel::error;
  return LogLevel::info;
}

SettingSources sources_of(const Arguments& args) {
  SettingSources sources;
  sources.config_path = args.text("config");
  auto& flags = sources.input.flags;
  auto take = [&](std::string_view flag, std::string_view path, std::string_view before = "") {
    std::string value = args.text(flag);
    const bool no_port = !before.empty() && value == "0";
    if (!value.empty() && !no_port) flags.emplace_back(path, cat(before, value));
  };
  if (args.text("addr").empty()) take("port", "http.addr", ":");
  take("addr", "http.addr");
  take("cluster-port", "cluster.addr", ":");
  take("node-id", "cluster.node_id");
  take("data-dir", "storage.data_dir");
  take("log-level", "log.level");
  take("log-format", "log.format");
  take("pprof-addr", "http.pprof_addr");
  sources.input.bootstrap = args.flag("bootstrap");
  return sources;
}

// Raises the open-file limit to the hard limit, because every partition and connection uses
// descriptors.
void raise_file_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

// I/O threads need descriptors. If there are few, "auto" starts none, so that the node still runs.
unsigned io_threads_on_this_host(const Config& config) {
  constexpr rlim_t kFewFiles = 256;
  rlimit limit{};
  const bool few = ::getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < kFewFiles;
  return io_threads_for(config, few ? 1 : usable_cores());
}

// The parent process may have blocked these signals, and exec preserves the signal mask.
void unblock_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  for (int number : {SIGTERM, SIGINT, SIGHUP}) ::sigaddset(&signals, number);
  ::pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
}

std::string host_name() {
  char name[256] = {};
  if (::gethostname(name, sizeof name - 1) != 0 || name[0] == '\0') return "narad";
  return name;
}

// A node that listens on all interfaces is reachable as localhost.
std::string status_page_url(Endpoint at, bool tls) {
  if (at.host.empty() || at.host == "0.0.0.0" || at.host == "::") at.host = "localhost";
  return cat(tls ? "https://" : "http://", to_string(at), "/ui/");
}

// The banner that --dev prints once the node is listening. Without a terminal it prints nothing.
struct Greeting {
  Terminal* terminal = nullptr;
  std::string data_dir;
  void print(const Endpoint& at) const {
    if (terminal == nullptr) return;
    terminal->err(cat("narad: development broker on http://", to_string(at), ", data in ", data_dir,
                      ", no authentication\n"));
  }
};

std::vector<LoopExecutor> executors_of(IoLoops* loops) {
  std::vector<LoopExecutor> executors;
  for (std::size_t i = 0; loops != nullptr && i < loops->size(); ++i) {
    executors.push_back(loops->env(i).executor);
  }
  return executors;
}

// One run of a node. Lives in serve_until_stopped()'s frame, which waits for its tasks.
struct Serving {
  Serving(Runtime& r, Env& e, Certificates& c, StoreEnv& s, SettingSources l, Greeting g,
          Config config, node::NodeOptions options)
      : runtime(r),
        env(e),
        certificates(c),
        store_env(s),
        sources(std::move(l)),
        greeting(std::move(g)),
        started_with(config),
        node(env, std::move(config), with_waiting_notice(std::move(options))),
        loops(env, node.metrics(), executors_of(runtime.io_loops())),
        ended(env),
        tasks(env) {}
  node::NodeOptions with_waiting_notice(node::NodeOptions options);
  Runtime& runtime;
  Env& env;
  Certificates& certificates;
  StoreEnv& store_env;
  SettingSources sources;
  Greeting greeting;
  const Config started_with;
  node::Node node;
  monitor::LoopWatch loops;
  const ServiceManager manager{
      {environment("NOTIFY_SOCKET"), environment("WATCHDOG_USEC"), environment("WATCHDOG_PID")}};
  int bad_config_status = kExitFailure;
  bool listening = false;
  bool notify_failed = false;
  bool stopping = false;
  bool stopped = false;
  Event ended;
  TaskGroup tasks;
};

void notify(Serving& s, std::string_view state) {
  const auto sent = s.manager.notify(state);
  if (!sent && !std::exchange(s.notify_failed, true)) {
    // Operator: The socket in `NOTIFY_SOCKET` accepts no messages, so systemd may restart the node.
    // Outside systemd, unset the variable.
    NARAD_LOG_WARN(s.env.log, "cannot notify the service manager", {"error", sent.error()});
  }
}

// "Ready" means listening. A member becomes ready for clients only when its peers run too.
void announce(Serving& s, std::string_view status) {
  if (!s.stopping) notify(s, cat("READY=1\nSTATUS=", status));
  if (std::exchange(s.listening, true)) return;
  s.tasks.spawn("loop watch", s.loops.run());
  if (const auto interval = s.manager.watchdog_interval())
    s.tasks.spawn("watchdog", s.loops.feed_watchdog(*interval, [&s] { notify(s, "WATCHDOG=1"); }));
}

// Otherwise `systemctl start` would block until the operator had started the other members.
node::NodeOptions Serving::with_waiting_notice(node::NodeOptions options) {
  options.on_waiting = [this] { announce(*this, "Waiting for the raise of the feature level"); };
  return options;
}

Task<void> stop_node(Serving& s) {
  notify(s, "STOPPING=1");
  co_await s.node.stop();
  s.stopped = true;
  s.ended.notify_all();
}

Task<void> reload(Serving& s) {
  // This reopens the audit log, whose rotation must not depend on the configuration file.
  if (auto reloaded = co_await s.node.reload(); !reloaded) {
    // Operator: The audit log or the object store's CA file could not be opened again. Fix `error`
    // and send SIGHUP again.
    NARAD_LOG_ERROR(s.env.log, "reload is incomplete", {"error", reloaded.error()});
  }
  auto fresh = s.sources.load();
  if (!fresh) {
    // Operator: Correct the configuration and send SIGHUP again.
    NARAD_LOG_ERROR(s.env.log, "reload failed; keeping the current settings",
                    {"error", fresh.error()});
    co_return;
  }
  s.runtime.set_log_level(level_of(fresh.value().log.level));
  co_await s.certificates.reload(fresh.value());
  if (auto reloaded = co_await s.store_env.reload(fresh.value()); !reloaded) {
    NARAD_LOG_ERROR(s.env.log, "reload is incomplete", {"error", reloaded.error()});
  }
  const std::vector<std::string> unapplied =
      changes_that_need_a_restart(s.started_with, fresh.value());
  s.node.await_restart(unapplied);
  for (const std::string& setting : unapplied) {
    // Operator: SIGHUP applies only the log level and the certificates.
    // [Restart](operate/nodes.md#restart-a-node) the node.
    NARAD_LOG_WARN(s.env.log, "a changed setting was not applied; it needs a restart",
                   {"setting", setting});
  }
  NARAD_LOG_INFO(s.env.log, "settings reloaded", {"log_level", fresh.value().log.level});
}

// The first stop signal shuts the node down gracefully, and the second exits immediately.
Task<void> watch_signals(Serving& s) {
  for (;;) {
    Signal signal = co_await next_signal(s.env);
    if (signal == Signal::reload) {
      // READY=1 ends a reload, so it must not be sent before the node listens or after it stops.
      const bool serving = s.listening && !s.stopping;
      if (serving) notify(s, "RELOADING=1");
      co_await reload(s);
      if (serving) notify(s, "READY=1");
    } else if (!s.stopping) {
      s.stopping = true;
      NARAD_LOG_INFO(s.env.log, "stopping; a second signal exits immediately");
      s.tasks.spawn("stop", stop_node(s));
    } else {
      s.env.process.exit(kExitFailure, "received a second stop signal");
    }
  }
}

Task<int> serve_until_stopped(Serving& s) {
  s.tasks.spawn("signals", watch_signals(s));
  auto started = co_await s.node.start();
  if (started && !s.node.http_endpoints().empty()) {
    const Endpoint at = s.node.http_endpoints().front();
    s.greeting.print(at);
    NARAD_LOG_INFO(s.env.log, "status page",
                   {"url", status_page_url(at, s.certificates.http_env() != nullptr)});
    announce(s, cat("Listening on ", to_string(at)));
  }
  if (!started && started.error().code() != Errc::cancelled) {
    // Operator: The node exits. See [Start failures](operate/troubleshooting.md#start-failures).
    NARAD_LOG_ERROR(s.env.log, "start failed", {"error", started.error()});
  }
  while ((started || s.stopping) && !s.stopped) co_await s.ended.wait();
  co_await s.tasks.stop();
  if (started || s.stopping) co_return kExitOk;
  co_return started.error().code() == Errc::invalid_argument ? s.bad_config_status : kExitFailure;
}

void warn_of_unknown_variables(LogSink& log, const ConfigInput& input) {
  for (const UnknownVariable& unknown : unknown_variables(input.env)) {
    // Operator: Correct or remove the `NARAD_*` variable. `did_you_mean` gives the nearest setting.
    NARAD_LOG_WARN(log, "unknown environment variable; it is ignored", {"name", unknown.name},
                   {"did_you_mean", unknown.nearest});
  }
}

node::NodeOptions options_for_this_host(Env& env, const Config& config) {
  node::NodeOptions options;
  options.release.version = version_text();
  options.default_node_id = host_name();
  options.started_at = env.clock.mono();
  if (const auto limit = usable_memory()) {
    node::fit_to_memory(config, options, *limit);
    NARAD_LOG_INFO(env.log, "memory budgets follow the usable memory", {"limit_bytes", *limit},
                   {"cache_bytes", options.cache_bytes});
  }
  return options;
}

void print_failure(Terminal& terminal, std::string_view text) {
  const std::string_view priority = is_journal(STDERR_FILENO) ? "<3>" : "";
  std::string lines(priority);
  for (const char c : text) lines += c == '\n' ? cat(c, priority) : std::string(1, c);
  terminal.err(lines + '\n');
}

int run_node(SettingSources sources, Terminal& terminal, int bad_config_status,
             Greeting greeting = {}) {
  auto config = sources.load();
  if (!config) {
    print_failure(terminal, config.error().text());
    return bad_config_status;
  }
  raise_file_limit();
  unblock_signals();
  RuntimeOptions options;
  options.handle_signals = true;
  options.io_threads = io_threads_on_this_host(config.value());
  options.log.level = level_of(config.value().log.level);
  options.log.format =
      config.value().log.format == "text" ? LogOptions::Format::text : LogOptions::Format::json;
  // Declared before the runtime, because its jobs use these objects until it is destroyed.
  const Config::Storage& storage = config.value().storage;
  std::vector<std::string> disks = storage.data_dirs;
  disks.push_back(storage.data_dir);
  RealFs files;
  datadir::DiskReserve reserve(files, std::move(disks), storage.reserve_bytes);
  AdminPasswordFile password_file(terminal, storage.data_dir);
  Runtime runtime(options);
  Env env = with_fs(runtime.env(), reserve);
  warn_of_unknown_variables(env.log, sources.input);
  for (const std::string& setting : config.value().ignored) {
    // Operator: You can remove `setting`.
    NARAD_LOG_WARN(env.log, "this setting is accepted for compatibility and has no effect",
                   {"setting", setting});
  }
  for (const std::string& warning : config.value().warnings) {
    // Operator: The node runs with the present defaults. Check what `warning` names, and see the
    // [changelog](changelog.md).
    NARAD_LOG_WARN(env.log, "a setting asks for the defaults of an earlier release",
                   {"warning", warning});
  }
  node::NodeOptions node_options = options_for_this_host(env, config.value());
  node_options.io_loops = runtime.io_loops();
  node_options.reserve = &reserve;
  node_options.password_keeper = &password_file;
  node_options.generates_master_secret = true;
  Certificates certificates(env);
  StoreEnv store_env(env);
  Result<void> opened = certificates.open(config.value());
  if (opened) opened = store_env.open(config.value());
  if (!opened) {
    print_failure(terminal, cat("narad: ", opened.error().text()));
    return bad_config_status;
  }
  node_options.http_env = certificates.http_env();
  node_options.cluster_env = certificates.cluster_env();
  node_options.store_env = &store_env.get();
  node_options.certificates = std::bind_front(&Certificates::in_use, &certificates);
  Serving serving(runtime, env, certificates, store_env, std::move(sources), std::move(greeting),
                  config.value(), std::move(node_options));
  serving.bad_config_status = bad_config_status;
  const int status = runtime.run(serve_until_stopped(serving));
  // The node has closed its files, and nothing awaits the remaining jobs. One that hangs on a
  // directory store cannot be cancelled, and would block the runtime's destructor.
  if (!runtime.wait_for_jobs(kAbandonedJobsWait))
    env.process.exit(status, "a file operation hangs after the node has stopped");
  return status;
}

constexpr std::int64_t kPortMax = 65'535;

int serve(const Arguments& args, Terminal& terminal) {
  for (const std::string& word : args.operands()) {
    if (looks_like_a_setting(word)) {
      complain(terminal, cat("unexpected argument \"", word,
                             "\": flags must come before any other word, as in --config FILE or "
                             "--bootstrap=false"));
      return kUsage;
    }
    complain(terminal, cat("warning: the argument \"", word, "\" is ignored"));
  }
  return run_node(sources_of(args), terminal,
                  args.flag("sysexits") ? kExitBadConfig : kExitFailure);
}

int server_start(const Arguments& args, Terminal& terminal) {
  SettingSources sources;
  Greeting greeting;
  auto& flags = sources.input.flags;
  std::int64_t port = args.integer("port");
  std::string data_dir = args.text("data-dir");
  if (args.flag("dev")) {
    if (data_dir.empty()) data_dir = cat(environment("HOME"), "/.narad/data");
    sources.input.dev = true;
    sources.input.env["NARAD_SECURITY_ENABLED"] = "false";
    std::int64_t cluster_port = port == 0 || port == kPortMax ? 0 : port + 1;
    sources.input.env.try_emplace("NARAD_CLUSTER_ADDR", cat("127.0.0.1:", cluster_port));
    flags.emplace_back("http.addr", cat("127.0.0.1:", port));
    flags.emplace_back("log.format", "text");
    greeting = {&terminal, data_dir};
  } else if (args.given("port")) {
    flags.emplace_back("http.addr", cat(":", port));
  }
  if (!data_dir.empty()) flags.emplace_back("storage.data_dir", data_dir);
  if (args.given("defaults"))
    flags.emplace_back("defaults", defaults_of_flag(args.text("defaults")));
  int status = run_node(std::move(sources), terminal, kExitFailure, std::move(greeting));
  if (status != kExitOk && !args.flag("dev")) {
    terminal.err(
        "narad: for a local development broker without authentication, run narad server start "
        "--dev\n");
  }
  return status;
}

}  // namespace

CommandSpec serve_command() {
  using enum FlagKind;
  return {
      .name = "serve",
      .operands_max = kAny,
      .summary = "Run a broker node",
      .details =
          "Settings come from the defaults, the --config file, NARAD_* environment variables and "
          "flags. Each source overrides the ones before it.\n\n"
          "Signals:\n\n"
          "- SIGTERM or SIGINT: shut down gracefully. A second signal exits immediately.\n"
          "- SIGHUP: reload the log level and the TLS certificates, and reopen the audit log.\n\n"
          "Exit status:\n\n"
          "- 0: the node shut down gracefully.\n"
          "- 1: the node failed, for example because a setting is invalid.\n"
          "- 2: usage error.\n"
          "- 74: syncing data to disk failed.\n"
          "- 77: the node was removed from its cluster, or its cluster was recovered without it.\n"
          "- 78: with --sysexits, the configuration is invalid, or a member of the cluster runs a "
          "release that is too old.\n\n"
          "Under systemd, the node reports when it is listening, and feeds the watchdog.",
      .flags =
          {{"config", 0, text, "", "PATH", "JSON configuration file"},
           {"port", 0, integer, "0", "N",
            "HTTP port, on all interfaces, which needs TLS (sets http.addr, unless it is 0)", 0,
            kPortMax},
           {"addr", 0, text, "", "HOST:PORT",
            "HTTP listen address; overrides --port (sets http.addr)"},
           {"cluster-port", 0, integer, "0", "N",
            "port for traffic between nodes, on all interfaces (sets cluster.addr, unless it is 0)",
            0, kPortMax},
           {"node-id", 0, text, "", "ID",
            "name of this node in the cluster (sets cluster.node_id)"},
           {"data-dir", 0, text, "", "DIR", "directory to store data in (sets storage.data_dir)"},
           {"log-level", 0, text, "", "LEVEL", "lowest level to log: debug, info, warn or error"},
           {"log-format", 0, text, "", "FORMAT", "log format: json or text"},
           {"bootstrap", 0, boolean, "false", "",
            "create a new, separate cluster without waiting for unreachable peers; use it on one "
            "node, and only if the disks of those peers are permanently lost"},
           {"sysexits", 0, boolean, "false", "",
            "exit with status 78 instead of 1 if the configuration is invalid, so that a service "
            "manager does not restart the node"}},
      .retired_flags = {{"pprof-addr", 0, text}},
      .exit_style = ExitCodeStyle::operators,
      .run = serve};
}

CommandSpec server_group() {
  using enum FlagKind;
  CommandSpec group = {.name = "server",
                       .summary = "Start a development broker, or report on a running one"};
  group.children = {
      {.name = "start",
       .summary = "Start a broker in the foreground",
       .details = "With --dev, the broker listens only on 127.0.0.1, needs no login, and stores "
                  "its data in ~/.narad/data unless you give --data-dir.\n\n"
                  "Without --dev, it uses the same defaults and NARAD_* environment variables as "
                  "narad serve, and --port listens on all interfaces, which needs TLS.",
       .flags = {{"dev", 0, boolean, "false", "",
                  "development mode: loopback only, no authentication"},
                 {"port", 0, integer, "7942", "N", "HTTP port to listen on; 0 picks a free port", 0,
                  kPortMax},
                 {"data-dir", 0, text, "", "DIR", "directory to store data in"}},
       .retired_flags = {{"defaults", 0, text}},
       .run = server_start},
      server_report_command(),
  };
  return group;
}

}  // namespace narad::cli
