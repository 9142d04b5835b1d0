#pragma once
// ReadBuffer holds the bytes that a connection has read but not yet consumed. Its usual size, 4
// KiB, fits most message heads. It grows only when needed, and can shrink while the connection
// waits for the next message. Internal to the HTTP server and clients.
#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <cstring>
#include <memory>
#include <string_view>

#include "pkg/base/assert.h"

namespace narad::http {

class ReadBuffer {
 public:
  static constexpr std::size_t kUsual = 4096;

  std::string_view data() const { return {bytes_.get() + begin_, end_ - begin_}; }
  bool empty() const { return begin_ == end_; }
  void consume(std::size_t n) {
    NARAD_ASSERT(n <= end_ - begin_);
    begin_ += n;
    if (begin_ == end_) begin_ = end_ = 0;
  }

  // Moves the data to the front and returns the free space after it, which is empty if full().
  boost::asio::mutable_buffer space() {
    if (capacity_ < kUsual) {
      resize(kUsual);
    } else if (begin_ > 0) {
      std::memmove(bytes_.get(), bytes_.get() + begin_, end_ - begin_);
      end_ -= begin_;
      begin_ = 0;
    }
    return {bytes_.get() + end_, capacity_ - end_};
  }
  // Like space(), but resizes the buffer to exactly `bytes`, for a read that may wait a long time.
  // REQUIRES: empty().
  boost::asio::mutable_buffer space_to_wait(std::size_t bytes) {
    NARAD_ASSERT(empty());
    if (capacity_ != bytes) resize(bytes);
    return {bytes_.get(), capacity_};
  }
  void commit(std::size_t n) {
    NARAD_ASSERT(n <= capacity_ - end_);
    end_ += n;
  }
  // Whether space() would be empty.
  bool full() const { return end_ - begin_ == std::max(capacity_, kUsual); }

  // Doubles the capacity, up to `limit`. Returns false if it has already reached the limit.
  bool grow(std::size_t limit) {
    if (capacity_ >= limit) return false;
    resize(std::min(limit, std::max(capacity_, kUsual) * 2));
    return true;
  }

 private:
  void resize(std::size_t capacity) {
    auto fresh = std::make_unique_for_overwrite<char[]>(capacity);
    std::copy(bytes_.get() + begin_, bytes_.get() + end_, fresh.get());
    end_ -= begin_;
    begin_ = 0;
    bytes_ = std::move(fresh);
    capacity_ = capacity;
  }

  std::unique_ptr<char[]> bytes_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

}  // namespace narad::http
