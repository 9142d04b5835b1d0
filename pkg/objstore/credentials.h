#pragma once
// S3 credentials, and the parser of AWS's shared credentials file. Pure. Errors are
// invalid_argument, and never quote the input.
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::objstore {

struct Credentials {
  std::string access_key_id;
  std::string secret_access_key;
  std::string session_token;  // empty unless the credentials are temporary
  friend bool operator==(const Credentials&, const Credentials&) = default;
};

// Checks that both keys are present, and that the values can be sent in headers.
Result<void> check_credentials(const Credentials& credentials);

// Returns the checked credentials of one profile. Other profiles and unknown names are ignored.
// A profile with role_arn is refused, because its keys would be those of another identity.
//
//   [default]
//   aws_access_key_id = ...
//   aws_secret_access_key = ...
//   aws_session_token = ...
Result<Credentials> parse_credentials(std::string_view text, std::string_view profile);

}  // namespace narad::objstore
