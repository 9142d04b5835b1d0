// The errors of the client (see types.h).
#include <utility>

#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/client/response_json.h"
#include "pkg/client/types.h"
#include "pkg/reasons/from_text.h"
#include "pkg/reasons/reasons.h"

namespace narad::client {
namespace {

Errc code_of(int status) {
  switch (status) {
    case 401:
      return Errc::unauthenticated;
    case 403:
      return Errc::forbidden;
    case 404:
      return Errc::not_found;
    case 409:
      return Errc::conflict;
    case 410:
      return Errc::gone;
    case 413:
      return Errc::too_large;
    case 421:
      return Errc::not_owner;
    case 429:
      return Errc::busy;
    case 502:
    case 504:
      return Errc::unknown_outcome;
    case 503:
      return Errc::unavailable;
    default:
      return status < 500 ? Errc::invalid_argument : Errc::internal;
  }
}

// Returns one short line for a body that is not the broker's JSON, such as a proxy's error page.
std::string summary_of(std::string_view body) {
  constexpr std::size_t kBytesMax = 1000;
  constexpr std::string_view kTitle = "<title>";
  const bool html = body.starts_with('<');
  if (const std::size_t title = body.find(kTitle); html && title != body.npos) {
    body.remove_prefix(title + kTitle.size());
    body = body.substr(0, body.find('<'));
  }
  std::string line;
  bool in_tag = false, gap = false;
  for (const char c : body) {
    in_tag = in_tag || (html && c == '<');
    if (in_tag || static_cast<unsigned char>(c) <= ' ') {
      in_tag = in_tag && c != '>';
      gap = !line.empty();
      continue;
    }
    if (std::exchange(gap, false)) line += ' ';
    line += c;
    if (line.size() > kBytesMax) break;
  }
  return line.empty() ? "<empty body>" : shortened(line, kBytesMax, "...");
}

struct ErrorBody {
  std::string text;
  std::string_view gone{};  // kAlreadyAcked, kLeaseLost or empty
};

ErrorBody read_error_body(std::string_view body) {
  constexpr std::string_view kSpace = " \t\r\n";
  const std::size_t first = body.find_first_not_of(kSpace);
  if (first == std::string_view::npos) return {"<empty body>"};
  body = body.substr(first, body.find_last_not_of(kSpace) - first + 1);
  const auto document = json::Document::parse(std::string(body), kAnswerDepthMax);
  if (!document) return {summary_of(body)};
  const auto member = [&](std::string_view name) {
    return json::get<std::string_view>(document.value().root(), name).value_or("");
  };
  std::string text(member("error"));
  if (text.empty()) return {summary_of(body)};
  if (!member("hint").empty()) text += cat(": ", member("hint"));
  // Other codes would only repeat the message.
  for (const std::string_view code : {kAlreadyAcked, kLeaseLost}) {
    if (member("code") == code) return {cat(text, " (", code, ')'), code};
  }
  return {std::move(text)};
}

}  // namespace

std::string error_text(std::string_view body) { return read_error_body(body).text; }

Error error_of_response(int status, std::string_view reason_list, std::string_view body) {
  const ErrorBody said = read_error_body(body);
  const Error error(code_of(status), cat("http ", status, ": ", said.text));
  if (!said.gone.empty()) return error.with_reason({said.gone});
  return reason_list.empty() ? reasons::from_router_response(error, status, said.text)
                             : reasons::decode(error, reason_list);
}

Error error_of_result(const AckResult& result, AckMode mode) {
  std::string why = result.error;
  if (why.empty())
    why = result.status == 410 ? "the lease has ended" : cat(to_string(mode), " failed");
  if (!result.code.empty()) why += cat(" (", result.code, ')');
  const Error error(code_of(result.status), cat("http ", result.status, ": ", why));
  for (const std::string_view code : {kAlreadyAcked, kLeaseLost}) {
    if (result.code == code) return error.with_reason({code});
  }
  return error;
}

bool may_have_taken_effect(const Error& error) {
  const Errc code = error.code();
  if (error.has(kNoResponse)) return code != Errc::unavailable;
  return code == Errc::unavailable || code == Errc::unknown_outcome || code == Errc::internal ||
         code == Errc::data_loss;
}

std::string_view gone_code(const Error& error) {
  for (const std::string_view code : {kAlreadyAcked, kLeaseLost}) {
    if (error.code() == Errc::gone && error.has({code})) return code;
  }
  return {};
}

std::optional<std::size_t> refused_record(const Error& error) {
  const std::size_t number = error.number_of(reasons::kRecord);
  return number == 0 ? std::nullopt : std::optional(number);
}

Error about_single_record(const Error& error) {
  if (!refused_record(error)) return error;
  constexpr std::string_view kFirst = "record 1: ";
  std::string text = error.text();
  text.erase(std::min(text.find(kFirst), text.size()), kFirst.size());
  return {error.code(), std::move(text)};
}

}  // namespace narad::client
