#pragma once
// The files of a mirror, and the bodies of its two calls. No I/O. Integers are little-endian, and a
// string is a varint length and bytes.
//
// A file `<16 hex digits: origin>-<16 hex digits: number>.mirror` is a header, records of that
// origin in the order of their arrival, and then zeros or its end.
//
//   header   u32 magic "NRDM", u32 version 1, string source node,
//            u64 XXH3-64 of the preceding bytes, seeded with the origin
//   record   u64 origin, then a frame of the ingress WAL (ingress/wal_format.h) whose
//            `synced` is 0
//
// Every record begins with the origin, so that a reader finds the next one after damage.
//
//   write    u8 version 1, one or more records of one origin
//   question u8 version 1, u64 origin
//   claim    u8 version 1, varints: end, checkpoint, end of the backlog, number of homes; then for
//            each home: u64 incarnation, varint partition, string topic, varint from, u8 stalled
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "internal/messages/ingress/claim.h"
#include "internal/messages/ingress/wal_format.h"

namespace narad::mirror {

// When a write of at most kZeroedWriteMax bytes extends a file, zeros follow it up to a multiple of
// kZeroStep. The syncs of the next writes then need not wait for the file system's journal.
inline constexpr std::uint64_t kZeroStep = 256u << 10;
inline constexpr std::uint64_t kZeroedWriteMax = 64u << 10;

struct FileName {
  OriginId origin{0};
  std::uint64_t number = 0;
};
std::string file_name(const FileName& name);
std::optional<FileName> parse_file_name(std::string_view name);

Bytes encode_file_header(OriginId origin, std::string_view source);
struct FileHeader {
  std::string source;  // empty if the header is damaged
  std::size_t bytes = 0;
};
// Fails with invalid_argument if a later release wrote the file.
Result<FileHeader> decode_file_header(OriginId origin, ByteView file);

// Passes each intact record and its bytes to `visit`. Returns the number of other bytes before the
// last intact record.
using RecordVisitor = std::function<void(const ingress::Frame&, ByteView)>;
std::size_t scan_records(OriginId origin, ByteView bytes, const RecordVisitor& visit);

// Adds a record to the body of a write, which begins as an empty string.
// REQUIRES: the ingress WAL accepts the message.
void add_to_write(std::string& body, OriginId origin, Sequence sequence, const Message& message);
struct Write {
  OriginId origin{0};
  ByteView records;  // a view into the body
};
// Fails with invalid_argument unless every byte belongs to an intact record.
Result<Write> decode_write(std::string_view body, const RecordVisitor& visit);

std::string encode_question(OriginId origin);
Result<OriginId> decode_question(std::string_view body);
// Of each home, only `from` and `stalled` are sent.
std::string encode_claim(const ingress::Claim& claim);
Result<ingress::Claim> decode_claim(std::string_view body);

}  // namespace narad::mirror
