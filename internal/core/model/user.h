#pragma once
// Users and their grants as the metastore stores them, and validation of usernames, grants and
// topic patterns. Pure values; authorization is decided in internal/security.
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad {

enum class GrantAction : std::uint8_t { produce, consume, create, admin, monitor };
inline constexpr std::array kGrantActions{GrantAction::produce, GrantAction::consume,
                                          GrantAction::create, GrantAction::admin,
                                          GrantAction::monitor};
inline constexpr std::uint64_t kMonitorGrantLevel = 15;  // the feature level that can store one
std::string_view to_string(GrantAction action);
std::optional<GrantAction> parse_grant_action(std::string_view name);

// Permits an action on the topics that match any of the patterns. `admin` has no patterns.
struct Grant {
  GrantAction action = GrantAction::produce;
  std::vector<std::string> patterns;
  friend bool operator==(const Grant&, const Grant&) = default;
};

inline constexpr std::size_t kAccessKeysMax = 10;  // for each user

// A key with which a user signs requests to the SQS endpoint. Its secret is not stored, but derived
// (internal/security/access_keys.h).
struct AccessKey {
  std::string id;
  std::string seed;   // random; sent only to other nodes
  std::string check;  // the start of the secret's hash, which shows whether a derivation is right
  UnixMillis created_at{0};
  friend bool operator==(const AccessKey&, const AccessKey&) = default;
};

struct User {
  std::string username;
  std::string password_hash;  // bcrypt, 60 characters; sent only to other nodes
  std::vector<Grant> grants;
  bool root = false;  // the first user, created at bootstrap; there is at most one
  UnixMillis created_at{0};
  UnixMillis updated_at{0};
  RaftIndex changed_at{0};  // entry that last changed it; commands must name this version
  std::vector<AccessKey> access_keys = {};  // oldest first

  std::string_view key() const { return username; }
  friend bool operator==(const User&, const User&) = default;
};

// Returns invalid_argument unless the name matches `^[A-Za-z0-9._-]{1,64}$`.
Result<void> validate_username(std::string_view name);
// Returns invalid_argument unless the grant is `admin` without patterns, or another action with at
// least one pattern. Each pattern must be non-empty and match `^[A-Za-z0-9._-]{0,255}\*?$`.
Result<void> validate_grant(const Grant& grant);
// Whether `text` has the form of a bcrypt hash ("$2b$10$" and 53 characters of its alphabet).
bool is_password_hash(std::string_view text);
// A literal matches itself; one with a trailing '*' matches every name that begins with the rest.
bool pattern_matches(std::string_view pattern, std::string_view topic);

}  // namespace narad
