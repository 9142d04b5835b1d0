#pragma once
// RequestParser parses the head and any chunked body of one request. It extends Beast's parser with
// stricter rules for message framing, and does no I/O. Internal to this directory. Include it only
// in .cpp files, because Beast is slow to compile.
#include <boost/beast/http/basic_parser.hpp>

#include "pkg/http/message.h"

namespace narad::http {

class RequestParser final : public boost::beast::http::basic_parser<true> {
 public:
  enum class Step {
    need_more,  // feed the unconsumed bytes again, followed by more input
    head_done,  // request() is complete except for its body
    body_done,  // feed() after head_done, for chunked bodies only
    too_large,  // the chunked body exceeds its limit
    refused     // see refusal(); the connection must be closed
  };

  explicit RequestParser(std::size_t header_bytes_max);

  // Parses `input` and sets `used` to the number of bytes consumed. Until head_done, `input` must
  // begin with the bytes that the previous call did not consume.
  Step feed_head(std::string_view input, std::size_t& used);
  // REQUIRES: head_done and has_chunked_body().
  Step feed_chunks(std::string_view input, std::size_t& used);
  void set_body_limit(std::uint64_t bytes) { body_limit(bytes); }

  Request& request() { return request_; }
  bool has_chunked_body() const { return chunked(); }
  std::uint64_t content_bytes() const { return content_length().value_or(0); }
  bool expects_continue() const { return expects_continue_; }
  bool is_http11() const { return http11_; }
  Response refusal() const;

 private:
  using error_code = boost::beast::error_code;
  using string_view = boost::beast::string_view;
  using field = boost::beast::http::field;

  void on_request_impl(boost::beast::http::verb, string_view method, string_view target,
                       int version, error_code& ec) override;
  void on_response_impl(int, string_view, int, error_code&) override {}
  void on_field_impl(field name, string_view name_text, string_view value, error_code& ec) override;
  void on_header_impl(error_code& ec) override;
  void on_body_init_impl(boost::optional<std::uint64_t> const&, error_code&) override {}
  std::size_t on_body_impl(string_view body, error_code&) override;
  void on_chunk_header_impl(std::uint64_t, string_view extensions, error_code& ec) override;
  std::size_t on_chunk_body_impl(std::uint64_t, string_view body, error_code&) override;
  void on_finish_impl(error_code&) override {}

  Step fail(int status, std::string_view why);
  void refuse(int status, std::string_view why, error_code& ec);

  Request request_;
  std::size_t header_bytes_left_;
  bool head_done_ = false;
  bool http11_ = false;
  bool expects_continue_ = false;
  int refusal_status_ = 0;
  std::string_view refusal_why_;  // a literal
};

// Reduces an absolute-form request target to origin form (path and query), in place. Returns false
// if the target is invalid or unsupported.
bool normalize_target(std::string& target);

}  // namespace narad::http
