#include "pkg/objstore/sim/protocol.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/http/query.h"
#include "pkg/objstore/sigv4.h"

namespace narad::objstore::sim {
namespace {

constexpr std::int64_t kSkewMillisMax = 15 * 60 * 1000;

std::string element(std::string_view name, std::string_view content) {
  return cat('<', name, '>', content, "</", name, '>');
}

http::Response xml_response(int status, std::string_view root) {
  http::Response response;
  response.status = status;
  response.content_type = "application/xml";
  response.body = cat("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n", root);
  return response;
}

// Removes and returns the text before the first `separator`, and removes the separator.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view first = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(first.size() + 1, text.size()));
  return first;
}

// Returns the value that follows `label` in an Authorization header.
std::string_view parameter(std::string_view authorization, std::string_view label) {
  const std::size_t at = authorization.find(label);
  if (at == std::string_view::npos) return {};
  authorization.remove_prefix(at + label.size());
  return take_until(authorization, ',');
}

sigv4::Request signed_parts(const http::Request& request, std::string_view header_names) {
  sigv4::Request parts;
  parts.method = http::to_string(request.method);
  parts.path = sigv4::encode_path(http::decode_path(request.path()).value_or(""));
  const http::Query query(request.query());
  for (const std::string& name : query.names())
    parts.query.emplace_back(name, query.first(name).value_or(""));
  while (!header_names.empty()) {
    const std::string_view name = take_until(header_names, ';');
    parts.headers.emplace_back(name, request.headers.get(name).value_or(""));
  }
  parts.payload_hash = request.headers.get("x-amz-content-sha256").value_or("");
  return parts;
}

bool signs_required_headers(const http::Request& request, std::string_view header_names) {
  const std::string names = cat(';', header_names, ';');
  for (std::size_t i = 0; i < request.headers.size(); ++i) {
    const std::string_view name = request.headers.at(i).first;
    if (name.starts_with("x-amz-") && names.find(cat(';', name, ';')) == std::string::npos)
      return false;
  }
  return names.find(";host;") != std::string::npos;
}

}  // namespace

http::Response s3_error(int status, std::string_view code, std::string_view message) {
  return xml_response(status,
                      element("Error", element("Code", code) + element("Message", message)));
}

std::optional<http::Response> authenticate(const http::Request& request, const Bucket& bucket,
                                           UnixMillis now) {
  const std::string_view authorization = request.headers.get("Authorization").value_or("");
  const std::string_view header_names = parameter(authorization, "SignedHeaders=");
  if (!signs_required_headers(request, header_names)) return s3_error(403, "AccessDenied");
  std::string_view credential = parameter(authorization, "AWS4-HMAC-SHA256 Credential=");
  if (take_until(credential, '/') != bucket.credentials.access_key_id)
    return s3_error(403, "InvalidAccessKeyId");
  if (request.headers.get("x-amz-security-token").value_or("") !=
      bucket.credentials.session_token) {
    return s3_error(400, "ExpiredToken");
  }
  const sigv4::Scope scope{std::string(request.headers.get("x-amz-date").value_or("")),
                           bucket.region, "s3"};
  if (credential != sigv4::credential_scope(scope)) {
    http::Response refusal = s3_error(400, "AuthorizationHeaderMalformed", "The region is wrong.");
    refusal.headers.add("x-amz-bucket-region", bucket.region);
    return refusal;
  }
  // Timestamps sort like the times that they stand for.
  if (scope.timestamp < sigv4::format_timestamp(UnixMillis(now.value() - kSkewMillisMax)) ||
      scope.timestamp > sigv4::format_timestamp(UnixMillis(now.value() + kSkewMillisMax))) {
    return s3_error(403, "RequestTimeTooSkewed");
  }
  const sigv4::Request parts = signed_parts(request, header_names);
  const Sha256 key = sigv4::signing_key(bucket.credentials.secret_access_key, scope);
  if (parse_sha256(parameter(authorization, "Signature=")) != sigv4::signature(parts, scope, key)) {
    return s3_error(403, "SignatureDoesNotMatch");
  }
  if (parts.payload_hash != to_hex(sha256(as_bytes(request.body))))
    return s3_error(400, "XAmzContentSHA256Mismatch");
  return std::nullopt;
}

Address address_of(const http::Request& request, const Bucket& bucket) {
  const std::string path = http::decode_path(request.path().substr(1)).value_or("");
  if (request.headers.get("Host").value_or("").starts_with(bucket.name + '.'))
    return {bucket.name, path};
  std::string_view key = path;
  const std::string_view name = take_until(key, '/');
  return {std::string(name), std::string(key)};
}

http::Response list_objects(const http::Request& request, const Bucket& bucket,
                            std::size_t keys_max) {
  const http::Query query(request.query());
  if (query.first("list-type") != "2" || query.first("encoding-type") != "url")
    return s3_error(501, "NotImplemented");
  const std::string prefix = query.first("prefix").value_or("");
  std::string after = query.first("start-after").value_or("");
  // A token is a mark, so that it is never empty, followed by the last key in base64.
  if (const auto token = query.first("continuation-token")) {
    const auto key = token->starts_with('+') ? parse_base64(token->substr(1)) : std::nullopt;
    if (!key) return s3_error(400, "InvalidArgument");
    after = to_text(*key);
  }
  auto next =
      after < prefix ? bucket.objects.lower_bound(prefix) : bucket.objects.upper_bound(after);
  if (bucket.repeats_start && after > prefix && !query.first("continuation-token"))
    next = bucket.objects.lower_bound(after);
  keys_max = std::min(
      keys_max, parse_number<std::size_t>(query.first("max-keys").value_or("")).value_or(keys_max));
  const auto has_next = [&] {
    return next != bucket.objects.end() && next->first.starts_with(prefix);
  };
  std::string content = element("EncodingType", "url");
  for (std::size_t keys = 0; keys < keys_max && has_next(); ++keys, ++next) {
    after = next->first;
    content += element("Contents", element("Key", sigv4::encode_path(after)) +
                                       element("Size", cat(next->second.size())));
  }
  content += element("IsTruncated", has_next() ? "true" : "false");
  if (has_next()) content += element("NextContinuationToken", '+' + to_base64(as_bytes(after)));
  return xml_response(200, element("ListBucketResult", content));
}

http::Response get_lifecycle(const Bucket& bucket) {
  if (!bucket.lifecycle) return s3_error(403, "AccessDenied");
  if (bucket.lifecycle->empty()) return s3_error(404, "NoSuchLifecycleConfiguration");
  return xml_response(200, element("LifecycleConfiguration", *bucket.lifecycle));
}

http::Response get_object(const std::string& object, std::string_view range) {
  http::Response response;
  response.content_type = "application/octet-stream";
  const bool in_bytes = take_until(range, '=') == "bytes";
  const auto first = parse_number<std::size_t>(take_until(range, '-'));
  const auto last = parse_number<std::size_t>(range);
  if (!in_bytes || !first || !last || *last < *first) {
    response.body = object;
    return response;
  }
  if (*first >= object.size()) return s3_error(416, "InvalidRange");
  const std::size_t end = std::min(*last, object.size() - 1);
  response.status = 206;
  response.body = object.substr(*first, end - *first + 1);
  response.headers.add("Content-Range", cat("bytes ", *first, '-', end, '/', object.size()));
  return response;
}

}  // namespace narad::objstore::sim
