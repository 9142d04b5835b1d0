#pragma once
// Internal: a chunked body (RFC 9112, 7.1) through Beast's parser, for requests and responses
// alike. Pure; include in .cpp files only (Beast is heavy).
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <string_view>

#include "pkg/http/ascii.h"

namespace narad::http {

enum class Chunks { need_more, done, too_large, bare_line_end, malformed };

// Gives `input` to `parser`, and says in `used` how many bytes of it were eaten. After need_more
// the next `input` begins with what was left over.
// REQUIRES: the parser has read a head that announces a chunked body.
template <bool IsRequest>
Chunks put_chunks(boost::beast::http::basic_parser<IsRequest>& parser, std::string_view input,
                  std::size_t& used) {
  using boost::beast::http::error;
  constexpr std::string_view kShortestEnd = "0\r\n\r\n";
  used = 0;
  while (!parser.is_done()) {
    // Beast 1.81 asserts that it is not shown less than this of a last chunk twice. It eats the
    // last chunk in one piece, so fewer bytes end no body and may as well wait.
    const bool early = input.size() < kShortestEnd.size() && input.starts_with('0');
    if (input.empty() || (early && !has_bare_line_end(input))) return Chunks::need_more;
    boost::beast::error_code ec;
    const std::size_t n = parser.put(boost::asio::const_buffer(input.data(), input.size()), ec);
    input.remove_prefix(n);
    used += n;
    // What is left over is the beginning of a line (chunk data is always eaten). Beast waits for
    // CR LF however many bare ends of line it has seen.
    if (ec == error::need_more)
      return has_bare_line_end(input) ? Chunks::bare_line_end : Chunks::need_more;
    if (ec) return ec == error::body_limit ? Chunks::too_large : Chunks::malformed;
  }
  return Chunks::done;
}

}  // namespace narad::http
