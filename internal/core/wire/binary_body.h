#pragma once
// The writer and the reader of the binary bodies in broker_messages.h and queue_messages.h, and the
// fields that they share. Private to this directory.
#include <cstring>
#include <string>
#include <string_view>

#include "internal/core/model/names.h"
#include "internal/core/wire/broker_messages.h"
#include "pkg/base/bytes.h"
#include "pkg/base/text.h"

namespace narad::wire::binary {

inline constexpr std::uint8_t kVersion = 1;

class Out {
 public:
  Out() { u8(kVersion); }
  void u8(std::uint8_t v) { text_.push_back(static_cast<char>(v)); }
  void u64(std::uint64_t v) {
    char bytes[sizeof v];
    std::memcpy(bytes, &v, sizeof v);
    text_.append(bytes, sizeof v);
  }
  void number(std::uint64_t v) {
    for (; v >= 0x80; v >>= 7) u8(static_cast<std::uint8_t>(v | 0x80));
    u8(static_cast<std::uint8_t>(v));
  }
  void string(std::string_view s) {
    number(s.size());
    text_.append(s);
  }
  void reserve(std::size_t bytes) { text_.reserve(text_.size() + bytes); }
  std::string take() { return std::move(text_); }

 private:
  std::string text_;
};

class In {
 public:
  In(std::string_view what, std::string_view body) : what_(what), in_(as_bytes(body)) {
    const std::uint8_t version = in_.u8();
    if (in_.ok() && version != kVersion) version_ = version;
  }
  std::uint8_t u8() { return in_.u8(); }
  std::uint64_t u64() { return in_.u64(); }
  std::uint64_t number() { return in_.varint(); }
  std::string_view view() { return as_chars(in_.bytes(in_.varint())); }
  std::string string() { return std::string(view()); }
  std::uint32_t u32() {
    const std::uint64_t v = in_.varint();
    if (v > UINT32_MAX) in_.fail();
    return static_cast<std::uint32_t>(v);
  }
  PartitionId partition() { return PartitionId(u32()); }
  std::string topic() {
    std::string name = string();
    if (in_.ok() && !validate_topic_name(name)) in_.fail();
    return name;
  }
  bool flag() {
    const std::uint8_t v = in_.u8();
    if (v > 1) in_.fail();
    return v == 1;
  }
  // Reads the number of items that follow, each of at least `bytes_min` bytes. Returns 0 if the
  // number is impossible.
  std::size_t count(std::size_t bytes_min) {
    const std::uint64_t n = in_.varint();
    if (n > kItemsMax || n > in_.remaining() / bytes_min) in_.fail();
    return in_.ok() ? static_cast<std::size_t>(n) : 0;
  }
  bool ok() const { return in_.ok() && version_ == 0; }
  void fail() { in_.fail(); }
  // Whether optional fields follow at the end of the message.
  bool has_trailer() const { return ok() && in_.remaining() > 0; }
  Result<void> finish() const {
    if (version_ != 0) {
      return Error(Errc::invalid_argument,
                   cat(what_, " of version ", version_, "; this release reads ", kVersion));
    }
    if (!in_.ok()) return Error(Errc::invalid_argument, cat("malformed ", what_));
    return ok_result();
  }

 private:
  static Result<void> ok_result() { return narad::ok(); }
  std::string_view what_;
  ByteReader in_;
  std::uint32_t version_ = 0;  // set if the version is unsupported
};

inline void put(Out& out, const StoredRecord& r) {
  out.number(r.offset.value());
  out.u64(static_cast<std::uint64_t>(r.commit_time.value()));
  out.string(r.key);
  out.string(r.payload);
}
inline constexpr std::size_t kRecordBytesMin = 11;
inline StoredRecord take_record(In& in) {
  StoredRecord r;
  r.offset = Offset(in.number());
  r.commit_time = UnixMillis(static_cast<std::int64_t>(in.u64()));
  r.key = in.string();
  r.payload = in.string();
  return r;
}

// The id and the attributes of a message or a record. Old WALs and logs have neither.
template <class AnyMessage>
void put_id_and_attributes(Out& out, const AnyMessage& m) {
  out.string(m.id.empty() ? std::string_view() : m.id.view());
  out.string(m.attributes);
}
template <class AnyMessage>
void take_id_and_attributes(In& in, AnyMessage& m) {
  m.id = MessageId::from_bytes(in.view());
  m.attributes = in.view();
  if (m.id.empty() && !m.attributes.empty()) in.fail();
}

inline void put(Out& out, const Holder& holder) {
  out.string(holder.user);
  out.string(holder.client);
  out.string(holder.address);
  out.u8(holder.uses_sqs ? 1 : 0);
}
inline HolderPtr take_holder(In& in) {
  Holder holder{in.string(), in.string(), in.string(), in.flag()};
  if (holder.bytes() > kHolderBytesMax) in.fail();
  return std::make_shared<const Holder>(std::move(holder));
}

}  // namespace narad::wire::binary
