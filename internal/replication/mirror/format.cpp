#include "internal/replication/mirror/format.h"

#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::mirror {
namespace {

constexpr std::uint32_t kFileMagic = 0x4d44524e;  // "NRDM"
constexpr std::uint32_t kFileVersion = 1;
constexpr std::uint8_t kCallVersion = 1;
constexpr std::size_t kTagBytes = sizeof(std::uint64_t);

void write_text(ByteWriter& out, std::string_view text) {
  out.varint(text.size());
  out.bytes(as_bytes(text));
}

std::string read_text(ByteReader& in) {
  const std::uint64_t size = in.varint();
  return to_text(in.bytes(size));
}

}  // namespace

std::string file_name(const FileName& name) {
  return cat(to_hex16(name.origin.value()), "-", to_hex16(name.number), ".mirror");
}

std::optional<FileName> parse_file_name(std::string_view name) {
  constexpr std::size_t kDigits = 16;
  if (name.size() <= 2 * kDigits) return std::nullopt;
  const FileName read{OriginId(parse_hex16(name.substr(0, kDigits)).value_or(0)),
                      parse_hex16(name.substr(kDigits + 1, kDigits)).value_or(0)};
  if (read.origin == OriginId(0) || file_name(read) != name) return std::nullopt;
  return read;
}

Bytes encode_file_header(OriginId origin, std::string_view source) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u32(kFileMagic);
  out.u32(kFileVersion);
  write_text(out, source);
  out.u64(xxh3(bytes, origin.value()));
  return bytes;
}

Result<FileHeader> decode_file_header(OriginId origin, ByteView file) {
  ByteReader in(file);
  const std::uint32_t magic = in.u32();
  const std::uint32_t version = in.u32();
  std::string source = read_text(in);
  const std::uint64_t checksum = xxh3(file.first(in.position()), origin.value());
  if (in.u64() != checksum || !in.ok() || magic != kFileMagic) return FileHeader{};
  if (version != kFileVersion) {
    return bad_input(cat("it has format version ", version, "; start the release that wrote it"));
  }
  return FileHeader{std::move(source), in.position()};
}

std::size_t scan_records(OriginId origin, ByteView bytes, const RecordVisitor& visit) {
  std::array<std::byte, kTagBytes> tag{};
  store_le(tag.data(), origin.value());
  const std::string_view text = as_chars(bytes);
  std::size_t skipped = 0;
  std::size_t end = 0;  // of the last intact record
  for (std::size_t at = text.find(as_chars(tag)); at != std::string_view::npos;) {
    const auto frame = ingress::decode_frame(bytes.subspan(at + kTagBytes), origin);
    if (frame) {
      skipped += at - end;
      end = at + kTagBytes + frame->bytes;
      visit(*frame, bytes.subspan(at, end - at));
    }
    at = text.find(as_chars(tag), frame ? end : at + 1);
  }
  return skipped;
}

void add_to_write(std::string& body, OriginId origin, Sequence sequence, const Message& message) {
  if (body.empty()) body.push_back(static_cast<char>(kCallVersion));
  const std::size_t size = ingress::frame_bytes(message).value();
  const std::size_t at = body.size();
  body.resize(at + kTagBytes + size);
  std::byte* record = reinterpret_cast<std::byte*>(body.data()) + at;
  store_le(record, origin.value());
  ingress::encode_frame(record + kTagBytes, size, message);
  ingress::seal_frames({record + kTagBytes, size}, 1, origin, sequence, Sequence(0));
}

Result<Write> decode_write(std::string_view body, const RecordVisitor& visit) {
  ByteReader in(as_bytes(body));
  const std::uint8_t version = in.u8();
  const OriginId origin(in.u64());
  if (version != kCallVersion || origin == OriginId(0)) return bad_input("malformed mirror write");
  const ByteView records = as_bytes(body).subspan(1);
  std::size_t intact = 0;
  scan_records(origin, records, [&](const ingress::Frame& frame, ByteView bytes) {
    intact += bytes.size();
    visit(frame, bytes);
  });
  if (intact != records.size()) return bad_input("a mirror write has a damaged record");
  return Write{origin, records};
}

std::string encode_question(OriginId origin) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u8(kCallVersion);
  out.u64(origin.value());
  return to_text(bytes);
}

Result<OriginId> decode_question(std::string_view body) {
  ByteReader in(as_bytes(body));
  const std::uint8_t version = in.u8();
  const OriginId origin(in.u64());
  if (!in.ok() || version != kCallVersion) return bad_input("malformed request for a claim");
  return origin;
}

std::string encode_claim(const ingress::Claim& claim) {
  Bytes bytes;
  ByteWriter out(bytes);
  out.u8(kCallVersion);
  out.varint(claim.end.value());
  out.varint(claim.checkpoint.value());
  ingress::write_backlog(out, claim.backlog);
  return to_text(bytes);
}

Result<ingress::Claim> decode_claim(std::string_view body) {
  ByteReader in(as_bytes(body));
  if (in.u8() != kCallVersion) in.fail();
  ingress::Claim claim;
  claim.end = Sequence(in.varint());
  claim.checkpoint = Sequence(in.varint());
  claim.backlog = ingress::read_backlog(in);
  if (!in.ok()) return bad_input("malformed claim");
  return claim;
}

}  // namespace narad::mirror
