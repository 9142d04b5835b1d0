#include "cmd/narad/serve/certificates.h"

#include <chrono>
#include <utility>

#include "pkg/base/text.h"

namespace narad::cli {
namespace {

TlsFiles http_files(const Config& config) {
  return TlsFiles{config.http.tls_cert_file, config.http.tls_key_file, ""};
}

TlsFiles cluster_files(const Config& config) {
  const auto& s = config.security;
  return TlsFiles{s.cluster_tls_cert_file, s.cluster_tls_key_file, s.cluster_tls_ca_file};
}

std::string http_name_warning(const LoadedTls& tls, const Config& config) {
  const auto at = parse_endpoint(config.http.addr);
  return name_warning(tls, at ? at.value().host : "");
}

struct Renewal {
  LoadedTls loaded;
  std::vector<std::string> warnings;
};

Result<Renewal> prepare_renewal(const LoadedTls& current, const TlsFiles& files) {
  NARAD_TRY(auto loaded, LoadedTls::load(files));
  NARAD_TRY(auto warnings, check_renewal(current, loaded));
  return Renewal{std::move(loaded), std::move(warnings)};
}

}  // namespace

CertificateFindings inspect_certificates(const Config& config, UnixMillis now) {
  CertificateFindings found;
  const auto inspect = [&](std::string_view section, const TlsFiles& files) {
    if (files.cert_file.empty()) return;
    const auto loaded = LoadedTls::load(files);
    const Result<void> checked = loaded ? check_certificate(loaded.value()) : loaded.error();
    if (!checked) return found.problems.push_back(cat(section, ": ", checked.error().text()));
    for (const CertificateEnd& end : certificate_ends(*loaded.value().context)) {
      if (end.expires.value() - now.value() >= monitor::kExpiryNotice.count()) continue;
      found.warnings.push_back(cat(section, ": the certificate ", end.subject,
                                   end.expires < now ? " expired at " : " expires at ",
                                   format_rfc3339(end.expires)));
    }
    if (!files.ca_file.empty()) return;
    if (const std::string why = http_name_warning(loaded.value(), config); !why.empty()) {
      found.warnings.push_back(cat(section, ": ", why));
    }
  };
  inspect("http", http_files(config));
  inspect("security", cluster_files(config));
  return found;
}

Result<void> Certificates::open(const Config& config) {
  NARAD_TRY(open(http_, http_files(config)));
  if (http_.net) warn(http_, http_name_warning(http_.loaded, config));
  return open(cluster_, cluster_files(config));
}

Result<void> Certificates::open(Use& use, const TlsFiles& files) {
  if (files.cert_file.empty()) return ok();
  NARAD_TRY(auto loaded, LoadedTls::load(files));
  if (const auto checked = check_certificate(loaded); !checked) {
    // Operator: The certificate for clients (`use` is `http`) or for other nodes (`cluster`) is
    // faulty. Replace the files and send SIGHUP.
    NARAD_LOG_ERROR(env_.log, "starting with a TLS certificate that peers will reject",
                    {"use", use.name}, {"error", checked.error()});
  }
  use.net = std::make_unique<TlsNet>(env_.net, env_.executor, loaded.context);
  use.env.emplace(with_net(env_, *use.net));
  adopt(use, std::move(loaded));
  return ok();
}

Task<void> Certificates::reload(Config config) {
  TlsFiles http = http_files(config), cluster = cluster_files(config);
  // The clients' CAs are unknown, so only the cluster's CA file can reveal a foreign certificate.
  const bool shared =
      http_.net && cluster_.net && !http.cert_file.empty() && http.cert_file == cluster.cert_file;
  const bool renewed = co_await renew(cluster_, std::move(cluster));
  if (shared && !renewed) {
    refuse(http_, Error(Errc::invalid_argument,
                        cat(http.cert_file,
                            " is also the cluster's certificate, which was not reloaded")));
  } else {
    co_await renew(http_, std::move(http));
  }
}

Task<bool> Certificates::renew(Use& use, TlsFiles files) {
  const bool wanted = !files.cert_file.empty();
  if (!wanted && !use.net) co_return true;
  Result<Renewal> renewal =
      Error(Errc::invalid_argument,
            cat("a reload cannot turn TLS ", wanted ? "on" : "off", "; restart the node"));
  if (wanted && use.net) {
    auto job = [current = use.loaded, files] { return prepare_renewal(current, files); };
    renewal = co_await blocking(env_, "tls files", std::move(job));
  }
  if (!renewal) {
    refuse(use, renewal.error());
    co_return false;
  }
  use.net->replace(renewal.value().loaded.context);
  adopt(use, std::move(renewal.value().loaded));
  for (const std::string& why : renewal.value().warnings) warn(use, why);
  co_return true;
}

void Certificates::refuse(const Use& use, const Error& why) {
  // Operator: The new ones [cannot work](operate/security.md#renew-certificates). Fix them and send
  // SIGHUP again.
  NARAD_LOG_ERROR(env_.log, "cannot reload the TLS certificates; keeping the current ones",
                  {"use", use.name}, {"error", why});
}

void Certificates::adopt(Use& use, LoadedTls loaded) {
  use.loaded = std::move(loaded);
  use.listed.clear();
  for (CertificateEnd& end : certificate_ends(*use.loaded.context)) {
    use.listed.push_back({std::move(end.subject), end.expires});
  }
  NARAD_LOG_INFO(env_.log, "TLS certificate loaded", {"use", use.name},
                 {"subject", use.listed.front().subject},
                 {"expires", format_rfc3339(use.listed.front().expires)});
}

void Certificates::warn(const Use& use, const std::string& why) {
  if (why.empty()) return;
  // Operator: The files are in use, but lack a name or have another CA. Check that the peers are
  // prepared for `why`, or correct the files and send SIGHUP.
  NARAD_LOG_WARN(env_.log, "some peers may reject the TLS certificates", {"use", use.name},
                 {"why", why});
}

}  // namespace narad::cli
