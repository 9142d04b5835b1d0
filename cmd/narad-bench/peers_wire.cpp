#include "cmd/narad-bench/peers_wire.h"

#include <strings.h>

#include <array>
#include <stdexcept>

#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

constexpr std::size_t kNotFound = std::string_view::npos;

// The output function of SplitMix64.
constexpr std::uint64_t mix(std::uint64_t x) {
  x += 0x9e3779b97f4a7c15;
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

// One odd factor for each word of a payload, so that a word costs one multiplication.
constexpr auto kFactors = [] {
  std::array<std::uint64_t, kPayloadBytes / 8> factors{};
  for (std::size_t i = 0; i < factors.size(); ++i) factors[i] = mix(i) | 1;
  return factors;
}();

constexpr auto kBase64Values = [] {
  constexpr std::string_view kDigits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::array<std::uint8_t, 256> values{};
  for (std::uint8_t i = 0; i < 64; ++i) values[static_cast<unsigned char>(kDigits[i])] = i;
  return values;
}();

std::size_t number_in(std::string_view text) {
  const auto number = parse_number<std::size_t>(text);
  if (!number) throw std::runtime_error("a response has a malformed number");
  return *number;
}

std::optional<std::string_view> header_value(std::string_view line, std::string_view prefix) {
  if (line.size() < prefix.size() ||
      ::strncasecmp(line.data(), prefix.data(), prefix.size()) != 0) {
    return std::nullopt;
  }
  return line.substr(prefix.size());
}

void append_number(std::string& out, std::uint64_t number) {
  char digits[20];
  out.append(digits, std::to_chars(digits, digits + sizeof digits, number).ptr);
}

std::size_t read_binary(std::string_view body, Ledger& ledger, std::string& handles) {
  ByteReader reader(as_bytes(body.substr(4)));
  const std::uint32_t count = reader.u32();
  for (std::uint32_t i = 0; i < count; ++i) {
    handles += handles.empty() ? "\"" : ",\"";
    append_number(handles, reader.u32());
    handles += ':';
    append_number(handles, reader.u64());
    handles += ':';
    append_number(handles, reader.u64());
    handles += '"';
    reader.bytes(12);  // the timestamp and the delivery count
    const std::uint32_t key_bytes = reader.u32();
    const std::uint32_t value_bytes = reader.u32();
    reader.bytes(key_bytes);
    const ByteView value = reader.bytes(value_bytes);
    if (!reader.ok()) break;
    ledger.receive(as_chars(value));
  }
  if (!reader.ok() || reader.remaining() != 0) {
    throw std::runtime_error("a binary consume response has the wrong length");
  }
  return count;
}

// Returns the string that follows `opening` in `rest`, and removes everything up to its end.
std::optional<std::string_view> take_string(std::string_view& rest, std::string_view opening) {
  const std::size_t at = rest.find(opening);
  if (at == kNotFound) return std::nullopt;
  const std::size_t start = at + opening.size();
  const std::size_t end = rest.find('"', start);
  if (end == kNotFound) return std::nullopt;
  const std::string_view value = rest.substr(start, end - start);
  rest.remove_prefix(end + 1);
  return value;
}

// Unlike parse_base64, this does not allocate. The ledger detects a wrong digit.
void receive_base64(std::string_view text, Ledger& ledger) {
  constexpr std::size_t kGroups = (kPayloadBytes + 2) / 3;
  if (text.size() != kGroups * 4 || !text.ends_with("==")) {
    throw std::runtime_error("a payload has the wrong size");
  }
  char payload[kGroups * 3];
  const auto digit = [&](std::size_t at) -> std::uint32_t {
    return kBase64Values[static_cast<unsigned char>(text[at])];
  };
  for (std::size_t i = 0; i < kGroups; ++i) {
    const std::uint32_t bits =
        digit(4 * i) << 18 | digit(4 * i + 1) << 12 | digit(4 * i + 2) << 6 | digit(4 * i + 3);
    payload[3 * i] = static_cast<char>(bits >> 16);
    payload[3 * i + 1] = static_cast<char>(bits >> 8);
    payload[3 * i + 2] = static_cast<char>(bits);
  }
  ledger.receive({payload, kPayloadBytes});
}

std::size_t read_json(std::string_view body, Ledger& ledger, std::string& handles) {
  std::size_t count = 0;
  while (const auto payload = take_string(body, "\"payload\":\"")) {
    receive_base64(*payload, ledger);
    const auto handle = take_string(body, "\"receipt_handle\":\"");
    if (!handle) throw std::runtime_error("a message has no receipt handle");
    handles.append(handles.empty() ? "\"" : ",\"").append(*handle) += '"';
    ++count;
  }
  return count;
}

}  // namespace

