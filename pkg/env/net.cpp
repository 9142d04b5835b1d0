#include "pkg/env/net.h"

#include <openssl/err.h>
#include <openssl/sslerr.h>

#include "pkg/base/text.h"

namespace narad {

std::string to_string(const Endpoint& endpoint) {
  if (endpoint.host.find(':') != std::string::npos)
    return cat("[", endpoint.host, "]:", endpoint.port);
  return cat(endpoint.host, ":", endpoint.port);
}

Result<Endpoint> parse_endpoint(std::string_view text) {
  const auto bad = [&](std::string_view why) {
    return Error(Errc::invalid_argument, cat("invalid address \"", text, "\": ", why));
  };
  if (text.find("://") != std::string_view::npos) return bad("use host:port, without a scheme");
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return bad("a port is missing (use host:port or :port)");
  auto port = parse_number<std::uint16_t>(text.substr(colon + 1));
  if (!port) return bad("the port must be a number from 0 to 65535");
  std::string_view host = text.substr(0, colon);
  if (host.size() >= 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return bad("write an IPv6 address in brackets");
  }
  return Endpoint{std::string(host), *port};
}

bool is_loopback(const Endpoint& endpoint) {
  const std::string& host = endpoint.host;
  const bool numeric = host.find_first_not_of("0123456789.") == std::string::npos;
  return host == "localhost" || host == "::1" || (numeric && host.starts_with("127."));
}

TlsFailure tls_failure_of(const error_code& error) {
  const std::string_view category = error.category().name();
  if (category == kTlsVerifyCategory) return TlsFailure::peer_certificate_rejected;
  if (category != "asio.ssl") return TlsFailure::none;
  switch (ERR_GET_REASON(static_cast<unsigned>(error.value()))) {
    case SSL_R_WRONG_VERSION_NUMBER:
      return TlsFailure::peer_without_tls;
    case SSL_R_SSLV3_ALERT_NO_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
      return TlsFailure::own_certificate_rejected;
    default:
      return TlsFailure::other;
  }
}

}  // namespace narad
