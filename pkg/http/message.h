#pragma once
// The HTTP request and response types that handlers use. They are plain values: cheap to move, with
// no reference to the connection.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/error.h"
#include "pkg/http/router.h"

namespace narad {
struct Endpoint;
}

namespace narad::http {

// Header fields in the order in which they were received or added. Names are case-insensitive.
class Headers {
 public:
  // Appends a field. CR, LF and NUL are dropped, so that no input can split a response. REQUIRES
  // for outgoing messages: `name` is a token.
  void add(std::string_view name, std::string_view value);
  // Returns the value of the first field with that name.
  std::optional<std::string_view> get(std::string_view name) const;
  std::size_t count(std::string_view name) const;
  std::size_t size() const { return fields_.size(); }
  bool empty() const { return fields_.empty(); }
  // Returns the name and value of field `i`.
  std::pair<std::string_view, std::string_view> at(std::size_t i) const;
  void clear();
  void reserve(std::size_t fields, std::size_t bytes);

 private:
  struct Field {
    std::uint32_t begin;  // of the name, in text_; the value follows it
    std::uint32_t name_bytes;
    std::uint32_t value_bytes;
  };
  std::string text_;
  std::vector<Field> fields_;
};

struct Request {
  Method method = Method::other;
  std::string target;  // origin form, still encoded: "/v1/topics/a%20b?limit=1"
  Headers headers;
  std::string body;                      // whole, chunked coding removed
  bool body_too_large = false;           // see RouteOptions::handler_refuses_large; body is empty
  std::shared_ptr<const Endpoint> peer;  // never null in a handler
  // The value passed to Server::serve() with the connection: the peer's authenticated identity.
  std::shared_ptr<const void> context;
  RouteMatch match;  // filled by the admission callback (server.h) with Router
  // A reservation in a memory budget, for a body that the handler has decompressed.
  std::shared_ptr<const void> charge = {};

  std::string_view path() const;   // of target, still encoded
  std::string_view query() const;  // of target, after '?', still encoded; see query.h
};

struct Response {
  int status = 200;
  std::string body;
  // Sent if there is a body, including a body that a HEAD response omits. It must point to a
  // literal; for a computed type, leave it empty and add the header.
  std::string_view content_type = "application/json";
  Headers headers;        // besides Content-Type, Content-Length, Date and Connection
  bool close = false;     // end the connection after this response
  bool no_store = false;  // send "Cache-Control: no-store", without the allocations of `headers`
  // A reservation in a memory budget, released once the response has been written.
  std::shared_ptr<const void> charge = {};
};

// Returns a 2xx JSON response. The caller ends `body` with '\n'.
Response json_response(int status, std::string body);
// Returns a response without a body (202, 204, 304).
Response empty_response(int status);
// Returns {"error":"<message>"} and a newline. Bytes that are not UTF-8 become U+FFFD.
Response error_response(int status, std::string_view message);
// Returns `message` and a newline as text/plain with nosniff. Used for routing and parsing errors.
Response text_response(int status, std::string_view message);

// Returns the reason phrase, such as "Not Found", or "Unknown" for a status without one.
std::string_view reason_phrase(int status);

// Formats a time as the value of a Date header: "Sun, 06 Nov 1994 08:49:37 GMT".
std::string format_date(std::int64_t unix_seconds);

}  // namespace narad::http