void write_payload(std::uint64_t number, char* to) {
  std::memcpy(to, &number, 8);
  const std::uint64_t seed = mix(number);
  for (std::size_t i = 1; i < kFactors.size(); ++i) {
    const std::uint64_t word = seed * kFactors[i];
    std::memcpy(to + 8 * i, &word, 8);
  }
}

void Ledger::receive(std::string_view payload) {
  if (payload.size() != kPayloadBytes) throw std::runtime_error("a payload has the wrong size");
  const auto number = load_le<std::uint64_t>(as_bytes(payload).data());
  if (number >= issued_) throw std::runtime_error(cat("message ", number, " was never sent"));
  char expected[kPayloadBytes];
  write_payload(number, expected);
  if (payload != std::string_view(expected, kPayloadBytes)) {
    throw std::runtime_error(cat("message ", number, " is damaged"));
  }
  if (number >= seen_.size()) seen_.resize(2 * issued_);
  if (seen_[number]) throw std::runtime_error(cat("message ", number, " came back twice"));
  seen_[number] = true;
  ++received_;
  if (on_receive) on_receive(number);
}

void Ledger::require_complete() const {
  if (received_ == issued_) return;
  std::uint64_t first = 0;
  while (first < seen_.size() && seen_[first]) ++first;
  throw std::runtime_error(
      cat("message ", first, " is missing; ", received_, " of ", issued_, " came back"));
}

std::optional<HttpResponse> parse_http(std::string_view bytes) {
  HttpResponse response;
  std::size_t body_bytes = 0;
  for (std::size_t at = 0, end = 0; (end = bytes.find('\n', at)) != kNotFound; at = end + 1) {
    const std::string_view line = bytes.substr(at, end - at - 1);
    if (at == 0) {
      if (!line.starts_with("HTTP/1.1 ")) throw std::runtime_error("a response is not HTTP/1.1");
      response.status = static_cast<int>(number_in(line.substr(9, 3)));
    } else if (line.empty()) {
      if (bytes.size() - (end + 1) < body_bytes) break;
      response.body = bytes.substr(end + 1, body_bytes);
      return response;
    } else if (const auto length = header_value(line, "content-length: ")) {
      body_bytes = number_in(*length);
    } else if (const auto acked = header_value(line, "x-narad-acked: ")) {
      response.acked = number_in(*acked);
    }
  }
  return std::nullopt;
}

std::size_t read_messages(std::string_view body, Ledger& ledger, std::string& handles) {
  return body.starts_with("NRC1") ? read_binary(body, ledger, handles)
                                  : read_json(body, ledger, handles);
}

std::size_t parse_resp(std::string_view bytes, std::vector<std::string_view>& strings) {
  std::size_t at = 0;
  for (std::size_t pending = 1; pending > 0; --pending) {
    const std::size_t end = bytes.find("\r\n", at);
    if (end == kNotFound) return 0;
    const char type = bytes[at];
    if (type != '*' && type != '$') {
      throw std::runtime_error(cat("Redis replied: ", bytes.substr(at, end - at)));
    }
    const std::size_t length = number_in(bytes.substr(at + 1, end - at - 1));
    at = end + 2;
    if (type == '*') {
      pending += length;
      continue;
    }
    if (bytes.size() - at < 2 || bytes.size() - at - 2 < length) return 0;
    strings.push_back(bytes.substr(at, length));
    at += length + 2;
  }
  return at;
}

}  // namespace narad::e2e::peers
