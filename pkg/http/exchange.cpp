#include "pkg/http/exchange.h"

#include <algorithm>
#include <boost/asio/this_coro.hpp>
#include <boost/system/system_error.hpp>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/http/response_parser.h"

namespace narad::http {
namespace {

constexpr std::size_t kResponseChunkBufferMax = 64 * 1024;
constexpr std::size_t kBodyStep = 64 * 1024;
constexpr std::size_t kBodyStepMax = 1u << 20;  // bounds the time that one resize takes
constexpr std::size_t kReservedMax = 8u << 20;

bool sends_length(Method method) {
  return method == Method::post || method == Method::put || method == Method::patch;
}

std::string_view body_of(const ClientRequest& request) {
  return request.shared_body ? *request.shared_body : request.body;
}

std::string head_of(const Endpoint& to, const ClientRequest& request) {
  std::string head =
      cat(to_string(request.method), ' ', request.target,
          " HTTP/1.1\r\nHost: ", request.host.empty() ? to_string(to) : request.host, "\r\n");
  if (!body_of(request).empty() || sends_length(request.method))
    head += cat("Content-Length: ", body_of(request).size(), "\r\n");
  for (std::size_t i = 0; i < request.headers.size(); ++i) {
    const auto [name, value] = request.headers.at(i);
    head += cat(name, ": ", value, "\r\n");
  }
  head += "\r\n";
  return head;
}

enum class Reading { done, done_and_reusable, lost, failed };

Error malformed(const Endpoint& to) {
  return Error(Errc::data_loss, cat("malformed HTTP response from ", to_string(to)));
}

Error response_too_large(const Endpoint& to, std::uint64_t limit) {
  return Error(Errc::too_large,
               cat("the response from ", to_string(to), " is larger than ", limit, " bytes"));
}

Task<bool> read_sized_body(BufferedStream& wire, std::string& body, std::size_t bytes,
                           std::size_t reserved_max, Exchange& progress) {
  std::size_t filled = std::min(bytes, wire.buffer().data().size());
  body.assign(wire.buffer().data().substr(0, filled));
  wire.buffer().consume(filled);
  // Reserved memory costs nothing until it is written, and saves moving a large body as it grows.
  body.reserve(std::min(bytes, reserved_max));
  while (filled < bytes) {
    if (filled == body.size())
      body.resize(std::min(bytes, std::max(kBodyStep, filled + std::min(filled, kBodyStepMax))));
    auto [ec, n] =
        co_await read_some(wire.stream(), asio::buffer(body.data() + filled, body.size() - filled));
    if (ec) co_return false;
    filled += n;
    ++progress.steps;
  }
  co_return true;
}

Task<Reading> read_chunked_body(BufferedStream& wire, ResponseParser& parser, const Endpoint& to,
                                std::uint64_t limit, Exchange& progress) {
  parser.set_body_limit(limit);
  for (;;) {
    std::size_t used = 0;
    const auto step = parser.feed_chunks(wire.buffer().data(), used);
    wire.buffer().consume(used);
    if (step == ResponseParser::Step::body_done) co_return Reading::done;
    const bool stuck = wire.buffer().full() && !wire.buffer().grow(kResponseChunkBufferMax);
    if (step != ResponseParser::Step::need_more || stuck) {
      progress.error =
          step == ResponseParser::Step::too_large ? response_too_large(to, limit) : malformed(to);
      co_return Reading::failed;
    }
    if (co_await wire.fill()) co_return Reading::lost;
    ++progress.steps;
  }
}

Task<Reading> read_body_to_end(BufferedStream& wire, std::string& body, const Endpoint& to,
                               std::uint64_t limit, Exchange& progress) {
  for (;;) {
    body += wire.buffer().data();
    wire.buffer().consume(wire.buffer().data().size());
    if (body.size() > limit) {
      progress.error = response_too_large(to, limit);
      co_return Reading::failed;
    }
    const error_code ec = co_await wire.fill();
    if (ec == asio::error::eof) co_return Reading::done;
    if (ec) co_return Reading::lost;
    ++progress.steps;
  }
}

// Reads the final response into progress.response, skipping informational (1xx) responses.
Task<Reading> read_response(BufferedStream& wire, const ClientOptions& options, const Endpoint& to,
                            const ClientRequest& request, Exchange& progress) {
  for (;;) {
    ResponseParser parser(options.header_bytes_max, request.method == Method::head);
    for (;;) {
      std::size_t used = 0;
      const auto step = parser.feed_head(wire.buffer().data(), used);
      wire.buffer().consume(used);
      if (step == ResponseParser::Step::head_done) break;
      if (step != ResponseParser::Step::need_more) {
        progress.error = step == ResponseParser::Step::too_large
                             ? response_too_large(to, options.header_bytes_max)
                             : malformed(to);
        co_return Reading::failed;
      }
      if (wire.buffer().full()) wire.buffer().grow(options.header_bytes_max + ReadBuffer::kUsual);
      if (co_await wire.fill()) co_return Reading::lost;
      progress.answered = true;
      if (progress.answering) progress.answering->notify_all();
    }
    ClientResponse& response = parser.response();
    if (response.status / 100 == 1) continue;
    Reading reading = Reading::done;
    if (!parser.is_done()) {
      const std::uint64_t limit = request.response_bytes_max.value_or(options.body_bytes_max);
      if (parser.chunked()) {
        reading = co_await read_chunked_body(wire, parser, to, limit, progress);
      } else if (parser.content_length()) {
        const std::uint64_t bytes = *parser.content_length();
        if (bytes > limit) {
          progress.error = response_too_large(to, limit);
          co_return Reading::failed;
        }
        const bool whole =
            co_await read_sized_body(wire, response.body, static_cast<std::size_t>(bytes),
                                     request.response_bytes_max.value_or(kReservedMax), progress);
        if (!whole) reading = Reading::lost;
      } else {
        reading = co_await read_body_to_end(wire, response.body, to, limit, progress);
      }
    }
    if (reading != Reading::done) co_return reading;
    progress.response = std::move(response);
    const bool reusable = parser.keep_alive() && wire.buffer().empty();
    co_return reusable ? Reading::done_and_reusable : Reading::done;
  }
}

}  // namespace

bool is_sendable(std::string_view target) {
  return target.starts_with('/') && std::none_of(target.begin(), target.end(), [](char c) {
           return static_cast<unsigned char>(c) <= ' ' || c == 0x7f;
         });
}

Task<void> exchange_on(std::shared_ptr<BufferedStream> wire, ClientOptions options, Endpoint to,
                       std::shared_ptr<const ClientRequest> request,
                       std::shared_ptr<Exchange> exchange) {
  Exchange& progress = *exchange;
  const std::string head = head_of(to, *request);
  const ConstBuffers all = buffers_of(head, body_of(*request));
  auto [write_error, written] = co_await write_some(wire->stream(), all);
  // A write that failed immediately sent nothing, but a cancelled write may have sent some bytes.
  progress.sent = progress.sent || !write_error || write_error == asio::error::operation_aborted;
  if (!progress.sent) progress.write_error = write_error;
  if (!write_error && written < all.bytes()) {
    const std::size_t of_head = std::min(written, head.size());
    std::string_view head_rest = std::string_view(head).substr(of_head);
    std::string_view body_rest = body_of(*request).substr(written - of_head);
    const std::size_t step = request->stall_limit ? kBodyStep : body_rest.size();
    do {
      const std::string_view part = body_rest.substr(0, step);
      write_error =
          co_await write_all(wire->stream(), buffers_of(std::exchange(head_rest, {}), part));
      body_rest.remove_prefix(part.size());
      ++progress.steps;
    } while (!write_error && !body_rest.empty());
  }
  // A server that rejects a large body responds before it has read all of it, so read a response
  // even if the request was only partly written.
  progress.answered = false;
  Reading reading = Reading::lost;
  if (progress.sent) reading = co_await read_response(*wire, options, to, *request, progress);
  progress.reusable = reading == Reading::done_and_reusable && !write_error;
  if (reading != Reading::lost) co_return;
  const auto state = co_await asio::this_coro::cancellation_state;
  if (state.cancelled() != asio::cancellation_type::none)
    throw boost::system::system_error(asio::error::operation_aborted);
}

Error lost_connection(const Endpoint& to, const Exchange& exchange) {
  // Report TLS errors as they are, such as an untrusted certificate or a server without TLS.
  const auto& category = exchange.write_error.category();
  const bool of_tls = exchange.write_error && category != boost::system::system_category() &&
                      category != asio::error::get_misc_category();
  if (of_tls) {
    const Error error(Errc::unavailable, cat(to_string(to), ": ", exchange.write_error.message()));
    const bool rejected =
        tls_failure_of(exchange.write_error) == TlsFailure::peer_certificate_rejected;
    return rejected ? error.with_reason(kCertificateRejected) : error;
  }
  const Error error(exchange.sent ? Errc::unknown_outcome : Errc::unavailable,
                    cat(to_string(to), " closed the connection ",
                        exchange.answered ? "in the middle of its answer" : "without an answer"));
  return exchange.answered ? error : error.with_reason(kClosedWithoutAnswer);
}

}  // namespace narad::http
