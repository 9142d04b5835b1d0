#include "cmd/narad/offline/fsck_remote.h"

#include "cmd/narad/offline/offline.h"
#include "cmd/narad/parsing/parser.h"
#include "cmd/narad/serve/node_settings.h"
#include "pkg/base/text.h"

namespace narad::cli {

Result<std::unique_ptr<RemoteCheck>> RemoteCheck::open(const Arguments& args) {
  if (!args.flag("remote")) {
    if (args.given("config")) return Error(Errc::invalid_argument, "--config needs --remote");
    return std::unique_ptr<RemoteCheck>();
  }
  for (const char* name : {"max-duration", "resume", "state-file", "repair", "undo"}) {
    if (!args.given(name)) continue;
    return Error(Errc::invalid_argument, cat("--remote cannot be combined with --", name,
                                             "; check the objects in a command of its own"));
  }
  SettingSources sources;
  sources.config_path = args.text("config");
  NARAD_TRY(const Config config, sources.load());
  std::unique_ptr<RemoteCheck> check(
      new RemoteCheck({.payloads = !args.flag("quick"), .now = wall_clock_now()}));
  NARAD_TRY(check->access_.open(config));
  return check;
}

Task<int> RemoteCheck::check(fsck::RemotePlan plan, fsck::Report& report) {
  report = co_await fsck::check_store(access_.runtime().env(), access_.store(), std::move(plan),
                                      options_);
  co_return 0;
}

fsck::Report RemoteCheck::run(const fsck::RemotePlan& plan) {
  fsck::Report report;
  if (access_.runtime().run(check(plan, report)) != 0) {
    report.unchecked(access_.store().name(), Error(Errc::internal, "the check ended unexpectedly"));
  }
  return report;
}

}  // namespace narad::cli
