#pragma once
// Access keys sign requests to the SQS endpoint. A signature is an HMAC, so unlike a password, a
// key's secret must be known to every node. It is not stored: the user's row has a random seed, and
// the secret is the HMAC of that seed under the node's *master secret*. A single node without a
// configured master secret generates one, which is applied to the seed instead. An export can then
// hold a seed that needs no master secret, so its keys outlive the node's disk. Does no I/O.
// Security owns the object, and it runs on the node's event loop.
#include <map>
#include <string>
#include <string_view>

#include "internal/cluster/metastore/state.h"
#include "pkg/env/random.h"
#include "pkg/objstore/sigv4.h"

namespace narad::security {

struct NewAccessKey {
  AccessKey stored;
  std::string secret;
};

class AccessKeys {
 public:
  explicit AccessKeys(std::string master_secret) : master_secret_(std::move(master_secret)) {}

  bool has_master_secret() const { return !master_secret_.empty() || !generated_secret_.empty(); }
  // REQUIRES: the secret is durable.
  void set_generated_secret(std::string secret) { generated_secret_ = std::move(secret); }

  // Uses the configured master secret, or else the generated one.
  NewAccessKey generate(Random& random, UnixMillis now) const;

  // Returns under which master secret the key was made: "current", "none" or "other".
  std::string_view master_secret_of(const AccessKey& key) const;

  // Returns a copy of `state` for an export, in which no key needs the generated master secret.
  metastore::ViewPtr for_export(const metastore::State& state) const;

  // Returns the user that has the key in `state`, or null.
  metastore::UserPtr user_of(const metastore::State& state, std::string_view id);
  // Returns the key that signs for `scope`, or nullopt if the access key was made under another
  // master secret. One that was made without a master secret stays valid when one is set.
  // REQUIRES: the last call of user_of() has found the key.
  std::optional<objstore::Sha256> signing_key(std::string_view id,
                                              const objstore::sigv4::Scope& scope);

 private:
  struct Known {
    metastore::UserPtr user;
    const AccessKey* key = nullptr;  // in `user`
    std::string scope = {};          // of the last signing key
    objstore::Sha256 signing_key = {};
  };

  // Returns the key with a seed that needs no generated master secret.
  AccessKey portable(const AccessKey& key) const;

  const std::string master_secret_;
  std::string generated_secret_;
  std::map<std::string, Known, std::less<>> known_;  // by id
  RaftIndex users_version_{0};                       // that `known_` describes
};

}  // namespace narad::security
