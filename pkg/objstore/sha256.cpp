#include "pkg/objstore/sha256.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <memory>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"

namespace narad::objstore {
namespace {

const EVP_MD* sha256_algorithm() {
  static const EVP_MD* const kAlgorithm = [] {
    // The host's OpenSSL configuration may name modules that a static binary cannot load.
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
    return EVP_MD_fetch(nullptr, "SHA256", nullptr);
  }();
  return kAlgorithm;
}

using MacContext = std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)>;

MacContext new_hmac_context() {
  std::string digest = EVP_MD_get0_name(sha256_algorithm());
  const std::unique_ptr<EVP_MAC, decltype(&EVP_MAC_free)> hmac(
      EVP_MAC_fetch(nullptr, "HMAC", nullptr), EVP_MAC_free);
  MacContext context(hmac ? EVP_MAC_CTX_new(hmac.get()) : nullptr, EVP_MAC_CTX_free);
  const OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string("digest", digest.data(), 0),
                                   OSSL_PARAM_construct_end()};
  NARAD_ASSERT(context && EVP_MAC_CTX_set_params(context.get(), parameters) == 1,
               "out of memory for an HMAC");
  return context;
}

}  // namespace

Sha256 sha256(ByteView bytes) {
  Sha256 digest;
  const int done =
      EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, sha256_algorithm(), nullptr);
  NARAD_ASSERT(done == 1, "out of memory for SHA-256");
  return digest;
}

Sha256Stream::Sha256Stream() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  const bool done = context_ && EVP_DigestInit(context_.get(), sha256_algorithm()) == 1;
  NARAD_ASSERT(done, "out of memory for SHA-256");
}

void Sha256Stream::add(ByteView bytes) {
  const int done = EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size());
  NARAD_ASSERT(done == 1, "SHA-256 has failed");
}

Sha256 Sha256Stream::digest() const {
  Sha256 digest;
  const Sha256Stream copy;
  const bool done = EVP_MD_CTX_copy_ex(copy.context_.get(), context_.get()) == 1 &&
                    EVP_DigestFinal_ex(copy.context_.get(), digest.data(), nullptr) == 1;
  NARAD_ASSERT(done, "out of memory for SHA-256");
  return digest;
}

Sha256 hmac_sha256(ByteView key, std::string_view message) {
  Sha256 digest;
  // Making a context takes longer than the HMAC of a short message.
  thread_local const MacContext context = new_hmac_context();
  // A null key would keep the previous one.
  const auto* key_bytes =
      reinterpret_cast<const unsigned char*>(key.empty() ? "" : as_chars(key).data());
  const bool done =
      EVP_MAC_init(context.get(), key_bytes, key.size(), nullptr) == 1 &&
      EVP_MAC_update(context.get(), reinterpret_cast<const unsigned char*>(message.data()),
                     message.size()) == 1 &&
      EVP_MAC_final(context.get(), digest.data(), nullptr, digest.size()) == 1;
  NARAD_ASSERT(done, "out of memory for an HMAC");
  return digest;
}

std::string content_md5(ByteView bytes) {
  std::array<std::uint8_t, 16> digest{};
  const int done =
      EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, EVP_md5(), nullptr);
  NARAD_ASSERT(done == 1, "OpenSSL has no MD5");
  return to_base64(std::as_bytes(std::span(digest)));
}

std::string to_hex(const Sha256& digest) { return narad::to_hex(std::as_bytes(std::span(digest))); }

std::optional<Sha256> parse_sha256(std::string_view hex) {
  Sha256 digest;
  if (hex.size() != 2 * digest.size() ||
      hex.find_first_not_of("0123456789abcdef") != std::string_view::npos) {
    return std::nullopt;
  }
  for (std::size_t i = 0; i < digest.size(); ++i) {
    digest[i] = static_cast<std::uint8_t>(http::hex_digit(hex[2 * i]) * 16 +
                                          http::hex_digit(hex[2 * i + 1]));
  }
  return digest;
}

}  // namespace narad::objstore
