#include "cmd/narad/common/store_access.h"

#include <filesystem>
#include <string>
#include <vector>

#include "internal/core/config/store_settings.h"
#include "pkg/base/text.h"
#include "pkg/env/blocking.h"
#include "pkg/objstore/open.h"

namespace narad::cli {
namespace {

// Returns the absolute path with a final slash. Follows the symbolic links that can be read.
std::string resolved_directory(const std::string& directory) {
  std::error_code ec;
  const std::filesystem::path absolute = std::filesystem::absolute(directory, ec);
  const std::filesystem::path canonical = std::filesystem::weakly_canonical(absolute, ec);
  return ((ec ? absolute.lexically_normal() : canonical) / "").string();
}

Result<void> check_outside_data_directories(const std::string& store, const Config& config) {
  std::vector<std::string> disks = config.storage.data_dirs;
  disks.push_back(config.storage.data_dir);
  const std::string resolved = resolved_directory(store);
  for (const std::string& disk : disks) {
    if (!resolved.starts_with(resolved_directory(disk))) continue;
    return Error(Errc::invalid_argument,
                 cat("tiering.store: ", store, " is inside the data directory ", disk,
                     ", and would be lost with it; choose a directory outside it that all nodes "
                     "share"));
  }
  return ok();
}

}  // namespace

Result<void> StoreEnv::open(const Config& config) {
  if (config.tiering.store.empty()) return ok();
  NARAD_TRY(const objstore::Location location, objstore::parse_location(config.tiering.store));
  if (!location.is_s3()) return check_outside_data_directories(location.directory, config);
  NARAD_TRY(const objstore::S3Target target, objstore::s3_target(store_settings(config)));
  if (!target.tls) return ok();
  const auto context = TlsContext::trust({target.host, config.tiering.ca_file});
  if (!context) return context.error().with_context("tiering.ca_file");
  host_ = target.host;
  tls_ = std::make_unique<TlsNet>(plain_.net, plain_.executor, context.value());
  with_tls_.emplace(with_net(plain_, *tls_));
  return ok();
}

Task<Result<void>> StoreEnv::reload(Config fresh) {
  if (!tls_) co_return ok();
  auto job = [trust = TlsTrust{host_, fresh.tiering.ca_file}] { return TlsContext::trust(trust); };
  const auto context = co_await blocking(plain_, "load the store's CA", std::move(job));
  if (!context) co_return context.error().with_context("tiering.ca_file");
  tls_->replace(context.value());
  co_return ok();
}

StoreAccess::StoreAccess() {
  RuntimeOptions options;
  options.log.level = LogLevel::error;
  options.log.format = LogOptions::Format::text;
  options.log.fd = 2;
  parts_ = std::make_unique<Parts>(options);
}

StoreAccess::~StoreAccess() {
  if (runtime().wait_for_jobs(kAbandonedJobsWait)) {
    runtime().shutdown();  // the store's suspended tasks must end before the store does
  } else {
    [[maybe_unused]] const Parts* in_use = parts_.release();
  }
}

Result<void> StoreAccess::open(const Config& config) {
  if (config.tiering.store.empty()) {
    return Error(Errc::invalid_argument,
                 "tiering.store is not set; name the node's configuration file with --config, or "
                 "set NARAD_TIERING_STORE");
  }
  StoreEnv& env = parts_->env;
  NARAD_TRY(env.open(config));
  NARAD_TRY(parts_->store, objstore::open_store(env.get(), store_settings(config), &env.plain()));
  return ok();
}

}  // namespace narad::cli
