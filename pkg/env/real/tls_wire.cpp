#include "pkg/env/real/tls_wire.h"

#include <openssl/bio.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <atomic>
#include <utility>

#include "pkg/base/assert.h"

namespace narad::tls {
namespace {

constexpr std::size_t kSmallBytes = 4 * 1024;

std::atomic<int>& large_buffers() {
  static std::atomic<int> count{0};
  return count;
}

}  // namespace

bool LargeBuffer::try_take() {
  if (is_taken_) return true;
  is_taken_ = large_buffers().fetch_add(1, std::memory_order_relaxed) < kLargeBuffersMax;
  if (!is_taken_) large_buffers().fetch_sub(1, std::memory_order_relaxed);
  return is_taken_;
}

void LargeBuffer::give_back() {
  if (std::exchange(is_taken_, false)) large_buffers().fetch_sub(1, std::memory_order_relaxed);
}

int LargeBuffer::taken() { return large_buffers().load(std::memory_order_relaxed); }

BIO* Wire::bio() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* m = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "sealed bytes");
    NARAD_ASSERT(m != nullptr, "out of memory for TLS");
    BIO_meth_set_read_ex(m, read);
    BIO_meth_set_write_ex(m, write);
    BIO_meth_set_ctrl(m, [](BIO*, int what, long, void*) { return long{what == BIO_CTRL_FLUSH}; });
    return m;
  }();
  BIO* bio = BIO_new(method);
  NARAD_ASSERT(bio != nullptr, "out of memory for TLS");
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  return bio;
}

boost::asio::mutable_buffer Wire::space(std::size_t idle_bytes) {
  // Unread data remains only while the first record of the handshake is incomplete.
  const bool is_large = was_filled_ && !has_unread() && large_.try_take();
  if (!is_large) large_.give_back();
  const std::size_t unread = filled_ - taken_;
  const std::size_t room =
      is_large ? kLargeBytes : std::min(was_filled_ ? kSmallBytes : idle_bytes, kSmallBytes);
  if (unread > 0 || size_ != room) {
    // NOLINTNEXTLINE(modernize-avoid-c-arrays)
    auto fresh = std::make_unique_for_overwrite<char[]>(unread + room);
    std::copy_n(buffer_.get() + taken_, unread, fresh.get());
    buffer_ = std::move(fresh);
    size_ = unread + room;
  }
  taken_ = 0;
  filled_ = unread;
  return {buffer_.get() + filled_, room};
}

void Wire::arrived(std::size_t bytes) {
  filled_ += bytes;
  was_filled_ = filled_ == size_;
}

void Wire::shrink() {
  if (has_unread() || size_ != kLargeBytes) return;
  buffer_.reset();
  size_ = taken_ = filled_ = 0;
  large_.give_back();
}

// RFC 8446, section 5.1: type, version, length.
bool Wire::lacks_a_handshake_record() const {
  if (filled_ - taken_ < SSL3_RT_HEADER_LENGTH) return true;
  const auto byte = [this](std::size_t i) -> std::size_t {
    return static_cast<unsigned char>(buffer_[taken_ + i]);
  };
  const std::size_t length = byte(3) << 8U | byte(4);
  return byte(0) == SSL3_RT_HANDSHAKE && length <= kRecordBytes &&
         filled_ - taken_ < SSL3_RT_HEADER_LENGTH + length;
}

int Wire::read(BIO* bio, char* into, std::size_t room, std::size_t* n) {
  Wire& self = *static_cast<Wire*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  *n = std::min(room, self.filled_ - self.taken_);
  std::copy_n(self.buffer_.get() + self.taken_, *n, into);
  self.taken_ += *n;
  if (*n == 0) BIO_set_retry_read(bio);
  return *n > 0 ? 1 : 0;
}

int Wire::write(BIO* bio, const char* from, std::size_t bytes, std::size_t* n) {
  std::vector<char>& leaving = static_cast<Wire*>(BIO_get_data(bio))->leaving;
  leaving.insert(leaving.end(), from, from + bytes);
  *n = bytes;
  return 1;
}

}  // namespace narad::tls
