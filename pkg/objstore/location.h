#pragma once
// The settings of an object store, and the address that follows from them. Pure. Errors are
// invalid_argument, and never repeat a secret.
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::objstore {

// A directory store uses only `store`.
struct Settings {
  std::string store = {};     // "s3://bucket/prefix", or an absolute directory
  std::string endpoint = {};  // "http[s]://host[:port]"; if empty, AWS's endpoint for the region
  std::string region = {};    // if empty, us-east-1
  // "path", "virtual", or "auto" or empty. Auto chooses virtual-host addressing for AWS's endpoint,
  // unless the bucket's name has a dot or is otherwise unfit for a host name.
  std::string addressing = {};
  std::string credentials_file =
      {};                    // in AWS's shared format; takes precedence over the keys below
  std::string profile = {};  // in that file; if empty, "default"
  std::string access_key_id = {};
  std::string secret_access_key = {};
  std::string session_token = {};
  std::string encryption = {};  // server-side: "AES256", "aws:kms" or "aws:kms:dsse"
  std::string kms_key_id = {};  // if empty, AWS's key for S3
  // "http://host[:port]" of an instance metadata service. If set, it gives the credentials.
  std::string metadata_service = {};
  friend bool operator==(const Settings&, const Settings&) = default;
};

struct Location {
  std::string directory;  // empty for S3
  std::string bucket;
  std::string prefix;  // empty, or ends with '/'
  bool is_s3() const { return directory.empty(); }
};

// Parses Settings::store.
Result<Location> parse_location(std::string_view store);

// Where the requests for a bucket go.
struct S3Target {
  bool tls = true;
  std::string host;  // to connect to, and to expect in the certificate
  std::uint16_t port = 0;
  std::string authority;    // the Host header, which omits the scheme's default port
  std::string bucket_path;  // "/bucket", or empty with virtual-host addressing
  std::string region;
  std::string bucket;
  std::string prefix;
  std::string encryption = {};
  std::string kms_key_id = {};
};

struct HostAndPort {
  std::string host;
  std::uint16_t port = 0;
};
// Parses Settings::metadata_service.
Result<HostAndPort> parse_metadata_service(std::string_view url);

// Fails for a directory store. Does not look at the credentials.
Result<S3Target> s3_target(const Settings& settings);

// Checks everything that needs no I/O. An S3 store must have a source of credentials.
Result<void> validate(const Settings& settings);

}  // namespace narad::objstore
