#include "cmd/narad/setup/authority.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <memory>

#include "pkg/base/ip_address.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli::setup {
namespace {

using OwnedKey = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using OwnedCertificate = std::unique_ptr<X509, decltype(&X509_free)>;
using OwnedBio = std::unique_ptr<BIO, decltype(&BIO_free)>;
using Extensions = std::vector<std::pair<int, std::string>>;

constexpr std::chrono::seconds kAuthorityLifetime = std::chrono::days(3650);
// A certificate is valid at once on a machine whose clock is behind by up to this much.
constexpr std::chrono::seconds kBackdating = std::chrono::hours(24);

struct Validity {
  std::time_t from, until;
};

struct Signer {
  X509* certificate;
  EVP_PKEY* key;
};

Error openssl_failure(std::string_view action) {
  const char* reason = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  return {Errc::internal,
          cat("cannot ", action, ": ", reason != nullptr ? reason : "OpenSSL failed")};
}

OwnedBio reader_of(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

std::string written_to(const OwnedBio& bio) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &data);
  return {data, static_cast<std::size_t>(size)};
}

bool fill_certificate(X509* x, const std::string& name, EVP_PKEY* key, Validity validity) {
  const std::unique_ptr<BIGNUM, decltype(&BN_free)> serial(BN_new(), BN_free);
  const auto* common_name = reinterpret_cast<const unsigned char*>(name.c_str());
  return serial && BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(x)) != nullptr &&
         X509_set_version(x, X509_VERSION_3) == 1 && X509_set_pubkey(x, key) == 1 &&
         ASN1_TIME_set(X509_getm_notBefore(x), validity.from) != nullptr &&
         ASN1_TIME_set(X509_getm_notAfter(x), validity.until) != nullptr &&
         X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_UTF8, common_name, -1,
                                    -1, 0) == 1;
}

bool sign_certificate(X509* x, Signer signer, const Extensions& extensions) {
  if (X509_set_issuer_name(x, X509_get_subject_name(signer.certificate)) != 1) return false;
  X509V3_CTX context{};
  X509V3_set_ctx(&context, signer.certificate, x, nullptr, nullptr, 0);
  for (const auto& [nid, value] : extensions) {
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str());
    const bool added = extension != nullptr && X509_add_ext(x, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    if (!added) return false;
  }
  return X509_sign(x, signer.key, EVP_sha256()) > 0;
}

// Without a signer, the certificate signs itself.
Result<KeyPair> new_key_pair(const std::string& name, Validity validity,
                             const Extensions& extensions, const Signer* signer) {
  const OwnedKey key(EVP_EC_gen("P-256"), EVP_PKEY_free);
  const OwnedCertificate x(X509_new(), X509_free);
  const OwnedBio certificate_text(BIO_new(BIO_s_mem()), BIO_free);
  const OwnedBio key_text(BIO_new(BIO_s_mem()), BIO_free);
  const bool made =
      key && x && certificate_text && key_text &&
      fill_certificate(x.get(), name, key.get(), validity) &&
      sign_certificate(x.get(), signer != nullptr ? *signer : Signer{x.get(), key.get()},
                       extensions) &&
      PEM_write_bio_X509(certificate_text.get(), x.get()) == 1 &&
      PEM_write_bio_PrivateKey(key_text.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) ==
          1;
  if (!made) return openssl_failure(cat("create the certificate of ", name));
  return KeyPair{written_to(certificate_text), written_to(key_text)};
}

}  // namespace

Result<KeyPair> create_authority(UnixMillis now) {
  // A client that trusts several clusters finds the right CA by its name.
  NARAD_TRY(const std::string suffix, random_secret(4));
  const std::time_t seconds = now.value() / 1000;
  return new_key_pair(cat("Narad CA ", suffix),
                      {seconds - kBackdating.count(), seconds + kAuthorityLifetime.count()},
                      {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                       {NID_key_usage, "critical,keyCertSign,cRLSign"},
                       {NID_subject_key_identifier, "hash"}},
                      nullptr);
}

Result<Issued> issue_certificate(const KeyPair& authority, const CertificateOrder& order,
                                 UnixMillis now) {
  const auto no_passphrase = [](char*, int, int, void*) { return -1; };
  const OwnedCertificate ca(
      PEM_read_bio_X509(reader_of(authority.certificate).get(), nullptr, no_passphrase, nullptr),
      X509_free);
  const OwnedKey key(
      PEM_read_bio_PrivateKey(reader_of(authority.key).get(), nullptr, no_passphrase, nullptr),
      EVP_PKEY_free);
  std::tm end{};
  if (!ca || !key || X509_check_private_key(ca.get(), key.get()) != 1 ||
      ASN1_TIME_to_tm(X509_get0_notAfter(ca.get()), &end) != 1) {
    ERR_clear_error();
    return Error(Errc::invalid_argument,
                 "ca.pem and ca.key are not a certificate and its unencrypted key; restore them "
                 "from your backup");
  }
  const std::time_t seconds = now.value() / 1000, ca_end = ::timegm(&end);
  if (ca_end <= seconds) {
    return Error(Errc::invalid_argument,
                 cat("the CA expired at ", format_rfc3339(UnixMillis(ca_end * 1000)),
                     "; put a new one in ca.pem and ca.key"));
  }
  std::vector<std::string> names;
  for (const std::string& host : order.hosts) {
    names.push_back(cat(parse_ip_address(host) ? "IP:" : "DNS:", host));
  }
  const std::time_t until =
      std::min<std::time_t>(ca_end, seconds + std::chrono::seconds(order.lifetime).count());
  const Signer signer{ca.get(), key.get()};
  const Extensions extensions = {
      {NID_basic_constraints, "critical,CA:FALSE"},
      {NID_key_usage, "critical,digitalSignature"},
      {NID_ext_key_usage, order.for_node ? "serverAuth,clientAuth" : "serverAuth"},
      {NID_subject_key_identifier, "hash"},
      {NID_authority_key_identifier, "keyid"},
      {NID_subject_alt_name, joined(names, ",")}};
  NARAD_TRY(KeyPair pair,
            new_key_pair(order.name, {seconds - kBackdating.count(), until}, extensions, &signer));
  return Issued{std::move(pair), UnixMillis(until * 1000)};
}

Result<std::string> random_secret(std::size_t bytes) {
  Bytes secret(bytes);
  if (RAND_priv_bytes(reinterpret_cast<unsigned char*>(secret.data()), static_cast<int>(bytes)) !=
      1) {
    return openssl_failure("generate a secret");
  }
  return to_hex(secret);
}

}  // namespace narad::cli::setup
