#pragma once
// The part of the NATS text protocol that the peers benchmark uses. Nothing here does I/O.
// The stream and its subject are both named "t", and its consumer is named "c".
#include <optional>
#include <string>
#include <string_view>

namespace narad::e2e::peers {

// One protocol message from a server. The views point into the parsed bytes.
struct NatsFrame {
  enum class Kind { message, ping, other };
  Kind kind = Kind::other;
  std::size_t size = 0;  // on the wire
  std::string_view subject{}, reply{}, body{};
  int status = 0;  // from the headers, such as 408 for an expired pull; 0 if there is none
};

// Parses the frame at the start of `bytes`. Returns nullopt if it is incomplete. Throws
// std::runtime_error on -ERR and on a malformed frame.
std::optional<NatsFrame> parse_nats(std::string_view bytes);

// Whether the body of a response to a publish or to a JetStream API call reports success.
bool nats_succeeded(std::string_view body);

inline constexpr std::string_view kNatsPong = "PONG\r\n";
// Returns the first commands of a connection, which subscribe it to `inbox`.
std::string nats_greeting(std::string_view inbox);
std::string nats_publish(std::string_view subject, std::string_view reply, std::string_view body);
// Asks the consumer for `batch` messages. If fewer arrive within `wait_ms`, status 408 follows
// them.
std::string nats_pull(std::string_view inbox, int batch, int wait_ms);
// Appends the ack of a delivered message. The server does not confirm it.
void append_nats_ack(std::string& out, const NatsFrame& message);

}  // namespace narad::e2e::peers
