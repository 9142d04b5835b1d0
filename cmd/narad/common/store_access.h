#pragma once
// Connects a node or a command to the object store of a configuration. A StoreEnv runs on the loop
// of the Env that it is given, which must outlive it.
#include <memory>
#include <optional>

#include "internal/core/config/config.h"
#include "pkg/env/env.h"
#include "pkg/env/real/runtime.h"
#include "pkg/env/real/tls.h"
#include "pkg/objstore/store.h"

namespace narad::cli {

// The Env through which the store is reached. For an https endpoint, its network uses TLS.
class StoreEnv {
 public:
  explicit StoreEnv(Env& env) : plain_(env) {}

  // Loads the CA certificates, and checks that a directory store is outside the data directories.
  // Blocks, and makes no request. Does nothing without a store. Errors name the setting.
  Result<void> open(const Config& config);
  // Loads the CA certificates again, from the file that `fresh` names. New connections use them.
  Task<Result<void>> reload(Config fresh);
  Env& plain() { return plain_; }
  Env& get() { return with_tls_ ? *with_tls_ : plain_; }

 private:
  Env& plain_;
  std::string host_;  // that the store's certificate must name
  std::unique_ptr<TlsNet> tls_;
  std::optional<Env> with_tls_;
};

// How long a process waits at its end for a job on a directory store, which cannot be cancelled.
inline constexpr Nanos kAbandonedJobsWait = std::chrono::seconds(2);

// The store itself, with a runtime of its own, for a command that uses it without a node.
class StoreAccess {
 public:
  StoreAccess();
  // Leaves the runtime to the end of the process if one of its jobs hangs.
  ~StoreAccess();

  // Like StoreEnv::open(), but fails if the configuration has no store.
  Result<void> open(const Config& config);
  Runtime& runtime() { return parts_->runtime; }
  objstore::Store& store() { return *parts_->store; }  // REQUIRES: open() has succeeded

 private:
  struct Parts {
    explicit Parts(const RuntimeOptions& options) : runtime(options), env(runtime.env()) {}

    Runtime runtime;
    StoreEnv env;
    std::unique_ptr<objstore::Store> store;
  };
  std::unique_ptr<Parts> parts_;
};

}  // namespace narad::cli
