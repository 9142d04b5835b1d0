#include "pkg/env/real/runtime.h"

#include <openssl/crypto.h>
#include <signal.h>
#include <sys/resource.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <exception>
#include <optional>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/env/real/io_threads.h"
#include "pkg/env/real/log_writer.h"
#include "pkg/env/real/loop_context.h"
#include "pkg/env/real/real_blocking.h"
#include "pkg/env/real/real_fs.h"
#include "pkg/env/real/real_net.h"
#include "pkg/env/real/real_process.h"
#include "pkg/env/real/real_timers.h"
#include "pkg/env/real/system.h"

namespace narad {
namespace {

// Process-wide setup. Safe to repeat.
void prepare_process() {
  ::signal(SIGPIPE, SIG_IGN);
  // Do not let OpenSSL read its configuration file: that would be an input outside Narad's control.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
  // A node can have thousands of connections and segments open, so raise the limit to the maximum.
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < files.rlim_max) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
}

}  // namespace

struct Runtime::Impl {
  explicit Impl(const RuntimeOptions& options)
      : log(options.log, clock),
        process(log),
        timers(context),
        net(context),
        signals(context, parking, options.handle_signals),
        blocking(options.blocking_threads),
        env{context.get_executor(),
            clock,
            timers,
            random,
            fs,
            blocking,
            net,
            log,
            process,
            signals,
            parking} {
    try {
      if (options.io_threads > 0) io_threads.emplace(env, options.io_threads);
    } catch (const std::exception& e) {
      process.exit(kExitFailure,
                   cat("cannot start ", options.io_threads, " I/O threads (", e.what(),
                       "): lower http.io_threads, or raise the limit on open files (ulimit -n) or "
                       "on threads (ulimit -u)"));
    }
  }

  ~Impl() { shutdown(); }

  // Follows the simulator's order: stop new completions, then destroy all suspended tasks while the
  // Env implementations still exist. Those are destroyed later.
  void shutdown() {
    if (std::exchange(is_shut_down, true)) return;
    if (io_threads) io_threads->join();
    blocking.stop();
    net.stop();
    if (io_threads) io_threads->shutdown();
    parking.drop_all();
    context.shutdown();
  }

  bool is_shut_down = false;
  LoopContext context;
  RealClock clock;
  LogWriter log;
  RealProcess process;
  RealRandom random;
  RealTimers timers;
  RealFs fs;
  RealNet net;
  Parking parking;
  RealSignals signals;
  RealBlocking blocking;
  Env env;
  std::optional<IoThreads> io_threads;
};

Runtime::Runtime(RuntimeOptions options) {
  prepare_process();
  impl_ = std::make_unique<Impl>(options);
}

Runtime::~Runtime() = default;

Env& Runtime::env() { return impl_->env; }

IoLoops* Runtime::io_loops() { return impl_->io_threads ? &*impl_->io_threads : nullptr; }

int Runtime::run(Task<int> main) {
  std::optional<int> code;
  auto& context = impl_->context;
  auto done = [&](std::exception_ptr error, int value) {
    code = value;
    if (error) {
      code = kExitFailure;
      std::string what = "an unknown exception";
      try {
        std::rethrow_exception(error);
      } catch (const std::exception& e) {
        what = e.what();
      } catch (...) {
      }
      // Operator: Report a bug.
      NARAD_LOG_ERROR(impl_->log, "main task failed", {"error", what});
    }
    context.stop();
  };
  context.restart();
  asio::co_spawn(context, std::move(main), std::move(done));
  context.run();
  return code.value_or(kExitFailure);
}

bool Runtime::wait_for_jobs(Nanos limit) { return impl_->blocking.wait_until_idle(limit); }

void Runtime::shutdown() { impl_->shutdown(); }

void Runtime::set_log_level(LogLevel level) { impl_->log.set_level(level); }

}  // namespace narad
