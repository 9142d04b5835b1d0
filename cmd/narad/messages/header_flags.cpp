#include "cmd/narad/messages/header_flags.h"

#include "internal/core/model/messages/attributes.h"
#include "pkg/base/quoting.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

Result<client::Header> parse_header_flag(std::string_view flag, bool binary) {
  const auto invalid = [&](std::string_view why) {
    return Error(Errc::invalid_argument,
                 cat("invalid value \"", printable(shortened(flag, 100, "..."), false), "\" for ",
                     binary ? "--binary-header: " : "--header: ", why));
  };
  const std::size_t equals = flag.find('=');
  if (equals == flag.npos || equals == 0) {
    return invalid(binary ? "must be NAME=BASE64" : "must be NAME=VALUE");
  }
  client::Header header{std::string(flag.substr(0, equals)), std::string(flag.substr(equals + 1)),
                        binary};
  if (!binary) {
    if (!is_utf8(header.value)) return invalid("the value is not UTF-8; use --binary-header");
    return header;
  }
  const std::optional<Bytes> bytes = parse_base64(header.value);
  if (!bytes) return invalid("the value is not padded base64");
  header.value = to_text(*bytes);
  return header;
}

}  // namespace

Result<std::vector<client::Header>> parse_header_flags(const HeaderFlags& flags) {
  std::vector<client::Header> headers;
  std::vector<MessageHeader> stored;
  for (const bool binary : {false, true}) {
    for (const std::string& flag : binary ? flags.binary : flags.text) {
      NARAD_TRY(client::Header header, parse_header_flag(flag, binary));
      stored.push_back({header.name, header.value, binary});
      headers.push_back(std::move(header));
    }
  }
  NARAD_TRY(check_headers(stored));
  return headers;
}

}  // namespace narad::cli
