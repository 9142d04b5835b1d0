#pragma once
// Reads and checks the AWS Signature Version 4 of a request. Pure.
#include <chrono>
#include <string_view>

#include "pkg/http/message.h"
#include "pkg/objstore/sigv4.h"

namespace narad::sqs {

inline constexpr std::chrono::minutes kClockSkewMax{15};
inline constexpr std::chrono::seconds kPresignedLifetimeMax = std::chrono::days(7);

// What a request says about its signature.
struct Signature {
  std::string key_id;
  objstore::sigv4::Scope scope;
  UnixMillis signed_at{0};
  std::string signed_headers;                    // separated by ';'
  std::optional<std::chrono::seconds> lifetime;  // set if the signature is in the URL
  objstore::Sha256 value{};
};

// Reads the Authorization header, or else the parameters of a presigned URL. Fails unless the
// signature covers the host, the time and the action.
Result<Signature> read_signature(const http::Request& request);
Result<void> check_signature_time(const Signature& signature, UnixMillis now);
// Compares in constant time. `body_hash` is computed by the caller, and never taken from a header.
Result<void> verify_signature(const http::Request& request, const Signature& signature,
                              const objstore::Sha256& body_hash,
                              const objstore::Sha256& signing_key);

}  // namespace narad::sqs
