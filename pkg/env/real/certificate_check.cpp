#include "pkg/env/real/certificate_check.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <optional>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad {
namespace {

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

template <class T>
Owned<T> own(T* object, void (*destroy)(T*)) {
  NARAD_ASSERT(object != nullptr, "out of memory for TLS");
  return {object, destroy};
}

SSL_CTX* native_of(const TlsContext& context) { return static_cast<SSL_CTX*>(context.native()); }
X509* leaf_of(const LoadedTls& tls) { return SSL_CTX_get0_certificate(native_of(*tls.context)); }
X509_STORE* cas_of(const LoadedTls& tls) { return SSL_CTX_get_cert_store(native_of(*tls.context)); }

// Returns the certificates that follow the first in its file. May be null.
STACK_OF(X509) * chain_of(const TlsContext& context) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(native_of(context), &chain);
  return chain;
}

std::string text_of_name(const X509_NAME* name) {
  const auto out = own(BIO_new(BIO_s_mem()), &BIO_free_all);
  X509_NAME_print_ex(out.get(), name, 0, XN_FLAG_RFC2253);  // escapes what is not printable
  char* text = nullptr;
  const long size = BIO_get_mem_data(out.get(), &text);
  return size > 0 ? std::string(text, static_cast<std::size_t>(size)) : "(no name)";
}
std::string subject_of(const X509* x) { return text_of_name(X509_get_subject_name(x)); }
std::string issuer_of(const X509* x) { return text_of_name(X509_get_issuer_name(x)); }

UnixMillis millis_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return UnixMillis(0);
  return UnixMillis(std::int64_t{timegm(&parts)} * 1000);
}

// Returns the rest of a sentence about a certificate that is outside its validity period.
std::optional<std::string> period_fault(const X509* x) {
  if (X509_cmp_current_time(X509_get0_notAfter(x)) < 0) {
    return cat("has expired (at ", format_rfc3339(millis_of(X509_get0_notAfter(x))),
               "); renew it, or correct the clock");
  }
  if (X509_cmp_current_time(X509_get0_notBefore(x)) > 0) {
    return cat("is not valid yet; wait until ", format_rfc3339(millis_of(X509_get0_notBefore(x))),
               ", or correct the clock");
  }
  return std::nullopt;
}

bool is_self_issued(const X509* x) {
  return X509_NAME_cmp(X509_get_subject_name(x), X509_get_issuer_name(x)) == 0;
}

// Returns the certificate in the file of `tls` that is named as the issuer of `x`, or null. A valid
// one is preferred.
X509* find_issuer(X509* x, const LoadedTls& tls) {
  const STACK_OF(X509)* chain = chain_of(*tls.context);
  X509* found = nullptr;
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    X509* candidate = sk_X509_value(chain, i);
    if (X509_NAME_cmp(X509_get_subject_name(candidate), X509_get_issuer_name(x)) != 0) continue;
    if (found == nullptr || period_fault(found)) found = candidate;
  }
  return found;
}

// Returns the last certificate that can be reached from the first by following the issuers.
X509* end_of_chain(const LoadedTls& tls) {
  X509* last = leaf_of(tls);
  for (int i = 0; i < sk_X509_num(chain_of(*tls.context)) && !is_self_issued(last); ++i) {
    if (X509* issuer = find_issuer(last, tls)) last = issuer;
  }
  return last;
}

// Returns why a peer that trusts `cas` rejects the certificate for `purpose`, if it does.
std::optional<std::string> verify_fault(const LoadedTls& tls, X509_STORE* cas, int purpose) {
  const auto check = own(X509_STORE_CTX_new(), &X509_STORE_CTX_free);
  const int ready = X509_STORE_CTX_init(check.get(), cas, leaf_of(tls), chain_of(*tls.context));
  NARAD_ASSERT(ready == 1, "out of memory for TLS");
  X509_STORE_CTX_set_purpose(check.get(), purpose);
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_PARTIAL_CHAIN);
  if (X509_verify_cert(check.get()) == 1) return std::nullopt;
  ERR_clear_error();
  const int error = X509_STORE_CTX_get_error(check.get());
  const std::string_view cause = X509_verify_cert_error_string(error);
  const X509* at = X509_STORE_CTX_get_current_cert(check.get());
  if (at == nullptr) return std::string(cause);
  if (const auto fault = period_fault(at)) return cat("the CA ", subject_of(at), " ", *fault);
  if (error == X509_V_ERR_INVALID_PURPOSE) {
    return cat(cause, "; the key usage and extended key usage of ", subject_of(at), " must allow ",
               purpose == X509_PURPOSE_SSL_SERVER ? "serverAuth" : "clientAuth");
  }
  return cat(cause, "; ", subject_of(at), " was issued by ", issuer_of(at),
             ", so check that the files have the right certificate of that CA");
}

