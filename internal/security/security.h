#pragma once
// Security is the node's entry point for authentication, rate limits, the audit log and changes to
// users. It owns the Authenticator, Rates and Audit objects and runs on the node's event loop.
// Users are stored in the metastore through a Proposer, which must outlive this object.
//
// If security is enabled and there are no users, the leader creates the root user, `admin`,
// retrying every 2 s. If there are users but no admin, a node with a configured password creates
// one, which is not root. Neither changes an existing user.
//
// If security is disabled, every request is allowed and callers are anonymous. Users can still be
// managed then, which is how an operator recovers after losing every password.
#include <functional>

#include "internal/security/access_keys.h"
#include "internal/security/audit.h"
#include "internal/security/authenticator.h"
#include "internal/security/password_keeper.h"
#include "internal/security/rates.h"
#include "pkg/async/event.h"

namespace narad::security {

inline constexpr std::string_view kRootUser = "admin";

struct Options {
  bool enabled = true;
  std::string admin_password;             // root's initial password; empty: random, logged once
  std::uint64_t requests_per_second = 0;  // per user; 0: no limit
  std::uint64_t bytes_per_second = 0;
  std::string audit_file;                     // empty: no audit log
  PasswordKeeper* password_keeper = nullptr;  // null: a generated password is only logged
  std::string access_key_secret = {};         // the master secret of AccessKeys
  // The file in which a single node keeps the master secret that it generates for its first access
  // key. Empty in a cluster, whose nodes must share one secret.
  std::string generated_secret_file = {};
};

// Validates a configured root password, on which the API's validation has not run. If an
// Authorization header could not carry it, root could never log in.
Result<void> check_admin_password(std::string_view password);

struct NewUser {
  std::string username;
  std::string password;
  std::vector<Grant> grants;
};

class Security {
 public:
  static constexpr Nanos kSeedEvery = std::chrono::seconds(2);

  Security(Env& env, metastore::Proposer& proposer, Options options);
  Security(const Security&) = delete;
  ~Security();  // REQUIRES: stop() has ended, or start() was never called

  // Opens the audit log and starts the task that creates the root user. Fails if the audit file or
  // the generated master secret cannot be read, or if the admin password is invalid for bcrypt or
  // cannot be sent with HTTP Basic.
  Task<Result<void>> start();
  Task<void> stop();
  // Reopens the audit file. Called on SIGHUP.
  Task<Result<void>> reload() { return audit_.reopen(); }

  bool enabled() const { return options_.enabled; }
  Authenticator& authenticator() { return authenticator_; }
  AccessKeys& access_keys() { return access_keys_; }
  Rates& rates() { return rates_; }
  Audit& audit() { return audit_; }
  metastore::ViewPtr view() const { return proposer_.view(); }

  // ---- Changes to users. Each is durable when its method returns. Errors: not_found, exists,
  // invalid_argument, conflict (the row has changed since `user` was read), unavailable,
  // unknown_outcome. A password that bcrypt cannot accept is `internal`, because the API specifies
  // status 500 for it.
  Task<Result<User>> create_user(NewUser user);
  Task<Result<User>> set_grants(metastore::UserPtr user, std::vector<Grant> grants);
  Task<Result<User>> set_password(metastore::UserPtr user, std::string password);
  Task<Result<User>> delete_user(metastore::UserPtr user);
  // Also returns conflict if the node has no master secret, and may not generate one.
  Task<Result<NewAccessKey>> add_access_key(metastore::UserPtr user);
  Task<Result<User>> remove_access_key(std::string username, std::string id);
  // Proposes any command that changes a user.
  Task<Result<User>> propose(metastore::Command command);

 private:
  Task<Result<std::string>> hash(std::string password);
  Task<Result<void>> ensure_master_secret();
  Task<void> seed_loop();
  Task<void> ensure_admin();
  Task<Result<User>> seed(std::string password, std::string& hashed);
  void announce_root(const std::string& password);

  Env& env_;
  metastore::Proposer& proposer_;
  const Options options_;
  Authenticator authenticator_;
  AccessKeys access_keys_{options_.access_key_secret};
  Mutex secret_file_lock_{env_};
  std::string new_secret_;  // the same in every attempt to store it
  Rates rates_;
  Audit audit_;
  TaskGroup tasks_;
};

}  // namespace narad::security
