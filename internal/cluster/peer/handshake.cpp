#include "internal/cluster/peer/handshake.h"

#include <array>
#include <boost/asio/this_coro.hpp>
#include <boost/system/system_error.hpp>

#include "internal/cluster/peer/mismatches.h"
#include "pkg/async/stream_io.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::peer {
namespace {

using wire::PreambleKind;
using wire::Refusal;
using wire::RefusalCode;
using End = Handshake::End;

constexpr std::size_t kLingerBytes = 64 * 1024;

// One received message, header and body together.
struct Frame {
  wire::PreambleHeader header;
  Bytes bytes;
  ByteView body() const { return ByteView(bytes).subspan(wire::kPreambleHeaderBytes); }
  bool is(PreambleKind kind) const { return header.kind == static_cast<std::uint8_t>(kind); }
};

using Out = std::shared_ptr<Handshake>;

// Records a stream error. A cancellation is rethrown, because a normal return would look like a
// handshake that ended before its timeout.
Task<void> note_lost(error_code ec, Out out) {
  const auto state = co_await asio::this_coro::cancellation_state;
  if (state.cancelled() != asio::cancellation_type::none)
    throw boost::system::system_error(asio::error::operation_aborted);
  if (ec != asio::error::eof) out->lost_by = ec.message();
  if (auto why = explain_tls_failure(ec); why && out->end == End::lost) {
    out->lost_by_tls = true;
    out->why = std::move(*why);
  }
}

Task<bool> send_bytes(StreamHolder stream, Bytes bytes, Out out) {
  const error_code ec = co_await write_all(**stream, buffers_of(as_chars(bytes)));
  if (ec) co_await note_lost(ec, out);
  co_return !ec;
}

Task<bool> read_into(StreamHolder stream, asio::mutable_buffer buffer, Out out) {
  const error_code ec = co_await read_exactly(**stream, buffer);
  if (ec) co_await note_lost(ec, out);
  co_return !ec;
}

// Closes our direction so that what was written arrives: a close with unread input is a reset,
// which may overtake it.
Task<void> linger(StreamHolder stream) {
  (*stream)->shutdown_write();
  std::array<char, 1024> buffer;
  for (std::size_t read = 0; read < kLingerBytes;) {
    auto [ec, n] = co_await read_some(**stream, asio::buffer(buffer));
    if (ec) co_return;
    read += n;
  }
}

Task<void> refuse(StreamHolder stream, Refusal refusal, Out out) {
  out->end = End::refused_by_us;
  out->code = refusal.code;
  out->why = refusal.text;
  if (co_await send_bytes(stream, wire::encode(refusal), out)) co_await linger(stream);
}

// Refuses a peer that speaks another protocol. An HTTP client gets an HTTP response.
Task<void> refuse_foreign(StreamHolder stream, Bytes first, std::string why, Out out) {
  out->end = End::foreign;
  out->why = why + guess_protocol(first);
  if (!looks_like_http_request(first)) {
    if (co_await send_bytes(stream, wire::encode(Refusal{RefusalCode::malformed, why}), out))
      co_await linger(stream);
    co_return;
  }
  constexpr std::string_view kText =
      "this port is for the nodes of the cluster; clients use the HTTP address (http.addr)\n";
  const std::string answer =
      cat("HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: ",
          kText.size(), "\r\nConnection: close\r\n\r\n", kText);
  if (co_await send_bytes(stream, to_bytes(answer), out)) co_await linger(stream);
}

// Returns the next message, which must be of kind `due`. On failure it returns nullopt, records the
// reason in `out`, and sends a refusal where one applies.
Task<std::optional<Frame>> receive(StreamHolder stream, PreambleKind due, Out out) {
  Frame frame;
  frame.bytes.resize(wire::kPreambleHeaderBytes);
  const bool whole = co_await read_into(stream, asio::buffer(frame.bytes), out);
  // An alert is shorter than the header, so it is checked for after a failed read too.
  if (looks_like_tls_alert(frame.bytes)) {
    out->lost_by_tls = true;
    out->why = kOnlyPeerHasTls;
    co_return std::nullopt;
  }
  if (!whole) co_return std::nullopt;
  auto header = wire::decode_preamble_header(frame.bytes);
  if (!header) {
    co_await refuse_foreign(stream, frame.bytes, header.error().text(), out);
    co_return std::nullopt;
  }
  frame.header = header.value();
  frame.bytes.resize(wire::kPreambleHeaderBytes + frame.header.body_bytes);
  if (frame.header.body_bytes > 0) {
    const asio::mutable_buffer rest = asio::buffer(frame.bytes) + wire::kPreambleHeaderBytes;
    if (!co_await read_into(stream, rest, out)) co_return std::nullopt;
  }
  if (frame.is(PreambleKind::refusal)) {
    Refusal refusal = wire::decode_refusal(frame.body());
    out->end = End::refused_by_them;
    out->code = refusal.code;
    out->why = refusal.text;
    co_return std::nullopt;
  }
  if (frame.header.version != wire::kPreambleVersion) {
    co_await refuse(stream, other_version(frame.header.version), out);
    co_return std::nullopt;
  }
  if (!frame.is(due)) {
    co_await refuse(
        stream, Refusal{RefusalCode::malformed, "a handshake message arrived out of turn"}, out);
    co_return std::nullopt;
  }
  co_return frame;
}

wire::Nonce fresh_nonce(Env& env) {
  wire::Nonce nonce;
  for (std::size_t i = 0; i < nonce.size(); i += 8) store_le(nonce.data() + i, env.random.next());
  return nonce;
}

// Decodes and checks the peer's hello, and stores it in out->who and out->lane.
Task<bool> take_hello(StreamHolder stream, Frame frame, const Self* self, std::string meant,
                      Out out) {
  auto hello = wire::decode_hello(frame.body());
  if (!hello) {
    co_await refuse(stream, Refusal{RefusalCode::malformed, hello.error().text()}, out);
    co_return false;
  }
  out->who = sender_of(hello.value());
  auto refusal =
      check_hello(out->self, hello.value(), self->configured_replica(out->who->node_id), meant);
  if (refusal) {
    co_await refuse(stream, std::move(*refusal), out);
    co_return false;
  }
  out->lane = Lane{hello.value().lane};
  co_return true;
}

bool holds_proof(const Frame& frame, const wire::Proof& expected) {
  const auto proof = wire::decode_proof(frame.body());
  return proof && wire::same_proof(proof.value(), expected);
}

Task<bool> take_proof(StreamHolder stream, Frame frame, wire::Proof expected, Out out) {
  if (!holds_proof(frame, expected)) {
    co_await refuse(stream, wrong_proof(out->self, *out->who), out);
    co_return false;
  }
  co_return true;
}

// Ends a handshake in which both proofs were valid. Nodes of different epochs both reach the same
// refusal here, so neither has to send it.
void conclude(const Self& self, Handshake& out) {
  out.end = End::proven;
  auto refusal = check_epoch(out.self, *out.who);
  if (!refusal) return;
  out.end = End::refused_by_us;
  out.code = refusal->code;
  out.why = std::move(refusal->text);
  if (out.who->replaces(out.self.cluster_id)) self.superseded(*out.who);
}

}  // namespace

