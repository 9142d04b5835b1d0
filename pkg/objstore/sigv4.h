#pragma once
// AWS Signature Version 4, for any service. A client calls authorization(). A server rebuilds the
// Request from the headers that the client has signed, and compares signature(). Pure.
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/objstore/credentials.h"
#include "pkg/objstore/sha256.h"

namespace narad::objstore::sigv4 {

// Names and values, in any order. A name may repeat.
using Pairs = std::vector<std::pair<std::string, std::string>>;

// The parts of a request that a signature covers.
struct Request {
  std::string method;
  std::string path;          // see encode_path(): S3 encodes it once, and other services twice
  Pairs query;               // not encoded
  Pairs headers;             // only those to sign, including Host
  std::string payload_hash;  // the body's SHA-256 in hex
};

struct Scope {
  std::string timestamp;  // of the request; see format_timestamp()
  std::string region;
  std::string service;
};

// Formats a time for the x-amz-date header: "20130524T000000Z".
std::string format_timestamp(UnixMillis at);
// Percent-encodes everything except letters, digits, "-._~" and '/'.
std::string encode_path(std::string_view path);

// Returns the encoded and sorted query, which is also fit to send.
std::string canonical_query(const Pairs& query);
std::string canonical_request(const Request& request);
// Returns "20130524/us-east-1/s3/aws4_request".
std::string credential_scope(const Scope& scope);
Sha256 signing_key(std::string_view secret_access_key, const Scope& scope);
Sha256 signature(const Request& request, const Scope& scope, const Sha256& key);
// Returns the value of the Authorization header. A session token must be among the request's
// headers.
std::string authorization(const Request& request, const Scope& scope,
                          const Credentials& credentials);

}  // namespace narad::objstore::sigv4
