#include "pkg/objstore/sim/server.h"

#include "pkg/async/stream_io.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/http/query.h"
#include "pkg/objstore/keys.h"
#include "pkg/objstore/sha256.h"
#include "pkg/objstore/sim/protocol.h"

namespace narad::objstore::sim {
namespace {

constexpr std::uint64_t kObjectBytesMax = std::uint64_t{2} << 30;

http::ServerOptions server_options() {
  http::ServerOptions options;
  options.read_timeout = std::chrono::hours(1);
  options.write_timeout = std::chrono::hours(1);
  options.buffered_bytes_max = 4 * kObjectBytesMax;
  return options;
}

http::Admission admit_any(http::Request&) {
  http::Admission admission;
  admission.body_bytes_max = kObjectBytesMax;
  return admission;
}

// Closes the connection, and returns a response that is therefore never sent.
http::Response hang_up(Stream& stream) {
  stream.close();
  return http::empty_response(500);
}

void count(Requests& requests, http::Method method, const Address& address) {
  if (method == http::Method::put) ++requests.put;
  if (method == http::Method::head) ++requests.head;
  if (method == http::Method::delete_) ++requests.remove;
  if (method == http::Method::get) ++(address.key.empty() ? requests.list : requests.get);
}

Nanos draw_delay(narad::sim::Rng& rng, Nanos most) {
  return Nanos(rng.range(0, static_cast<std::uint64_t>(most.count())));
}

}  // namespace

Server::Server(Env& env, Bucket& bucket, std::unique_ptr<Listener> listener)
    : env_(env),
      bucket_(bucket),
      rng_(env.random.next()),
      listener_(std::move(listener)),
      http_(env, server_options(), admit_any,
            [this](http::Request&& request) { return handle(std::move(request)); }),
      tasks_(env) {
  tasks_.spawn("accept", accept_connections());
}

Task<void> Server::stop() {
  co_await tasks_.stop();
  co_await http_.stop(Nanos(0));
}

Task<void> Server::accept_connections() {
  for (;;) {
    std::unique_ptr<Stream> stream = co_await accept(*listener_);
    ++bucket_.connections;
    // Each request carries its stream, so that a fault can close it. The stream outlives the
    // handler.
    auto context = std::make_shared<Stream*>(stream.get());
    http_.serve(std::move(stream), std::move(context));
  }
}

std::optional<http::Response> Server::injected_error(const http::Request& request) {
  const Faults& faults = bucket_.faults;
  if (faults.denied || (faults.keeps && request.method == http::Method::delete_))
    return s3_error(403, "AccessDenied");
  if (rng_.chance(faults.internal_error)) return s3_error(500, "InternalError");
  if (rng_.chance(faults.slow_down)) return s3_error(503, "SlowDown");
  if (request.method == http::Method::head || !rng_.chance(faults.error_under_200))
    return std::nullopt;
  http::Response response = s3_error(200, "SlowDown");
  if (rng_.chance(kAlways / 2)) response.body.resize(rng_.range(1, response.body.size() - 1));
  return response;
}

Task<http::Response> Server::handle(http::Request request) {
  Stream& stream = **static_cast<Stream* const*>(request.context.get());
  const Address address = address_of(request, bucket_);
  count(bucket_.requests, request.method, address);
  if (bucket_.faults.down) co_return hang_up(stream);
  if (auto refusal = authenticate(request, bucket_, env_.clock.wall_millis()))
    co_return std::move(*refusal);
  if (rng_.chance(bucket_.faults.slow)) {
    const Nanos delay = draw_delay(rng_, bucket_.faults.slow_max);
    co_await sleep_for(env_, delay);
  }
  if (auto error = injected_error(request)) co_return std::move(*error);
  if (address.bucket != bucket_.name) co_return s3_error(404, "NoSuchBucket");
  if (address.key.empty()) {
    if (request.method != http::Method::get) co_return s3_error(501, "NotImplemented");
    const http::Query query(request.query());
    if (query.first("lifecycle")) co_return get_lifecycle(bucket_);
    ++bucket_.listings[query.first("prefix").value_or("")];
    const std::size_t keys_max =
        rng_.chance(bucket_.faults.short_page) ? rng_.below(3) : kPageObjectsMax;
    co_return list_objects(request, bucket_, keys_max);
  }
  if (request.method == http::Method::put) co_return handle_put(request, address.key, stream);
  if (request.method == http::Method::get || request.method == http::Method::head) {
    co_return co_await handle_get(request, address.key, stream);
  }
  if (request.method != http::Method::delete_) co_return s3_error(501, "NotImplemented");
  bucket_.objects.erase(address.key);  // Proof: the client has asked for it.
  co_return rng_.chance(bucket_.faults.lost_answer) ? hang_up(stream) : http::empty_response(204);
}

http::Response Server::handle_put(http::Request& request, std::string key, Stream& stream) {
  if (request.headers.get("Content-MD5") != content_md5(as_bytes(request.body)))
    return s3_error(400, "InvalidRequest");  // as with Object Lock
  if (request.peer->host == bucket_.faults.read_only_host) return s3_error(403, "AccessDenied");
  if (bucket_.faults.full) return s3_error(507, "InsufficientCapacity");
  Writes& writes = bucket_.writes[key];
  const bool too_soon = writes.versions > 0 && env_.clock.mono() >= writes.last_at &&
                        env_.clock.mono() < writes.last_at + bucket_.write_interval;
  if (too_soon || (writes.versions >= bucket_.versions_max && bucket_.objects.contains(key))) {
    ++writes.refused;
    return too_soon ? s3_error(429, "TooManyRequests") : s3_error(400, "MaxVersionsExceeded");
  }
  ++writes.versions;
  writes.last_at = env_.clock.mono();
  if (rng_.chance(bucket_.faults.late_put)) {
    const Nanos delay = draw_delay(rng_, bucket_.faults.late_max);
    tasks_.spawn("late put", put_later(std::move(key), std::move(request.body), delay));
    return hang_up(stream);
  }
  bucket_.objects[key] = std::move(request.body);
  return rng_.chance(bucket_.faults.lost_answer) ? hang_up(stream) : http::empty_response(200);
}

Task<void> Server::put_later(std::string key, std::string bytes, Nanos delay) {
  co_await sleep_for(env_, delay);
  bucket_.objects[key] = std::move(bytes);
}

Task<http::Response> Server::handle_get(const http::Request& request, std::string key,
                                        Stream& stream) {
  const auto found = bucket_.objects.find(key);
  if (found == bucket_.objects.end()) co_return s3_error(404, "NoSuchKey");
  const std::string_view range = request.headers.get("Range").value_or("");
  http::Response response = get_object(found->second, range);
  if (bucket_.archived.contains(key)) {
    if (request.method == http::Method::get) co_return s3_error(403, "InvalidObjectState");
    response.headers.add("x-amz-storage-class", bucket_.archive_class);
  }
  if (!bucket_.expiration.empty()) response.headers.add("x-amz-expiration", bucket_.expiration);
  if (response.status != 206) co_return response;
  if (bucket_.ranges_with_200) response.status = 200;
  if (rng_.chance(bucket_.faults.wrong_range)) {
    const std::size_t first = range.starts_with("bytes=0-") ? 1 : 0;
    const bool shifted = first < found->second.size() && rng_.chance(kAlways / 2);
    co_return get_object(
        found->second, shifted ? cat("bytes=", first, '-', first + response.body.size() - 1) : "");
  }
  if (rng_.chance(bucket_.faults.corrupt_body)) {
    const std::size_t at = rng_.below(response.body.size());
    response.body[at] ^= 1;
  }
  if (!rng_.chance(bucket_.faults.truncated_body)) co_return response;
  const std::string head =
      cat("HTTP/1.1 206 Partial Content\r\nContent-Length: ", response.body.size(),
          "\r\nContent-Range: ", *response.headers.get("Content-Range"), "\r\n\r\n");
  response.body.resize(rng_.below(response.body.size()));
  if (rng_.chance(kAlways / 2)) co_return response;
  (void)co_await write_all(stream, buffers_of(head, response.body));
  co_return hang_up(stream);
}

void serve_on(narad::sim::Machine& machine, Bucket& bucket) {
  machine.boot([&bucket](Env& env) {
    auto listener = env.net.listen(Endpoint{"", 80});
    NARAD_ASSERT(listener.has_value());
    return std::make_shared<Server>(env, bucket, std::move(listener.value()));
  });
}

}  // namespace narad::objstore::sim