std::optional<std::string> fault_between_nodes(const LoadedTls& tls) {
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    if (const auto fault = verify_fault(tls, cas_of(tls), purpose)) {
      return cat("it does not verify against ", tls.files.ca_file, " for ",
                 purpose == X509_PURPOSE_SSL_SERVER ? "server" : "client", " use: ", *fault);
    }
  }
  return std::nullopt;
}

std::optional<std::string> fault_for_clients(const LoadedTls& tls) {
  X509* leaf = leaf_of(tls);
  X509* last = end_of_chain(tls);
  const STACK_OF(X509)* chain = chain_of(*tls.context);
  // Some tools write the first certificate twice, which does no harm.
  const bool has_chain = sk_X509_num(chain) > 0 && X509_cmp(sk_X509_value(chain, 0), leaf) != 0;
  if (last == leaf && has_chain && !is_self_issued(leaf)) {
    return cat("its chain is broken: it was issued by ", issuer_of(leaf), ", but is followed by ",
               subject_of(sk_X509_value(chain, 0)), "; put its issuer's certificate after it");
  }
  const auto trusted = own(X509_STORE_new(), &X509_STORE_free);
  X509_STORE_add_cert(trusted.get(), last);
  const auto fault = verify_fault(tls, trusted.get(), X509_PURPOSE_SSL_SERVER);
  if (fault) return cat("it does not verify for server use: ", *fault);
  return std::nullopt;
}

// Runs a handshake in memory, with the context on both sides. It finds what the other checks do
// not, such as a kind of key that TLS cannot use.
std::optional<std::string> handshake_fault(const LoadedTls& tls) {
  constexpr int kFlightsMax = 32;
  const auto server = own(SSL_new(native_of(*tls.context)), &SSL_free);
  const auto client = own(SSL_new(native_of(*tls.context)), &SSL_free);
  BIO *server_end = nullptr, *client_end = nullptr;
  const int paired = BIO_new_bio_pair(&server_end, 0, &client_end, 0);
  NARAD_ASSERT(paired == 1, "out of memory for TLS");
  SSL_set_bio(server.get(), server_end, server_end);
  SSL_set_bio(client.get(), client_end, client_end);
  SSL_set_accept_state(server.get());
  SSL_set_connect_state(client.get());
  ERR_clear_error();
  for (int i = 0; i < kFlightsMax; ++i) {
    SSL* side = i % 2 == 0 ? client.get() : server.get();
    const int result = SSL_do_handshake(side);
    if (SSL_is_init_finished(client.get()) && SSL_is_init_finished(server.get()))
      return std::nullopt;
    if (SSL_get_error(side, result) == SSL_ERROR_SSL) break;
  }
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return cat("a trial handshake failed (", reason == nullptr ? "no details" : reason,
             "); use an RSA, P-256 or P-384 key, and SHA-256 signatures");
}

Error rejected_certificate(const LoadedTls& tls, std::string_view cause) {
  return {Errc::invalid_argument,
          cat("cannot use the certificate ", tls.files.cert_file, " for TLS: ", cause)};
}

// The subject alternative names of a certificate. Most clients ignore its common name.
struct AltNames {
  explicit AltNames(const X509* x) {
    auto* names =
        static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(x, NID_subject_alt_name, nullptr, nullptr));
    for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) add(*sk_GENERAL_NAME_value(names, i));
    GENERAL_NAMES_free(names);
  }

  std::vector<std::string> all;
  bool has_dns = false;

 private:
  void add(const GENERAL_NAME& name) {
    if (name.type == GEN_DNS) {
      has_dns = true;
      all.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(name.d.dNSName)),
                       static_cast<std::size_t>(ASN1_STRING_length(name.d.dNSName)));
    } else if (name.type == GEN_IPADD) {
      const int size = ASN1_STRING_length(name.d.iPAddress);
      std::array<char, INET6_ADDRSTRLEN> text{};
      if (size != sizeof(in_addr) && size != sizeof(in6_addr)) return;
      ::inet_ntop(size == sizeof(in_addr) ? AF_INET : AF_INET6,
                  ASN1_STRING_get0_data(name.d.iPAddress), text.data(), text.size());
      all.emplace_back(text.data());
    }
  }
};

bool is_valid_for(X509* x, const std::string& name) {
  return X509_check_ip_asc(x, name.c_str(), 0) == 1 ||
         X509_check_host(x, name.data(), name.size(), X509_CHECK_FLAG_NEVER_CHECK_SUBJECT,
                         nullptr) == 1;
}

// Returns the names of `from` for which `to` is not valid.
std::vector<std::string> names_missing(const X509* from, X509* to) {
  std::vector<std::string> names = AltNames(from).all;
  std::erase_if(names, [to](const std::string& name) { return is_valid_for(to, name); });
  return names;
}

