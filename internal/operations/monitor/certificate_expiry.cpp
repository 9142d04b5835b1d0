#include "internal/operations/monitor/certificate_expiry.h"

#include <chrono>
#include <utility>

#include "internal/operations/monitor/gauge_values.h"
#include "pkg/env/env.h"
#include "pkg/metrics/registry.h"

namespace narad::monitor {
namespace {

constexpr Nanos kExpiryReminder = std::chrono::days(1);

}  // namespace

std::vector<std::string> expired_certificates(const CertificatesInUse& in_use, UnixMillis now) {
  std::vector<std::string> words;
  const std::vector<Certificate>& list = in_use.cluster;
  if (!list.empty() && list[0].expires < now) words.emplace_back("raft_tls_certificate_expired");
  if (list.size() > 1 && list[1].expires < now) words.emplace_back("raft_tls_ca_expired");
  return words;
}

std::vector<std::string> https_troubles(const CertificatesInUse& in_use, UnixMillis now) {
  std::vector<std::string> texts;
  for (const Certificate& certificate : in_use.http) {
    if (certificate.expires >= now) continue;
    texts.push_back(cat("https: the certificate ", certificate.subject, " expired at ",
                        format_rfc3339(certificate.expires), "; replace it and send SIGHUP"));
  }
  return texts;
}

void CertificateExpiry::publish(const CertificatesInUse& in_use) {
  const auto set = [this](std::string_view name, const std::vector<Certificate>& list) {
    if (list.empty()) return;
    registry_.gauge(name, {"leaf"}).set(seconds(list[0].expires));
    if (list.size() == 1) return registry_.remove(name, {"ca"});
    registry_.gauge(name, {"ca"}).set(seconds(list[1].expires));
  };
  set("narad_http_tls_cert_not_after_seconds", in_use.http);
  set("narad_raft_tls_cert_not_after_seconds", in_use.cluster);
  const Logged before = std::exchange(logged_, {});
  for (const Certificate& certificate : in_use.http) log_expiring("http", certificate, before);
  for (const Certificate& certificate : in_use.cluster)
    log_expiring("cluster", certificate, before);
}

void CertificateExpiry::log_expiring(std::string_view use, const Certificate& certificate,
                                     const Logged& before) {
  const std::int64_t left_ms = certificate.expires.value() - env_.clock.wall_millis().value();
  if (left_ms >= kExpiryNotice.count()) return;
  const bool expired = left_ms < 0;
  const std::string expires = format_rfc3339(certificate.expires);
  const std::string key =
      cat(use, expired ? " expired " : " expires ", expires, certificate.subject);
  const Nanos now = env_.clock.mono();
  const auto last = before.find(key);
  const bool due = last == before.end() || now - last->second >= kExpiryReminder;
  logged_[key] = due ? now : last->second;
  if (!due) return;
  if (expired) {
    // Operator: New connections that depend on `subject` fail. [Renew
    // it](operate/security.md#renew-certificates), or remove an unused CA. Logged daily.
    NARAD_LOG_ERROR(env_.log, "a TLS certificate has expired; replace it and send SIGHUP",
                    {"use", use}, {"subject", certificate.subject}, {"expires", expires});
  } else {
    // Operator: `subject` expires within 14 days. [Renew
    // it](operate/security.md#renew-certificates), or remove an unused CA. Logged daily.
    NARAD_LOG_WARN(env_.log, "a TLS certificate expires soon; replace it and send SIGHUP",
                   {"use", use}, {"subject", certificate.subject}, {"expires", expires});
  }
}

}  // namespace narad::monitor
