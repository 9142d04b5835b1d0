#include "cmd/narad/cluster/proxy_certificate.h"

#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <array>
#include <ctime>

#include "cmd/narad/common/contexts.h"
#include "cmd/narad/common/fallback.h"
#include "cmd/narad/setup/description.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

// Notes the server's own certificate, even if the verification then fails because it has expired.
int note_certificate(X509_STORE_CTX* store, void* seen) {
  const X509* certificate = X509_STORE_CTX_get0_cert(store);
  std::tm expires{};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &expires) == 1) {
    std::array<char, 256> name{};
    X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, name.data(),
                              name.size());
    static_cast<findings::MemberFacts*>(seen)->certificates = {
        {cat("CN=", name.data()), ::timegm(&expires)}};
  }
  return X509_verify_cert(store);
}

}  // namespace

Task<std::vector<findings::MemberFacts>> read_proxy_certificates(Session& s) {
  std::vector<Connection> servers{s.login};
  for (auto& [name, other] : other_contexts(s.args)) {
    if (name == "proxy") servers.push_back(std::move(other));
  }
  std::vector<findings::MemberFacts> all;
  for (const Connection& server : servers) {
    findings::MemberFacts seen{server.server};
    const Result<void> asked = co_await ask_readiness(s.env, server, [&seen](void* context) {
      SSL_CTX_set_cert_verify_callback(static_cast<SSL_CTX*>(context), note_certificate, &seen);
    });
    // `narad cluster init` writes this context even if it is given no proxy.
    const bool placeholder = server.server == cat("https://", setup::Description().proxy.text());
    if (!asked && seen.certificates.empty() && &server != &servers.front() && !placeholder)
      complain(s.terminal, cat("notice: the proxy was not checked: ", asked.error().text()));
    if (!seen.certificates.empty()) all.push_back(std::move(seen));
  }
  co_return all;
}

}  // namespace narad::cli