// Returns why no client that accepts `current` would accept `fresh`, if that is evident.
std::optional<std::string> renewal_fault_for_clients(const LoadedTls& current,
                                                     const LoadedTls& fresh) {
  X509 *before = leaf_of(current), *after = leaf_of(fresh);
  const std::vector<std::string> names = AltNames(before).all;
  // Both directions are tried, because either certificate may have a wildcard.
  if (!names.empty() && names_missing(before, after) == names &&
      names_missing(after, before) == AltNames(after).all) {
    return cat("it is valid for none of the names of the certificate in use (", joined(names),
               "); add one of them as a subject alternative name, or restart the node to change "
               "all names");
  }
  const X509* issuer = find_issuer(after, current);
  if (issuer != nullptr && !is_self_issued(issuer) && find_issuer(after, fresh) == nullptr) {
    return cat("its chain lacks the intermediate certificate ", subject_of(issuer),
               ", which the file in use has; append that certificate");
  }
  return std::nullopt;
}

std::vector<std::string> renewal_warnings_for_clients(const LoadedTls& current,
                                                      const LoadedTls& fresh) {
  std::vector<std::string> warnings;
  if (const auto lost = names_missing(leaf_of(current), leaf_of(fresh)); !lost.empty()) {
    warnings.push_back(cat(fresh.files.cert_file, " is no longer valid for ", joined(lost)));
  }
  if (const std::string ca = issuer_of(end_of_chain(fresh));
      ca != issuer_of(end_of_chain(current))) {
    warnings.push_back(
        cat(fresh.files.cert_file, " now comes from the CA ", ca, ", which clients must trust"));
  }
  return warnings;
}

// The other nodes probably have files like `current`. They may also be getting new files at this
// moment, so a difference is no reason to refuse.
std::vector<std::string> renewal_warnings_between_nodes(const LoadedTls& current,
                                                        const LoadedTls& fresh) {
  std::vector<std::string> warnings;
  if (verify_fault(fresh, cas_of(current), X509_PURPOSE_SSL_SERVER)) {
    warnings.push_back(cat("nodes that have the previous CA file reject ", fresh.files.cert_file,
                           "; add the new CA to the file of every node"));
  }
  if (!period_fault(leaf_of(current)) &&
      verify_fault(current, cas_of(fresh), X509_PURPOSE_SSL_SERVER)) {
    warnings.push_back(cat(fresh.files.ca_file,
                           " rejects nodes whose certificates are from the previous CA; keep that "
                           "CA in the file until every node has a new certificate"));
  }
  return warnings;
}

}  // namespace

Result<LoadedTls> LoadedTls::load(const TlsFiles& files) {
  NARAD_TRY(auto context, TlsContext::load(files));
  return LoadedTls{files, std::move(context)};
}

std::vector<CertificateEnd> certificate_ends(const TlsContext& context) {
  std::vector<CertificateEnd> ends;
  const auto add = [&](const X509* x) {
    ends.push_back({subject_of(x), millis_of(X509_get0_notAfter(x))});
  };
  add(SSL_CTX_get0_certificate(native_of(context)));
  STACK_OF(X509)* trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(native_of(context)));
  for (const STACK_OF(X509) * list : {chain_of(context), trusted}) {
    for (int i = 0; i < sk_X509_num(list); ++i) add(sk_X509_value(list, i));
  }
  sk_X509_pop_free(trusted, X509_free);
  std::ranges::sort(ends.begin() + 1, ends.end(), {}, &CertificateEnd::expires);
  return ends;
}

Result<void> check_certificate(const LoadedTls& tls) {
  if (const auto fault = period_fault(leaf_of(tls)))
    return rejected_certificate(tls, cat("it ", *fault));
  auto fault = tls.files.ca_file.empty() ? fault_for_clients(tls) : fault_between_nodes(tls);
  if (!fault) fault = handshake_fault(tls);
  if (fault) return rejected_certificate(tls, *fault);
  return ok();
}

std::string name_warning(const LoadedTls& tls, const std::string& listen_host) {
  const AltNames names(leaf_of(tls));
  if (names.all.empty()) {
    return cat(tls.files.cert_file,
               " has no subject alternative name, so most clients reject it; add the names or "
               "addresses that clients use");
  }
  // Any DNS name may lead to the listener.
  const bool any_address = listen_host.empty() || listen_host == "0.0.0.0" || listen_host == "::";
  const std::string address = listen_host == "localhost" ? "127.0.0.1" : listen_host;
  if (names.has_dns || any_address || is_valid_for(leaf_of(tls), address)) return {};
  return cat(tls.files.cert_file, " is valid for ", joined(names.all), ", but the node listens on ",
             address, "; add that address, unless clients connect through a proxy");
}

Result<std::vector<std::string>> check_renewal(const LoadedTls& current, const LoadedTls& fresh) {
  NARAD_TRY(check_certificate(fresh));
  if (!fresh.files.ca_file.empty()) return renewal_warnings_between_nodes(current, fresh);
  // A certificate that does not work is no standard for its replacement.
  if (const auto fault = renewal_fault_for_clients(current, fresh);
      fault && check_certificate(current)) {
    return rejected_certificate(fresh, *fault);
  }
  return renewal_warnings_for_clients(current, fresh);
}

}  // namespace narad
