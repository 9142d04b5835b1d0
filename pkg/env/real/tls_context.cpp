// Loads the certificates, keys and CAs of a TlsContext.
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <array>
#include <cstdlib>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/real/real_fs.h"
#include "pkg/env/real/tls.h"

namespace narad {
namespace {

constexpr long kTicketSeconds = 2L * 3600;

// OpenSSL knows only the path of the system on which it was built, and the binary is static.
constexpr std::array<std::string_view, 5> kSystemBundles = {
    "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Alpine, Arch
    "/etc/pki/tls/certs/ca-bundle.crt",                   // RHEL, Fedora, Amazon Linux
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // RHEL, Fedora
    "/etc/ssl/ca-bundle.pem",                             // SUSE
    "/etc/ssl/cert.pem",                                  // Alpine
};

void trust_system(SSL_CTX* ssl, const std::string& root) {
  SSL_CTX_set_default_verify_paths(ssl);
  // With one of these variables, the user has chosen the CAs, and OpenSSL has loaded them.
  if (std::getenv("SSL_CERT_FILE") != nullptr || std::getenv("SSL_CERT_DIR") != nullptr) return;
  for (const std::string_view bundle : kSystemBundles) {
    if (SSL_CTX_load_verify_file(ssl, cat(root, bundle).c_str()) == 1) break;
  }
  ERR_clear_error();
}

// Explains why OpenSSL could not load `file`, which should hold a PEM block of the type `block`.
std::string cause_of_failure(const std::string& file, std::string_view block) {
  constexpr std::uint64_t kBytesMax = 16U << 20U;
  const unsigned long code = ERR_peek_last_error();
  const char* reason = code == 0 ? nullptr : ERR_reason_error_string(code);
  ERR_clear_error();
  RealFs fs;
  const auto content = read_file(fs, file, kBytesMax);
  if (!content) return content.error().text();
  const std::string_view text = as_chars(content.value());
  if (text.empty()) return "the file is empty";
  if (text.find("-----BEGIN ") == std::string_view::npos) {
    return "the file is not in PEM format; convert a DER or PKCS #12 file with openssl";
  }
  if (text.find(cat(block, "-----")) == std::string_view::npos) {
    return cat("the file has no ", block, " block");
  }
  if (block != "CERTIFICATE" && text.find("ENCRYPTED") != std::string_view::npos) {
    return "the key is encrypted; remove its passphrase with openssl pkey -in FILE -out NEW_FILE";
  }
  return cat("the file is damaged or unsupported (", reason == nullptr ? "no details" : reason,
             ")");
}

Error unusable(std::string_view what, const std::string& file, std::string_view cause) {
  return {Errc::invalid_argument, cat("cannot use ", what, " ", file, " for TLS: ", cause)};
}

Result<void> load_ca(SSL_CTX* ssl, const std::string& file) {
  if (SSL_CTX_load_verify_file(ssl, file.c_str()) == 1) return ok();
  return unusable("the CA", file, cause_of_failure(file, "CERTIFICATE"));
}

// OpenSSL calls it for every ClientHello, once it has chosen the version.
int refuse_tickets_below_tls13(SSL* connection, int*, void*) {
  if (SSL_version(connection) < TLS1_3_VERSION) SSL_set_options(connection, SSL_OP_NO_TICKET);
  return SSL_TLSEXT_ERR_NOACK;
}

// The key of the tickets is random and belongs to the context, so no session outlasts a renewal of
// the certificate or a restart. A resumed session of TLS 1.3 makes new keys. One of TLS 1.2 would
// not, so that a stolen ticket key could decrypt recorded traffic. Early data stays off.
void allow_resumption(SSL_CTX* ssl) {
  SSL_CTX_set_num_tickets(ssl, 1);
  SSL_CTX_set_timeout(ssl, kTicketSeconds);
  SSL_CTX_clear_options(ssl, SSL_OP_NO_TICKET);
  SSL_CTX_set_tlsext_servername_callback(ssl, refuse_tickets_below_tls13);
}

}  // namespace

TlsContext::~TlsContext() { SSL_CTX_free(static_cast<SSL_CTX*>(context_)); }

std::shared_ptr<TlsContext> TlsContext::make(int version_min) {
  OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
  ERR_clear_error();
  SSL_CTX* ssl = SSL_CTX_new(TLS_method());
  NARAD_ASSERT(ssl != nullptr, "out of memory for TLS");
  std::shared_ptr<TlsContext> context(new TlsContext(ssl));
  SSL_CTX_set_min_proto_version(ssl, version_min);
  SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
  // No session is stored. Only allow_resumption() turns tickets on.
  SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_num_tickets(ssl, 0);
  // A CA that the user names is trusted even if it is an intermediate one.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ssl), X509_V_FLAG_PARTIAL_CHAIN);
  // Never prompt for a passphrase.
  SSL_CTX_set_default_passwd_cb(ssl, [](char*, int, int, void*) { return 0; });
  return context;
}

Result<std::shared_ptr<const TlsContext>> TlsContext::trust(const TlsTrust& trust) {
  const std::shared_ptr<TlsContext> context = make(TLS1_2_VERSION);
  auto* ssl = static_cast<SSL_CTX*>(context->context_);
  if (trust.ca_file.empty()) {
    trust_system(ssl, trust.system_root);
  } else {
    NARAD_TRY(load_ca(ssl, trust.ca_file));
  }
  SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
  X509_VERIFY_PARAM* wanted = SSL_CTX_get0_param(ssl);
  if (X509_VERIFY_PARAM_set1_ip_asc(wanted, trust.server.c_str()) != 1) {
    ERR_clear_error();
    X509_VERIFY_PARAM_set1_host(wanted, trust.server.c_str(), 0);
    context->server_name_ = trust.server;  // SNI does not allow IP literals
  }
  return std::shared_ptr<const TlsContext>(context);
}

Result<std::shared_ptr<const TlsContext>> TlsContext::load(const TlsFiles& files) {
  const std::shared_ptr<const TlsContext> context =
      make(files.ca_file.empty() ? TLS1_2_VERSION : TLS1_3_VERSION);
  auto* ssl = static_cast<SSL_CTX*>(context->context_);
  if (SSL_CTX_use_certificate_chain_file(ssl, files.cert_file.c_str()) != 1) {
    return unusable("the certificate", files.cert_file,
                    cause_of_failure(files.cert_file, "CERTIFICATE"));
  }
  if (SSL_CTX_use_PrivateKey_file(ssl, files.key_file.c_str(), SSL_FILETYPE_PEM) != 1 &&
      ERR_GET_REASON(ERR_peek_last_error()) != X509_R_KEY_VALUES_MISMATCH) {
    return unusable("the key", files.key_file, cause_of_failure(files.key_file, "PRIVATE KEY"));
  }
  if (SSL_CTX_check_private_key(ssl) != 1) {
    ERR_clear_error();
    return unusable("the key", files.key_file,
                    cat("it does not belong to the first certificate in ", files.cert_file));
  }
  if (files.ca_file.empty()) {
    allow_resumption(ssl);
    return context;
  }
  NARAD_TRY(load_ca(ssl, files.ca_file));
  SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  return context;
}

}  // namespace narad
