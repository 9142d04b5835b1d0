#include "cmd/narad-bench/nats/wire.h"

#include <algorithm>
#include <array>
#include <stdexcept>

#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

void require_well_formed(bool holds) {
  if (!holds) throw std::runtime_error("a NATS message is malformed");
}

std::size_t size_field(std::string_view text) {
  const auto size = parse_number<std::uint32_t>(text);
  require_well_formed(size.has_value());
  return *size;
}

int status_in(std::string_view headers) {
  constexpr std::string_view kOpening = "NATS/1.0 ";
  if (!headers.starts_with(kOpening)) return 0;
  return parse_number<int>(headers.substr(kOpening.size(), 3)).value_or(0);
}

}  // namespace

std::optional<NatsFrame> parse_nats(std::string_view bytes) {
  const std::size_t line_end = bytes.find("\r\n");
  if (line_end == std::string_view::npos) return std::nullopt;
  const std::string_view line = bytes.substr(0, line_end);
  const std::size_t start = line_end + 2;
  if (line == "PING") return NatsFrame{NatsFrame::Kind::ping, start};
  if (line.starts_with("INFO ")) return NatsFrame{NatsFrame::Kind::other, start};
  const bool has_headers = line.starts_with("HMSG ");
  if (!has_headers && !line.starts_with("MSG ")) throw std::runtime_error(cat("NATS sent: ", line));

  // MSG subject sid [reply] total-bytes, or HMSG subject sid [reply] header-bytes total-bytes.
  std::array<std::string_view, 6> words;
  std::size_t count = 0;
  for (std::size_t at = 0, end = 0; at < line.size(); at = end + 1) {
    end = std::min(line.find(' ', at), line.size());
    if (end == at) continue;
    require_well_formed(count < words.size());
    words[count++] = line.substr(at, end - at);
  }
  const std::size_t required = has_headers ? 5 : 4;
  require_well_formed(count == required || count == required + 1);
  const std::size_t total = size_field(words[count - 1]);
  const std::size_t header_bytes = has_headers ? size_field(words[count - 2]) : 0;
  require_well_formed(header_bytes <= total);
  if (bytes.size() < start + total + 2) return std::nullopt;
  require_well_formed(bytes.substr(start + total, 2) == "\r\n");
  return NatsFrame{.kind = NatsFrame::Kind::message,
                   .size = start + total + 2,
                   .subject = words[1],
                   .reply = count > required ? words[3] : std::string_view(),
                   .body = bytes.substr(start + header_bytes, total - header_bytes),
                   .status = status_in(bytes.substr(start, header_bytes))};
}

bool nats_succeeded(std::string_view body) {
  return body.starts_with('{') && body.find("\"error\":") == std::string_view::npos;
}

std::string nats_greeting(std::string_view inbox) {
  return cat(R"(CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true})",
             "\r\nSUB ", inbox, " 1\r\n");
}

std::string nats_publish(std::string_view subject, std::string_view reply, std::string_view body) {
  return cat("PUB ", subject, " ", reply, " ", body.size(), "\r\n", body, "\r\n");
}

std::string nats_pull(std::string_view inbox, int batch, int wait_ms) {
  return nats_publish(
      "$JS.API.CONSUMER.MSG.NEXT.t.c", inbox,
      cat(R"({"batch":)", batch, R"(,"expires":)", wait_ms * std::int64_t{1'000'000}, "}"));
}

void append_nats_ack(std::string& out, const NatsFrame& message) {
  out.append("PUB ").append(message.reply).append(" 0\r\n\r\n");
}

}  // namespace narad::e2e::peers
