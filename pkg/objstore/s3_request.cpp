#include "pkg/objstore/s3_request.h"

#include "pkg/base/text.h"

namespace narad::objstore {

http::ClientRequest signed_request(const S3Call& call, const S3Target& target,
                                   const Credentials& credentials, UnixMillis now) {
  const sigv4::Scope scope{sigv4::format_timestamp(now), target.region, "s3"};
  sigv4::Request parts;
  parts.method = http::to_string(call.method);
  parts.path = target.bucket_path;
  if (!call.key.empty()) parts.path += sigv4::encode_path(cat('/', target.prefix, call.key));
  if (parts.path.empty()) parts.path = "/";
  parts.query = call.query;
  parts.payload_hash = to_hex(call.content ? call.content->sha256 : sha256({}));
  parts.headers = {{"x-amz-content-sha256", parts.payload_hash}, {"x-amz-date", scope.timestamp}};
  if (!credentials.session_token.empty()) {
    parts.headers.emplace_back("x-amz-security-token", credentials.session_token);
  }
  if (!call.content_md5.empty()) parts.headers.emplace_back("Content-MD5", call.content_md5);
  if (call.content && !target.encryption.empty())
    parts.headers.emplace_back("x-amz-server-side-encryption", target.encryption);
  if (call.content && !target.kms_key_id.empty())
    parts.headers.emplace_back("x-amz-server-side-encryption-aws-kms-key-id", target.kms_key_id);
  if (call.range) {
    parts.headers.emplace_back(
        "Range", cat("bytes=", call.range->at, '-', call.range->at + call.range->bytes - 1));
  }

  http::ClientRequest request(call.method, parts.path);
  if (!call.query.empty()) request.target += cat('?', sigv4::canonical_query(call.query));
  for (const auto& [name, value] : parts.headers) request.headers.add(name, value);
  request.host = target.authority;
  parts.headers.emplace_back("Host", request.host);
  request.headers.add("Authorization", sigv4::authorization(parts, scope, credentials));
  if (call.content) request.shared_body = call.content->bytes;
  request.repeatable = true;
  return request;
}

}  // namespace narad::objstore
