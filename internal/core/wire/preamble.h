#pragma once
// The preamble: the handshake messages with which two nodes authenticate a new connection on the
// cluster port. Pure: encoding, decoding and the HMAC proofs. See docs/internals/peer-protocol.md.
//
//   caller                          called
//   hello  ------------------------>
//          <------------------------  hello       fresh nonces on both sides
//   proof  ------------------------>
//          <------------------------  proof       then HTTP/1.1 or call frames
//
// Either side may send a refusal instead of any message: a code, and a text for the other side's
// operator. Every message starts with the magic "NRDP", u16 version, u8 kind, u8 0 and u16 body
// length. That header and the refusal format never change, so that even incompatible releases can
// report why they refuse each other.
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/bytes.h"
#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::uint16_t kPreambleVersion = 1;
inline constexpr std::size_t kPreambleHeaderBytes = 10;
inline constexpr std::size_t kPreambleBodyMax = 1024;
inline constexpr std::size_t kNodeIdBytesMax = 255;
inline constexpr std::size_t kRefusalTextMax = 600;
inline constexpr std::size_t kFormerClustersMax = 64;

using Nonce = std::array<std::byte, 32>;
using Proof = std::array<std::byte, 32>;

enum class PreambleKind : std::uint8_t { hello = 1, proof = 2, refusal = 3 };

struct PreambleHeader {
  std::uint16_t version = kPreambleVersion;
  std::uint8_t kind = 0;  // PreambleKind, or one of a later release
  std::uint16_t body_bytes = 0;
};

// Body: u8 lane, u64 cluster id, u64 replica id, 32-byte nonce, u8 length and node id. A node of a
// recovered cluster adds a u8 count and that many u64 ids of former clusters. Any further bytes are
// from a later release and are ignored.
struct Hello {
  std::uint8_t lane = 0;
  std::uint64_t cluster_id = 0;  // 0: none yet
  std::uint64_t replica_id = 0;  // 0: none yet
  Nonce nonce{};
  std::string node_id;
  std::vector<std::uint64_t> former_clusters = {};  // oldest first
  friend bool operator==(const Hello&, const Hello&) = default;
};

// u8 code, u16 length and text.
enum class RefusalCode : std::uint8_t {
  version = 1,    // incompatible protocol versions
  malformed = 2,  // not a message of this protocol
  cluster = 3,    // different cluster ids
  node_id = 4,    // both ends have the same node id, or the called node is not the expected one
  replica = 5,    // not the replica id configured for that node
  proof = 6,      // different cluster secrets
  lane = 7,       // the lane is unknown, or not open to this node yet
  crowded = 8,    // too many connections
};
struct Refusal {
  RefusalCode code = RefusalCode::malformed;
  std::string text;  // UTF-8, no control characters
  friend bool operator==(const Refusal&, const Refusal&) = default;
};
std::string_view to_string(RefusalCode code);

// Each returns a complete message. A refusal text above kRefusalTextMax is truncated, and only
// the last kFormerClustersMax former clusters are sent.
// REQUIRES: node_id has 1 to kNodeIdBytesMax bytes.
Bytes encode(const Hello& hello);
Bytes encode(const Proof& proof);
Bytes encode(const Refusal& refusal);

// Returns invalid_argument if the bytes are not a preamble, or announce a body above
// kPreambleBodyMax. Accepts any version and kind; the caller must check them. REQUIRES:
// kPreambleHeaderBytes bytes.
Result<PreambleHeader> decode_preamble_header(ByteView bytes);
// Decode a body, or return invalid_argument. The node id must be UTF-8 without control characters.
Result<Hello> decode_hello(ByteView body);
Result<Proof> decode_proof(ByteView body);
// Never fails. Unprintable bytes are replaced, and missing parts are left empty.
Refusal decode_refusal(ByteView body);

enum class ProofRole : std::uint8_t { caller = 'C', called = 'S' };

// Returns HMAC-SHA256(secret, "narad-1" ‖ role ‖ caller's hello ‖ called node's hello). Both hellos
// are complete messages, so the proof covers both nonces, both sets of node, replica and cluster
// ids, the versions and the lane.
Proof prove(std::string_view secret, ProofRole role, ByteView caller_hello, ByteView called_hello);
// Compares in constant time.
bool same_proof(const Proof& a, const Proof& b);

}  // namespace narad::wire
