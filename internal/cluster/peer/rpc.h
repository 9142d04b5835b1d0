#pragma once
// The description of a call between nodes, from which both ends work. A Procedure has the path,
// lanes and deadline, and an Rpc adds the types and encodings of the request and the response.
// Descriptions are constants, and every function here keeps a reference to its description.
// docs/CODING.md shows how to add a call.
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "internal/cluster/peer/party.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/server.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"
#include "pkg/http/message.h"

namespace narad::peer {

struct Procedure {
  http::Method method = http::Method::post;
  std::string_view path = {};  // may have parameters, as in pkg/http/router.h
  Lane lane = Lane::control;
  // A second lane that the server accepts, and that a caller may choose.
  std::optional<Lane> other_lane = {};
  // Replaces the default of Call::otherwise. The server accepts this lane too.
  std::optional<Lane> otherwise = {};
  Nanos deadline{0};  // 0: each caller passes its own
  RouteOptions options = {};
  // The status with which serve() reports every error of the handler. 0: that of the error's code.
  int error_status = 0;

  // Returns the same call with its two lanes exchanged. REQUIRES: other_lane is set.
  constexpr Procedure on_other_lane() const {
    Procedure other = *this;
    std::swap(other.lane, *other.other_lane);
    return other;
  }
  // Returns the call, for a caller that adjusts it before it is sent.
  Call call(std::string body = {}) const;
  // The same for a path with parameters. `values` replace them in order, and `query` follows the
  // path. REQUIRES: there is one value for each parameter, and all are encoded.
  Call call_at(std::initializer_list<std::string_view> values, std::string_view query = {},
               std::string body = {}) const;
};

inline constexpr std::string_view kBinaryBody = "application/octet-stream";
inline constexpr std::string_view kJsonBody = "application/json";

template <class T>
struct Codec {
  std::string (*encode)(const T&) = nullptr;
  Result<T> (*decode)(std::string_view) = nullptr;
  std::string_view content_type = kBinaryBody;  // sent only with a response
};

// A request or response that has no body.
struct Empty {};
inline constexpr Codec<Empty> kEmptyBody{[](const Empty&) { return std::string(); },
                                         [](std::string_view) { return Result<Empty>(Empty()); }};

template <class Request, class Response>
struct Rpc : Procedure {
  Codec<Request> request;
  Codec<Response> response;
};

// ---- calling

// Sends `body` on the procedure's lane, and returns the response with any status. The errors are
// those of Caller. REQUIRES: the procedure has a deadline, or `deadline` is set.
Task<Result<http::Response>> send(Caller& caller, std::string node, const Procedure& procedure,
                                  std::string body = {}, std::optional<Nanos> deadline = {});

// Returns the body of a response with status 200. Any other status becomes the error that
// wire::error_of_refusal() reads from it.
Result<std::string> body_of(Result<http::Response> response);

// Calls the node's handler. The errors are those of send(), body_of() and the decoder.
template <class Request, class Response>
Task<Result<Response>> ask(Caller& caller, std::string node, const Rpc<Request, Response>& rpc,
                           std::type_identity_t<Request> request,
                           std::optional<Nanos> deadline = {}) {
  auto sent = send(caller, std::move(node), rpc, rpc.request.encode(request), deadline);
  NARAD_CO_TRY(const std::string body, body_of(co_await std::move(sent)));
  co_return rpc.response.decode(body);
}

// ---- serving

// Returns a response with status 200. `content_type` must be a literal.
http::Response success_response(std::string body, std::string_view content_type = kBinaryBody);
// Returns the response from which body_of() reads `error`. A `status` of 0 is that of its code.
http::Response refusal_response(const Error& error, int status = 0);

namespace rpc_detail {

template <class T>
inline constexpr bool kIsTask = false;
template <class T>
inline constexpr bool kIsTask<Task<T>> = true;

template <class Handle, class Request>
auto start_handler(const Handle& handle, const Sender& sender, Request request) {
  if constexpr (std::is_invocable_v<const Handle&, Request>) {
    return handle(std::move(request));
  } else {
    return handle(sender, std::move(request));
  }
}

template <class Request, class Response>
http::Response response_of(const Rpc<Request, Response>& rpc,
                           const std::type_identity_t<Result<Response>>& result) {
  if (!result) return refusal_response(result.error(), rpc.error_status);
  return success_response(rpc.response.encode(result.value()), rpc.response.content_type);
}

template <class Request, class Response, class Handle>
Task<http::Response> run_handler(const Rpc<Request, Response>& rpc, Handle handle, Sender sender,
                                 std::string body) {
  Result<Request> request = rpc.request.decode(body);
  if (!request) co_return refusal_response(request.error());
  std::string().swap(body);  // so that a large request is not held twice
  auto started = start_handler(handle, sender, std::move(request).value());
  if constexpr (kIsTask<decltype(started)>) {
    co_return response_of(rpc, co_await std::move(started));
  } else {
    co_return response_of(rpc, std::move(started));
  }
}

}  // namespace rpc_detail

// Adds the route of `rpc`. `handle` takes the request, or the Sender and the request. It returns
// the response or its Result, either directly or from a Task. It is copied for each call, so it
// should hold only pointers and references. REQUIRES: `server` is not listening yet.
template <class Request, class Response, class Handle>
void serve(Server& server, const Rpc<Request, Response>& rpc, Handle handle) {
  server.route(rpc, [&rpc, handle](Sender sender, http::Request request) {
    return rpc_detail::run_handler(rpc, handle, std::move(sender), std::move(request.body));
  });
}

}  // namespace narad::peer
