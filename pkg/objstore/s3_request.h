#pragma once
// Builds the signed HTTP request for one attempt at an S3 call. Does no I/O.
#include <optional>
#include <string>

#include "pkg/http/client.h"
#include "pkg/objstore/location.h"
#include "pkg/objstore/sigv4.h"
#include "pkg/objstore/store.h"

namespace narad::objstore {

struct S3Call {
  http::Method method = http::Method::get;
  std::string key = {};  // relative to the target's prefix; empty for a call on the bucket
  sigv4::Pairs query = {};
  std::optional<ByteRange> range = {};
  std::optional<Content> content = {};
  std::string content_md5 = {};  // of `content`
};

// The request shares the call's content, and may be sent twice.
http::ClientRequest signed_request(const S3Call& call, const S3Target& target,
                                   const Credentials& credentials, UnixMillis now);

}  // namespace narad::objstore
