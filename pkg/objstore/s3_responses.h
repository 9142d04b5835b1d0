#pragma once
// Reads the responses of S3: listings, content ranges, lifecycle rules and errors. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/objstore/credentials.h"
#include "pkg/objstore/keys.h"
#include "pkg/objstore/lifecycle.h"

namespace narad::objstore {

// One response to ListObjectsV2.
struct Listing {
  std::vector<Object> objects;  // with whole, decoded keys
  std::string next_token;       // empty if the listing is complete
};

// Returns invalid_argument unless the body is a whole listing whose keys begin with `prefix`, are
// greater than `after`, and ascend. Some stores begin with `after` itself, which is left out.
Result<Listing> parse_listing(std::string_view body, std::string_view prefix,
                              std::string_view after);

struct ContentRange {
  std::uint64_t first;
  std::uint64_t last;
  std::uint64_t total;
};

// Parses "bytes 0-9/443". Returns nullopt unless first <= last < total.
std::optional<ContentRange> parse_content_range(std::string_view value);

// Parses x-amz-expiration: expiry-date="Fri, 23 Dec 2027 00:00:00 GMT", rule-id="tidy".
Expiry parse_expiration(std::string_view value);

// Parses a bucket's lifecycle configuration, and makes its prefixes relative to `store_prefix`.
// Returns invalid_argument if the body is something else.
Result<std::vector<LifecycleRule>> parse_lifecycle(std::string_view body,
                                                   std::string_view store_prefix);

// Describes an object that the store says is archived in this class or tier.
Expiry archived_as(std::string_view storage_class);

// An error document. Its fields are empty if the body is something else.
struct S3Error {
  int status = 0;
  std::string code;
  std::string message;
  std::string region;  // the bucket's, if the store names it
};

S3Error parse_s3_error(int status, std::string_view body);

// Why a request has failed.
struct Failure {
  enum class Kind : std::uint8_t {
    missing_object,
    past_the_end,     // the range begins after the object's last byte
    credentials,      // other credentials may succeed
    transient,        // another attempt may succeed
    lost_connection,  // likewise; the request was at least partly sent
    permanent,
  };
  Kind kind;
  std::string text;  // the cause, and what to do
  bool certificate_rejected = false;
};

// Explains an error. The text is printable, and has none of the `used` credentials even if the
// store has repeated them. `action` is the permission that the request needs, such as s3:GetObject.
Failure explain(const S3Error& error, const Credentials& used, std::string_view action = {});

}  // namespace narad::objstore
