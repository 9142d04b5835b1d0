#pragma once
// Parses a chunked request or response body (RFC 9112, section 7.1) with Beast. Internal to this
// directory. Include it only in .cpp files, because Beast is slow to compile.
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <string_view>

#include "pkg/http/ascii.h"

namespace narad::http {

enum class Chunks { need_more, done, too_large, bare_line_end, malformed };

// Feeds `input` to `parser` and sets `used` to the number of bytes consumed. After need_more, the
// next `input` must begin with the unconsumed bytes. REQUIRES: the parser has read a head that
// announces a chunked body.
template <bool IsRequest>
Chunks put_chunks(boost::beast::http::basic_parser<IsRequest>& parser, std::string_view input,
                  std::size_t& used) {
  using boost::beast::http::error;
  constexpr std::string_view kShortestEnd = "0\r\n\r\n";
  used = 0;
  while (!parser.is_done()) {
    // Beast 1.81 fails an assertion if it sees a shorter prefix of the last chunk twice. It
    // consumes the last chunk in one piece, so fewer bytes cannot end the body and can wait.
    const bool early = input.size() < kShortestEnd.size() && input.starts_with('0');
    if (input.empty() || (early && !has_bare_line_end(input))) return Chunks::need_more;
    boost::beast::error_code ec;
    const std::size_t n = parser.put(boost::asio::const_buffer(input.data(), input.size()), ec);
    input.remove_prefix(n);
    used += n;
    // Chunk data is always consumed, so the remainder is the start of a line. Beast would keep
    // waiting for CR LF even after a bare CR or LF.
    if (ec == error::need_more)
      return has_bare_line_end(input) ? Chunks::bare_line_end : Chunks::need_more;
    if (ec) return ec == error::body_limit ? Chunks::too_large : Chunks::malformed;
  }
  return Chunks::done;
}

}  // namespace narad::http
