// Fuzzes the parser of the credentials file. Accepted credentials must be safe to send in a header,
// and must be read back unchanged from a file that has only them.
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/objstore/credentials.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  const auto parsed =
      objstore::parse_credentials({reinterpret_cast<const char*>(data), size}, "default");
  if (!parsed) return 0;
  const auto& [id, secret, token] = parsed.value();
  NARAD_ASSERT(!id.empty() && !secret.empty() && !http::has_control(id + token));
  const auto again = objstore::parse_credentials(
      cat("[p]\naws_access_key_id=", id, "\naws_secret_access_key=", secret,
          "\naws_session_token=", token),
      "p");
  NARAD_ASSERT(again && again.value() == parsed.value());
  return 0;
}
