#include "pkg/objstore/location.h"

#include <algorithm>

#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/url.h"
#include "pkg/http/ascii.h"
#include "pkg/objstore/credentials.h"
#include "pkg/objstore/keys.h"

namespace narad::objstore {
namespace {

// Returns whether `text` is not empty, and has only ASCII letters, digits and `others`.
bool is_name_with(std::string_view text, std::string_view others) {
  return !text.empty() && std::ranges::all_of(text, [&](char c) {
    const char lower = to_lower(c);
    return (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') ||
           others.find(c) != std::string_view::npos;
  });
}

bool fits_a_host_name(std::string_view bucket) {
  return bucket.size() <= 63 && is_name_with(bucket, ".-") &&
         std::ranges::all_of(bucket, [](char c) { return c == to_lower(c); });
}

bool is_ip_literal(std::string_view host) {
  return host.find(':') != std::string_view::npos ||
         host.find_first_not_of("0123456789.") == std::string_view::npos;
}

std::string_view without_final_slashes(std::string_view text) {
  while (text.ends_with('/')) text.remove_suffix(1);
  return text;
}

// Sets the target's scheme, host and port. The errors do not quote the URL, which may hold a
// password.
Result<void> parse_endpoint_url(std::string_view url, S3Target& target) {
  const Url parts = split_url(url);
  target.tls = parts.scheme == "https";
  if (!parts.authority || (!target.tls && parts.scheme != "http")) {
    return bad_input("the store's endpoint has no scheme: begin it with https:// or http://");
  }
  if (parts.has_login || !without_final_slashes(parts.rest).empty()) {
    return bad_input(
        "the store's endpoint has a path or a user name: give only the scheme, host and port, "
        "and name the bucket in s3://bucket/prefix");
  }
  target.port =
      parse_number<std::uint16_t>(parts.port.value_or(target.tls ? "443" : "80")).value_or(0);
  if (target.port == 0)
    return bad_input("the port of the store's endpoint must be a number from 1 to 65535");
  if (!is_name_with(parts.host, parts.authority->starts_with('[') ? ":." : ".-_")) {
    return bad_input(
        "the store's endpoint has no valid host: use a name, an IPv4 address, or an IPv6 address "
        "in brackets");
  }
  target.host = parts.host;
  return ok();
}

Result<bool> uses_virtual_host(const Settings& settings, const S3Target& target) {
  const bool dotted = target.bucket.find('.') != std::string::npos;
  if (settings.addressing.empty() || settings.addressing == "auto") {
    return settings.endpoint.empty() && !dotted && fits_a_host_name(target.bucket);
  }
  if (settings.addressing == "path") return false;
  if (settings.addressing != "virtual") {
    return bad_input(cat("the addressing style \"", printable(settings.addressing, false),
                         "\" is unknown: use auto, path or virtual"));
  }
  const auto refuse = [](std::string_view why) {
    return bad_input(
        cat("virtual-host addressing is not possible, because ", why, ": use path addressing"));
  };
  if (!fits_a_host_name(target.bucket)) return refuse("the bucket's name is not a valid host name");
  if (dotted && target.tls)
    return refuse("a wildcard certificate does not match a bucket name with a dot");
  if (is_ip_literal(target.host)) return refuse("the endpoint is an IP address");
  return true;
}

Result<void> check_encryption(const Settings& settings) {
  const bool kms = settings.encryption == "aws:kms" || settings.encryption == "aws:kms:dsse";
  if (!kms && !settings.encryption.empty() && settings.encryption != "AES256") {
    return bad_input(cat("the encryption \"", printable(settings.encryption, false),
                         "\" is unknown: use AES256, aws:kms or aws:kms:dsse"));
  }
  if (settings.kms_key_id.empty()) return ok();
  if (!kms) return bad_input("a KMS key needs the encryption aws:kms or aws:kms:dsse");
  if (is_name_with(settings.kms_key_id, ":/_-.")) return ok();
  return bad_input("the KMS key is not valid: use its id, its ARN or an alias");
}

std::string_view aws_domain_of(std::string_view region) {
  if (region.starts_with("cn-")) return "amazonaws.com.cn";
  return region.starts_with("eusc-") ? "amazonaws.eu" : "amazonaws.com";
}

}  // namespace

Result<HostAndPort> parse_metadata_service(std::string_view url) {
  S3Target parsed;
  if (!parse_endpoint_url(url, parsed) || parsed.tls)
    return bad_input("the metadata service must be http://HOST or http://HOST:PORT");
  return HostAndPort{parsed.host, parsed.port};
}

Result<Location> parse_location(std::string_view store) {
  if (store.starts_with('/')) {
    const std::string_view directory = without_final_slashes(store);
    if (directory.empty() || http::has_control(directory)) {
      return bad_input(
          "the store's directory is / or has a control character: choose another directory");
    }
    return Location{std::string(directory), {}, {}};
  }
  if (!store.starts_with("s3://")) {
    return bad_input(
        "the store must be s3://bucket/prefix or an absolute directory; an http or https URL "
        "belongs in the endpoint");
  }
  const std::string_view rest = without_final_slashes(store.substr(5));
  const std::string_view bucket = rest.substr(0, rest.find('/'));
  if (bucket.size() < 3 || bucket.size() > 255 || !is_name_with(bucket, ".-_")) {
    return bad_input(
        "the store has no valid bucket name: use 3 to 255 letters, digits, dots, hyphens or "
        "underscores after s3://");
  }
  std::string prefix = rest == bucket ? "" : cat(rest.substr(bucket.size() + 1), '/');
  if (prefix.size() > 512 || !is_prefix(prefix)) {
    return bad_input(
        "the store's prefix is not valid: use at most 511 bytes of printable UTF-8, and no part "
        "that is empty, \".\" or \"..\"");
  }
  return Location{{}, std::string(bucket), std::move(prefix)};
}

Result<S3Target> s3_target(const Settings& settings) {
  NARAD_TRY(Location location, parse_location(settings.store));
  if (!location.is_s3()) return bad_input("the store is a directory, and has no S3 endpoint");
  S3Target target;
  target.bucket = std::move(location.bucket);
  target.prefix = std::move(location.prefix);
  NARAD_TRY(check_encryption(settings));
  target.encryption = settings.encryption;
  target.kms_key_id = settings.kms_key_id;
  target.region = settings.region.empty() ? "us-east-1" : settings.region;
  if (!is_name_with(target.region, "-_")) {
    return bad_input(cat("the region \"", printable(target.region, false),
                         "\" is not valid: use a name such as us-east-1"));
  }
  if (settings.endpoint.empty()) {
    target.host = cat("s3.", target.region, '.', aws_domain_of(target.region));
    target.port = 443;
  } else {
    NARAD_TRY(parse_endpoint_url(settings.endpoint, target));
  }
  NARAD_TRY(const bool virtual_host, uses_virtual_host(settings, target));
  if (virtual_host) {
    target.host = cat(target.bucket, '.', target.host);
  } else {
    target.bucket_path = cat('/', target.bucket);
  }
  target.authority =
      target.host.find(':') == std::string::npos ? target.host : cat('[', target.host, ']');
  if (target.port != (target.tls ? 443 : 80)) target.authority += cat(':', target.port);
  return target;
}

Result<void> validate(const Settings& settings) {
  NARAD_TRY(const Location location, parse_location(settings.store));
  if (!location.is_s3()) return ok();
  NARAD_TRY(s3_target(settings));
  if (!settings.metadata_service.empty()) {
    NARAD_TRY(parse_metadata_service(settings.metadata_service));
    return ok();
  }
  if (!settings.credentials_file.empty()) return ok();
  if (settings.access_key_id.empty() && settings.secret_access_key.empty()) {
    return bad_input(
        "the S3 store has no credentials: set a credentials file, or an access key id and a secret "
        "access key");
  }
  return check_credentials(
      {settings.access_key_id, settings.secret_access_key, settings.session_token});
}

}  // namespace narad::objstore
