#pragma once
// SHA-256 digests and their HMAC, computed by OpenSSL. Pure and thread-safe.
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/bytes.h"

struct evp_md_ctx_st;

namespace narad::objstore {

using Sha256 = std::array<std::uint8_t, 32>;

// Hash large inputs in a blocking job.
Sha256 sha256(ByteView bytes);
Sha256 hmac_sha256(ByteView key, std::string_view message);

// Hashes an input that arrives in parts.
class Sha256Stream {
 public:
  Sha256Stream();
  void add(ByteView bytes);
  // Returns the digest of the parts so far.
  Sha256 digest() const;

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

// Returns the value of a Content-MD5 header.
std::string content_md5(ByteView bytes);

// Returns 64 lower-case hex digits.
std::string to_hex(const Sha256& digest);
// Parses exactly 64 lower-case hex digits, so that a digest has only one spelling.
std::optional<Sha256> parse_sha256(std::string_view hex);

}  // namespace narad::objstore
