#pragma once
// Password hashing with bcrypt (libxcrypt) at cost 10, which takes about 50 ms of one core.
// hash_password() and verify_password() are pure but slow: call them in a blocking job, not on the
// event loop.
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::security {

// bcrypt's input limit. It would ignore further bytes, and also everything after a NUL.
inline constexpr std::size_t kPasswordBytesMax = 72;
// Returns invalid_argument if the password is empty, too long or contains a NUL.
Result<void> validate_password(std::string_view password);

using Salt = std::array<std::uint64_t, 2>;
// Returns a hash of the form "$2b$10$…". Errors: those of validate_password(); internal if the
// library fails.
Result<std::string> hash_password(std::string_view password, const Salt& salt);
// Returns whether the password matches the hash, taking the same time for any password. A password
// that validate_password() rejects never matches. Errors: internal if the hash cannot be checked.
Result<bool> verify_password(std::string_view password, const std::string& hash);

// Returns a hash to which no password is known, for a user who has none yet. It is made of
// `digits`. REQUIRES: they are at least 53 lowercase hex digits.
std::string placeholder_hash(std::string_view digits);
// Whether the hash is one of those. For a real one, the odds are 1 in 4^53.
bool is_placeholder_hash(std::string_view hash);

// A hash that no password matches. Logins with an unknown username are checked against it.
inline constexpr std::string_view kDummyHash =
    "$2b$10$CwTycUXWue0Thq9StjUM0uAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

}  // namespace narad::security
