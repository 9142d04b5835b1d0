#pragma once
// The payloads of the peers benchmark, the checker that accounts for them, and parsers for the
// responses of Narad and Redis. Nothing here does I/O. A failed check or a malformed response
// throws std::runtime_error.
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace narad::e2e::peers {

inline constexpr std::size_t kPayloadBytes = 256;

// Writes the payload of message `number`: the number, then pseudo-random bytes derived from it.
void write_payload(std::uint64_t number, char* to);

// Numbers the messages of one run, and checks that each comes back exactly once and intact.
class Ledger {
 public:
  // Returns the number of a new message.
  std::uint64_t issue() { return issued_++; }
  std::uint64_t issued() const { return issued_; }
  // Records a payload that was read back. Throws if it is damaged, repeated or was never issued.
  void receive(std::string_view payload);
  // Throws unless every issued message has been received.
  void require_complete() const;

  // If set, it is called with the number of each message that is received.
  std::function<void(std::uint64_t)> on_receive;

 private:
  std::uint64_t issued_ = 0;
  std::uint64_t received_ = 0;
  std::vector<bool> seen_;
};

struct HttpResponse {
  int status = 0;
  std::size_t acked = 0;  // the value of X-Narad-Acked
  std::string_view body;
};
// Parses the response at the start of `bytes`. Returns nullopt if it is incomplete.
std::optional<HttpResponse> parse_http(std::string_view bytes);

// Reads the body of a consume response, either binary or JSON with base64 payloads. Gives each
// payload to `ledger`, and appends the receipt handles to `handles` as JSON strings with commas
// between them. Returns the number of messages.
std::size_t read_messages(std::string_view body, Ledger& ledger, std::string& handles);

// Parses the Redis reply at the start of `bytes`, which must be a bulk string or nested arrays of
// them, and appends the strings to `strings`. Returns the size of the reply, or 0 if it is
// incomplete. Throws on an error reply.
std::size_t parse_resp(std::string_view bytes, std::vector<std::string_view>& strings);

}  // namespace narad::e2e::peers
