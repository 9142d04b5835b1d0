#pragma once
// Failures tracks failed logins to slow down password guessing. Each user has a token bucket of
// five attempts that regains one every 12 s, and a cache of recent wrong passwords, which are
// refused without hashing or using an attempt. The Authenticator owns it. It does no I/O, and the
// caller passes in the time.
//
// Unknown usernames have no bucket, but their credentials are cached too (the latest few thousand,
// across all such names), so that a client with an outdated username causes no repeated hashing.
#include <deque>
#include <map>
#include <string>
#include <unordered_map>

#include "internal/security/fingerprint.h"
#include "pkg/base/text.h"

namespace narad::security {

class Failures {
 public:
  static constexpr int kAttemptsMax = 5;
  static constexpr Nanos kAttemptEvery = std::chrono::seconds(12);
  static constexpr std::size_t kRememberedMax = 16;  // per user
  static constexpr Nanos kRememberFor = std::chrono::seconds(60);
  static constexpr std::size_t kUnknownMax = 4096;

  enum class Verdict {
    check,       // verify the password; an attempt has been used
    wrong,       // known to be wrong
    locked_out,  // no attempt left
  };
  // Decides how to treat a login. `hash` is the user's current password hash; when it changes, the
  // cached wrong passwords are discarded. `credentials` is the fingerprint of the username and
  // password.
  Verdict admit(const std::string& user, const std::string& hash, const Fingerprint& credentials,
                Nanos now);
  // These record the result of a check that admit() allowed. right() refunds the attempt, and
  // wrong() caches the credentials.
  void right(const std::string& user, Nanos now);
  void wrong(const std::string& user, const std::string& hash, const Fingerprint& credentials,
             Nanos now);
  // Refunds the attempt when the password could not be checked.
  void unchecked(const std::string& user, Nanos now) { right(user, now); }

  // Like admit() and wrong(), for an unknown username. The verdict is never locked_out.
  Verdict admit_unknown(const Fingerprint& credentials, Nanos now);
  void wrong_unknown(const Fingerprint& credentials, Nanos now);

  int attempts_left(const std::string& user, Nanos now) const;
  std::size_t size() const { return users_.size() + unknown_.size(); }
  void check_invariants(Nanos now) const;

 private:
  struct Wrong {
    Fingerprint credentials;
    Nanos until{0};
  };
  struct Entry {
    Nanos full_at{0};  // when the bucket is full again
    std::string hash;
    std::deque<Wrong> remembered;  // oldest first
  };
  static bool idle(const Entry& entry, Nanos now);
  Entry& entry_of(const std::string& user, const std::string& hash, Nanos now);
  void sweep(Nanos now);

  std::map<std::string, Entry> users_;
  std::size_t sweep_at_ = 64;
  std::unordered_map<Fingerprint, Nanos> unknown_;  // expiry times
  std::deque<Fingerprint> unknown_order_;           // the keys of unknown_, oldest first
};

}  // namespace narad::security
