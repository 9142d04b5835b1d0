#pragma once
// Connects a node or a command to the object store of a configuration. The objects run on the loop
// of the Env that they are given, which must outlive them.
#include <memory>
#include <optional>

#include "internal/core/config/config.h"
#include "pkg/env/env.h"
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

// The store itself, for a command that uses it without a node.
class StoreAccess {
 public:
  explicit StoreAccess(Env& env) : env_(env) {}

  // Like StoreEnv::open(), but fails if the configuration has no store.
  Result<void> open(const Config& config);
  objstore::Store& store() { return *store_; }  // REQUIRES: open() has succeeded

 private:
  StoreEnv env_;
  std::unique_ptr<objstore::Store> store_;
};

}  // namespace narad::cli
