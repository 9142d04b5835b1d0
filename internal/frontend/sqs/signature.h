#pragma once
// Reads and checks the AWS Signature Version 4 of a request. Pure.
#include <chrono>
#include <string_view>

#include "pkg/http/message.h"
#include "pkg/objstore/sigv4.h"

namespace narad::sqs {

inline constexpr std::chrono::minutes kClockSkewMax{15};

// What a request says about its signature. The views point into the request's headers.
struct Signature {
  std::string_view key_id;
  objstore::sigv4::Scope scope;
  UnixMillis signed_at{0};
  std::string_view signed_headers;  // separated by ';'
  objstore::Sha256 value{};
};

// Fails unless the signature is for SQS, and covers the host, the time and the action.
Result<Signature> read_signature(const http::Headers& headers);
Result<void> check_signature_time(const Signature& signature, UnixMillis now);
// Compares in constant time. `body_hash` is computed by the caller, and never taken from a header.
Result<void> verify_signature(const http::Request& request, const Signature& signature,
                              const objstore::Sha256& body_hash,
                              const objstore::Sha256& signing_key);

}  // namespace narad::sqs
