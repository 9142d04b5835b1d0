#include "internal/frontend/api/request_body.h"

#include <algorithm>
#include <utility>

#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/http/content_coding.h"

namespace narad::api {
namespace {

// A body is decompressed on the loop only if both its sizes are within these limits.
constexpr std::size_t kInlineInputBytesMax = 8 << 10;
constexpr std::uint64_t kInlineOutputBytesMax = 64 << 10;

// Counts the request's body as held until the request is destroyed. As with bodies that arrive
// uncompressed, it must leave its own size free, so that large bodies cannot starve small ones.
bool hold_body(Context& context, http::Request& request) {
  const auto& held = context.decompression.bytes_held;
  const std::uint64_t bytes = request.body.size();
  if (*held + 2 * bytes > context.options.decompressed_bytes_max) return false;
  *held += bytes;
  request.charge = {nullptr, [held, bytes](const void*) { *held -= bytes; }};
  return true;
}

http::Response unsupported_coding() {
  http::Response response = http::error_response(
      415, "unsupported Content-Encoding: send the body as gzip, as zstd or uncompressed");
  response.headers.add("Accept-Encoding", "gzip, zstd");
  return response;
}

Result<std::string> decompress_tightly(http::Coding coding, std::string_view body,
                                       std::uint64_t bytes_max) {
  NARAD_TRY(std::string plain, http::decompress(coding, body, bytes_max));
  plain.shrink_to_fit();  // a single message keeps this buffer until it is committed
  return plain;
}

}  // namespace

bool is_encoded(const http::Request& request) {
  return http::content_coding(request.headers) != http::Coding::identity;
}

Task<std::optional<http::Response>> decode_body(Context& context, http::Request& request,
                                                std::uint64_t bytes_max) {
  const std::optional<http::Coding> coding = http::content_coding(request.headers);
  if (!coding) co_return unsupported_coding();
  const std::size_t sent = request.body.size();
  Result<std::string> plain = Error(Errc::too_large, "too large to decompress on the loop");
  if (sent <= kInlineInputBytesMax) {
    plain = decompress_tightly(*coding, request.body, std::min(bytes_max, kInlineOutputBytesMax));
  }
  if (!plain && plain.error().code() == Errc::too_large) {
    const Mutex::Guard guard = co_await context.decompression.turn.lock();
    auto job = [coding = *coding, body = std::exchange(request.body, {}), bytes_max] {
      return decompress_tightly(coding, body, bytes_max);
    };
    plain = co_await blocking(context.env, "decompress a request", std::move(job));
  }
  if (!plain && plain.error().code() == Errc::too_large) {
    co_return http::error_response(413, cat("request body too large: ", plain.error().text()));
  }
  if (!plain) co_return fail(context.env.log, "decompress", plain.error());
  request.body = std::move(plain.value());
  if (!hold_body(context, request)) {
    co_return fail(context.env.log, "decompress",
                   Error(Errc::unavailable, "too many request bytes in flight, retry later"));
  }
  // The bytes that were sent are charged later. Compression must not raise a user's byte rate.
  const security::Caller& caller = call_of(request).caller;
  if (caller != nullptr && request.body.size() > sent) {
    context.security.rates().charge(caller->username, request.body.size() - sent,
                                    context.env.clock.mono());
  }
  co_return std::nullopt;
}

}  // namespace narad::api
