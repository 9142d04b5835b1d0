#include "internal/frontend/sqs/signature.h"

#include <openssl/crypto.h>

#include <algorithm>

#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/parameters.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/http/query.h"

namespace narad::sqs {
namespace {

namespace sigv4 = objstore::sigv4;

constexpr std::string_view kSignatureScheme = "AWS4-HMAC-SHA256 ";
constexpr std::size_t kSignedHeadersMax = 64;

Error incomplete(std::string_view why) { return fault(Fault::incomplete_signature, cat(why, '.')); }

// Removes the text up to the next `separator` from `rest`, and returns it.
std::string_view take_until(std::string_view& rest, char separator) {
  const std::string_view part = rest.substr(0, rest.find(separator));
  rest.remove_prefix(std::min(part.size() + 1, rest.size()));
  return part;
}

// Returns the value of one of the header's comma-separated parts. `name` ends with '='.
std::string_view authorization_part(std::string_view parts, std::string_view name) {
  while (!parts.empty()) {
    std::string_view part = take_until(parts, ',');
    part.remove_prefix(std::min(part.find_first_not_of(' '), part.size()));
    if (part.starts_with(name)) return part.substr(name.size(), part.find(' ') - name.size());
  }
  return {};
}

// Parses "20130524T000000Z".
std::optional<UnixMillis> parse_amz_date(std::string_view text) {
  using namespace std::chrono;
  if (text.size() != 16 || text[8] != 'T' || text[15] != 'Z') return std::nullopt;
  const auto date = parse_number<unsigned>(text.substr(0, 8));
  const auto time = parse_number<unsigned>(text.substr(9, 6));
  if (!date || !time) return std::nullopt;
  const year_month_day civil(year(static_cast<int>(*date / 10'000)), month(*date / 100 % 100),
                             day(*date % 100));
  if (!civil.ok()) return std::nullopt;
  const auto at =
      sys_days(civil) + hours(*time / 10'000) + minutes(*time / 100 % 100) + seconds(*time % 100);
  return UnixMillis(duration_cast<milliseconds>(at.time_since_epoch()).count());
}

bool lists_header(std::string_view names, std::string_view name) {
  while (!names.empty()) {
    if (http::equal_ignoring_case(take_until(names, ';'), name)) return true;
  }
  return false;
}

Result<void> read_credential(std::string_view credential, Signature& out) {
  out.key_id = take_until(credential, '/');
  const std::string_view date = take_until(credential, '/');
  out.scope.region = take_until(credential, '/');
  out.scope.service = take_until(credential, '/');
  if (credential != "aws4_request" || !is_plain_name(out.scope.region) ||
      !is_plain_name(out.scope.service)) {
    return incomplete("The Credential must have the form KEY/DATE/REGION/sqs/aws4_request");
  }
  if (date != std::string_view(out.scope.timestamp).substr(0, 8)) {
    return fault(Fault::signature_does_not_match,
                 "The Credential must be scoped to the day in X-Amz-Date.");
  }
  return ok();
}

// A part that cannot be decoded is taken as it is, and then fails the comparison.
sigv4::Pairs query_pairs(std::string_view query) {
  const auto decoded = [](std::string_view text) {
    return http::decode_query(text).value_or(std::string(text));
  };
  sigv4::Pairs pairs;
  while (!query.empty()) {
    std::string_view value = take_until(query, '&');
    const std::string_view name = take_until(value, '=');
    if (name != "X-Amz-Signature") pairs.emplace_back(decoded(name), decoded(value));
  }
  return pairs;
}

// The parts of a signature, as the request spells them.
struct SignatureTexts {
  std::string credential, timestamp, signed_headers, value;
  std::optional<std::chrono::seconds> lifetime = {};
};

Result<SignatureTexts> texts_in_url(const http::Query& query) {
  const auto text = [&query](std::string_view name) { return query.first(name).value_or(""); };
  if (cat(text("X-Amz-Algorithm"), ' ') != kSignatureScheme)
    return incomplete("X-Amz-Algorithm must be AWS4-HMAC-SHA256");
  const auto lifetime = parse_number<std::uint32_t>(text("X-Amz-Expires"));
  if (query.count("X-Amz-Expires") > 0 && (!lifetime || *lifetime > kPresignedLifetimeMax.count()))
    return incomplete(cat("X-Amz-Expires must be from 0 to ", kPresignedLifetimeMax.count()));
  return SignatureTexts{text("X-Amz-Credential"), text("X-Amz-Date"), text("X-Amz-SignedHeaders"),
                        text("X-Amz-Signature"),
                        lifetime ? std::chrono::seconds(*lifetime) : kClockSkewMax};
}

Result<SignatureTexts> texts_of(const http::Request& request) {
  std::string_view parts = request.headers.get("Authorization").value_or("");
  if (parts.empty()) {
    const http::Query query(request.query());
    if (query.count("X-Amz-Signature") > 0) return texts_in_url(query);
    return fault(Fault::missing_authentication_token,
                 "The request is not signed with Signature Version 4. Make an access key with "
                 "narad user key add.");
  }
  if (!parts.starts_with(kSignatureScheme)) {
    return incomplete("The Authorization header must have a signature of type AWS4-HMAC-SHA256");
  }
  parts.remove_prefix(kSignatureScheme.size());
  return SignatureTexts{std::string(authorization_part(parts, "Credential=")),
                        std::string(request.headers.get("X-Amz-Date").value_or("")),
                        std::string(authorization_part(parts, "SignedHeaders=")),
                        std::string(authorization_part(parts, "Signature="))};
}

}  // namespace

Result<Signature> read_signature(const http::Request& request) {
  NARAD_TRY(SignatureTexts texts, texts_of(request));
  Signature out;
  out.lifetime = texts.lifetime;
  out.scope.timestamp = std::move(texts.timestamp);
  const std::optional<UnixMillis> signed_at = parse_amz_date(out.scope.timestamp);
  if (!signed_at) return incomplete("X-Amz-Date must have a time such as 20260131T235959Z");
  out.signed_at = *signed_at;
  const auto value = objstore::parse_sha256(texts.value);
  if (!value) return incomplete("The Signature must have 64 lower-case hexadecimal digits");
  out.value = *value;
  out.signed_headers = std::move(texts.signed_headers);
  if (std::cmp_greater_equal(std::ranges::count(out.signed_headers, ';'), kSignedHeadersMax)) {
    return incomplete(cat("SignedHeaders may name at most ", kSignedHeadersMax, " headers"));
  }
  for (const std::string_view name : {"host", "x-amz-date", "x-amz-target"}) {
    const bool is_used = name == "host" || request.headers.get(name);
    if (is_used && !lists_header(out.signed_headers, name))
      return incomplete(cat("SignedHeaders must include ", name));
  }
  NARAD_TRY(read_credential(texts.credential, out));
  return out;
}

Result<void> check_signature_time(const Signature& signature, UnixMillis now) {
  const std::chrono::milliseconds age(now.value() - signature.signed_at.value());
  if (signature.lifetime && age > *signature.lifetime)
    return fault(Fault::signature_does_not_match, "Signature expired: X-Amz-Expires has passed.");
  if (age >= -kClockSkewMax && (signature.lifetime || age <= kClockSkewMax)) return ok();
  return fault(
      Fault::signature_does_not_match,
      cat(age.count() > 0 ? "Signature expired: " : "Signature not yet current: ",
          signature.scope.timestamp, " is more than ", kClockSkewMax.count(),
          " minutes from the node's time, ", sigv4::format_timestamp(now), ". Check both clocks."));
}

Result<void> verify_signature(const http::Request& request, const Signature& signature,
                              const objstore::Sha256& body_hash,
                              const objstore::Sha256& signing_key) {
  sigv4::Request covered{std::string(to_string(request.method)),
                         sigv4::encode_path(request.path()),
                         query_pairs(request.query()),
                         {},
                         objstore::to_hex(body_hash)};
  covered.headers.reserve(request.headers.size());
  for (std::size_t i = 0; i < request.headers.size(); ++i) {
    const auto [name, value] = request.headers.at(i);
    if (lists_header(signature.signed_headers, name)) covered.headers.emplace_back(name, value);
  }
  const objstore::Sha256 expected = sigv4::signature(covered, signature.scope, signing_key);
  if (CRYPTO_memcmp(expected.data(), signature.value.data(), expected.size()) == 0) return ok();
  return fault(Fault::signature_does_not_match,
               "The request signature we calculated does not match the signature you provided. "
               "Check the secret access key and the method, and that no proxy changes the Host "
               "header, the path "
               "or the body.");
}

}  // namespace narad::sqs
