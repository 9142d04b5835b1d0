#pragma once
// Authenticator maps an Authorization header to a user. A bcrypt check takes one core for 50 ms, so
// the class avoids repeating checks and limits how many a client can cause. Security owns it, it
// runs on the node's event loop, and its state is in memory only.
//
// A correct password is hashed once. Its fingerprint is then cached with the user's row, and stays
// valid while the user has the same password hash. Each use rereads the row, so a changed password,
// changed grants or a deletion take effect with the next request. Passwords are hashed one at a
// time, and concurrent requests with the same credentials share one check. No password is kept
// longer than its check takes.
//
// While wrong passwords are being refused without a check (the user is locked out or the queue is
// full), the correct password is refused too; otherwise the difference would reveal it to an
// attacker. Hosts that have already logged in with it are exempt, so guessing cannot lock out a
// running client.
//
// An unknown username is refused after a hash, like a wrong password, so that timing does not
// reveal which users exist. Unknown names get only a few slots in the queue. When those are taken,
// further such requests wait for the newest one and are refused with it, so a flood of invented
// names cannot keep real users out.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "internal/cluster/metastore/metastore.h"
#include "internal/security/failures.h"
#include "internal/security/rights.h"
#include "pkg/async/task_group.h"

namespace narad::security {

class Authenticator {
 public:
  // Maximum number of queued checks. Further logins fail with `unavailable`.
  static constexpr std::size_t kWaitingMax = 256;
  // Maximum number of queued checks for unknown usernames. Further ones share the newest check.
  static constexpr std::size_t kUnknownUserChecksMax = 4;
  // Maximum number of hosts remembered per user. The least recently seen host is evicted.
  static constexpr std::size_t kHostsMax = 1024;

  // REQUIRES: the proposer outlives this.
  Authenticator(Env& env, metastore::Proposer& proposer);

  // The credentials of a request, without the password itself.
  struct Claim {
    std::string username;
    Fingerprint credentials;
  };
  // Decodes an Authorization header. Returns nullopt if it is malformed. Unlike the other methods,
  // it may be called on any thread.
  std::optional<Claim> claim_of(std::string_view authorization) const;
  // Fast path: returns the user if this host has already logged in with these credentials, and null
  // otherwise. Never hashes.
  metastore::UserPtr recall(const Claim& claim, const std::string& host);
  metastore::UserPtr recall(std::string_view authorization, const std::string& host);
  // Returns the authenticated user. If the caller is cancelled, the check continues and its result
  // is still recorded. Errors: unauthenticated (missing, malformed or wrong credentials, all with
  // the same text), busy (too many failed logins for this user), internal (hashing failed),
  // unavailable (too many queued checks).
  Task<Result<metastore::UserPtr>> identify(std::string authorization, std::string host);

  // Hashes a new password, queueing behind the running checks. Errors: those of hash_password().
  Task<Result<std::string>> hash(std::string password);
  // Returns whether `password` is the user's password, without counting a failed login. Needs no
  // hashing if the user has already logged in with the password in this row.
  Task<Result<bool>> is_password_of(metastore::UserPtr user, std::string password);

  Task<void> stop();
  const Failures& failures() const { return failures_; }
  std::uint64_t hashed() const { return hashed_; }       // number of checks since startup
  std::size_t queued() const { return checks_.size(); }  // checks that are waiting or running

 private:
  struct Check;
  struct Verified {
    Fingerprint credentials;
    metastore::UserPtr row;
    std::map<std::string, std::uint64_t> hosts;  // host -> sequence number of its last login
  };
  Fingerprint fingerprint_of(std::string_view username, std::string_view password) const;
  Verified* verified(const std::string& username, const Fingerprint& credentials);
  bool would_check(const std::string& username) const;
  metastore::UserPtr log_in(Verified& known, const std::string& host);
  Result<std::shared_ptr<Check>> begin_check(const std::string& username, std::string password,
                                             const metastore::UserPtr& user,
                                             const Fingerprint& credentials);
  Task<void> run_check(std::shared_ptr<Check> check);
  void remember(const Check& check, bool right);

  Env& env_;
  metastore::Proposer& proposer_;
  const FingerprintKey key_;
  Failures failures_;
  std::unordered_map<std::string, Verified> verified_;  // by username
  std::unordered_map<Fingerprint, std::shared_ptr<Check>> checks_;
  std::size_t unknown_user_checks_ = 0;             // queued checks for unknown usernames
  std::shared_ptr<Check> last_unknown_user_check_;  // the newest of them, which ends last
  Mutex turn_;                                      // held while a job hashes
  std::uint64_t hashed_ = 0;
  std::uint64_t logins_ = 0;
  TaskGroup tasks_;
};

}  // namespace narad::security