Task<void> client_handshake(Env& env, StreamHolder stream, HandshakeSide side, Lane lane,
                            std::string meant, Out out) {
  out->self = side.self->identity();
  const Bytes hello = wire::encode(hello_of(out->self, lane, fresh_nonce(env)));
  if (!co_await send_bytes(stream, hello, out)) co_return;
  auto theirs = co_await receive(stream, PreambleKind::hello, out);
  if (!theirs) co_return;
  if (!co_await take_hello(stream, *theirs, side.self, meant, out)) co_return;
  if (out->lane != lane) {
    co_await refuse(
        stream, Refusal{RefusalCode::malformed, "the handshake response names a different lane"},
        out);
    co_return;
  }
  out->step = "before its proof";
  const auto proof = wire::prove(side.secret, wire::ProofRole::caller, hello, theirs->bytes);
  if (!co_await send_bytes(stream, wire::encode(proof), out)) co_return;
  auto answer = co_await receive(stream, PreambleKind::proof, out);
  if (!answer) co_return;
  const auto expected = wire::prove(side.secret, wire::ProofRole::called, hello, theirs->bytes);
  if (!co_await take_proof(stream, *answer, expected, out)) co_return;
  conclude(*side.self, *out);
}

Task<void> server_handshake(Env& env, StreamHolder stream, HandshakeSide side,
                            std::function<bool()> crowded, Out out) {
  out->self = side.self->identity();
  auto theirs = co_await receive(stream, PreambleKind::hello, out);
  if (!theirs) co_return;
  if (!co_await take_hello(stream, *theirs, side.self, "", out)) co_return;
  out->step = "before its proof";
  const Bytes hello = wire::encode(hello_of(out->self, out->lane, fresh_nonce(env)));
  if (!co_await send_bytes(stream, hello, out)) co_return;
  auto answer = co_await receive(stream, PreambleKind::proof, out);
  if (!answer) co_return;
  auto expected = wire::prove(side.secret, wire::ProofRole::caller, theirs->bytes, hello);
  if (!side.previous_secret.empty() && !holds_proof(*answer, expected)) {
    side.secret = side.previous_secret;
    expected = wire::prove(side.secret, wire::ProofRole::caller, theirs->bytes, hello);
  }
  if (!co_await take_proof(stream, *answer, expected, out)) co_return;
  if (crowded()) {
    co_await refuse(stream,
                    Refusal{RefusalCode::crowded,
                            cat(out->self.node_id, " has too many connections from other nodes")},
                    out);
    co_return;
  }
  const auto proof = wire::prove(side.secret, wire::ProofRole::called, theirs->bytes, hello);
  if (!co_await send_bytes(stream, wire::encode(proof), out)) co_return;
  conclude(*side.self, *out);
}

}  // namespace narad::peer
